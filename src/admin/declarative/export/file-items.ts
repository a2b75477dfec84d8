// Turns stored rows into the items of a file. The file omits default values and the ids of named entities, so
// the same configuration gives the same bytes. Consumers are the exception, since upstream services identify
// them by id.

import type { Json, JsonObject, Row } from '../../../base/json.ts'
import { rejectIfSealed } from '../../../base/sealed-row.ts'
import { withAddedDefaults } from '../../../model/added-fields.ts'
import type { Entity } from '../../../model/schema.ts'
import { findPlaceholderSecrets } from '../../../model/secrets/placeholder-secrets.ts'
import { hasAllTags, hasExpired, isIssuedRow } from '../../../model/stored.ts'
import { foreignFields, parentFieldsOf } from '../entry.ts'
import { fieldsOf, withoutDefaults } from '../planning/comparison.ts'
import { deriveId, keepExistingId } from '../planning/entity-ids.ts'
import type { StoredRows } from '../planning/matching.ts'
import type { RowLabels } from '../planning/row-labels.ts'

export interface ItemOptions {
  readonly entities: ReadonlyMap<string, Entity>
  /** Only rows that have all these tags are exported. */
  readonly tags: readonly string[]
  /** decK needs its own format: it rejects Kong's `_transform`, and some references unless they are maps. */
  readonly format: 'kong' | 'deck'
  /**
   * Whether the exported id of every consumer is binding. Otherwise the id of a named consumer is only a
   * proposal (see `keepExistingId`), unless a plugin or a hash depends on it.
   */
  readonly keepsConsumers?: boolean
  /** Whether the rows have masks in place of their secrets. */
  readonly isMasked?: boolean
  /**
   * Whether the file is meant for restoring a lost database. It then includes acme's certificates, all ids
   * and all creation times.
   */
  readonly isBackup?: boolean
  readonly nowMs: number
}

/** A member of a list at the top of the file, with the rows that are nested in it. */
export interface Item {
  readonly kind: string
  /** Orders the items of one entity type. */
  readonly sortKey: string
  readonly fields: Record<string, Json>
  /**
   * The secrets that look like placeholders. They are tagged `!!str`, or Troop would reject its own export.
   */
  readonly marked: Set<string>
}

/**
 * Entity types that are exported with their default values. Without the defaults, decK rejects some of these
 * rows and reports a change for the rest.
 */
const kindsWithExplicitDefaults = ['jwt_secrets', 'oauth2_credentials']

/** decK accepts the service of a route and the set of a key only as a map with a name or an id. */
const kindsWithMapReferences = ['routes', 'keys']

/** The gateway sets these fields when it writes a row, so they are not exported as configuration. */
const timeFields = ['created_at', 'updated_at', 'expires_at']

export function headerOf({ format, tags, isMasked }: ItemOptions): JsonObject {
  return {
    _format_version: '3.0',
    // This key makes Troop, Kong and decK reject the file, so the masks cannot be applied as secrets.
    ...(isMasked && { _secrets_masked: true }),
    ...(format === 'kong' && { _transform: false }),
    ...(format === 'deck' && tags.length > 0 && { _info: { select_tags: [...tags] } }),
  }
}

/**
 * @param stored     one consumer with its rows, or all rows without a consumer; referenced kinds first
 * @param labels     finds the rows that `stored` refers to
 * @param mentioned  the ids that appear in plugin configurations; a consumer with such an id must keep it
 * @throws {RowUnopened} if a secret cannot be decrypted
 */
export function itemsOf(
  stored: StoredRows,
  labels: RowLabels,
  mentioned: ReadonlySet<unknown>,
  options: ItemOptions,
): Item[] {
  const { entities, tags, format, keepsConsumers, isBackup = false, nowMs } = options
  const isChosen = (entity: Entity, row: Row) => {
    // decK would create an expired key again, since its files cannot hold a date.
    if (format === 'deck' && hasExpired(row, nowMs)) return false
    if (tags.length === 0) return isBackup || !isIssuedRow(entity, row)
    // Kong's tools cannot tag a link row (such as a group membership), so use the tags of its consumer.
    const owner = entity.links && !row.tags ? labels.find('consumers', row.consumer) : undefined
    return hasAllTags(owner ?? row, tags)
  }
  const written = new Map<Json | undefined, Pick<Item, 'fields' | 'marked'>>()
  const items: Item[] = []
  const idsUsedInHashes = [...stored].flatMap(([kind, rows]) => hashOwners(entities.get(kind), rows))

  const referenceTo = (kind: string, id: Json | undefined): Json => {
    const key = entities.get(kind)?.key
    return (key && labels.find(kind, id)?.[key]) || (id ?? null)
  }
  const sortedRows = (entity: Entity, rows: readonly Row[]) => {
    const { name, key = 'id', keyWithin = key } = entity
    const sortKey = (row: Row) =>
      JSON.stringify([row[name === 'plugins' ? 'name' : keyWithin] ?? null, row.id])
    const chosen = rows.filter((row) => isChosen(entity, row))
    return chosen.map((row) => [sortKey(row), row] as const).sort(bySortKey)
  }

  for (const [kind, rows] of stored) {
    const entity = entities.get(kind) as Entity
    const possibleParents = parentFieldsOf(entity)
    for (const [sortKey, row] of sortedRows(entity, rows)) {
      // A backup tolerates undecryptable rows: without the database nobody can delete them, and the other
      // rows must still be saved.
      if (!isBackup) rejectIfSealed(kind, row)
      const isNamed =
        ['plugins', 'acls', 'targets'].includes(kind) ||
        entity.links !== undefined ||
        (entity.key !== undefined && row[entity.key] !== null)
      const isMentioned =
        kind === 'consumers' && (keepsConsumers || idsUsedInHashes.includes(row.id) || mentioned.has(row.id))
      const references = foreignFields(entity).filter(([name]) => row[name])
      const parents = references.filter(([name]) => possibleParents.includes(name))
      const [[parentField = '', parentKind = ''] = []] = parents.length === 1 ? parents : []
      const parentItem = written.get(labels.find(parentKind, row[parentField]))
      const explicitReferences = references.filter(([name]) => !(parentItem && name === parentField))
      const fieldsWithDefaults = kindsWithExplicitDefaults.includes(kind) ? {} : fieldsOf(entity, row)
      const values = withoutDefaults(
        fieldsWithDefaults,
        withAddedDefaults(fieldsWithDefaults, plainFieldsOf(entity, row)),
      )
      const fields: Record<string, Json> = {
        ...(isBackup || !isNamed || isMentioned ? { id: row.id as string } : proposedId(kind, row, format)),
        ...(kind === 'services' ? withUrl(values, row) : values),
        ...(isBackup && { created_at: row.created_at ?? null }),
        ...expiryOf(row, options),
      }
      for (const [name, reference] of explicitReferences) {
        const other = referenceTo(reference, row[name])
        const isMap = format === 'deck' && kindsWithMapReferences.includes(kind)
        fields[name] = isMap ? { [other === row[name] ? 'id' : 'name']: other } : other
      }
      const literalStrings = parentItem?.marked ?? new Set()
      for (const { text } of findPlaceholderSecrets(entity, row)) literalStrings.add(text)
      written.set(row, { fields, marked: literalStrings })
      if (parentItem) nest(parentItem.fields, entity, parentField, fields, format)
      else items.push({ kind, sortKey, fields, marked: literalStrings })
    }
  }
  return items
}

function nest(
  parent: Item['fields'],
  entity: Entity,
  parentField: string,
  fields: JsonObject,
  format: ItemOptions['format'],
): void {
  const lists = parent as Record<string, Json[]>
  const link = entity.links?.[parentField]
  // The short form cannot hold an id or tags, but it is the only form that decK reads.
  const isShort = link && (format === 'deck' || Object.keys(fields).length === 1)
  const list = isShort ? link.list : entity.name
  lists[list] ??= []
  lists[list].push(isShort ? { name: fields[link.other] ?? null } : fields)
}

/**
 * Returns the id of a consumer, unless an apply would derive the same one. decK gets no id, since it would
 * replace a consumer whose stored id differs.
 */
function proposedId(kind: string, { id, username }: Row, format: ItemOptions['format']): JsonObject {
  if (kind !== 'consumers' || format === 'deck' || id === deriveId(kind, username as string)) return {}
  return { id: id as string, _ignore: [keepExistingId] }
}

/**
 * Returns the ids of consumers that have a hash which depends on the id. With another id, the secret would
 * stop working.
 */
function hashOwners(entity: Entity | undefined, rows: readonly Row[]): (Json | undefined)[] {
  const { name = '', dependsOnConsumer } = entity?.hashed ?? {}
  const owned = dependsOnConsumer ? rows.filter((row) => dependsOnConsumer(String(row[name]))) : []
  return owned.map(({ consumer }) => consumer)
}

/** Returns the fields of a row except its id, references and times, with the name first. */
function plainFieldsOf(entity: Entity, row: Row): Row {
  const names = Object.keys(entity.fields).filter(
    (name) => name !== 'id' && !timeFields.includes(name) && !entity.fields[name]?.reference && name in row,
  )
  const first = names.filter((name) => ['name', entity.key, entity.keyWithin].includes(name))
  return Object.fromEntries([...new Set([...first, ...names])].map((name) => [name, row[name] ?? null]))
}

function withUrl(fields: JsonObject, { protocol, host, port, path }: Row): JsonObject {
  // A host with capital letters is not written as a URL, because some URL parsers would lowercase it.
  const isPlain =
    /^https?$/.test(String(protocol)) && /^[a-z\d_.-]+$/.test(String(host)) && !/[?#]/.test(String(path))
  if (!isPlain) return fields
  const defaultPort = protocol === 'https' ? 443 : 80
  const url = `${protocol}://${host}${port === defaultPort ? '' : `:${port}`}${path ?? ''}`
  const { name = null, protocol: _protocol, host: _host, port: _port, path: _path, ...others } = fields
  return { ...(name !== null && { name }), url, ...others }
}

/** decK only accepts a `ttl`, which counts from its sync, so it gets the remaining seconds. */
function expiryOf({ expires_at }: Row, { format, nowMs }: ItemOptions): JsonObject {
  if (!expires_at) return {}
  return format === 'deck'
    ? { ttl: Math.ceil((Number(expires_at) - nowMs) / 1000) }
    : { expires_at: new Date(Number(expires_at)).toISOString() }
}

function bySortKey([a]: readonly [string, Row], [b]: readonly [string, Row]): number {
  return a < b ? -1 : 1
}
