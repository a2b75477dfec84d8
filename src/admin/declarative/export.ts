// Exports the stored rows as a file that Kong, decK and Troop can read. The file omits default values and the
// ids of named entities, so the same configuration gives the same bytes. Consumers are the exception, since
// services know them by their ids.

import type { Json, JsonObject, Row } from '../../base/json.ts'
import { loadYaml } from '../../base/packages.ts'
import { refuseSealed } from '../../base/sealed-row.ts'
import type { Entity } from '../../model/schema.ts'
import { findPlaceholderSecrets } from '../../model/secrets/placeholder-secrets.ts'
import { configuredKinds, hasAllTags, isIssuedRow } from '../../model/stored.ts'
import { parentFieldsOf } from './entry.ts'
import { fieldsOf, withoutDefaults } from './planning/comparison.ts'
import { deriveId, keepExistingId } from './planning/entity-ids.ts'
import type { StoredRows } from './planning/matching.ts'
import { type OtherRows, sectionOf } from './reading/other-rows.ts'

export interface ExportOptions {
  readonly entities: ReadonlyMap<string, Entity>
  readonly stored: StoredRows
  /** Only rows that have all these tags are exported. */
  readonly tags: readonly string[]
  /** decK needs its own format: it refuses Kong's `_transform`, and some references unless they are maps. */
  readonly format: 'kong' | 'deck'
  /**
   * Whether every consumer must get its id. Otherwise the id of a named consumer is only proposed, unless a
   * plugin or a hash depends on it.
   */
  readonly keepsConsumers?: boolean
  /** Whether the rows have masks in place of their secrets. */
  readonly isMasked?: boolean
  /**
   * Whether the file is to restore a lost database. It then includes acme's certificates, all ids and all
   * creation times.
   */
  readonly isBackup?: boolean
  readonly otherRows?: OtherRows
}

/**
 * These kinds keep their default values. Without them, decK refuses some of the rows and sees a change in the
 * others.
 */
const complete = ['jwt_secrets', 'oauth2_credentials']

/** decK accepts the service of a route and the set of a key only as a map with a name or an id. */
const referringByMap = ['routes', 'keys']

/** The gateway sets these fields when it writes a row, so they are not exported as configuration. */
const timeFields = ['created_at', 'updated_at', 'expires_at']

/** @throws {RowUnopened} since a file with masks, or without the row, would pass for the configuration */
export function exportGateway(options: ExportOptions): string {
  const { entities, stored, tags, format, keepsConsumers, isMasked, isBackup = false, otherRows } = options
  const kinds = configuredKinds(entities)
  const byId = new Map(
    kinds.map((kind) => [
      kind,
      new Map<Json | undefined, Row>((stored.get(kind) ?? []).map((row) => [row.id, row])),
    ]),
  )
  const isChosen = (kind: string, row: Row) => {
    const entity = entities.get(kind) as Entity
    if (tags.length === 0) return isBackup || !isIssuedRow(entity, row)
    // Kong's tools cannot give tags to a link, so it goes with its consumer.
    const owner = entity.links && !row.tags ? byId.get('consumers')?.get(row.consumer) : undefined
    return hasAllTags(owner ?? row, tags)
  }
  const chosen = new Map(
    kinds.map((kind) => [kind, (stored.get(kind) ?? []).filter((row) => isChosen(kind, row))]),
  )
  // Without the database, nobody can delete a damaged row, and the others must still be saved.
  if (!isBackup) for (const [kind, rows] of chosen) for (const row of rows) refuseSealed(kind, row)
  const written = new Map<Row, Record<string, Json>>()
  const lists: Record<string, Json[]> = {}
  // A plugin's configuration may refer to a consumer by id, and that consumer must keep its id.
  const configurations = (stored.get('plugins') ?? []).map(({ config }) => JSON.stringify(config)).join()

  const withOwnHash = new Set(kinds.flatMap((kind) => hashOwners(entities.get(kind), stored.get(kind))))

  const referenceTo = (kind: string, id: Json | undefined): Json => {
    const key = entities.get(kind)?.key
    return (key && byId.get(kind)?.get(id)?.[key]) || (id ?? null)
  }
  const rowsOf = (kind: string) => {
    const { key = 'id', keyWithin = key } = entities.get(kind) as Entity
    const place = (row: Row) => JSON.stringify([row[kind === 'plugins' ? 'name' : keyWithin] ?? null, row.id])
    return (chosen.get(kind) ?? []).map((row) => [place(row), row] as const).sort(byPlace)
  }

  for (const kind of kinds) {
    const entity = entities.get(kind) as Entity
    const possibleParents = parentFieldsOf(entity)
    for (const [, row] of rowsOf(kind)) {
      const isNamed =
        ['plugins', 'acls', 'targets'].includes(kind) ||
        entity.links !== undefined ||
        (entity.key !== undefined && row[entity.key] !== null)
      const isMentioned =
        kind === 'consumers' &&
        (isBackup || keepsConsumers || withOwnHash.has(row.id) || configurations.includes(row.id as string))
      const references = Object.entries(entity.fields).filter(([name, field]) => field.reference && row[name])
      const parents = references.filter(([name]) => possibleParents.includes(name))
      const [[parentField = '', { reference = '' } = {}] = []] = parents.length === 1 ? parents : []
      const parent = byId.get(reference)?.get(row[parentField])
      const inner = parent && written.get(parent)
      const outer = references.filter(([name]) => !(inner && name === parentField))
      const usual = complete.includes(kind) ? {} : fieldsOf(entity, row)
      const fields = withoutDefaults(usual, own(entity, row))
      const item: Record<string, Json> = {
        ...(isBackup || !isNamed || isMentioned ? { id: row.id as string } : proposedId(kind, row, format)),
        ...(kind === 'services' ? withUrl(fields, row) : fields),
        ...(isBackup && { created_at: row.created_at ?? null }),
        ...expiryOf(row),
        ...Object.fromEntries(
          outer.map(([name, field]) => {
            const other = referenceTo(field.reference as string, row[name])
            const isMap = format === 'deck' && referringByMap.includes(kind)
            return [name, isMap ? { [other === row[name] ? 'id' : 'name']: other } : other]
          }),
        ),
      }
      written.set(row, item)
      const target = (inner ?? lists) as Record<string, Json[]>
      const link = inner && entity.links?.[parentField]
      // The short form has no room for an id or tags, and decK reads no other.
      const isShort = link && (format === 'deck' || Object.keys(item).length === 1)
      const list = isShort ? link.list : kind
      target[list] ??= []
      target[list].push(isShort ? { name: item[link.other] ?? null } : item)
    }
  }
  const header = {
    _format_version: '3.0',
    // This key makes Troop, Kong and decK refuse the file, so the masks cannot be applied as secrets.
    ...(isMasked && { _secrets_masked: true }),
    ...(format === 'kong' && { _transform: false }),
    ...(format === 'deck' && tags.length > 0 && { _info: { select_tags: [...tags] } }),
  }
  // Secrets that look like placeholders are tagged `!!str`. Otherwise Troop would refuse to restore its own
  // export.
  const marked = [...chosen].flatMap(([kind, rows]) =>
    rows.flatMap((row) => findPlaceholderSecrets(entities.get(kind) as Entity, row)),
  )
  return yamlOf(
    { ...header, ...lists, ...(otherRows && sectionOf(otherRows)) },
    new Set(marked.map(({ text }) => text)),
  )
}

/**
 * Returns the id of a consumer, unless an apply would derive the same one. decK gets no id, since it would
 * replace a consumer that has another.
 */
function proposedId(kind: string, { id, username }: Row, format: ExportOptions['format']): JsonObject {
  if (kind !== 'consumers' || format === 'deck' || id === deriveId(kind, username as string)) return {}
  return { id: id as string, _ignore: [keepExistingId] }
}

const placeholderStart = '${{'

/** @param marked  strings that get the tag `!!str`, which declares that they are meant literally */
function yamlOf(file: JsonObject, marked: ReadonlySet<unknown>): string {
  const { Document, visit } = loadYaml()
  // Version 1.1 quotes strings such as `on` and `1:30`, which YAML 1.1 parsers would read as a boolean and a
  // number.
  const document = new Document(file, { version: '1.1', aliasDuplicateObjects: false })
  visit(document, {
    Scalar(_, scalar) {
      if (String(scalar.value).includes(placeholderStart)) scalar.type = 'QUOTE_DOUBLE'
      if (marked.has(scalar.value)) scalar.tag = 'tag:yaml.org,2002:str'
    },
  })
  // Placeholders are found before the YAML is parsed, so escaping the `$` keeps a literal `${{` from being
  // filled.
  return document.toString({ lineWidth: 0 }).replaceAll(placeholderStart, '\\x24{{')
}

/**
 * Returns the ids of consumers that have a hash which depends on the id. With another id, the secret would
 * stop working.
 */
function hashOwners(entity: Entity | undefined, rows: readonly Row[] = []): (Json | undefined)[] {
  const { name = '', dependsOnConsumer } = entity?.hashed ?? {}
  const owned = dependsOnConsumer ? rows.filter((row) => dependsOnConsumer(String(row[name]))) : []
  return owned.map(({ consumer }) => consumer)
}

/** Returns the fields of a row except its id, references and times, with the name first. */
function own(entity: Entity, row: Row): Row {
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
  const usual = protocol === 'https' ? 443 : 80
  const url = `${protocol}://${host}${port === usual ? '' : `:${port}`}${path ?? ''}`
  const { name = null, protocol: _protocol, host: _host, port: _port, path: _path, ...others } = fields
  return { ...(name !== null && { name }), url, ...others }
}

/** Returns the `ttl` of an expiring row together with `created_at`, from which the `ttl` counts. */
function expiryOf({ expires_at = null, created_at }: Row): JsonObject {
  if (expires_at === null) return {}
  return { created_at: created_at as number, ttl: Math.round(Number(expires_at) / 1000 - Number(created_at)) }
}

function byPlace([a]: readonly [string, Row], [b]: readonly [string, Row]): number {
  return a < b ? -1 : 1
}
