// The data planes of the cluster, for Kong's `/clustering` routes and metrics.
import { sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import { LastKnown } from '../../base/last-known.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { sponsoredGeneration } from '../../cluster/membership/registry.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { configHashOf, nodeIdOf } from '../../node/host/node-id.ts'
import type { DataPlaneSource, ListedDataPlane } from './routes.ts'

export interface DataPlaneListDeps {
  readonly database: Pick<Database, 'primary'>
  readonly cluster: Pick<Cluster, 'members' | 'query'>
  readonly isUnreachable: () => boolean
  readonly clock: Clock
}

interface NodeRow {
  readonly name: string
  readonly address: string
  readonly version: string
  readonly seenAt: number
  readonly ttl: number
  /** Null before the first heartbeat, or if the log no longer has that position. */
  readonly digest: string | null
}

const validDigest = /^[\da-f]{32,}$/

/** After this time a scrape shows the rows of the last read, since a slow Postgres must not fail it. */
const scrapeWaitMs = 500

export class DataPlaneList implements DataPlaneSource {
  readonly #deps: DataPlaneListDeps
  readonly #rows: LastKnown<readonly NodeRow[]>

  constructor(deps: DataPlaneListDeps) {
    this.#deps = deps
    this.#rows = new LastKnown({ ...deps, read: () => this.#read(), waitMs: scrapeWaitMs })
  }

  async list(): Promise<ListedDataPlane[]> {
    return this.#toList(await this.#rows.readFresh())
  }

  /** Calls no data plane, and never throws. */
  async listForScrape(): Promise<ListedDataPlane[]> {
    return this.#toList(await this.#rows.read())
  }

  async refresh(dataPlanes: readonly ListedDataPlane[]): Promise<ListedDataPlane[]> {
    const { cluster, clock } = this.#deps
    const names = new Set(dataPlanes.map(({ name }) => name))
    const replies = await cluster.query.reports({ only: ({ name }) => names.has(name) })
    return dataPlanes.map((listed) => {
      const dataPlane = { ...listed, zone: cluster.query.zoneOf(listed) }
      const reported = replies.get(dataPlane.name)
      if (!reported || !validDigest.test(reported.digest)) return { ...dataPlane, isLinked: false }
      return {
        ...dataPlane,
        isLinked: true,
        address: dataPlane.address || (reported.address ?? ''),
        version: dataPlane.version || (reported.version ?? ''),
        lacksPlugins: Boolean(reported.load?.closed?.missingPlugins.length),
        configHash: configHashOf(reported.digest),
        seenAt: Math.floor(clock.now() / 1000),
      }
    })
  }

  async #read(): Promise<readonly NodeRow[]> {
    const query = sql<NodeRow>`
      select name, cluster_listening_address as address, version, encode(events.digest, 'hex') as digest,
        floor(extract(epoch from last_seen))::bigint as "seenAt",
        greatest(0, ttl_on_failure - extract(epoch from clock_timestamp() - last_seen))::bigint as ttl
      from nodes left join events on events.position = nodes.applied
      where role = 'data_plane' and status <> 'left'`
    return (await query.execute(this.#deps.database.primary)).rows
  }

  /**
   * A node whose row has expired, or a sponsored one (admitted by a control plane during a Postgres outage,
   * so without a row), is listed only while it has a link.
   */
  #toList(rows: readonly NodeRow[] = []): ListedDataPlane[] {
    const members = this.#deps.cluster.members()
    const statuses = new Map(members.map(({ name, status }) => [name, status]))
    const seenAt = Math.floor(this.#deps.clock.now() / 1000)
    const sponsored = members
      .filter(({ name, life }) => life === sponsoredGeneration && !rows.some((row) => row.name === name))
      .map(({ name, address }) => ({ name, address, version: '', seenAt, ttl: 0, digest: null }))
    return [...rows, ...sponsored].flatMap(({ digest, ...row }) => {
      const isLinked = statuses.get(row.name) === 'alive'
      if (!isLinked && row.ttl === 0) return []
      const hostname = row.name.split('_').slice(0, -2).join('_')
      return { ...row, id: nodeIdOf(row.name), hostname, isLinked, configHash: configHashOf(digest) }
    })
  }
}
