// Stores the registered nodes in Postgres (migrations/core/0003_nodes.ts). The column `life` is the
// generation of a registration: the log position of its registration event.

import { type RawBuilder, sql } from 'kysely'
import { onBehalfOfCaller } from '../../base/actor.ts'
import { decryptLiveRow, isSealed } from '../../base/sealed-row.ts'
import type { Position } from '../../base/stamp.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { DatastoreError } from '../../datastore/postgres/errors.ts'
import type {
  Announcement,
  Credentials,
  HeartbeatResult,
  NodeIdentity,
  ProxyingNode,
  RegisteredNode,
  Registry,
  SeenRegistration,
} from './registry.ts'

/** Actor of registration events. */
export const actor = 'cluster'

export class PostgresRegistry implements Registry {
  readonly #database: Database

  constructor(database: Database) {
    this.#database = database
  }

  requireWritable(): Promise<void> {
    return this.#database.requireWritable()
  }

  register(node: NodeIdentity, replaced: Position | undefined): Promise<Position | undefined> {
    return this.#write(sql`
      ${insertNode(node, null)}
      on conflict (name) do update set ${replacingColumns}
      where nodes.life is not distinct from ${replaced ?? null}`)
  }

  async restore(node: NodeIdentity, life: Position): Promise<boolean> {
    return (await this.#write(sql`${insertNode(node, life)} on conflict (name) do nothing`)) !== undefined
  }

  /**
   * Two servers have two clocks, so a row counts as older only by both its time and its age. A row that the
   * new server has written is then safe even if that server's clock is behind.
   */
  async writeBack({ node, cluster, stamp, ageMs }: SeenRegistration): Promise<boolean> {
    const { name, address, status, life, ttlSeconds, version, refusesAfterMs, lastSeenAt } = node
    const position = await this.#write(sql`
      insert into nodes (name, cluster_listening_address, status, life, ttl_on_failure, version, refuses_after_ms)
      select ${name}, ${address}, ${status}, ${life}, ${ttlSeconds}, ${version}, ${refusesAfterMs}
      where exists (select from cluster where id = ${cluster}) and not exists (
        select from events where position = ${stamp.position} and digest = decode(${stamp.digest}, 'hex'))
      on conflict (name) do update set ${replacingColumns}, announcement = null
      where nodes.life is distinct from excluded.life and greatest(nodes.last_seen, nodes.forced_at) <
        least(to_timestamp(${lastSeenAt / 1000}), clock_timestamp() - ${ageMs} * interval '1 ms')`)
    return position !== undefined
  }

  async rejoin(name: string, life: Position, intervalMs: number): Promise<void> {
    await this.#write(sql`
      update nodes set status = 'alive', rejoined_at = clock_timestamp()
      where name = ${name} and life = ${life} and status = 'alive'
        and coalesce(rejoined_at < clock_timestamp() - ${intervalMs} * interval '1 ms', true)`)
  }

  async heartbeat(name: string, life: Position, applied: Position): Promise<HeartbeatResult> {
    // Asynchronous commit: a crash may lose a heartbeat without harm.
    // `node` is the row as it was before.
    const query = sql<HeartbeatResult>`
      with hasty as (select set_config('synchronous_commit', 'off', true)),
      beat as (
        update nodes set last_seen = clock_timestamp(), applied = ${applied} from hasty
        where name = ${name} and life = ${life} and status <> 'left' returning 1
      )
      select json_build_object('position', head.position, 'digest', encode(head.digest, 'hex')) as head,
        case when exists (select from beat) then 'held' when node.name is null then 'gone'
          when node.life = ${life} then 'forced-out' else 'taken' end as state,
        (extract(epoch from clock_timestamp()) * 1000)::float8 as now, ${instance} as instance,
        (select json_build_object('id', id, 'secret', secret) from cluster) as credentials
      from (select position, digest from events order by position desc limit 1) head
      left join nodes node on node.name = ${name}`
    const [row] = (await query.execute(this.#database.urgent)).rows
    if (!row) throw new DatastoreError('the log is empty: its genesis event is missing')
    return { ...row, credentials: this.#decrypt(row.credentials) }
  }

  /** The announcement includes the version, so that it does not count after a restart with another one. */
  async announce(name: string, life: Position, announcement: Announcement): Promise<void> {
    await sql`
      update nodes set announcement = ${JSON.stringify(announcement)}::jsonb || jsonb_build_object('version', version)
      where name = ${name} and life = ${life}`.execute(this.#database.primary)
  }

  /** Returns the registered nodes that may take traffic, failed ones included. */
  async readProxying(): Promise<readonly ProxyingNode[]> {
    const query = sql<ProxyingNode>`
      select name, announced -> 'plugins' as plugins
      from nodes left join lateral (select announcement) valid (announced) on announced ->> 'version' = version
      where status <> 'left' and not ${expired} and announced -> 'proxies' is distinct from 'false'
      order by name`
    return (await query.execute(this.#database.primary)).rows
  }

  async leave(name: string, life: Position, status: 'leaving' | 'left'): Promise<void> {
    await this.#write(sql`
      update nodes set status = ${status}, last_seen = clock_timestamp()
      where name = ${name} and life = ${life} and status <> 'left'`)
  }

  async forceLeave(name: string): Promise<boolean> {
    const { value } = await this.#database.transaction(
      async (trx) => {
        const { rows } = await sql`select from nodes where name = ${name} for update`.execute(trx)
        // The name may have a later registration that was lost. The new time keeps `writeBack` from replacing
        // the row.
        await sql`update nodes set last_seen = clock_timestamp() where name = ${name} and status = 'left'`.execute(
          trx,
        )
        await sql`
          update nodes set status = 'left', forced_at = clock_timestamp()
          where name = ${name} and status <> 'left'`.execute(trx)
        return rows.length > 0
      },
      { actor: onBehalfOfCaller(actor) },
    )
    return value
  }

  async credentials(offered: string): Promise<Credentials> {
    const { primary } = this.#database
    const read = async () => (await sql<Credentials>`select id, secret from cluster`.execute(primary)).rows[0]
    const stored = await read()
    const decrypted = this.#decrypt(stored)
    if (decrypted) return decrypted
    // Nothing is lost with a damaged secret, so it counts as missing. A node that can write is certain to
    // have the active key.
    if (stored) await this.#replaceDamaged(stored, offered)
    else
      await this.#writeSecret(
        (seal) => sql`
      insert into cluster (id, secret)
      select coalesce((select body::jsonb ->> 'cluster' from events where position = 0), gen_random_uuid()::text), ${seal(offered)}
      on conflict do nothing`,
      )
    const row = this.#decrypt(await read())
    if (!row) throw new DatastoreError('the cluster secret is missing')
    return row
  }

  async replaceSecret(previous: string, secret: string): Promise<Credentials> {
    await this.#writeSecret(
      (seal) =>
        sql`update cluster set secret = ${seal(secret)} where secret in (${seal(previous)}, ${previous})`,
    )
    return this.credentials(secret)
  }

  async instance(): Promise<string> {
    const query = sql<{ instance: string }>`select ${instance} as instance`
    const [row] = (await query.execute(this.#database.primary)).rows
    return row?.instance ?? ''
  }

  async rows(): Promise<readonly RegisteredNode[]> {
    const query = sql<RegisteredNode>`
      select name, cluster_listening_address as address, status, forced_at is not null as forced, life, applied,
        (extract(epoch from clock_timestamp() - last_seen) * 1000)::bigint as "silentMs",
        (extract(epoch from last_seen) * 1000)::float8 as "lastSeenAt", version, ttl_on_failure as "ttlSeconds",
        ${expired} as expired, refuses_after_ms as "refusesAfterMs"
      from nodes order by life desc nulls last, name`
    return (await query.execute(this.#database.primary)).rows
  }

  async removeExpired(names: readonly string[]): Promise<void> {
    if (names.length === 0) return
    await this.#write(sql`delete from nodes where name = any(${[...names]}::text[]) and ${expired}`)
  }

  /** Returns the position of the statement's event, or undefined if it changed no row. */
  async #write(statement: RawBuilder<unknown>): Promise<Position | undefined> {
    const { value, stamp } = await this.#database.transaction((trx) => statement.execute(trx), { actor })
    return value.numAffectedRows ? stamp.position : undefined
  }

  async #writeSecret(statementOf: (seal: (secret: string) => unknown) => RawBuilder<unknown>): Promise<void> {
    await this.#database.transaction(
      (trx, sealing) => statementOf((secret) => sealing.seal('cluster', { secret }).secret).execute(trx),
      { actor, seals: true },
    )
  }

  #replaceDamaged({ secret: damaged }: Credentials, secret: string): Promise<void> {
    return this.#writeSecret(
      (seal) => sql`update cluster set secret = ${seal(secret)} where secret = ${damaged}`,
    )
  }

  /** Returns null for a damaged secret, since ciphertext must not become the cluster key. */
  #decrypt(stored: Credentials | null | undefined): Credentials | null {
    if (!stored) return null
    const { secret } = decryptLiveRow(this.#database.keyring, 'cluster', { ...stored })
    return isSealed(secret) ? null : { id: stored.id, secret: secret as string }
  }
}

/** A database restored under the same name has another oid. */
export const databaseOid = sql`(select oid::text from pg_database where datname = current_database())`

/** A copy of the server's files has the same system identifier, but another start time. */
const instance = sql<string>`${databaseOid} || '@' || extract(epoch from pg_postmaster_start_time())`

function insertNode(node: NodeIdentity, life: Position | null): RawBuilder<unknown> {
  const { name, address, ttlSeconds, version, refusesAfterMs } = node
  return sql`
    insert into nodes (name, cluster_listening_address, status, life, ttl_on_failure, version, refuses_after_ms)
    values (${name}, ${address}, 'alive', ${life}, ${ttlSeconds}, ${version}, ${refusesAfterMs})`
}

/** Replaces an existing row by the one that was to be inserted. */
const replacingColumns = sql`
  cluster_listening_address = excluded.cluster_listening_address, status = excluded.status, life = excluded.life,
  applied = null, last_seen = clock_timestamp(), ttl_on_failure = excluded.ttl_on_failure,
  version = excluded.version, refuses_after_ms = excluded.refuses_after_ms, forced_at = null, rejoined_at = null`

export const expired = sql<boolean>`last_seen < clock_timestamp() - make_interval(secs => ttl_on_failure)`
