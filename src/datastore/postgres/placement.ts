// Chooses the schema of a session. Kong has tables with the names of Troop's, such as `consumers`, so Troop
// never has a schema with Kong's tables in its search path. Each session decides from the Postgres system
// catalog, so all nodes and commands agree.

/** The schema for Troop's tables is named after the one with Kong's: `troop_beside_public`. */
const besidePrefix = 'troop_beside_'

/** The result of `schemasQuery`. */
export interface Schemas {
  /** The existing schemas of the user's search path. */
  readonly path: readonly string[]
  /** The schemas that contain Kong's tables. */
  readonly ofKong: readonly string[]
  /** The schemas that contain Troop's tables. */
  readonly ofTroop: readonly string[]
  /** The schemas that are named with `besidePrefix`. */
  readonly beside: readonly string[]
}

/**
 * Kong records its migrations in `schema_meta`, and did so in `schema_migrations` before 0.15. Troop is
 * recognized by an SQL function, since a database stored by 0.1.0 may have only an empty migrations table.
 * The query runs on old servers too, which are rejected later with a better message.
 */
export const schemasQuery = `select current_schemas(false)::text[] as path,
  array(select nspname::text from pg_class c
    join pg_namespace n on n.oid = relnamespace join pg_attribute on attrelid = c.oid
    where relname in ('schema_meta', 'schema_migrations') and attname in ('last_executed', 'migrations')) as "ofKong",
  array(select nspname::text from pg_proc join pg_namespace n on n.oid = pronamespace
    where proname = 'append_event') as "ofTroop",
  array(select nspname::text from pg_namespace where strpos(nspname, '${besidePrefix}') = 1) as beside`

export interface Placement {
  /**
   * The only schema to put in the search path. It may not exist yet. Undefined keeps the user's search path.
   */
  readonly schema: string | undefined
  /** The schema that would be in the search path if it did not have Kong's tables. */
  readonly avoided?: string
  /**
   * A schema that already holds a Troop gateway. Set if using `schema` instead of `avoided` would start a
   * second, empty gateway.
   */
  readonly inUse?: string
}

/**
 * @param configured  the value of `postgres.schema`
 * @param sessionSchema   the schema that the session had, which a pooler or another of its clients may have
 *   set. It counts only if it has a gateway and the user's search path has none, as with PgBouncer's
 *   `connect_query`.
 */
export function choosePlacement(
  schemas: Schemas,
  configured: string | undefined,
  sessionSchema: string | null,
): Placement {
  const hasGateway = (name: string) =>
    schemas.ofTroop.includes(name) || schemas.beside.includes(besidePrefix + name)
  const isAdopted = sessionSchema !== null && hasGateway(sessionSchema) && !schemas.path.some(hasGateway)
  return avoidKong(schemas, configured ?? (isAdopted ? sessionSchema : undefined))
}

function avoidKong(schemas: Schemas, configured: string | undefined): Placement {
  const { path, ofKong, ofTroop } = schemas
  const [first = 'public'] = path
  const wanted = configured ?? first
  const beside = besidePrefix + wanted
  const hasKong = ofKong.includes(wanted)
  // The gateway stays where it is after Kong's tables have been dropped.
  if (schemas.beside.includes(beside)) return { schema: beside, ...(hasKong && { avoided: wanted }) }
  if (hasKong && !ofTroop.includes(wanted))
    return { schema: beside, avoided: wanted, ...(ofTroop.includes(first) && { inUse: first }) }
  // A table that the first schema lacks would be looked for in the later ones.
  const avoided = configured === undefined && path.slice(1).find((name) => ofKong.includes(name))
  return avoided ? { schema: first, avoided } : { schema: configured }
}
