// Converts a row from one of Kong's tables to a row that Troop stores, using the entity's declaration.
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../../base/json.ts'
import { describeWarning, type Warning } from '../../model/checks/warnings.ts'
import { withoutEditionDefaults } from '../../model/edition-defaults.ts'
import { messageParts } from '../../model/errors.ts'
import { Fault, RecordFaults } from '../../model/fault.ts'
import { chooseShape, type GatewayModel } from '../../model/model.ts'
import type { References } from '../../model/references.ts'
import type { Entity, Field, Shape } from '../../model/schema.ts'
import { secretsGrantAccess } from '../../model/secrets/placeholder-secrets.ts'
import { toStored } from '../../model/stored.ts'
import { withoutRemovedFields } from './removed-fields.ts'

export type Conversion =
  | { readonly stored: Row; readonly warnings: readonly string[] }
  | { readonly fault: string }

export async function convertRow(
  model: GatewayModel,
  entity: Entity,
  kongRow: Row,
  references: References,
  isLuaPlugin: boolean,
): Promise<Conversion> {
  const fields = withKongDefaults(withoutUnset(entity, fieldsOf(entity, kongRow)))
  const encrypted = findEncrypted(fields, [])
  // Otherwise the ciphertext, which is in every backup of Kong, would itself become the secret.
  if (encrypted.length > 0 && secretsGrantAccess(entity, fields))
    return { fault: encrypted.map(describeWarning).join('; ') }
  const shape = chooseShape(entity, fields, undefined)
  if (shape instanceof RecordFaults) return { fault: describeIssues(shape) }
  const given = withoutEditionDefaults(entity, shape, withoutUnset(shape, fields))
  const reduced = isLuaPlugin ? withoutRemovedFields(shape, given) : given
  // The references are only used for warnings. A normal write would reject a plugin if its route has since
  // changed its protocols.
  const prepared = await model.prepare(entity, { input: reduced.input, isImported: true, keepsUnsafe: true })
  if (prepared.kind !== 'valid') return { fault: describeIssues(prepared.faults) }
  const row = { ...prepared.row, updated_at: fields.updated_at ?? prepared.row.created_at ?? null }
  if (hasUnknownHash(entity, row)) return { fault: `${entity.hashed?.name}: Troop cannot verify this hash` }
  const warnings = [
    ...encrypted,
    ...reduced.warnings,
    ...prepared.warnings,
    ...((await entity.warnOfOthers?.(row, references)) ?? []),
  ]
  return {
    stored: { ...toStored(entity, row, 0), ...expiryOf(entity, kongRow) },
    warnings: [...new Set(warnings.map(describeWarning))],
  }
}

/** A row from before Kong 3.8 lacks `empty_arrays_mode`. Kong reads that as `legacy`, unlike Troop. */
function withKongDefaults(row: JsonObject): JsonObject {
  const { name, config } = row
  if (name !== 'aws-lambda' || !isObject(config)) return row
  return { ...row, config: { ...config, empty_arrays_mode: config.empty_arrays_mode ?? 'legacy' } }
}

/** Kong Enterprise begins each encrypted value with this prefix. */
const encryptedPrefix = '$ke$1$-'

function findEncrypted(value: Json, path: readonly string[]): Warning[] {
  if (typeof value === 'object' && value !== null)
    return Object.entries(value).flatMap(([name, member]) => findEncrypted(member, [...path, name]))
  const message = "Kong's keyring has encrypted it; save it again with the keyring disabled"
  return typeof value === 'string' && value.startsWith(encryptedPrefix) ? [{ path, message }] : []
}

/** Returns a label for a row in messages. An entity's `key` cannot be used, since it may be a secret. */
export function labelOf(entity: Entity, { id, name, username, target }: Row): string {
  const known = name ?? username ?? target
  return [entity.name, id, known && `(${known})`].filter(Boolean).join(' ')
}

/** Columns that the entity does not declare are kept, so that the checks reject their values. */
function fieldsOf({ fields, expires }: Entity, { ws_id, cache_key, ...columns }: Row): JsonObject {
  const input: Record<string, Json> = {}
  for (const [column, value] of Object.entries(columns)) {
    const reference = column.replace(/_id$/, '')
    if (fields[reference]?.type === 'foreign') input[reference] = value === null ? null : { id: value }
    else if (column !== 'ttl' || !expires) input[column] = valueOfColumn(fields[column], value)
  }
  return input
}

function valueOfColumn(field: Field | undefined, value: Json): Json {
  if (!field?.timestamp || typeof value !== 'string') return value
  // Some tables of Kong Enterprise store UTC without a zone.
  const seconds = Date.parse(/T[\d:.]+$/.test(value) ? `${value}Z` : value) / 1000
  return field.type === 'integer' ? Math.floor(seconds) : seconds
}

/**
 * Drops the nulls that only mean "not set". Kong's migrations leave new columns null, and Kong reads the null
 * of a required field as its default. A field from another version is ignored while it is null.
 */
function withoutUnset({ fields }: Pick<Shape, 'fields'>, record: JsonObject): JsonObject {
  return mapObject(record, (value, name) => {
    const field = fields[name]
    if (value === null) return !field || field.required ? undefined : null
    return value === '' && field && readsEmptyAsNull(field) ? null : withoutUnsetWithin(field, value)
  })
}

/**
 * Early versions of Kong stored `anonymous: ""`, and Kong 3 reads an empty string as null. An empty secret
 * stays an error.
 */
function readsEmptyAsNull({ type, len_min, required, auto }: Field): boolean {
  return type === 'string' && len_min !== 0 && !required && !auto
}

function withoutUnsetWithin(field: Field | undefined, value: Json): Json {
  if (Array.isArray(value)) return value.map((element) => withoutUnsetWithin(field?.elements, element))
  if (!field?.fields || !isObject(value)) return value
  return withoutUnset({ fields: field.fields }, withoutLeftovers(field, value))
}

/**
 * Kong's migrations leave a removed field in place if it is an empty list, such as `functions` of
 * pre-function.
 */
function withoutLeftovers({ fields, shorthand_fields }: Field, record: JsonObject): JsonObject {
  return mapObject(record, (value, name) => {
    const isEmpty = (Array.isArray(value) || isObject(value)) && Object.keys(value).length === 0
    return isEmpty && !fields?.[name] && !shorthand_fields?.[name] ? undefined : value
  })
}

/**
 * Kong's `ttl` (kong/db/strategies/postgres/init.lua) is a point in time. Tables that are in the event log
 * store it in milliseconds, and others as Kong does (datastore/rows/expiry.ts).
 */
function expiryOf({ expires, isLogged }: Entity, { ttl }: Row): Row {
  if (!expires || typeof ttl !== 'string') return {}
  return { expires_at: isLogged === false ? ttl : Date.parse(ttl) }
}

function hasUnknownHash({ hashed }: Entity, row: Row): boolean {
  const text = hashed?.isUsed(row) && row[hashed.name]
  return typeof text === 'string' && !hashed?.isHash(text) && !hashed?.isForeignHash?.(text)
}

/** The Admin API's message for an unknown plugin refers to a Kong setting, which would not help here. */
function describeIssues(issues: RecordFaults): string {
  const nameIssue = issues.at('name')
  if (nameIssue instanceof Fault && nameIssue.rule === 'plugin-name')
    return 'this gateway does not have the plugin'
  return messageParts(issues).join('; ')
}
