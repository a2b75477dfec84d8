// Resolves `{vault://…}` references to the node's environment variables, or to the contents of its files.
import { isObject, type Json, type JsonObject, type Row, stringsIn } from '../../base/json.ts'
import { findFileValue, memberOf, type VaultFiles } from '../../base/vault-files.ts'
import { isVaultReference } from '../checks/formats.ts'
import type { Field, Fields } from '../schema.ts'

/** Returns null for a reference without a value that the field allows. */
type ReadReference = (reference: string, field: Field) => string | null

/** A reference inside a string, with its value. That is null if there is no valid one. */
type EmbeddedValue = readonly [reference: string, value: string | null]

/** Comparisons of records see a member with a symbol as its key, but JSON and masks never do. */
const embeddedKey = Symbol('embedded values')

/** Maps each resolved record to the record with its references, as it is stored. */
const writtenForms = new WeakMap<object, JsonObject>()
/** Maps each stored record to its most recently resolved form. */
const newestForms = new WeakMap<JsonObject, object>()

/**
 * Returns `record` with values in place of the references in fields that allow them; `record` itself if it
 * has none. Maps and lists lose references without a value.
 */
export function withVaultValues(record: JsonObject, fields: Fields, read: ReadReference): JsonObject {
  const embedded: EmbeddedValue[] = []
  const replaced = mapValues(record, (value, name) => {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined
    const embeds = field?.elements?.embeds
    if (embeds)
      for (const reference of stringsIn(value).flatMap(embeds.referencesIn))
        embedded.push([reference, read(reference, embeds.value)])
    return field ? fill(field, value, read) : value
  })
  const filled = embedded.length > 0 ? { ...replaced, [embeddedKey]: embedded } : replaced
  if (filled === record) return record
  writtenForms.set(filled, record)
  newestForms.set(record, filled)
  return filled
}

/** Returns the values that `withVaultValues` has read for fields with `embeds`, also in inner records. */
export function embeddedValuesOf(filled: JsonObject): EmbeddedValue[] {
  const direct = (filled as { readonly [embeddedKey]?: EmbeddedValue[] })[embeddedKey] ?? []
  return [...direct, ...Object.values(filled).filter(isObject).flatMap(embeddedValuesOf)]
}

/** Returns the strings in `filled` that come from vaults. */
export function vaultValuesOf(filled: JsonObject): string[] {
  const written = writtenFormOf(filled)
  return written ? [...new Set(stringsIn(filled)).difference(new Set(stringsIn(written)))] : []
}

/** Returns the record from which `withVaultValues` has built `filled`; undefined if it has no reference. */
export function writtenFormOf(filled: object): JsonObject | undefined {
  return writtenForms.get(filled)
}

/** Returns `filled` with the values that `withVaultValues` has last given to its references. */
export function newestFormOf<Filled extends object>(filled: Filled): Filled {
  const written = writtenForms.get(filled)
  return written ? (newestForms.get(written) as Filled) : filled
}

function fill(field: Field, value: Json, read: ReadReference): Json {
  if (field.referenceable && isVaultReference(value)) return read(value as string, field)
  const { fields, values, elements } = field
  if (fields && isObject(value)) return withVaultValues(value, fields, read)
  if (values && isObject(value)) {
    const filled = mapValues(value, (member) => fill(values, member, read))
    return filled === value ? value : withoutNulls(filled)
  }
  if (!elements || !Array.isArray(value)) return value
  const filled = value.map((member) => fill(elements, member, read))
  return filled.every((member, i) => member === value[i]) ? value : filled.filter((member) => member !== null)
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
  /** Name of the environment variable; undefined for a file, and if there is no such vault. */
  readonly variable: string | undefined
  readonly value: string | undefined
  /** True if the reference refers to a file. */
  readonly isFile?: true
  /** The path of the file that has the value, below the vault's directory. */
  readonly file?: string
  /** A clause that explains why there is no value, unless a variable or a vault is simply missing. */
  readonly cause?: string
}

/** The node settings for the built-in vaults `env` and `fs`, which have no rows. */
export interface VaultSources {
  /** The setting `vault_env_prefix`. */
  readonly envPrefix: string | undefined
  /** Undefined without the setting `vault_fs_prefix`. */
  readonly files?: VaultFiles | undefined
}

/**
 * References must not read these variables, since an administrator can send the value of any reference to a
 * server of their own.
 */
export function isKeyringVariable(name: string): boolean {
  // The system ends the name of a variable at a zero byte.
  return /^TROOP_KEYRING_KEYS(?:_FILE)?$/.test(name.split('\0')[0] as string)
}

/**
 * `{vault://env/my-key}` is $MY_KEY, `{vault://env/my-key/id}` the member `id` of its JSON, and
 * `{vault://fs/my-key}` the text of a file.
 * @param findVault  returns the vault with a prefix. Its `config` can have one for the names of variables or
 *   files, which `?prefix=` in the reference replaces
 */
export function readReference(
  reference: string,
  findVault: (prefix: string) => Row | undefined,
  environment: Readonly<Record<string, string | undefined>>,
  { envPrefix = '', files }: VaultSources,
): VaultValue {
  const { host = '', pathname = '', searchParams } = URL.parse(reference.slice(1, -1)) ?? {}
  // Released versions allow a stored vault with the prefix `fs`, so it comes before the built-in one.
  const vault: Row | undefined =
    host === 'env'
      ? { config: { prefix: envPrefix } }
      : (findVault(host) ?? (host === 'fs' ? { name: 'fs', config: {} } : undefined))
  const [, name = '', member] = pathname.split('/')
  if (!vault || !isObject(vault.config) || name === '') return { variable: undefined, value: undefined }
  const prefix = String(searchParams?.get('prefix') ?? vault.config.prefix ?? '')
  if (vault.name === 'fs')
    return { variable: undefined, isFile: true, ...findFileValue(files, reference, prefix) }
  const variable = `${prefix}${name}`.toUpperCase().replaceAll('-', '_')
  if (isKeyringVariable(variable))
    return { variable, value: undefined, cause: 'references are not allowed to read the keyring' }
  const value = environment[variable]
  return { variable, value: member && value !== undefined ? memberOf(value, member) : value }
}
