// One way to log in to one server, and the checks of a new session.

import type { Socket } from 'node:net'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import pg from 'pg'
import type { PostgresUrl } from '../../base/net/postgres-url.ts'
import { watchCertificate } from '../../base/net/rejected-certificates.ts'
import { LoginRefused, WrongRole } from './errors.ts'
import { isConfiguredReadOnly } from './session-settings.ts'

/** The values of libpq's `target_session_attrs`. */
export type Role = 'any' | 'read-write' | 'read-only' | 'primary' | 'standby'

export interface ConnectionTarget {
  /** `host:port`, the same for all routes to a server. */
  readonly name: string
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string | undefined
  readonly database: string
  readonly ssl: false | ConnectionOptions
  readonly isTlsDirect: boolean
  readonly channelBinding: PostgresUrl['channel_binding']
  /** The startup parameter with server settings. */
  readonly options: string | undefined
  readonly role: Role
}

/** @param socket  not connected yet */
export function clientConfig(route: ConnectionTarget, socket: Socket): pg.ClientConfig {
  const { host, port, user, password, database, options, channelBinding = 'disable' } = route
  // pg hides the key by changing the object, and routes are compared.
  const ssl = route.ssl && { ...route.ssl }
  const sslNegotiation = ssl && route.isTlsDirect ? 'direct' : 'postgres'
  const keepAlive = { keepAlive: true, keepAliveInitialDelayMillis: 10_000 }
  const connection = new pg.Connection({ stream: () => socket, ssl, sslNegotiation, ...keepAlive } as never)
  connection.once('sslconnect', () =>
    watchCertificate(connection.stream as TLSSocket, route, {
      authority: 'postgres.ssl.certificate_authority or sslrootcert',
    }),
  )
  if (channelBinding === 'require') requireChannelBinding(connection)
  const enableChannelBinding = ssl !== false && channelBinding !== 'disable'
  const login = { host, port, user, password, database, options }
  return {
    ...login,
    ssl,
    sslnegotiation: sslNegotiation,
    enableChannelBinding,
    connection,
  } as pg.ClientConfig
}

/**
 * pg can only prefer channel binding. These listeners run before those of pg, so that no password is sent
 * without it.
 */
function requireChannelBinding(connection: pg.Connection): void {
  let isBound = false
  const reject = () => {
    connection.stream.destroy()
    const message = 'the URL requires channel binding, but the database does not offer it'
    connection.emit('error', new LoginRefused(undefined, message))
  }
  connection.once('authenticationCleartextPassword', reject)
  connection.once('authenticationMD5Password', reject)
  connection.once('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) => {
    if (!('encrypted' in connection.stream && mechanisms.includes('SCRAM-SHA-256-PLUS'))) reject()
  })
  connection.once('authenticationSASLFinal', () => {
    isBound = true
  })
  connection.once('readyForQuery', () => isBound || reject())
}

interface SessionFacts {
  readonly isStandby: boolean
  readonly isReadOnly: boolean
}

/**
 * Costs one round trip, unless any role will do.
 * @throws {WrongRole}
 */
export async function requireRole(client: pg.Client, { role, name }: ConnectionTarget): Promise<void> {
  if (role === 'any') return
  const { rows } = await client.query<SessionFacts>(
    `select pg_is_in_recovery() as "isStandby", pg_is_in_recovery() or ${isConfiguredReadOnly} as "isReadOnly"`,
  )
  const facts = rows[0] as SessionFacts
  if (!fits[role](facts)) throw new WrongRole(name, describe(facts))
}

const fits: Readonly<Record<Exclude<Role, 'any'>, (facts: SessionFacts) => boolean>> = {
  'read-write': ({ isReadOnly }) => !isReadOnly,
  'read-only': ({ isReadOnly }) => isReadOnly,
  primary: ({ isStandby }) => !isStandby,
  standby: ({ isStandby }) => isStandby,
}

function describe({ isStandby, isReadOnly }: SessionFacts): string {
  if (isStandby) return 'a standby'
  return isReadOnly ? 'read-only' : 'the primary'
}
