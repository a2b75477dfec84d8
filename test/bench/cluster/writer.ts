// Adds APIs one at a time, each in one of three write modes.
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { api } from '../../../src/kong08/entities/api.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import type { RawRequest, RawResponse } from '../../support/proxy/raw-http.ts'
import type { Fleet } from './fleet.ts'

/**
 * `all` and `none`: writes to the first node's Admin API, with that value of `X-Troop-Wait`. `commit`: runs
 * the same SQL statements from this process, so that no node knows of the change as its author.
 */
export type WriteMode = 'commit' | 'none' | 'all'

export class Writer {
  /** The number of responses in mode `all` that did not confirm the change on all nodes. */
  incomplete = 0
  readonly #fleet: Fleet
  readonly #database: Database
  readonly #store: PostgresStore
  readonly #admin: (target: string, asked: RawRequest) => Promise<RawResponse>

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    this.#database = openDatabase(fleet.database)
    this.#store = new PostgresStore(this.#database)
    this.#admin = fleet.client(fleet.nodes[0]?.admin as string)
  }

  /** Resolves with the response. */
  async write(way: WriteMode, name: string): Promise<void> {
    const row = { name, request_path: `/${name}`, upstream_url: this.#fleet.upstreamUrl }
    if (way === 'commit') {
      await this.#store.write(null, (rows) => rows.insert(api, row))
      return
    }
    const { status, headers } = await this.#admin('/apis', {
      method: 'POST',
      headers: ['Content-Type', 'application/json', 'X-Troop-Wait', way],
      body: JSON.stringify(row),
    })
    if (status !== 201) throw new Error(`expected the API ${name} to be made, got ${status}`)
    const [applied, of] = String(headers['x-troop-applied']).split('/')
    if (way === 'all' && !(applied === of && Number(of) === this.#fleet.nodes.length)) this.incomplete++
  }

  async stop(): Promise<void> {
    await this.#database.stop()
  }
}
