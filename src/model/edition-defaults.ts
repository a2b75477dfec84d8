// Kong Enterprise and versions after 3.9 store defaults for features that Troop lacks. Users never chose
// these values, so files and the import drop them. Any other value stays, and the checks reject it with the
// field's name. Plugins that exist only in Kong Enterprise declare most such fields as aliases, for the Admin
// API too.
import { isObject, type Json, type JsonObject, mapObject } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import type { Warning } from './checks/warnings.ts'
import type { EditionDefaults, IsHarmless } from './plugin-traits.ts'
import type { Entity, Field, Fields, Shape } from './schema.ts'

export const harmlessOnlyIfUnset: IsHarmless = () => false
export const anyValue: IsHarmless = () => true
export const withoutCloud = whileMemberIs('auth_provider', null)

/** Plugins declare the defaults of their `config` in their traits. */
const defaultsByEntity: Readonly<Record<string, EditionDefaults>> = {
  // Other types are the logins of administrators and developers, which must not become callers.
  consumers: { harmlessValues: { type: equals(0), username_lower: anyValue } },
  consumer_group_consumers: { harmlessValues: { updated_at: anyValue } },
  keys: { harmlessValues: { x5t: harmlessOnlyIfUnset } },
  plugins: {
    harmlessValues: {
      ordering: harmlessOnlyIfUnset,
      partials: harmlessOnlyIfUnset,
      condition: harmlessOnlyIfUnset,
    },
    spareElements: {
      // A WebSocket begins as a request of `http` or `https`, so the plugin still sees it.
      protocols: {
        isSpare: (name, list) =>
          (name === 'ws' && list.includes('http')) || (name === 'wss' && list.includes('https')),
      },
    },
  },
  services: { harmlessValues: { tls_sans: harmlessOnlyIfUnset } },
  // Only the algorithm `sticky-sessions` reads the path, and the checks reject that algorithm.
  upstreams: {
    harmlessValues: { sticky_sessions_cookie: harmlessOnlyIfUnset, sticky_sessions_cookie_path: anyValue },
  },
  vaults: { harmlessValues: { 'config.base64_decode': equals(false) } },
}

export interface ReducedInput {
  readonly input: JsonObject
  readonly warnings: readonly Warning[]
}

/** Keeps each value that `shape` declares, since a Lua plugin can have the name of a built-in one. */
export function withoutEditionDefaults(entity: Entity, shape: Shape, given: JsonObject): ReducedInput {
  const declared = [defaultsByEntity[entity.name], entity.traitsOf?.(given)]
  const rules = declared.flatMap((defaults) => (defaults ? rulesOf(defaults) : []))
  const warnings: Warning[] = []
  let input = given
  for (const { path, isHarmless } of rules.flatMap(({ values }) => values)) {
    input = changeAt(input, shape.fields, path, (value, field, record) => {
      if (field) return value === null && field.required ? undefined : value
      return isUnset(value) || isHarmless(value, record) ? undefined : value
    })
  }
  for (const { path, isSpare, effect } of rules.flatMap(({ elements }) => elements)) {
    input = changeAt(input, shape.fields, path, (list, field) => {
      if (!Array.isArray(list)) return list
      const spare = list.map(nameOf).filter((name) => isSpare(name, list) && rejectsElement(field, name))
      if (effect && spare.length > 0) warnings.push({ path, message: `${effect} ${spare.join(' and ')}` })
      return list.filter((element) => !spare.includes(nameOf(element)))
    })
  }
  return { input, warnings }
}

/** Splits the paths once, since a file has thousands of entities. */
const rulesOf = memoize(({ harmlessValues = {}, spareElements = {} }: EditionDefaults) => ({
  values: Object.entries(harmlessValues).map(([path, isHarmless]) => ({ path: path.split('.'), isHarmless })),
  elements: Object.entries(spareElements).map(([path, rule]) => ({ path: path.split('.'), ...rule })),
}))

/** @param change  returns undefined to drop the value; it is not called for an absent one */
function changeAt(
  record: JsonObject,
  fields: Fields | undefined,
  path: readonly string[],
  change: (value: Json, field: Field | undefined, record: JsonObject) => Json | undefined,
): JsonObject {
  const name = path[0] as string
  if (!Object.hasOwn(record, name)) return record
  const rest = path.slice(1)
  const field = fields?.[name]
  return mapObject(record, (value, member) => {
    if (member !== name) return value
    if (rest.length === 0) return change(value, field, record)
    return isObject(value) ? changeAt(value, field?.fields, rest, change) : value
  })
}

function isUnset(value: Json): boolean {
  return value === null || (typeof value === 'object' && Object.values(value).every(isUnset))
}

function nameOf(element: Json): Json {
  return isObject(element) ? (element.name ?? null) : element
}

function rejectsElement(list: Field | undefined, name: Json): boolean {
  return (list?.elements?.fields?.name ?? list?.elements)?.one_of?.includes(name) === false
}

/** Also accepts the value as a string, since that is how a file passes the value of an alias. */
export function equals(defaultValue: Json): IsHarmless {
  return (value) => value === defaultValue || value === String(defaultValue)
}

/**
 * A record is harmless while `member`, which enables its feature, is `off`. YAML reads an unquoted `off` as
 * false.
 */
export function whileMemberIs(member: string, off: Json): IsHarmless {
  return (value) => isObject(value) && (value[member] || off) === off
}
