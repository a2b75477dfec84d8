// Writes the stored rows as a file that Kong, decK and Troop read. Fields with their default are left out, and ids of what
// has a name, so the same configuration gives the same bytes.

import type { Json, JsonObject, Row } from '../base/json.ts'
import { loadYaml } from '../base/packages.ts'
import { findPlaceholderSecrets } from '../model/placeholder-secrets.ts'
import type { Entity } from '../model/schema.ts'
import { configuredKinds, isIssuedRow } from '../model/stored.ts'
import { fieldsOf, withoutDefaults } from './comparison.ts'
import { isCredential } from './entry.ts'
import type { StoredRows } from './matching.ts'
import { type OtherRows, sectionOf } from './other-rows.ts'

export interface ExportOptions {
  readonly entities: ReadonlyMap<string, Entity>
  readonly stored: StoredRows
  /** Only rows that have all of them. */
  readonly tags: readonly string[]
  /** decK refuses a field that Kong knows, and texts for some references. */
  readonly format: 'kong' | 'deck'
  /** Whether consumers have their ids in the file. Otherwise only those have that others mention. */
  readonly keepsConsumers?: boolean
  /** Whether the rows have masks in place of their secrets. */
  readonly isMasked?: boolean
  /** Whether the file is to replace a lost database. It then has the certificates of acme, and all ids and times of creation. */
  readonly isBackup?: boolean
  readonly otherRows?: OtherRows
}

/** decK refuses some of them without the default values, and takes these for changes of the others. */
const complete = ['jwt_secrets', 'oauth2_credentials']

/** decK takes the service of a route and the set of a key only as a map with its name or id. */
const referringByMap = ['routes', 'keys']

/** Set by the gateway when a row is made. */
const timeFields = ['created_at', 'updated_at', 'expires_at']

/** Parents that have a list of these in the file, if a row belongs to one of them alone. Credentials stand in their consumer. */
const parentFields: Readonly<Record<string, readonly string[]>> = {
  snis: ['certificate'],
  targets: ['upstream'],
  routes: ['service'],
  plugins: ['route', 'service', 'consumer'],
}

export function exportGateway(options: ExportOptions): string {
  const { entities, stored, tags, format, keepsConsumers, isMasked, isBackup = false, otherRows } = options
  const kinds = configuredKinds(entities)
  const isChosen = (kind: string, row: Row) =>
    tags.length > 0 ? hasTags(row, tags) : isBackup || !isIssuedRow(entities.get(kind) as Entity, row)
  const chosen = new Map(
    kinds.map((kind) => [kind, (stored.get(kind) ?? []).filter((row) => isChosen(kind, row))]),
  )
  const byId = new Map(
    kinds.map((kind) => [
      kind,
      new Map<Json | undefined, Row>((stored.get(kind) ?? []).map((row) => [row.id, row])),
    ]),
  )
  const written = new Map<Row, Record<string, Json>>()
  const lists: Record<string, Json[]> = {}
  // Configurations of plugins may name a consumer by its id.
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
    const possibleParents = isCredential(entity) ? ['consumer'] : (parentFields[kind] ?? [])
    for (const [, row] of rowsOf(kind)) {
      const isNamed =
        ['plugins', 'acls', 'targets'].includes(kind) ||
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
        ...((isBackup || !isNamed || isMentioned) && { id: row.id as string }),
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
      target[kind] ??= []
      target[kind].push(item)
    }
  }
  const header = {
    _format_version: '3.0',
    // Troop refuses the file for this name, and so do Kong and decK, which do not know it.
    ...(isMasked && { _secrets_masked: true }),
    ...(format === 'kong' && { _transform: false }),
    ...(format === 'deck' && tags.length > 0 && { _info: { select_tags: [...tags] } }),
  }
  // An apply would refuse these secrets without a mark, and a backup has to be restorable.
  const marked = [...chosen].flatMap(([kind, rows]) =>
    rows.flatMap((row) => findPlaceholderSecrets(entities.get(kind) as Entity, row)),
  )
  return yamlOf(
    { ...header, ...lists, ...(otherRows && sectionOf(otherRows)) },
    new Set(marked.map(({ text }) => text)),
  )
}

const placeholderStart = '${{'

/** @param marked  texts that get the tag `!!str`, which says that they are meant as they stand */
function yamlOf(file: JsonObject, marked: ReadonlySet<unknown>): string {
  const { Document, visit } = loadYaml()
  // Readers of YAML 1.1 take `on` and `1:30` for other things than texts.
  const document = new Document(file, { version: '1.1', aliasDuplicateObjects: false })
  visit(document, {
    Scalar(_, scalar) {
      if (String(scalar.value).includes(placeholderStart)) scalar.type = 'QUOTE_DOUBLE'
      if (marked.has(scalar.value)) scalar.tag = 'tag:yaml.org,2002:str'
    },
  })
  // Readers look for placeholders before they parse the YAML, so an escape hides a text that looks like one.
  return document.toString({ lineWidth: 0 }).replaceAll(placeholderStart, '\\x24{{')
}

/** Returns the consumers whose hashes would be worth nothing with another id. */
function hashOwners(entity: Entity | undefined, rows: readonly Row[] = []): (Json | undefined)[] {
  const { name = '', dependsOnConsumer } = entity?.hashed ?? {}
  const owned = dependsOnConsumer ? rows.filter((row) => dependsOnConsumer(String(row[name]))) : []
  return owned.map(({ consumer }) => consumer)
}

/** What is neither a reference nor a time, the name first. */
function own(entity: Entity, row: Row): Row {
  const names = Object.keys(entity.fields).filter(
    (name) => name !== 'id' && !timeFields.includes(name) && !entity.fields[name]?.reference && name in row,
  )
  const first = names.filter((name) => ['name', entity.key, entity.keyWithin].includes(name))
  return Object.fromEntries([...new Set([...first, ...names])].map((name) => [name, row[name] ?? null]))
}

function withUrl(fields: JsonObject, { protocol, host, port, path }: Row): JsonObject {
  // Some parsers of URLs change capital letters.
  const isPlain =
    /^https?$/.test(String(protocol)) && /^[a-z\d_.-]+$/.test(String(host)) && !/[?#]/.test(String(path))
  if (!isPlain) return fields
  const usual = protocol === 'https' ? 443 : 80
  const url = `${protocol}://${host}${port === usual ? '' : `:${port}`}${path ?? ''}`
  const { name = null, protocol: _protocol, host: _host, port: _port, path: _path, ...others } = fields
  return { ...(name !== null && { name }), url, ...others }
}

/** With the time of creation, from which a `ttl` counts. */
function expiryOf({ expires_at = null, created_at }: Row): JsonObject {
  if (expires_at === null) return {}
  return { created_at: created_at as number, ttl: Math.round(Number(expires_at) / 1000 - Number(created_at)) }
}

function hasTags({ tags }: Row, wanted: readonly string[]): boolean {
  return wanted.every((tag) => ((tags ?? []) as readonly string[]).includes(tag))
}

function byPlace([a]: readonly [string, Row], [b]: readonly [string, Row]): number {
  return a < b ? -1 : 1
}
