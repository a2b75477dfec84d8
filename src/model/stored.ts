// The rows of Kong 3's entities as Postgres, caches and events have them: flat, a column for each field. A
// reference is the id of the other row, and a credential that expires has the time when it does.

import type { Json, Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import { entitiesWith } from './entities/entities.ts'
import { users } from './entities/users.ts'
import type { Entity, Field, FieldType } from './schema.ts'
import { asShown, maskField } from './secrets/masked-row.ts'
import type { Table, TableField } from './tables/define.ts'
import { maskStraySecrets } from './tables/masks.ts'

const columnTypes: Readonly<Record<FieldType, TableField['type']>> = {
  string: 'string',
  integer: 'number',
  number: 'number',
  boolean: 'boolean',
  array: 'array',
  set: 'array',
  map: 'table',
  record: 'table',
  foreign: 'id',
}

export const tableOf = memoize((entity: Entity): Table => entity.table ?? storedEntity(entity))

const entities = entitiesWith([])

/** The tables of the model's core entities by entity name, with referenced tables first. */
export const gatewayTables = Object.fromEntries(
  Object.entries(entities).map(([name, entity]) => [name, tableOf(entity)]),
) as Readonly<Record<keyof typeof entities, Table>>

export const usersTable = tableOf(users)

/**
 * Returns the names of the entities that are configuration, and so can appear in files, with referenced
 * entities first.
 */
export const configuredKinds = memoize((all: ReadonlyMap<string, Entity>): readonly string[] =>
  [...all.values()].filter(({ isIssued }) => !isIssued).map(({ name }) => name),
)

/** True for a row that a plugin has created in a configuration table. */
export function isIssuedRow({ issuedTag }: Entity, { tags }: Row): boolean {
  return issuedTag !== undefined && Array.isArray(tags) && tags.includes(issuedTag)
}

function storedEntity(entity: Entity): Table {
  const { key, lookups = [], whole, needs, uniqueTogether, expires, isLogged } = entity
  const name = tableNameOf(entity.name)
  const columns = columnsOf(entity).map(
    ([column, field]) => [column, columnOf(entity, column, field)] as const,
  )
  const isUnique = (field: string) => field === 'id' || entity.fields[field]?.unique === true
  return {
    name,
    fields: { ...Object.fromEntries(columns), ...(expires && { expires_at: { type: 'timestamp' } }) },
    lookups: lookups.map((by) => ({ prefix: `${name}_${by}`, by: [by], many: !isUnique(by) })),
    ...(whole && { whole }),
    ...(needs && { needs: tableNameOf(needs) }),
    ...(uniqueTogether?.[0] && { once: uniqueTogether[0] }),
    ...(key !== undefined && { alias: key }),
    ...(expires && { expires: 'expires_at' }),
    ...(isLogged === false && { logged: false }),
  }
}

/** @param nowMs  the time from which a `ttl` counts */
export function toStored(entity: Entity, row: Row, nowMs: number): Row {
  const stored: Record<string, Json> = {}
  for (const [name, { type }] of columnsOf(entity)) {
    const value = row[name] ?? null
    stored[name] = type === 'foreign' && value !== null ? ((value as Row).id as string) : value
  }
  if (entity.expires) stored.expires_at = row.ttl ? nowMs + Number(row.ttl) * 1000 : null
  return stored
}

/** @param nowMs  the time for which the remaining `ttl` is computed */
export function fromStored(entity: Entity, stored: Row, nowMs: number): Row {
  const row: Record<string, Json> = {}
  for (const [name, { type }] of columnsOf(entity)) {
    const value = stored[name] ?? null
    row[name] = type === 'foreign' && value !== null ? { id: value } : value
  }
  const { expires_at } = stored
  if (entity.expires) row.ttl = expires_at ? Math.ceil((Number(expires_at) - nowMs) / 1000) : null
  return row
}

/** An expired row is deleted some time later, or stays stored if a file has declared it. */
export function hasExpired({ expires_at }: Row, nowMs: number): boolean {
  return Boolean(expires_at) && Number(expires_at) <= nowMs
}

function tableNameOf(entity: string): string {
  return `gateway_${entity}`
}

function columnsOf({ fields }: Entity): readonly (readonly [name: string, field: Field])[] {
  return Object.entries(fields).filter(([, { transient }]) => !transient)
}

function columnOf(entity: Entity, name: string, field: Field): TableField {
  const shown = asShown(entity, name, field)
  const { type, uuid, unique, reference, required, on_delete, encrypted, abstract } = field
  return {
    type: uuid ? 'id' : columnTypes[type],
    ...(unique && { unique }),
    ...(field.isShownIfSet && { mayBeAbsent: true }),
    ...(reference !== undefined && {
      references: tableNameOf(reference),
      // Rows that cannot exist without the referenced row are deleted with it.
      restricts: !required && on_delete !== 'cascade',
    }),
    secret: Boolean(encrypted || entity.secrets?.includes(name)),
    // Its values may be secrets, so events show their names alone.
    ...(abstract && { fields: {} }),
    ...(field.mayHoldKey && { redact: maskStraySecrets }),
    ...((shown.fields || shown.redact) && { redact: (value) => maskField(shown, value) }),
  }
}

export function hasAllTags({ tags }: Row, wanted: readonly string[]): boolean {
  return wanted.every((tag) => ((tags ?? []) as readonly string[]).includes(tag))
}
