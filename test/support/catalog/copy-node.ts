// A catalog that follows a real Postgres into a real local copy, without the rest of a node.
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import { type CopyOptions, LocalCopy } from '../../../src/catalog/local-copy/local-copy.ts'
import { SqliteStorage } from '../../../src/catalog/local-copy/sqlite-storage.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { EventPages } from '../../../src/event-log/event-pages.ts'
import { Follower } from '../../../src/event-log/follower.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { entitiesOf } from '../../../src/node/host/plugins.ts'
import { parts } from '../event-log/log.ts'
import { until } from '../wait.ts'

export const shippedTables = entitiesOf(kong08Plugins)

export class CopyNode {
  readonly storage: SqliteStorage
  readonly copy: LocalCopy
  readonly store: PostgresStore
  readonly catalog: AgentCatalog
  /** Whether Postgres counts as unreachable. */
  isUnreachable = false
  readonly #log: PostgresEventLog
  readonly #follower: Follower

  constructor(database: Database, folder: string, options: Partial<CopyOptions> = {}) {
    this.storage = new SqliteStorage(folder, parts.clock, database.keyring)
    this.#log = new PostgresEventLog(database)
    this.copy = new LocalCopy({
      storage: this.storage,
      log: this.#log,
      eventPages: new EventPages(database),
      keyring: database.keyring,
      ...options,
      ...parts,
    })
    this.store = new PostgresStore(database)
    this.catalog = new AgentCatalog({
      entities: shippedTables,
      projected: shippedTables.filter(({ whole }) => whole),
      store: this.store,
      keyring: database.keyring,
      follower: {
        waitForPosition: (position) => this.#follower.waitForPosition(position, 60_000),
        checkHead: (sent, answered) => this.#follower.checkHead(sent, answered),
        reset: (reason) => this.#follower.reset(reason),
      },
      isUnreachable: () => this.isUnreachable,
      copy: this.copy,
      maxBytes: 1_000_000,
      ...parts,
    })
    this.#follower = new Follower({ log: this.#log, subscriber: this.catalog, ...parts })
  }

  start(): Promise<void> {
    return this.#follower.start()
  }

  /**
   * Resolves once the fill has ended.
   * @throws if it has failed
   */
  async filled(): Promise<void> {
    await until(() => this.copy.status.state !== 'filling')
    const { reason } = this.copy.status
    if (reason) throw new Error(reason)
  }

  async catchUp(): Promise<void> {
    await this.#follower.waitForPosition((await this.#log.head()).position, 60_000)
  }

  async stop(): Promise<void> {
    this.#follower.stop()
    this.catalog.stop()
    await this.copy.stop()
    await this.storage.stop()
  }
}
