// Entities as data. Validation, defaults, Admin API routes, cache keys, `/plugins/schema` and redaction
// derive from these tables.
import type { Json, Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'

export type FieldType = 'string' | 'number' | 'boolean' | 'array' | 'table' | 'url' | 'id' | 'timestamp'

/** Input of computed defaults: the attributes given so far, and randomness. */
export interface DefaultContext {
  readonly values: Row
  readonly random: Random
}

export interface TableField {
  readonly type: FieldType
  /** Printed in docs and OpenAPI. */
  readonly help?: string
  readonly required?: boolean
  /** Used if the attribute is missing. A function is called for each row. */
  readonly default?: Json | ((context: DefaultContext) => Json | undefined)
  /** Allowed strings, for the value or the elements of a list. */
  readonly enum?: readonly string[]
  readonly pattern?: RegExp
  /** True if older local copies may lack the column, since its absence means the same as null. */
  readonly mayBeAbsent?: boolean
  /** Allows only integers. */
  readonly whole?: boolean
  /** No two rows have the same value. The constraint is `<name of the entity>_<attribute>_key`. */
  readonly unique?: boolean
  /** A valid value, if it can't be derived from type, enum and pattern. */
  readonly example?: Json
  /**
   * Set by Troop only: `id` and `created_at`. Input is type-checked and ignored; PUT must contain it if it is
   * `required`.
   */
  readonly readOnly?: boolean
  /** Can't change after creation. For plain values, not lists and tables. */
  readonly immutable?: boolean
  /** Optional at creation; once set, it can change but not be unset. */
  readonly lasting?: boolean
  /**
   * True: redacted in logs and events, and text keeps its leading and trailing white space. False: shown to
   * every token. Unset: a free-form string is masked for tokens that can only read.
   */
  readonly secret?: boolean
  /** Masks the secret parts of a value in events. */
  readonly redact?: (value: Json) => Json
  /**
   * Replaces a string before it is stored, usually with its hash, off this thread. Only for attributes of
   * entities, not of tables within them. The stored value itself is kept, so sending back a row changes
   * nothing.
   */
  readonly seal?: (text: string, random: Random) => Promise<string>
  /** Collection that the ID refers to; the database has the foreign key. */
  readonly references?: string
  /** The row that the ID refers to can't be deleted. By default, this row is deleted with it. */
  readonly restricts?: boolean
  /**
   * Marks `consumer` of `credentialFields`. A table with a field of its own by that name is not a credential.
   */
  readonly ownsCredential?: boolean
  /** Attributes of a `table` with fixed keys. PATCH merges it key by key. */
  readonly fields?: TableFields
  /** Attributes of each value of a `table` with free keys. PATCH replaces the table. */
  readonly each?: TableFields
  /**
   * Runs after all other checks, and can also replace the value.
   * @param row  the row or table that contains the attribute
   */
  readonly check?: (value: Json, row: Row) => FieldVerdict
  /**
   * Returns why a valid value will not do what its author intends. The Admin API for Kong 0.8 stores the
   * value, and sends the message as `X-Troop-Warning`.
   * @param row  as for `check`
   */
  readonly warn?: (value: Json, row: Row) => string | undefined
}

/**
 * The result of a field's `check`. Undefined accepts the value, `error` rejects it, and `value` replaces it;
 * `value: null` unsets it.
 */
export type FieldVerdict = undefined | { readonly error: string } | { readonly value: Json }

export type TableFields = { readonly [attribute: string]: TableField }

/**
 * A query of the proxy, and so a family of cache keys. An event's old and new row determine the keys to
 * invalidate, so entities need no invalidation code.
 */
export interface Lookup {
  /** First part of the cache key, e.g. `keyauth_credentials`. */
  readonly prefix: string
  /** Columns whose values follow, joined by `:`; trailing nulls are omitted. */
  readonly by: readonly string[]
  /** Caches a list of rows, possibly empty, instead of one. */
  readonly many?: boolean
  /**
   * Rows without a value in these columns belong to all lists of `many`. For few rows that rarely change,
   * since an event scans the whole cache.
   */
  readonly everywhere?: boolean
}

/** Returns the lookup of single rows, which each table has even if it does not declare it. */
export function lookupById({ name }: { readonly name: string }): Lookup {
  return { prefix: `${name}_id`, by: ['id'] }
}

/** Returns a lookup of all rows with a name. It is never cached, so no table declares it. */
export function lookupByName({ name }: { readonly name: string }): Lookup {
  return { prefix: `${name}_named`, by: ['name'], many: true }
}

/** Returns the name under which projections get the rows of catalog/named-rows.ts. */
export function namedPartOf({ name }: Table): string {
  return `${name} by name`
}

/** Route of entities that belong to a consumer: `/consumers/{consumer}/<path>/`. */
export interface Owner {
  readonly column: string
  readonly path: string
  /** Key of the error for an invalid ID in the path, which differs in Kong 0.8. Default `id`. */
  readonly wrongId?: 'id' | 'message'
}

/** A collection of the rows of all owners: `/<path>/`. */
export interface OwnCollection {
  readonly path: string
  /** Offers only the list; other operations are available under the owner. */
  readonly listOnly?: boolean
  /** See `Owner`. */
  readonly wrongId?: 'id' | 'message'
}

export interface Table {
  /** Name of the table, and of the collection in events and `/status`, e.g. `apis`. */
  readonly name: string
  /** What the rows are for. OpenAPI shows it for an entity with `credentialFields`. */
  readonly help?: string
  /** Attributes in response order; each name is a column. */
  readonly fields: TableFields
  readonly lookups: readonly Lookup[]
  /**
   * Every worker preloads all rows, or those without a value in the column `unset`. Other rows are looked up.
   * A plugin's entity has no such rows.
   */
  readonly whole?: true | { readonly unset: string }
  /** The name of a preloaded (`whole`) table. While that one is empty, this one is empty too. */
  readonly needs?: string
  /**
   * Columns of the constraint `<name>_once`: no two rows have the same values in all of them, or null in the
   * same.
   */
  readonly once?: readonly string[]
  /** Unique attribute accepted in place of the ID in paths, e.g. `username`. */
  readonly alias?: string
  readonly owner?: Owner
  readonly collection?: OwnCollection
  /**
   * Errors of database constraints over several columns, by constraint name. Errors of single columns are
   * derived (datastore/rows/constraints.ts).
   */
  readonly constraints?: { readonly [constraint: string]: Readonly<Record<string, string>> }
  /** False for rows that no node caches, e.g. counters and codes: they create no events. Default true. */
  readonly logged?: boolean
  /**
   * True if the plugin issues these rows to the consumers of routes, as with tokens. Files then neither
   * contain nor delete them.
   */
  readonly issued?: boolean
  /**
   * Column with the expiry time. Any node deletes the row some time after it, with an event if rows are
   * logged. Its type is `timestamp`, or `timestamptz` for rows that are not logged. Rows without a value
   * never expire.
   */
  readonly expires?: string
  /** At least one of these attributes must be set. */
  readonly atLeastOneOf?: readonly string[]
  /** Highest schema version of row images that this code can read. Default 1. */
  readonly version?: number
  /**
   * Validates attributes together. Returns errors by attribute, or under `message` if they concern no single
   * attribute. Skipped if an attribute that it reports has an error already.
   */
  readonly check?: (row: Row) => Readonly<Record<string, string>> | undefined
}

/** Returns the filter for the rows that every worker preloads, for an entity with `whole`. */
export function preloadFilter({ whole = true }: Table): { readonly [column: string]: null } {
  return whole === true ? {} : { [whole.unset]: null }
}

/**
 * Returns the lookup that begins with `column`.
 * @throws {TypeError} if the table has none
 */
export function lookupBy({ name, lookups }: Table, column: string): Lookup {
  for (const lookup of lookups) if (lookup.by[0] === column) return lookup
  throw new TypeError(`entity ${name}: no lookup by ${column}`)
}

/** Checks what the types can't, when the module is loaded. */
export function defineEntity<const E extends Table>(entity: E): E {
  const problem = (text: string) => new TypeError(`entity ${entity.name}: ${text}`)
  if (!/^[a-z][a-z0-9_]*$/.test(entity.name))
    throw problem('a name can contain only lowercase letters, digits and _')
  const { fields, lookups, alias, owner, logged = true, expires, atLeastOneOf = [] } = entity
  if (logged && !('id' in fields)) throw problem('requires an id attribute')
  const named = [...lookups.flatMap((lookup) => lookup.by), alias, owner?.column, expires, ...atLeastOneOf]
  for (const column of named) {
    if (column !== undefined && !(column in fields)) throw problem(`${column} is not one of its attributes`)
  }
  const reason = isForRoutes(entity) ? validateForRoutes(entity) : undefined
  if (reason) throw problem(reason)
  return Object.freeze(entity)
}

/** Returns what Kong 3's model cannot do for such a table. */
function validateForRoutes({ fields, expires = 'expires_at' }: Table): string | undefined {
  const missing = Object.keys(credentialFields).find((column) => !(column in fields))
  if (missing) return `requires all of credentialFields, but is missing ${missing}`
  if (expires !== 'expires_at') return 'the attribute specified by expires must be named expires_at'
  const sealed = Object.values(fields).filter(({ seal }) => seal)
  if (sealed.length > 1) return 'only one attribute can have seal'
  return sealed[0]?.default === undefined ? undefined : 'an attribute with seal cannot have a default'
}

/**
 * Whether the rows of a custom plugin belong to the consumers of routes. The Admin API at `admin_listen` has
 * them then.
 */
export function isForRoutes({ fields }: Table): boolean {
  return fields.consumer?.ownsCredential === true
}

/** Whether rows belong to APIs of Kong 0.8 or to their consumers. */
export function refersToApis({ fields }: Table): boolean {
  return Object.values(fields).some(({ references }) => references === 'consumers' || references === 'apis')
}

export const commonFields = {
  id: { type: 'id', readOnly: true, help: 'UUID, generated' },
  created_at: { type: 'timestamp', readOnly: true, help: 'Unix time in milliseconds, in whole seconds' },
} as const satisfies TableFields

/** For core entities: PUT must contain `created_at`, as in Kong 0.8 (kong/dao/schemas/apis.lua). */
export const coreFields = {
  ...commonFields,
  created_at: { ...commonFields.created_at, required: true },
} as const satisfies TableFields

/**
 * The fields of all rows that belong to a consumer of routes. `createCredentialTable` creates these columns.
 */
export const credentialFields = {
  id: { type: 'id', help: 'UUID, generated if not specified' },
  created_at: { type: 'number', help: 'Unix time in seconds' },
  tags: { type: 'array' },
  consumer: { type: 'id', required: true, references: 'gateway_consumers', ownsCredential: true },
} as const satisfies TableFields

/** Refers to a consumer of Kong 0.8's APIs. For routes, see `credentialFields`. */
export const consumerField = {
  type: 'id',
  required: true,
  references: 'consumers',
} as const satisfies TableField
