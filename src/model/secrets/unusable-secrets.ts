// Finds stored secrets that authenticate nobody, because they are a vault reference that has no value. Writes
// reject most of them, but older versions did not, and only a node can check its own variables.
import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import { checkConstraints } from '../checks/constraints.ts'
import { isVaultReference } from '../checks/formats.ts'
import { sharedSecret } from '../fields.ts'
import type { Field, Fields } from '../schema.ts'
import { isMeantAsReference, referenceNotAllowedMessage } from '../tables/reference-text.ts'
import type { VaultValue } from './vault-values.ts'

export interface UnusableSecret {
  /** For example `secret`, or `redis.password` in a configuration. */
  readonly field: string
  /** The rest of a message that begins with the field's name. */
  readonly reason: string
}

/**
 * The columns in which a reference can be seen, by the name that the tables of both models have without
 * `gateway_`. A hash hides it; the plugins reject the reference's literal text when a client sends it.
 *
 * The list does not follow from the fields that are declared secret, because it states how these plugins
 * behave. A custom plugin may accept such a string, or work without that secret, so a report that its row
 * authenticates nobody could be false.
 */
export const secretColumns: Readonly<Record<string, readonly string[]>> = {
  keyauth_credentials: ['key'],
  hmacauth_credentials: ['secret'],
  jwt_secrets: ['secret'],
  oauth2_credentials: ['client_secret'],
  oauth2_tokens: ['access_token', 'refresh_token'],
}

const tablesWithVaults = ['gateway_hmacauth_credentials', 'gateway_jwt_secrets']

/**
 * Returns why a stored credential authenticates nobody. Returns undefined if its secrets work, and for rows
 * of other tables.
 *
 * @param table  as in Postgres, e.g. `gateway_jwt_secrets` or `keyauth_credentials`
 * @param read   returns the value of a reference on this node, see `readReference`
 */
export function findUnusableCredential(
  table: string,
  row: Row,
  read: (reference: string) => VaultValue,
): UnusableSecret | undefined {
  const field = secretColumns[table.replace(/^gateway_/, '')]?.find((name) => isMeantAsReference(row[name]))
  if (field === undefined || !needsSecret(row)) return undefined
  const text = row[field] as string
  if (!tablesWithVaults.includes(table) || !isVaultReference(text))
    return { field, reason: referenceNotAllowedMessage }
  const { variable, value, isFile, cause } = read(text)
  if (value !== undefined && !checkConstraints(sharedSecret, value)) return undefined
  if (!isFile && variable === undefined) return { field, reason: 'refers to a vault that does not exist' }
  const source = isFile ? text : `$${variable}`
  return { field, reason: `refers to ${source}, which has no valid value${cause ? `: ${cause}` : ''}` }
}

/** Public keys of jwt and public clients of oauth2 work without their secret. */
export function needsSecret({ algorithm = 'HS256', client_type }: Row): boolean {
  return String(algorithm).startsWith('HS') && client_type !== 'public'
}

/** The attributes about secrets that the field tables of both models have. */
interface SecretFields {
  readonly [name: string]: {
    readonly type: string
    readonly encrypted?: boolean
    readonly secret?: boolean
    readonly fields?: SecretFields
  }
}

/**
 * Returns which secret of a plugin's configuration is missing.
 * @param filled  `stored` with the values of vaults, and null where there is none
 */
export function findUnusableSetting(
  fields: SecretFields,
  stored: JsonObject,
  filled: JsonObject,
): UnusableSecret | undefined {
  for (const [name, { encrypted, secret, fields: innerFields }] of Object.entries(fields)) {
    const [written, value] = [stored[name], filled[name]]
    const reason = encrypted || secret ? whyUnusable(written, value) : undefined
    if (reason !== undefined) return { field: name, reason }
    if (!innerFields || !isObject(written) || !isObject(value)) continue
    const inner = findUnusableSetting(innerFields, written, value)
    if (inner) return { ...inner, field: `${name}.${inner.field}` }
  }
  return undefined
}

/**
 * Like `findUnusableSetting`, for every field that accepts a reference, also in lists and maps.
 * @param isNeeded  gets the path of a field
 */
export function findUnresolvedReference(
  fields: Fields,
  stored: JsonObject,
  filled: JsonObject,
  isNeeded: (path: string) => boolean,
): UnusableSecret | undefined {
  return unresolvedIn({ type: 'record', fields }, stored, filled, []).find(({ field }) => isNeeded(field))
}

function* unresolvedIn(
  field: Field | undefined,
  stored: Json,
  filled: Json | undefined,
  path: readonly string[],
): Generator<UnusableSecret> {
  if (!field || field.isWithoutEffect) return
  const isShorter = Array.isArray(stored) && Array.isArray(filled) && filled.length < stored.length
  if (isShorter) yield { field: path.join('.'), reason: 'has a reference without a valid value' }
  else if (typeof stored === 'object' && stored !== null)
    for (const [name, member] of Object.entries(stored)) {
      const inner = field.fields?.[name] ?? field.elements ?? field.values
      yield* unresolvedIn(inner, member, (filled as JsonObject | undefined)?.[name], [...path, name])
    }
  else if (field.referenceable && filled !== '') {
    const reason = whyUnusable(stored, filled)
    if (reason !== undefined) yield { field: path.join('.'), reason }
  }
}

function whyUnusable(written: Json | undefined, value: Json | undefined): string | undefined {
  if (isMeantAsReference(value)) return referenceNotAllowedMessage
  return !value && isMeantAsReference(written) ? `has no valid value for ${written}` : undefined
}
