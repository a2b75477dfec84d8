// Parses libpq's connection strings: a URI, or pairs of `keyword=value`.
// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING
import { unescape as unescapeLeniently } from 'node:querystring'
import { timerMsMax } from '../clock.ts'

const choices = {
  sslmode: ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'],
  sslnegotiation: ['postgres', 'direct'],
  channel_binding: ['disable', 'prefer', 'require'],
  target_session_attrs: ['any', 'read-write', 'read-only', 'primary', 'standby', 'prefer-standby'],
} as const

const stringParameters = [
  'user',
  'password',
  'dbname',
  'sslrootcert',
  'sslcert',
  'sslkey',
  'sslpassword',
  'application_name',
  'options',
] as const

const known: readonly string[] = [
  ...stringParameters,
  ...Object.keys(choices),
  'host',
  'port',
  'connect_timeout',
]

/** Other libpq parameters, which are accepted only with the values that match what Troop does anyway. */
const harmless: ReadonlyMap<string, RegExp> = new Map([
  ['client_encoding', /^(utf-?8|auto)$/i],
  ['gssencmode', /^(disable|prefer)$/],
  ['keepalives', /^1$/],
  ['load_balance_hosts', /^disable$/],
  ['sslsni', /^1$/],
])

/** The parameters under libpq's names. Missing and empty ones are left out. */
export type PostgresUrl = { readonly [Name in (typeof stringParameters)[number]]?: string } & {
  readonly [Name in keyof typeof choices]?: (typeof choices)[Name][number]
} & {
  /** At least one. A host that begins with `/` is the directory of a Unix socket. */
  readonly servers: readonly { readonly host: string | undefined; readonly port: number | undefined }[]
  readonly connectTimeoutMs: number | undefined
}

type Parameters = Map<string, string>

const scheme = /^postgres(ql)?:\/\//i

/**
 * @throws {SyntaxError} with a message that repeats no value, since a mistyped password may end up in any
 *   part
 */
export function parsePostgresUrl(text: string): PostgresUrl {
  return fromParameters(strictParameters(text))
}

/**
 * Also takes the URLs of the `pg` package, as `postgres.read_url` always has: it ignores unknown parameters
 * and values, keeps a stray `%`, and supports `ssl=true` and `no-verify`.
 * @param dialect  decides the parameters that libpq and `pg` understand differently
 * @throws {SyntaxError}
 */
export function parseReplicaUrl(text: string, dialect: 'libpq' | 'pg' = 'libpq'): PostgresUrl {
  const parameters = scheme.test(text) ? lenientUriParameters(text) : strictParameters(text)
  if (dialect === 'pg' || !isChoice(parameters, 'sslmode')) translateTlsOfPg(parameters)
  // `pg` takes one host, whatever its role.
  if (dialect === 'pg' && !parameters.get('host')?.includes(',')) parameters.delete('target_session_attrs')
  for (const name of Object.keys(choices) as (keyof typeof choices)[]) {
    if (!isChoice(parameters, name)) parameters.delete(name)
  }
  return fromParameters(parameters)
}

function isChoice(parameters: Parameters, name: keyof typeof choices): boolean {
  return (choices[name] as readonly unknown[]).includes(parameters.get(name))
}

/** Sets the `sslmode` with which libpq verifies as much as `pg` does with these parameters. */
function translateTlsOfPg(parameters: Parameters): void {
  const mode = modeOfPg(parameters)
  if (mode === 'no-verify') parameters.delete('sslrootcert')
  if (mode !== undefined) parameters.set('sslmode', mode === 'no-verify' ? 'require' : mode)
}

/** `pg` verifies certificate and name, also for `prefer` and `require`, unless the URL says otherwise. */
function modeOfPg(parameters: Parameters): string | undefined {
  const [mode, ssl] = [parameters.get('sslmode'), parameters.get('ssl')]
  if (mode !== undefined) {
    const modes = parameters.get('uselibpqcompat') === 'true' ? compatibleModesOfPg : modesOfPg
    return modes.get(mode) ?? 'verify-full'
  }
  if (['sslrootcert', 'sslcert', 'sslkey'].some((name) => parameters.has(name))) return 'verify-full'
  if (ssl !== undefined) return ssl === '0' ? 'disable' : (modesOfPg.get(ssl) ?? 'verify-full')
  return parameters.get('sslnegotiation') === 'direct' ? 'verify-full' : undefined
}

const modesOfPg: ReadonlyMap<string, string> = new Map([
  ['disable', 'disable'],
  ['no-verify', 'no-verify'],
])

const compatibleModesOfPg: ReadonlyMap<string, string> = new Map([
  ['disable', 'disable'],
  ['prefer', 'no-verify'],
  ['require', 'require'],
  ['verify-ca', 'verify-ca'],
])

function lenientUriParameters(text: string): Parameters {
  const url = URL.parse(text)
  // `pg` splits a URL as browsers do, which cannot parse several hosts with ports.
  const parameters = url
    ? uriParameters(`${url.username}:${url.password}@${url.host}${url.pathname}`, unescapeLeniently)
    : uriParameters(text, unescapeLeniently)
  for (const [name, value] of url?.searchParams ?? []) {
    if (value !== '' && (name !== 'port' || /^[\d,]+$/.test(value))) parameters.set(name, value)
  }
  if (!/^\d+$/.test(parameters.get('connect_timeout') ?? '')) parameters.delete('connect_timeout')
  return parameters
}

function strictParameters(text: string): Parameters {
  const parameters = scheme.test(text) ? strictUriParameters(text) : keywordParameters(text)
  for (const [name, value] of parameters) {
    if (!known.includes(name) && !harmless.get(name)?.test(value)) throw unsupported(name)
  }
  return parameters
}

function strictUriParameters(text: string): Parameters {
  // The start of such a password would count as the port, and its end would be shown as the name of the
  // database.
  if (/^\w+:\/\/[^@/]*(@[^/?]*)?\/[^?]*@/.test(text))
    throw new SyntaxError('has an @ after the host: encode / in a password as %2F, and @ in a name as %40')
  // libpq takes `ssl=true` from JDBC.
  return uriParameters(text.replace(/(?<=[?&])ssl=true(?=&|$)/, 'sslmode=require'), decode)
}

/** A login may contain `@` or `?`. A `?` after an `@`, or before any `:`, begins the parameters. */
const uriParts = /^(?:(?![^:@]*\?)([^@/]*(?:@[^/?]*)?)@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s

/** `new URL` cannot be used: it takes one host only. */
function uriParameters(text: string, decode: (part: string) => string): Parameters {
  const [, login = '', authority = '', dbname = '', query = ''] =
    uriParts.exec(text.replace(scheme, '')) ?? []
  const [user = '', password = ''] = login.split(/:(.*)/s)
  const servers = authority.split(',').map(splitServer)
  const [host, port] = [0, 1].map((i) => servers.map((server) => server[i]).join(',')) as [string, string]
  const given = Object.entries({ user, password, host, port, dbname })
  const parameters = new Map(given.map(([name, value]) => [name, decode(value)]))
  for (const pair of query.split('&').filter(Boolean)) {
    const [name = '', ...rest] = pair.split('=').map(decode)
    parameters.set(name, rest.join('='))
  }
  return parameters
}

function splitServer(text: string): [host: string, port: string] {
  const [, bracketed, plain, port = ''] = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::([^:]*))?$/.exec(text) ?? []
  const host = bracketed ?? plain
  if (host === undefined) throw new SyntaxError('has an invalid host: write IPv6 addresses as [::1]:5432')
  return [host, port]
}

function decode(part: string): string {
  if (/%(00|(?![\da-f]{2}))/i.test(part))
    throw new SyntaxError('has an invalid percent-encoding: encode a literal % as %25')
  return unescapeLeniently(part)
}

/** A value is in single quotes or ends at whitespace. A backslash escapes the next character. */
const keywordPair = /\s*(\w+)\s*=\s*(?:'((?:\\.|[^'\\])*)'|(?!')((?:\\.|[^\s\\])*))\s*/gsy

function keywordParameters(text: string): Parameters {
  const pairs = [...text.matchAll(keywordPair)]
  if (pairs.length === 0 || pairs.map(([pair]) => pair).join('') !== text) {
    throw new SyntaxError(
      "must be a URL such as postgres://user@host:5432/database, or key-value pairs such as host=db password='a b'",
    )
  }
  return new Map(
    pairs.map(([, name = '', quoted, plain = '']) => [name, (quoted ?? plain).replace(/\\(.)/gs, '$1')]),
  )
}

function unsupported(name: string): SyntaxError {
  const parameter = /^[a-z_]+$/i.test(name) ? `the parameter ${name}` : 'a parameter'
  const qualifier = harmless.has(name) ? 'with a value that' : 'that'
  return new SyntaxError(
    `has ${parameter} ${qualifier} Troop does not support; the supported parameters are ${known.join(', ')}`,
  )
}

function fromParameters(parameters: Parameters): PostgresUrl {
  for (const [name, values] of Object.entries<readonly string[]>(choices)) {
    const value = parameters.get(name)
    if (value !== undefined && !values.includes(value))
      throw new SyntaxError(`has a ${name} that is not one of ${values.join(', ')}`)
  }
  const given = [...stringParameters, ...Object.keys(choices)].map((name) => [name, parameters.get(name)])
  return {
    ...Object.fromEntries(given.filter(([, value]) => value)),
    servers: parseServers(parameters.get('host') ?? '', parameters.get('port') ?? ''),
    connectTimeoutMs: parseTimeout(parameters.get('connect_timeout') || '0'),
  }
}

/** A single port applies to all hosts. */
function parseServers(hostList: string, portList: string): PostgresUrl['servers'] {
  const [hosts, ports] = [hostList.split(','), portList.split(',').map(parsePort)]
  if (ports.length !== 1 && ports.length !== hosts.length)
    throw new SyntaxError(`has ${ports.length} ports for ${hosts.length} hosts`)
  return hosts.map((host, i) => ({ host: host || undefined, port: ports[ports.length === 1 ? 0 : i] }))
}

function parsePort(text: string): number | undefined {
  if (text === '') return undefined
  if (/^\s*\d+\s*$/.test(text) && Number(text) <= 65_535) return Number(text)
  throw new SyntaxError('has a port that is not a number up to 65535')
}

/** For libpq, 0 and less mean no limit. A node always needs one, so its own setting applies then. */
function parseTimeout(text: string): number | undefined {
  if (!/^-?\d+$/.test(text)) throw new SyntaxError('has a connect_timeout that is not a number of seconds')
  return Number(text) > 0 ? Math.min(Number(text) * 1000, timerMsMax) : undefined
}
