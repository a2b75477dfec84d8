// Records which server and database a cluster belongs to (migrations/datastore/0001_datastore_identity.ts),
// and which node registrations were dropped because the database was found to be a copy.
import { type RawBuilder, sql } from 'kysely'
import type { Database } from '../../datastore/postgres/database.ts'
import { DatastoreError } from '../../datastore/postgres/errors.ts'
import type { NoteName } from '../../datastore/postgres/notes.ts'
import type { ClusterMarker, DatastoreIdentity } from './copied-datastore.ts'
import { actor, databaseOid, expired } from './postgres-registry.ts'

export interface DroppedDataPlane {
  readonly name: string
  /** Time until its row would have expired. */
  readonly remainingMs: number
}

/** SQLSTATEs of a function that is denied or missing (42), or that the server does not support (0A). */
const deniedStates = /^(42|0A)/

/** The datastore note whose `detail` column has the dropped rows of `nodes`, by the id of their cluster. */
const note: NoteName = 'dropped-nodes'

const droppedNodes = sql`(
  select former.key as cluster, node.*
  from jsonb_each((select detail from datastore_notes where name = ${note})) former,
    jsonb_populate_recordset(null::nodes, former.value) node)`

const mayRun = sql`status <> 'left' and not ${expired}`

/** `last_seen` is included, so a restored row expires when the dropped one would have. */
const restoredColumns = sql`
  name, cluster_listening_address, status, life, applied, last_seen, ttl_on_failure, version, created_at,
  refuses_after_ms, announcement`

export class PostgresIdentity implements DatastoreIdentity {
  readonly #database: Database

  constructor(database: Database) {
    this.#database = database
  }

  async isSettled(): Promise<boolean> {
    const query = sql<{
      server: string
    }>`select server from datastore_identity where database = ${databaseOid}`
    const [{ rows }, server] = await Promise.all([
      query.execute(this.#database.primary),
      this.#systemIdentifier(),
    ])
    return rows[0]?.server === server
  }

  async confirms({ cluster, node }: ClusterMarker): Promise<boolean> {
    const query = sql`select from cluster, nodes where id = ${cluster} and name = ${node}`
    return (await query.execute(this.#database.primary)).rows.length > 0
  }

  async settle(): Promise<void> {
    await recordIdentity(await this.#systemIdentifier()).execute(this.#database.primary)
  }

  async separate(secret: string): Promise<boolean> {
    const server = await this.#systemIdentifier()
    const { value } = await this.#database.transaction(
      async (trx, sealing) => {
        // Serializes nodes that start at the same time. Heartbeats can still read the table.
        await sql`lock table cluster in share row exclusive mode`.execute(trx)
        const { rows } = await sql`select from datastore_identity where ${matchesServer(server)}`.execute(trx)
        if (rows.length > 0) return false
        await sql`
          with dropped as (delete from nodes returning *)
          insert into datastore_notes (name, detail)
          select ${note}, jsonb_build_object(id, jsonb_agg(dropped)) from dropped, cluster group by id
          on conflict (name) do update set detail = datastore_notes.detail || excluded.detail`.execute(trx)
        const { rows: replaced } = await sql`select from cluster`.execute(trx)
        await sql`
          insert into cluster (id, secret) values (gen_random_uuid()::text, ${sealing.seal('cluster', { secret }).secret})
          on conflict (one) do update set id = excluded.id, secret = excluded.secret`.execute(trx)
        await recordIdentity(server).execute(trx)
        return replaced.length > 0
      },
      { actor, seals: true },
    )
    return value
  }

  async readmit({ cluster, node }: ClusterMarker): Promise<readonly string[]> {
    const statement = sql<{ name: string }>`
      with dropped as (select * from ${droppedNodes} node where cluster = ${cluster})
      insert into nodes (${restoredColumns})
      select ${restoredColumns} from dropped
      where ${mayRun} and exists (select from dropped where name = ${node}) order by name
      on conflict (name) do nothing returning name`
    const { value } = await this.#database.transaction((trx) => statement.execute(trx), { actor })
    return value.rows.map(({ name }) => name)
  }

  /** Returns the data planes that `separate` has dropped, until they have a row again or would expire. */
  async readDropped(): Promise<readonly DroppedDataPlane[]> {
    const query = sql<DroppedDataPlane>`
      select name, (max(extract(epoch from last_seen - clock_timestamp()) + ttl_on_failure) * 1000)::float8 as "remainingMs"
      from ${droppedNodes} node
      where role = 'data_plane' and ${mayRun} and name not in (select name from nodes)
      group by name order by name`
    return (await query.execute(this.#database.primary)).rows
  }

  /** Equal on physical replicas. Empty if this user may not read it. */
  async #systemIdentifier(): Promise<string> {
    const query = sql<{ id: string }>`select system_identifier::text as id from pg_control_system()`
    try {
      return (await query.execute(this.#database.primary)).rows[0]?.id ?? ''
    } catch (error) {
      // A failing server must not be mistaken for a different server, whose datastore would count as a copy.
      if (error instanceof DatastoreError && deniedStates.test(error.sqlState ?? '')) return ''
      throw error
    }
  }
}

function matchesServer(server: string): RawBuilder<boolean> {
  return sql`server = ${server} and database = ${databaseOid}`
}

function recordIdentity(server: string): RawBuilder<unknown> {
  return sql`
    insert into datastore_identity (server, database) values (${server}, ${databaseOid})
    on conflict (one) do update set server = excluded.server, database = excluded.database`
}
