// Changes headers and JSON bodies of responses.
import type { JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { Fault, RecordFaults } from '../../../model/fault.ts'
import { described, list, record, required, text } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { headerValue } from '../../kit/auth/identity.ts'
import {
  headerNames,
  headerPairs,
  headerRenames,
  memberPairs,
  memberRenames,
  names,
} from '../../kit/editing/edit-schema.ts'
import {
  editsOf,
  headerEditsOf,
  hidesValues,
  mapValues,
  type Pair,
  pairOf,
  validateHeader,
} from '../../kit/editing/edits.ts'
import type { Scalar } from '../../kit/editing/json-members.ts'
import { spellingsOf } from '../../kit/header-spelling.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { transformResponses } from './response-edits.ts'

const types = ['boolean', 'number', 'string'] as const

/** @param action  completes the field description that begins with "Headers" */
function values(action: string) {
  const help = (subject: string) => `${subject} ${action}, each as \`name:value\`.`
  return record(
    {
      headers: described(headerPairs(), help('Headers')),
      json: described(memberPairs, help('JSON body fields')),
      json_types: described(
        list(text({ one_of: types }), { ...required, default: [] }),
        'The type of each value in `json`, in the same order. A value without a type is a string.',
      ),
    },
    { check: checkNumbers },
  )
}

export const responseTransformer = defineShippedPlugin({
  name: 'response-transformer',
  about: {
    group: 'Change requests and responses',
    purpose: 'Changes the headers or JSON body of responses.',
    usualFields: ['add.headers', 'replace.headers', 'remove.headers', 'remove.json'],
  },
  priority: 800,
  traits: {
    role: 'harmless',
    plainFields: ['remove', 'rename'],
    editedResponseHeaders,
    describeStricterCheck: (config) =>
      hidesValues(editsOf(config, 'json'))
        ? 'a malformed JSON object from the service causes a 502: fix its JSON or its Content-Type'
        : undefined,
  },
  streams: 'skips',
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        remove: record({
          headers: described(headerNames, 'The names of the headers to remove.'),
          json: described(names, 'The names of the fields to remove from a JSON body.'),
        }),
        rename: record({
          headers: described(headerRenames, 'Headers to rename, each as `old:new`.'),
          json: described(memberRenames, 'JSON body fields to rename, each as `old:new`.'),
        }),
        replace: values('to replace if they exist'),
        add: values('to add if they are missing'),
        append: values('to append to any existing values'),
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
          remove: headers.remove.flatMap(spellingsOf),
          rename: headers.rename.flatMap(inAllSpellings),
          // `content_length` is a valid name, but must not change the framing.
          replace: headers.replace.flatMap(inAllSpellings).filter(([name]) => !validateHeader(`${name}:`)),
          // If a name is repeated, its last value is used.
          add: [...new Map(headers.add.map((pair) => [pair[0].toLowerCase(), pair])).values()],
        },
        keepsEmptyBody: true,
        addsServer: headers.add.some(([name]) => name.toLowerCase() === 'server'),
        json: { ...json, replace: typed('replace'), add: typed('add'), append: typed('append') },
      }
    }),
  ),
})

function editedResponseHeaders(config: JsonObject): string[] {
  const { remove, rename, replace } = headerEditsOf(config)
  return [...remove, ...[...rename, ...replace].map(([name]) => name)]
}

/** The configured spelling comes last, so that its value wins. */
function inAllSpellings([name, value]: Pair): Pair[] {
  return spellingsOf(name)
    .toReversed()
    .map((spelling) => [spelling, value])
}

/** Converts each value in `json` to the type at the same index in `json_types`. */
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
