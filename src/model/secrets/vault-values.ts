// The values that `{vault://…}` stands for. The only kind of vault are the environment variables of the node.
import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import { isVaultReference } from '../checks/formats.ts'
import type { Field, Fields } from '../schema.ts'

/** Returns null for a reference without a value that the field allows. */
type ReadReference = (reference: string, field: Field) => string | null

/**
 * Returns `record` with values in place of the references in fields that allow them; `record` itself if it
 * has none. Maps and lists lose references without a value.
 */
export function withVaultValues(record: JsonObject, fields: Fields, read: ReadReference): JsonObject {
  return mapValues(record, (value, name) => {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined
    return field ? fill(field, value, read) : value
  })
}

function fill(field: Field, value: Json, read: ReadReference): Json {
  if (field.referenceable && isVaultReference(value)) return read(value as string, field)
  const { fields, values, elements } = field
  if (fields && isObject(value)) return withVaultValues(value, fields, read)
  if (values && isObject(value)) {
    const filled = mapValues(value, (one) => fill(values, one, read))
    return filled === value ? value : withoutNulls(filled)
  }
  if (!elements || !Array.isArray(value)) return value
  const filled = value.map((one) => fill(elements, one, read))
  return filled.every((one, i) => one === value[i]) ? value : filled.filter((one) => one !== null)
}

/** Returns `record` itself if `change` keeps all values. */
function mapValues(record: JsonObject, change: (value: Json, name: string) => Json): JsonObject {
  const changed = Object.entries(record).map(([name, value]) => [name, change(value, name)] as const)
  return changed.every(([name, value]) => value === record[name]) ? record : Object.fromEntries(changed)
}

function withoutNulls(record: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(record).filter(([, value]) => value !== null))
}

export interface VaultValue {
  /** Name of the environment variable; undefined if there is no such vault. */
  readonly variable: string | undefined
  readonly value: string | undefined
}

/**
 * `{vault://env/my-key}` is $MY_KEY, `{vault://env/my-key/id}` the member `id` of its JSON.
 * @param findVault  returns the vault with a prefix. Its `config` can have one for the names of variables,
 *   which `?prefix=` in the reference replaces
 * @param envPrefix  the prefix of the vault `env`, which has no row
 */
export function readReference(
  reference: string,
  findVault: (prefix: string) => Row | undefined,
  environment: Readonly<Record<string, string | undefined>>,
  envPrefix = '',
): VaultValue {
  const { host = '', pathname = '', searchParams } = URL.parse(reference.slice(1, -1)) ?? {}
  const config = host === 'env' ? { prefix: envPrefix } : findVault(host)?.config
  const [, name = '', member] = pathname.split('/')
  if (!isObject(config) || name === '') return { variable: undefined, value: undefined }
  const prefix = searchParams?.get('prefix') ?? config.prefix ?? ''
  const variable = `${prefix}${name}`.toUpperCase().replaceAll('-', '_')
  const value = environment[variable]
  return { variable, value: member && value !== undefined ? memberOf(value, member) : value }
}

function memberOf(text: string, name: string): string | undefined {
  try {
    const json: Json = JSON.parse(text)
    const member = isObject(json) && Object.hasOwn(json, name) ? json[name] : undefined
    return typeof member === 'string' ? member : undefined
  } catch {
    return undefined
  }
}
