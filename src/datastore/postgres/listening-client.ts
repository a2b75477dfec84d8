// The part of a pg client that pg-listen uses, on a session that stays in its pool.
//
// The invariant: a session has one user at a time, so no statement of pg-listen runs in the transaction of
// another caller.
import { EventEmitter } from 'node:events'
import type pg from 'pg'
import type { Connection } from './connection.ts'
import type { PostgresSession } from './session.ts'
import type { SessionListener, SessionPool } from './session-pool.ts'

export interface ListeningClientDeps {
  readonly pool: SessionPool
  /** Wraps a session that was taken from the pool. */
  readonly connectionOf: (session: PostgresSession) => Connection
  /** Checks for a failover in the background. */
  readonly recheckServer: () => void
}

interface Events {
  notification: [pg.Notification]
  /** A slow statement or a transaction holds notifications back. */
  busy: []
  /** The error is undefined if the pool has closed the session. */
  closed: [error: unknown]
}

/** Names the session in pg_stat_activity. */
const rename = `select set_config('application_name', current_setting('application_name') || ' listener', false)`

export class ListeningClient extends EventEmitter<Events> {
  readonly #deps: ListeningClientDeps
  readonly #listener: SessionListener
  /** Undefined after `share`. */
  #held: Connection | undefined
  #hasResponded = false
  /** True from the moment that LISTEN is sent, unless it fails. */
  #isSubscribed = false

  /** @param session  taken from the pool; `share` gives it back */
  constructor(session: PostgresSession, deps: ListeningClientDeps) {
    super()
    this.#deps = deps
    this.#held = deps.connectionOf(session)
    this.#listener = {
      session,
      onBusy: (times) => {
        // A server that hangs looks like a slow statement.
        if (times === 1) deps.recheckServer()
        this.emit('busy')
      },
      onClosed: (error) => {
        if (error !== undefined) deps.recheckServer()
        this.emit('closed', error)
      },
    }
    deps.pool.addListener(this.#listener)
    session.on('notification', this.#onNotification).on('drain', this.#onResponse)
  }

  /** The session is open already. */
  async connect(): Promise<void> {}

  /** Lets other callers use the session. */
  share(): void {
    this.#held?.release()
    this.#held = undefined
  }

  /**
   * pg-listen sends LISTEN, and then only health checks. A session that is in use, or has responded since the
   * last check, does not need one.
   */
  async query(text: string): Promise<void> {
    if (this.#held && text.startsWith('LISTEN')) return this.#subscribe(this.#held, text)
    const { pool, connectionOf } = this.#deps
    const { session } = this.#listener
    if (!this.#hasResponded && pool.takeIfIdle(session)) {
      const connection = connectionOf(session)
      await connection.query(text).finally(() => connection.release())
    }
    this.#hasResponded = false
  }

  async end(): Promise<void> {
    this.#listener.session.off('notification', this.#onNotification).off('drain', this.#onResponse)
    this.#deps.pool.removeListener(this.#listener, this.#isSubscribed)
  }

  /** Both statements share a transaction, so a LISTEN that fails leaves the session as it was. */
  async #subscribe(connection: Connection, listen: string): Promise<void> {
    this.#isSubscribed = true
    try {
      await connection.query(`${rename}; ${listen}`)
    } catch (error) {
      this.#isSubscribed = false
      throw error
    }
  }

  readonly #onNotification = (notification: pg.Notification): void => {
    this.emit('notification', notification)
  }

  readonly #onResponse = (): void => {
    this.#hasResponded = true
  }
}
