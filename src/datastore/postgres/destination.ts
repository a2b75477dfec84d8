// Turns the settings and a URL into the connection targets through which a pool may reach its server.
import { readFile } from 'node:fs/promises'
import type { ConnectionOptions } from 'node:tls'
import { formatAddress } from '../../base/net/address.ts'
import { type PostgresUrl, parsePostgresUrl, parseReplicaUrl } from '../../base/net/postgres-url.ts'
import type { ConnectionTarget, Role } from './connection-target.ts'
import type { DatabaseOptions } from './database-options.ts'

/** The options of a pool, in which the parts of its URL have replaced the separate settings. */
export interface PostgresDestination extends Omit<DatabaseOptions, 'url'> {
  readonly url: PostgresUrl
  /** The kinds of server that will do, the best first. */
  readonly roles: readonly Role[]
}

/** A server with the ways to log in to it, in the order in which they are tried. */
export type Candidate = readonly [ConnectionTarget, ...ConnectionTarget[]]

export function primaryOf(options: DatabaseOptions): PostgresDestination {
  const url = withTlsDefault(
    options.url === undefined ? plainUrl : { channel_binding: 'prefer', ...parsePostgresUrl(options.url) },
    options,
  )
  // Among several hosts libpq would accept a standby too, on which a node cannot even register.
  const isChecked = url.servers.length > 1 || (url.target_session_attrs ?? 'any') !== 'any'
  return withUrl(options, url, [isChecked ? 'read-write' : 'any'])
}

/**
 * A replica has the primary's users, databases and certificates, so missing parts of its URL are taken from
 * there.
 *
 * Configurations without `url` may be older than that option, and an upgrade must not change how they verify.
 * So there the URL has the meaning of the `pg` package, in which its TLS parameters replace all TLS options.
 */
export function replicaOf(options: DatabaseOptions, readUrl: string): PostgresDestination {
  const { url: primaryUrl, ...primary } = primaryOf(options)
  const dialect = options.url === undefined ? 'pg' : 'libpq'
  const replicaUrl = parseReplicaUrl(readUrl, dialect)
  const { servers, target_session_attrs, user, password, ...shared } = primaryUrl
  const inherited = {
    ...primary,
    ...(replicaUrl.user !== undefined && { password: undefined }),
    ...(dialect === 'pg' && replicaUrl.sslmode !== undefined && { authorityPath: undefined }),
  }
  const role = replicaUrl.target_session_attrs ?? 'any'
  const roles: Role[] = role === 'prefer-standby' ? ['standby', 'any'] : [role]
  return withUrl({ ...inherited, host: 'localhost', port: 5432 }, { ...shared, ...replicaUrl }, roles)
}

const plainUrl: PostgresUrl = { servers: [{ host: undefined, port: undefined }], connectTimeoutMs: undefined }

/** `postgres.ssl.enabled` replaces libpq's default for `sslmode`. */
function withTlsDefault(url: PostgresUrl, { ssl }: DatabaseOptions): PostgresUrl {
  const needsTls = url.sslrootcert === 'system' || url.sslnegotiation === 'direct'
  if (ssl || (ssl === false && !needsTls)) return url
  return { sslmode: url.sslrootcert === 'system' ? 'verify-full' : 'prefer', ...url }
}

function withUrl(
  options: Omit<DatabaseOptions, 'url'>,
  url: PostgresUrl,
  roles: Role[],
): PostgresDestination {
  return {
    ...options,
    url,
    roles,
    user: url.user ?? options.user,
    password: url.password ?? options.password,
    database: url.dbname ?? options.database,
    connectTimeoutMs: url.connectTimeoutMs ?? options.connectTimeoutMs,
    applicationName: url.application_name ?? options.applicationName,
  }
}

export function addressesOf({ url, host, port }: PostgresDestination): { host: string; port: number }[] {
  return url.servers.map((server) => ({ host: server.host ?? host, port: server.port ?? port }))
}

/** Reads the files of the certificates each time, so that renewed ones are used. */
export async function listCandidates(destination: PostgresDestination): Promise<Candidate[]> {
  const { user, password, database, url, roles } = destination
  const encryptions = await encryptionsOf(destination)
  const login = { user, password, database, options: url.options, channelBinding: url.channel_binding }
  return roles.flatMap((role) =>
    addressesOf(destination).map((address) => {
      // Postgres offers no TLS on a Unix socket, and libpq ignores `sslmode` there.
      const isLocal = address.host.startsWith('/') && url.sslmode !== undefined
      const server = { ...address, ...login, role, name: formatAddress(address) }
      const ways = isLocal ? ([false] as const) : encryptions
      const isTlsDirect = url.sslnegotiation === 'direct'
      return ways.map((ssl): ConnectionTarget => ({ ...server, ssl, isTlsDirect })) as [
        ConnectionTarget,
        ...ConnectionTarget[],
      ]
    }),
  )
}

/** @see https://www.postgresql.org/docs/current/libpq-ssl.html#LIBPQ-SSL-PROTECTION */
async function encryptionsOf(destination: PostgresDestination): Promise<ConnectionTarget['ssl'][]> {
  const { url, ssl = false } = destination
  if (url.sslmode === 'disable' || (url.sslmode === undefined && !ssl)) return [false]
  const files = await readTlsFiles(destination)
  if (url.sslmode === undefined) return [{ ...(ssl === true ? {} : ssl), ...files }]
  const tls = { ...files, ...verification(url, files.ca !== undefined) }
  // libpq rejects these two with a weak mode, so that their failure cannot lead to a connection without TLS.
  if (url.sslnegotiation === 'direct' || url.sslrootcert === 'system') return [tls]
  if (url.sslmode === 'allow') return [false, tls]
  return url.sslmode === 'prefer' ? [tls, false] : [tls]
}

/**
 * As in libpq, an authority makes every mode verify the chain. Anyone can get a certificate from a public
 * authority, so with these the name is always verified too.
 */
function verification({ sslmode, sslrootcert }: PostgresUrl, hasAuthority: boolean): ConnectionOptions {
  if (sslmode === 'verify-full' || sslrootcert === 'system') return { rejectUnauthorized: true }
  if (hasAuthority) return { rejectUnauthorized: true, checkServerIdentity: acceptAnyName }
  return { rejectUnauthorized: sslmode === 'verify-ca' }
}

function acceptAnyName(): undefined {
  return undefined
}

async function readTlsFiles({ url, authorityPath }: PostgresDestination): Promise<ConnectionOptions> {
  const ca = url.sslrootcert === 'system' ? undefined : (url.sslrootcert ?? authorityPath)
  const files: Record<string, string> = url.sslpassword ? { passphrase: url.sslpassword } : {}
  for (const [name, path] of Object.entries({ ca, cert: url.sslcert, key: url.sslkey })) {
    if (path !== undefined) files[name] = await readFile(path, 'utf8')
  }
  return files
}
