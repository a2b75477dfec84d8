// The log follower of a node, on Postgres.
import { expect } from 'chai'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { Follower } from '../../../src/event-log/follower.ts'
import { HeadPoller } from '../../../src/event-log/head-poller.ts'
import { NotificationListener } from '../../../src/event-log/notification-listener.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { postgresSubscription } from '../../../src/event-log/postgres-subscription.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { until } from '../wait.ts'
import { openDatabase, parts, Recorder } from './log.ts'

export interface LogNode {
  readonly database: Database
  readonly log: PostgresEventLog
  readonly subscriber: Recorder
  readonly follower: Follower
  readonly pull: HeadPoller
  stop(): Promise<void>
}

/**
 * Without `listening`, it detects events only from the log head that it reads every `heartbeatIntervalMs`.
 */
export async function startNode(
  test: TestDatabase,
  {
    listening = false,
    heartbeatIntervalMs = 50,
    port = test.port,
    makeSubscriber = (log: PostgresEventLog) => new Recorder(log),
  } = {},
): Promise<LogNode> {
  const database = openDatabase(test, { port })
  const log = new PostgresEventLog(database)
  const subscriber = makeSubscriber(log)
  const follower = new Follower({ ...parts, log, subscriber })
  const pull = new HeadPoller({ ...parts, log, follower, intervalMs: heartbeatIntervalMs })
  const listener = new NotificationListener({
    ...parts,
    subscribe: (hear, onDelayed) => postgresSubscription(database, hear, onDelayed),
    onNotify: (position) => follower.requestPull(position),
    onDelayed: () => follower.pullIfIdle(),
  })
  if (listening) await listener.start()
  await follower.start()
  pull.start()
  return {
    database,
    log,
    subscriber,
    follower,
    pull,
    async stop() {
      pull.stop()
      follower.stop()
      await listener.stop()
      await database.stop()
    },
  }
}

/** Waits until the node has applied the whole log, and compares digests. */
export async function atHead({ follower }: LogNode, test: TestDatabase): Promise<void> {
  const [head] = await test.query(
    `select position::int, encode(digest, 'hex') as digest from events order by position desc limit 1`,
  )
  await until(() => follower.applied().position >= head.position)
  expect(follower.applied()).to.deep.equal(head)
}
