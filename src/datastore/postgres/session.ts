// Connects to Postgres with the configured settings only.

import type { Socket } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { systemClock, waitAtMost } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { type ConnectionTarget, clientConfig, requireRole } from './connection-target.ts'
import { LoginRefused } from './errors.ts'
import { type Login, readPasswordFile } from './password-file.ts'
import { SessionSettings, type Settings } from './session-settings.ts'

/** The route to a server, and a socket that is not connected yet. */
export interface Link {
  readonly route: ConnectionTarget
  readonly socket: Socket
  /** Called if the server lets the login time out. */
  readonly onSilent?: () => void
}

export interface SessionConfig extends pg.ClientConfig {
  /** Replaces address, login and TLS of this configuration. */
  readonly link?: Link
  /** Server settings of the session. */
  readonly settings?: Settings
  /** See `DatabaseOptions`. These two apply only together with `settings`. */
  readonly schema?: string | undefined
  readonly formerSchema?: string | undefined
}

type Connected = (error: Error | null, client?: PostgresSession) => void

/** Time for an orderly close. A server on another continent responds within it. */
const closeLimitMs = 500

/**
 * Sends the settings as the first statement, since PgBouncer rejects them as startup parameters. Ignores
 * libpq's variables, which pg would use for missing options, except for those of `defaultPassword`.
 */
export class PostgresSession extends pg.Client {
  readonly settings: SessionSettings
  readonly #link: Link | undefined

  constructor(config: SessionConfig = {}) {
    using _hidden = hideVariables()
    const { link } = config
    super({ ...config, ...(link && clientConfig(link.route, link.socket)) })
    this.#link = link
    if (this.password === null) Object.assign(this, { password: defaultPassword })
    this.settings = new SessionSettings(this, config.settings ?? {}, config.schema, config.formerSchema)
    // The current or next statement fails with the same error. Without a listener, it would end the process.
    this.on('error', () => {})
  }

  override connect(): Promise<PostgresSession>
  override connect(callback: Connected): void
  override connect(callback?: Connected): Promise<PostgresSession> | undefined {
    const connected = this.#connect()
    if (!callback) return connected
    connected.then((client) => callback(null, client), callback)
    return undefined
  }

  /**
   * Use it instead of `end`, which waits for the server: the socket to an unresponsive server would keep the
   * process alive.
   */
  async close(): Promise<void> {
    await waitAtMost(systemClock, closeLimitMs, this.end())
    this.connection.stream.destroy()
  }

  async #connect(): Promise<PostgresSession> {
    try {
      await super.connect()
      await this.settings.apply()
      if (this.#link) await requireRole(this, this.#link.route)
      return this
    } catch (error) {
      if (isTimeout(error)) this.#link?.onSilent?.()
      // pg keeps the socket open after a failed login, and the server waits for a minute.
      this.connection.stream.destroy()
      throw error
    }
  }
}

/** pg's own errors have no code. */
export function isTimeout(error: unknown): boolean {
  return /timeout/.test(describeError(error))
}

/** Removes libpq's variables for the rest of the block. pg reads them when a client is created. */
export function hideVariables(): Disposable {
  const variables = Object.entries(process.env).filter(([name]) => name.startsWith('PG'))
  for (const [name] of variables) delete process.env[name]
  return { [Symbol.dispose]: () => void Object.assign(process.env, Object.fromEntries(variables)) }
}

/**
 * Called by pg if the server requires a password and the settings have none. Looks where libpq does.
 * @param login  pg passes it, although its types do not declare it
 */
export async function defaultPassword(login?: Login): Promise<string> {
  const { PGPASSWORD, PGPASSFILE, HOME } = process.env
  if (PGPASSWORD) return PGPASSWORD
  const path = PGPASSFILE || (HOME && join(HOME, '.pgpass'))
  const password = path && login && (await readPasswordFile(path, login))
  if (password) return password
  throw new LoginRefused(undefined, 'the database requires a password, but postgres.password is not set')
}
