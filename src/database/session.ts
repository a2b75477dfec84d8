// Connects to Postgres with the configured settings only.
import { join } from 'node:path'
import pg from 'pg'
import { LoginRefused } from './errors.ts'
import { type Login, readPasswordFile } from './password-file.ts'
import { SessionSettings, type Settings } from './session-settings.ts'

export interface SessionConfig extends pg.ClientConfig {
  /** Server settings of the session. */
  readonly settings?: Settings
}

type Connected = (error: Error | null, client?: Session) => void

/**
 * Sends the settings as the first statement, since PgBouncer rejects them as startup parameters. Ignores libpq's
 * variables, which pg would use for missing options, except for those of `defaultPassword`.
 */
export class Session extends pg.Client {
  readonly settings: SessionSettings

  constructor(config: SessionConfig = {}) {
    using _hidden = hideVariables()
    super(config)
    if (this.password === null) Object.assign(this, { password: defaultPassword })
    this.settings = new SessionSettings(this, config.settings ?? {})
    // The current or next statement fails with the same error. Without a listener, it would end the process.
    this.on('error', () => {})
  }

  override connect(): Promise<Session>
  override connect(callback: Connected): void
  override connect(callback?: Connected): Promise<Session> | undefined {
    const connected = this.#connect()
    if (!callback) return connected
    connected.then((client) => callback(null, client), callback)
    return undefined
  }

  async #connect(): Promise<Session> {
    try {
      await super.connect()
      await this.settings.apply()
      return this
    } catch (error) {
      // pg keeps the socket open after a failed login, and the server waits for a minute.
      this.connection.stream.destroy()
      throw error
    }
  }
}

/** Removes libpq's variables for the rest of the block. pg reads them when a client is created. */
export function hideVariables(): Disposable {
  const variables = Object.entries(process.env).filter(([name]) => name.startsWith('PG'))
  for (const [name] of variables) delete process.env[name]
  return { [Symbol.dispose]: () => void Object.assign(process.env, Object.fromEntries(variables)) }
}

/**
 * Called by pg if the server requires a password and the settings have none. Looks where libpq does.
 * @param login  pg passes it, although its types do not say so
 */
export async function defaultPassword(login?: Login): Promise<string> {
  const { PGPASSWORD, PGPASSFILE, HOME } = process.env
  if (PGPASSWORD) return PGPASSWORD
  const path = PGPASSFILE || (HOME && join(HOME, '.pgpass'))
  const password = path && login && (await readPasswordFile(path, login))
  if (password) return password
  throw new LoginRefused(undefined, 'the datastore asks for a password, and postgres.password is not set')
}
