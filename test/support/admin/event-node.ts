// An Admin API with an event log on Postgres and a follower.

import type { GatewayAdminOptions } from '../../../src/admin/kong3/admin.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { LogEvent } from '../../../src/event-log/event.ts'
import { EventPages } from '../../../src/event-log/event-pages.ts'
import type { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { EventFeed } from '../../../src/node/agent/event-feed.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { openDatabase, Recorder } from '../event-log/log.ts'
import { type LogNode, startNode } from '../event-log/log-node.ts'
import { startAdmin, type TestAdmin } from './test-admin.ts'

export interface EventNode {
  readonly admin: TestAdmin
  readonly node: LogNode
  readonly feed: EventFeed
  stop(): Promise<void>
}

/** Reports applied events and reloads to watchers, like a node. */
class WatcherNotifier extends Recorder {
  readonly #feed: EventFeed

  constructor(log: PostgresEventLog, feed: EventFeed) {
    super(log)
    this.#feed = feed
  }

  override apply(events: readonly LogEvent[]): void {
    super.apply(events)
    this.#feed.apply(events)
  }

  override async load(reason: string) {
    const stamp = await super.load(reason)
    this.#feed.onReload(stamp)
    return stamp
  }
}

export async function startEventNode(
  test: TestDatabase,
  options: Partial<GatewayAdminOptions> = {},
): Promise<EventNode> {
  const database = openDatabase(test)
  const feed = new EventFeed(new EventPages(database), database.keyring)
  const node = await startNode(test, { makeSubscriber: (log) => new WatcherNotifier(log, feed) })
  const admin = await startAdmin(new PostgresStore(database), { log: feed, ...options })
  return {
    admin,
    node,
    feed,
    async stop() {
      await admin.stop()
      await node.stop()
      await database.stop()
    },
  }
}
