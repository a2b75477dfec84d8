// Listens to Postgres on a separate connection, with pg-listen.
import type { Socket } from 'node:net'
import { sql } from 'kysely'
import pgListen, { type Subscriber } from 'pg-listen'
import { type Clock, withTimeout } from '../base/clock.ts'
import { type Logger, silentLogger } from '../base/logs/logger.ts'
import type { Database } from '../database/database.ts'
import type { Subscription } from './notification-listener.ts'

/** Interval of connection checks. A silent connection is detected after this plus `queryTimeoutMs` at most. */
const checkIntervalMs = 2000

/** Must be below the interval, since pg allows one query at a time per connection. */
const queryTimeoutMs = 1500

/** Time for an orderly close, after which the socket is destroyed. */
const closeLimitMs = 500

/**
 * Disables pg-listen's reconnects by `retryLimit: 1`: they give up after seconds, continue after `close`, and do not
 * report lost notifications. Any error ends the subscription.
 *
 * Behind a pooler in transaction mode the subscription stays silent, since LISTEN would remain in a session that other
 * clients use.
 */
export function postgresSubscription(
  database: Database,
  clock: Clock,
  onPayload: (payload: unknown) => void,
  logger: Logger = silentLogger,
): Subscription {
  let isClosed = false
  let opened: { subscriber: Subscriber; socket: Socket } | undefined
  const { promise: ended, reject } = Promise.withResolvers<never>()
  const listen = async () => {
    const channel = await channelOf(database)
    if (await database.sharesSessions())
      return logger.info(
        'pooler in transaction mode: changes arrive by push and heartbeat, without notifications',
      )
    if (isClosed) throw new Error('closed before it was connected')
    opened = database.connectApart('listener', (config, socket) => ({
      socket,
      subscriber: pgListen.default(
        { ...config, query_timeout: queryTimeoutMs },
        { retryLimit: 1, paranoidChecking: checkIntervalMs, parse: (payload) => payload },
      ),
    }))
    const { subscriber } = opened
    subscriber.events.on('error', reject)
    subscriber.notifications.on(channel, onPayload)
    await subscriber.connect()
    await subscriber.listenTo(channel)
  }
  const listening = listen()
  // Prevents unhandled rejections if the subscription is closed before it is awaited.
  ended.catch(() => undefined)
  listening.catch(() => undefined)
  return {
    listening,
    ended,
    async close() {
      isClosed = true
      if (!opened) return
      const noGoodbye = () => new Error('no goodbye')
      await withTimeout(clock, closeLimitMs, opened.subscriber.close(), noGoodbye).catch(() => undefined)
      opened.socket.destroy()
    },
  }
}

/** The channel contains the schema's name, so several gateways can share a database. */
async function channelOf(database: Database): Promise<string> {
  const query = sql<{ channel: string }>`select 'troop_' || current_schema() as channel`
  const { rows } = await query.execute(database.ungated)
  return (rows[0] as { channel: string }).channel
}
