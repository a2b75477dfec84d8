// The configuration of both transformers of Kong 0.8: a table per action, with a list per kind of value.
import type { Json, JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { FieldVerdict, TableField, TableFields } from '../../model/tables/define.ts'
import { maskValues } from '../../model/tables/masks.ts'
import { headerValue } from '../../plugins/kit/auth/identity.ts'
import { type Edits, editsOf, mapValues, pairOf, validateHeader } from '../../plugins/kit/editing/edits.ts'

/** @param kinds  the help text for each kind of value that can be edited, such as `headers` */
export function editFields(kinds: Readonly<Record<string, string>>): TableFields {
  const table = (description: string, check: (kind: string) => TableField['check']): TableField => ({
    type: 'table',
    help: description,
    fields: Object.fromEntries(
      Object.entries(kinds).map(([kind, help]): [string, TableField] => {
        const ownCheck = check(kind)
        const pairOptions = ownCheck && { check: ownCheck, redact: maskValues }
        return [kind, { type: 'array', default: [], help, ...pairOptions }]
      }),
    ),
  })
  return {
    remove: table('names to remove', () => undefined),
    replace: table('`name:value` pairs to set if the name exists', checkPairs),
    add: table('`name:value` pairs to add if the name is missing', checkPairs),
    append: table('`name:value` pairs to append to existing values', checkPairs),
  }
}

function checkPairs(kind: string): (value: Json) => FieldVerdict {
  return (list) => {
    const errors = (list as readonly string[]).map((text) => validatePair(kind, text))
    const error = errors.find((message) => message !== undefined)
    return error === undefined ? undefined : { error }
  }
}

function validatePair(kind: string, text: string): string | undefined {
  const [name] = pairOf(text)
  if (name === '' || !text.includes(':')) return `${kind}: expected name:value, got '${text}'`
  const message = kind === 'headers' ? validateHeader(text) : undefined
  return message && `headers: ${message}`
}

/** Returns the edits of each kind, parsed once per configuration. */
export function editsBy<Kind extends string>(...kinds: Kind[]): (config: JsonObject) => Record<Kind, Edits> {
  return memoize((config) => {
    const edits = kinds.map((kind) => [kind, mapValues(editsOf(config, kind), encodings[kind] ?? String)])
    return Object.fromEntries(edits) as Record<Kind, Edits>
  })
}

const encodings: Readonly<Record<string, (text: string) => string>> = { headers: headerValue }
