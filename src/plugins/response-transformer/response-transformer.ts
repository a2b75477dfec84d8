// Changes headers and JSON bodies of responses.
import type { JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { Fault, RecordFaults } from '../../model/fault.ts'
import { list, record, required, text } from '../../model/fields.ts'
import { definePlugin } from '../../plugin-api/plugin.ts'
import { headerValue } from '../../plugin-kit/auth/identity.ts'
import {
  headerNames,
  headerPairs,
  headerRenames,
  memberPairs,
  memberRenames,
  names,
} from '../../plugin-kit/editing/edit-schema.ts'
import { editsOf, headerEditsOf, mapValues, type Pair, pairOf } from '../../plugin-kit/editing/edits.ts'
import type { Scalar } from '../../plugin-kit/editing/json-members.ts'
import { forHttp } from '../../plugin-kit/schema-fields.ts'
import { transformResponses } from './response-edits.ts'

const types = ['boolean', 'number', 'string'] as const

const values = record(
  {
    headers: headerPairs(),
    json: memberPairs,
    json_types: list(text({ one_of: types }), { ...required, default: [] }),
  },
  { check: checkNumbers },
)

export const responseTransformer = definePlugin({
  name: 'response-transformer',
  priority: 800,
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        remove: record({ headers: headerNames, json: names }),
        rename: record({ headers: headerRenames, json: memberRenames }),
        replace: values,
        add: values,
        append: values,
      }),
    },
  },
  phases: transformResponses(
    memoize((config) => {
      const headers = mapValues(headerEditsOf(config), headerValue)
      const json = editsOf(config, 'json')
      const typed = (action: 'replace' | 'add' | 'append') => typedPairs(config[action] as JsonObject)
      return {
        headers: {
          ...headers,
          // The last one of each name counts.
          add: [...new Map(headers.add.map((pair) => [pair[0].toLowerCase(), pair])).values()],
        },
        json: { ...json, replace: typed('replace'), add: typed('add'), append: typed('append') },
      }
    }),
  ),
})

/** Types belong to the values at the same place. */
function typedPairs({ json = [], json_types = [] }: JsonObject): Pair<Scalar>[] {
  return (json as readonly string[]).map((text, i) => {
    const [name, value] = pairOf(text)
    const type = (json_types as readonly string[])[i]
    if (type === 'boolean') return [name, value === 'true']
    return [name, type === 'number' ? Number(value) : value]
  })
}

function checkNumbers(values: JsonObject): RecordFaults | undefined {
  const wrong = typedPairs(values).find(([, value]) => Number.isNaN(value))
  return wrong && RecordFaults.of({ json: new Fault('plugin', `the value of '${wrong[0]}' is not a number`) })
}
