// How to reach Postgres. The options are plain data, so that a child process can receive them.
import type { ConnectionOptions } from 'node:tls'

export interface DatabaseOptions {
  /** In libpq's form. Its parts replace the separate options. */
  readonly url?: string | undefined
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password?: string | undefined
  readonly database: string
  /** False, true (verified against the system's authorities), or node:tls options. Undefined is `prefer`. */
  readonly ssl: boolean | ConnectionOptions | undefined
  /** A PEM file of authorities for the server's certificate, in place of the system's. */
  readonly authorityPath?: string | undefined
  /**
   * The only schema of the search path, unless it has Kong's tables (placement.ts). Default: the search path
   * of the user.
   */
  readonly schema?: string | undefined
  /** The schema that was in use before the login changed. It overrides the default schema of a new user. */
  readonly formerSchema?: string | undefined
  /**
   * Connections per pool. Default 10. Higher runs more reads and writes at once, and uses more of the
   * server's `max_connections`: up to nodes × poolSize, and as many on a replica.
   */
  readonly poolSize?: number | undefined
  /** Time to connect, or to wait for a free connection. Default 3000. */
  readonly connectTimeoutMs?: number | undefined
  /**
   * Time per statement. Default 5000. Higher lets large reads finish on a slow server, and detects a silent
   * server later. The server has the same limit, so that it reports the timeout first.
   */
  readonly queryTimeoutMs?: number | undefined
  /** Sets no limit on the pauses within a transaction. Postgres 9.5 has no such limit. Default false. */
  readonly mayIdleInTransaction?: boolean | undefined
  /** A postgres:// URL of a replica for stamped reads. Default: the primary. */
  readonly readUrl?: string | undefined
  /** The keys of the keyring in base64, from the setting `keyring_keys`. */
  readonly keyringKeys: readonly string[]
  /** Shown in pg_stat_activity. Default `troop`. */
  readonly applicationName?: string | undefined
}

/** The options that can change while connections are open. The URLs may differ only in their logins. */
export type LoginOptions = Partial<Pick<DatabaseOptions, 'user' | 'password' | 'url' | 'readUrl'>>
