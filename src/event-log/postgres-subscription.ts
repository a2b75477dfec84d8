// Listens to Postgres with pg-listen, on a connection that runs the node's statements too.
import assert from 'node:assert'
import { sql } from 'kysely'
import pg from 'pg'
import pgListen, { type Subscriber } from 'pg-listen'
import { type Logger, silentLogger } from '../base/logs/logger.ts'
import type { Database, ListeningClient } from '../datastore/postgres/database.ts'
import { DatastoreUnusable } from '../datastore/postgres/errors.ts'
import type { Subscription } from './notification-listener.ts'

/** Interval of connection checks. A check is skipped if another statement has run since the last one. */
const checkIntervalMs = 2000

/**
 * Disables pg-listen's reconnects by `retryLimit: 1`: they give up after seconds, continue after `close`, and
 * do not report lost notifications. Any error ends the subscription.
 *
 * Behind a pooler in transaction mode the subscription stays silent, since LISTEN would remain in a session
 * that other clients use.
 */
export function postgresSubscription(
  database: Database,
  onPayload: (payload: unknown) => void,
  onDelayed: () => void = () => {},
  logger: Logger = silentLogger,
): Subscription {
  let isClosed = false
  let subscriber: Subscriber | undefined
  const { promise: ended, resolve, reject } = Promise.withResolvers<void>()
  const listen = async () => {
    const channel = await channelOf(database)
    if (await database.sharesSessions())
      return logger.info(
        'pooler in transaction mode: changes arrive by push and heartbeat, without notifications',
      )
    const client = await database.listeningClient()
    try {
      subscriber = subscriberOn(client)
      if (isClosed) return await subscriber.close()
      client.on('busy', onDelayed)
      client.on('closed', (error) => (error === undefined ? resolve() : reject(error)))
      subscriber.events.on('error', reject)
      subscriber.notifications.on(channel, onPayload)
      await subscriber.connect()
      await subscriber.listenTo(channel)
    } finally {
      client.share()
    }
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
      await subscriber?.close()
    },
  }
}

/**
 * pg-listen does not accept a client, but calls `new pg.Client` at once. So that class is replaced during
 * this one call.
 */
function subscriberOn(client: ListeningClient): Subscriber {
  const { Client } = pg
  let isTaken = false
  function substituteClient(): ListeningClient {
    isTaken = true
    return client
  }
  Object.assign(pg, { Client: substituteClient })
  try {
    const options = { retryLimit: 1, paranoidChecking: checkIntervalMs, parse: (payload: string) => payload }
    const subscriber = pgListen.default({}, options)
    assert(isTaken, 'pg-listen uses another copy of pg')
    return subscriber
  } finally {
    Object.assign(pg, { Client })
  }
}

/** The channel contains the schema's name, so several gateways can share a database. */
async function channelOf(database: Database): Promise<string> {
  const { rows } = await sql<{ name: string | null }>`select current_schema() as name`.execute(
    database.ungated,
  )
  // A first start listens before its migrations have created the schema.
  const schema = rows[0]?.name ?? (await database.placement()).schema
  if (schema === undefined)
    throw new DatastoreUnusable('no-tables', 'none of the schemas in the search path exist')
  return `troop_${schema}`
}
