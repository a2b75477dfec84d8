// Matches each entry of a file with its stored row, and chooses the id that the entry will have. Parent kinds
// go first, because a child is recognised by its parent's stored id. An entry is matched:
//
// 1. by the id in the file, which lets two entries swap their names;
// 2. by a unique key: for a plugin, its name and scope, then its instance name;
// 3. if it has no name, by an id derived from its fields, which an earlier apply gave to the row.
//
// An id in the file replaces the stored id, because plugin configurations may refer to it. An id that is only
// proposed (see `keepExistingId`) is tried after the unique keys, and is used instead of a derived id.

import type { Json, JsonObject, Row } from '../../../base/json.ts'
import type { Entity } from '../../../model/schema.ts'
import { configuredKinds } from '../../../model/stored.ts'
import { mask } from '../../../model/tables/masks.ts'
import { type Entry, type ExternalReference, isCredential } from '../entry.ts'
import { canonicalText } from './comparison.ts'
import { deriveId, keepExistingId } from './entity-ids.ts'

/** Rows by kind, in the form that Postgres stores: a reference is a plain id. */
export type StoredRows = ReadonlyMap<string, readonly Row[]>

export interface Match {
  /** Undefined for a new entity. */
  readonly stored: Row | undefined
  /** The id after the apply. It differs from the stored id if the file gives another. */
  readonly id: string
}

/**
 * The fields from which an unnamed entry's id is derived. Credentials use their consumer. Equal entries are
 * numbered.
 */
const describingFields: Readonly<Record<string, readonly string[]>> = {
  routes: [
    'service',
    'protocols',
    'methods',
    'hosts',
    'paths',
    'headers',
    'snis',
    'sources',
    'destinations',
    'expression',
  ],
  certificates: ['cert'],
  ca_certificates: ['cert_digest'],
}

/** The fields from which the id is derived, for kinds that a name alone does not identify. */
const identifyingFields: Readonly<Record<string, readonly string[]>> = {
  plugins: ['name', 'route', 'service', 'consumer'],
  targets: ['upstream', 'target'],
  keys: ['kid', 'set'],
  vaults: ['prefix'],
}

/** Matches an entry with a row, unless either is already matched. */
type MatchRow = (entry: Entry, row: Row | undefined) => void

export class Matching {
  readonly #entities: ReadonlyMap<string, Entity>
  readonly #stored: StoredRows
  readonly #matches = new Map<Entry, Match>()
  readonly #derivedIds = new Map<Entry, string>()
  /** The new ids of stored rows whose id the file changes, by kind and old id. */
  readonly #movedIds = new Map<string, string>()
  readonly #indexes = new Map<string, ReadonlyMap<Json | undefined, Row>>()

  constructor(entities: ReadonlyMap<string, Entity>, entries: readonly Entry[], stored: StoredRows) {
    this.#entities = entities
    this.#stored = stored
    const byKind = Map.groupBy(entries, ({ entity }) => entity.name)
    const snis = byKind.get('snis') ?? []
    for (const kind of configuredKinds(entities)) this.#matchKind(kind, byKind.get(kind) ?? [], snis)
  }

  of(entry: Entry): Match {
    return this.#matches.get(entry) as Match
  }

  /**
   * Returns the stored row that has the entry's key. That can differ from the matched row, since an entry
   * with a new key can take the row, and so the id, of a key that the files no longer have.
   */
  sameCredential(entry: Entry): Row | undefined {
    const { name: kind, fields, secrets } = entry.entity
    const by = secrets?.find((name) => fields[name]?.unique)
    const value = by && entry.fields[by]
    return by && value && value !== mask ? this.#index({ kind, by }).get(value) : this.of(entry).stored
  }

  /** Returns the id under which the entry's row was also looked for. */
  derivedIdOf(entry: Entry): string | undefined {
    return this.#derivedIds.get(entry)
  }

  get hasMovedIds(): boolean {
    return this.#movedIds.size > 0
  }

  /** Returns the id that a stored row will have after the apply. */
  finalId(kind: string, storedId: string): string {
    return (this.hasMovedIds && this.#movedIds.get(`${kind} ${storedId}`)) || storedId
  }

  /** Returns the id that the referenced entity will have; undefined without a reference. */
  referenceOf(entry: Entry, field: string): string | undefined {
    const storedId = this.#storedReference(entry, field)
    return storedId && this.finalId(entry.entity.fields[field]?.reference as string, storedId)
  }

  #matchKind(kind: string, entries: readonly Entry[], snis: readonly Entry[]): void {
    const unmatchedRows = new Map((this.#stored.get(kind) ?? []).map((row) => [row.id as string, row]))
    const matchedRows = new Map<Entry, Row>()
    const match = (entry: Entry, row: Row | undefined) => {
      if (row && !matchedRows.has(entry) && unmatchedRows.delete(row.id as string))
        matchedRows.set(entry, row)
    }
    for (const entry of entries) match(entry, unmatchedRows.get(requiredIdOf(entry) ?? ''))
    for (const fields of uniqueKeys(this.#entity(kind))) {
      if (unmatchedRows.size === 0) break
      const rows = new Map<string | undefined, Row>()
      for (const row of unmatchedRows.values()) rows.set(keyOf(fields.map((field) => row[field])), row)
      for (const entry of entries) {
        const key = keyOf(fields.map((field) => this.#valueOf(entry, field)))
        if (key !== undefined) match(entry, rows.get(key))
      }
    }
    for (const entry of entries) match(entry, unmatchedRows.get(entry.fields.id as string))
    // Only an entry that has no row yet needs a derived id.
    const derived =
      matchedRows.size < entries.length ? this.#deriveIds(entries, matchedRows) : new Map<Entry, string>()
    for (const [entry, id] of derived) this.#derivedIds.set(entry, id)
    if (kind === 'certificates') this.#matchCertificates(entries, snis, derived, unmatchedRows, match)
    this.#matchMaskedKeys(kind, entries, derived, unmatchedRows, match)
    this.#chooseIds(kind, entries, derived, unmatchedRows, matchedRows)
  }

  /**
   * A masked key cannot identify a row, so such a credential matches any unmatched credential of its
   * consumer.
   */
  #matchMaskedKeys(
    kind: string,
    entries: readonly Entry[],
    derived: ReadonlyMap<Entry, string>,
    unmatchedRows: ReadonlyMap<string, Row>,
    match: MatchRow,
  ): void {
    const unique = uniqueKeys(this.#entity(kind)).flat()
    const masked = entries.filter(({ fields }) => unique.some((name) => fields[name] === mask))
    if (masked.length === 0) return
    for (const entry of masked) match(entry, unmatchedRows.get(derived.get(entry) ?? ''))
    const byConsumer = Map.groupBy(unmatchedRows.values(), ({ consumer }) => consumer as string | undefined)
    for (const entry of masked) {
      const rows = byConsumer.get(this.#storedReference(entry, 'consumer'))
      match(
        entry,
        rows?.find(({ id }) => unmatchedRows.has(id as string)),
      )
    }
  }

  /**
   * Matches certificates by their PEM text. A renewed certificate has a new text, so its SNIs identify the
   * row.
   */
  #matchCertificates(
    entries: readonly Entry[],
    snis: readonly Entry[],
    derived: ReadonlyMap<Entry, string>,
    unmatchedRows: ReadonlyMap<string, Row>,
    match: MatchRow,
  ): void {
    const certificateIdBySni = new Map(
      (this.#stored.get('snis') ?? []).map((sni) => [sni.name, sni.certificate as string]),
    )
    const sniMatches = snis.flatMap(({ fields, references }) => {
      const row = unmatchedRows.get(certificateIdBySni.get(fields.name as string) ?? '')
      const certificate = references.get('certificate')
      return row && certificate && 'entity' in certificate ? [[certificate, row] as const] : []
    })
    const isSame = (entry: Entry, row: Row | undefined) => row?.cert === entry.fields.cert
    // The same certificate may be stored several times, so a row that also has the SNI or the derived id goes
    // first.
    for (const [entry, row] of sniMatches) if (isSame(entry, row)) match(entry, row)
    for (const entry of entries) {
      const row = unmatchedRows.get(derived.get(entry) ?? '')
      if (isSame(entry, row)) match(entry, row)
    }
    const rows = Map.groupBy([...unmatchedRows.values()].sort(byId), ({ cert }) => cert)
    for (const entry of entries)
      match(
        entry,
        rows.get(entry.fields.cert as string)?.find(({ id }) => unmatchedRows.has(id as string)),
      )
    for (const [entry, row] of sniMatches) match(entry, row)
  }

  /**
   * Derives ids for entries that have none in the file, except named entries that are already matched. A
   * derived id may be in use, which `#chooseIds` resolves.
   */
  #deriveIds(entries: readonly Entry[], matchedRows: ReadonlyMap<Entry, Row>): ReadonlyMap<Entry, string> {
    const counts = new Map<string, number>()
    const derived = entries.flatMap((entry) => {
      if (entry.fields.id) return requiredIdOf(entry) ? [] : [[entry, entry.fields.id as string] as const]
      const name = this.#nameOf(entry)
      if (name !== undefined)
        return matchedRows.has(entry) ? [] : [[entry, deriveId(entry.entity.name, name)] as const]
      const text = this.#describe(entry)
      const count = counts.get(text) ?? 0
      counts.set(text, count + 1)
      return [[entry, deriveId(entry.entity.name, `${text}:${count}`)] as const]
    })
    return new Map(derived)
  }

  #chooseIds(
    kind: string,
    entries: readonly Entry[],
    derived: ReadonlyMap<Entry, string>,
    unmatchedRows: ReadonlyMap<string, Row>,
    matchedRows: ReadonlyMap<Entry, Row>,
  ): void {
    const idOf = (entry: Entry) => (requiredIdOf(entry) ?? matchedRows.get(entry)?.id) as string | undefined
    const taken = new Set(entries.map(idOf))
    const stored = new Set((this.#stored.get(kind) ?? []).map(({ id }) => id))
    for (const entry of entries) {
      let id = idOf(entry)
      if (id !== undefined) {
        this.#set(entry, matchedRows.get(entry), id)
        continue
      }
      id = derived.get(entry) as string
      const isUnnamed = this.#nameOf(entry) === undefined
      while (taken.has(id) || (stored.has(id) && !(isUnnamed && unmatchedRows.has(id))))
        id = deriveId(kind, id)
      taken.add(id)
      this.#set(entry, unmatchedRows.get(id), id)
    }
  }

  #set(entry: Entry, stored: Row | undefined, id: string): void {
    this.#matches.set(entry, { stored, id })
    if (stored && stored.id !== id) this.#movedIds.set(`${entry.entity.name} ${stored.id}`, id)
  }

  /**
   * Returns the string from which Kong derives the entry's id, or undefined if Kong would choose a random id.
   */
  #nameOf(entry: Entry): string | undefined {
    const { entity, fields, source } = entry
    const kind = entity.name
    const written = (field: string) => {
      const text = (source.value as JsonObject)[field]
      return typeof text === 'string' ? text : (this.referenceOf(entry, field) ?? fields[field] ?? '')
    }
    const identifying = isCredential(entity) ? namingFieldsOf(entity) : identifyingFields[kind]
    // Only plugins scoped to a consumer group add this part, so all other plugins get the same ids as in open
    // source Kong.
    const group = kind === 'plugins' && entry.references.has('consumer_group') ? ['consumer_group'] : []
    if (identifying) return [kind, '*', ...[...identifying, ...group].map(written)].join(':')
    if (isCredential(entity)) return undefined
    return entity.key === undefined ? undefined : ((fields[entity.key] ?? undefined) as string | undefined)
  }

  #describe(entry: Entry): string {
    const { entity, fields } = entry
    const describing = isCredential(entity) ? ['consumer'] : (describingFields[entity.name] ?? [])
    const values = describing.map((field) =>
      canonicalText(entity.fields[field], this.referenceOf(entry, field) ?? fields[field]),
    )
    // The prefix keeps a credential with a generated key from taking the row of a credential whose key was
    // given.
    return `${fields[entity.key ?? 'key'] ? 'given:' : ''}${values.join()}`
  }

  /** Returns a field's value for comparison with stored rows, so a reference is the id that is stored now. */
  #valueOf(entry: Entry, field: string): Json | undefined {
    return entry.entity.fields[field]?.type === 'foreign'
      ? this.#storedReference(entry, field)
      : entry.fields[field]
  }

  /** Returns the stored id of the referenced entity, or its new id if it is not stored yet. */
  #storedReference(entry: Entry, field: string): string | undefined {
    const other = entry.references.get(field)
    if (other === undefined) return undefined
    if ('entity' in other) {
      const { stored, id } = this.of(other)
      return (stored?.id as string | undefined) ?? id
    }
    return this.#index(other).get(other.value)?.id as string | undefined
  }

  /** Indexes the stored rows of a kind by a unique field. */
  #index({ kind, by }: Pick<ExternalReference, 'kind' | 'by'>): ReadonlyMap<Json | undefined, Row> {
    const name = `${kind} ${by}`
    const known = this.#indexes.get(name)
    if (known) return known
    const index = new Map((this.#stored.get(kind) ?? []).map((row) => [row[by], row] as const))
    this.#indexes.set(name, index)
    return index
  }

  #entity(kind: string): Entity {
    return this.#entities.get(kind) as Entity
  }
}

/** Returns the id in the file, unless it is only proposed. */
function requiredIdOf({ fields, source }: Entry): string | undefined {
  if (!fields.id) return undefined
  const { _ignore } = source.value as JsonObject
  return Array.isArray(_ignore) && _ignore.includes(keepExistingId) ? undefined : (fields.id as string)
}

/**
 * Returns the fields from which a credential's id is derived. Returns undefined if one is generated or
 * secret: a generated value can change, and an id must not reveal a secret.
 */
function namingFieldsOf({ key, uniqueTogether, fields, secrets }: Entity): readonly string[] | undefined {
  const names = key === undefined ? uniqueTogether?.[0] : [key]
  return names?.some((name) => fields[name]?.auto || secrets?.includes(name)) ? undefined : names
}

/** Returns the groups of fields that are unique among an entity's rows, not counting the id. */
export function uniqueKeys({ fields, uniqueTogether = [] }: Entity): readonly (readonly string[])[] {
  const alone = Object.keys(fields).filter((field) => fields[field]?.unique)
  return [...uniqueTogether, ...alone.map((field) => [field])]
}

/**
 * Serializes the values of a unique key. Returns undefined if a value is masked or the only value is unset,
 * since rows may share these. Within a group, an unset value counts: a plugin without a route or service is
 * still unique.
 */
export function keyOf(values: readonly (Json | undefined)[]): string | undefined {
  if (values.includes(mask)) return undefined
  if (values.length > 1) return JSON.stringify(values)
  const only = values[0] ?? undefined
  // Most keys are one name or id, which is its own key unless it looks like a serialized list.
  return only === undefined || (typeof only === 'string' && only[0] !== '[') ? only : JSON.stringify(values)
}

function byId(a: Row, b: Row): number {
  return (a.id as string) < (b.id as string) ? -1 : 1
}
