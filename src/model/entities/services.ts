import type { Json, JsonObject } from '../../base/json.ts'
import { host, name } from '../checks/formats.ts'
import {
  described,
  flag,
  identity,
  integer,
  list,
  protocols,
  required,
  text,
  to,
  upstreamPath,
  when,
} from '../fields.ts'
import type { Entity } from '../schema.ts'

export const defaultTimeoutMs = 60_000
const milliseconds = integer(1, 2_147_483_646, { default: defaultTimeoutMs })

export const services = {
  name: 'services',
  description:
    'A service is an application that Troop forwards requests to. When you create or update one, you can use `url` as shorthand for `protocol`, `host`, `port` and `path`. It must agree with any of these that you also set, but `path` can be longer. In a PATCH, it replaces them.',
  // The manual says that a service's path must not contain secrets. If it were masked, decK would
  // find a difference in most rows.
  plainFields: ['host', 'path', 'ca_certificates'],
  whole: true,
  key: 'name',
  fields: {
    ...identity,
    name: described(
      text({ unique: true, format: name }),
      "A name that you can use instead of the service's id. It can contain letters, digits and `.-_~`.",
    ),
    protocol: described(
      text({ ...required, default: 'http', one_of: protocols }),
      'The protocol that Troop uses to connect to the service.',
    ),
    host: described(
      text({ ...required, format: host }),
      "The server's host name or address, or the name of an upstream with multiple servers.",
    ),
    port: described(
      integer(0, 65_535, { ...required, default: 80 }),
      "The server's port. An upstream's targets specify their own ports.",
    ),
    path: described(upstreamPath(), 'A prefix that is added to the path of each request.'),
    retries: described(
      integer(0, 32_767, { default: 5 }),
      'The number of retries after a failure, if the request can be retried.',
    ),
    connect_timeout: described(milliseconds, 'The timeout for connecting to the service, in milliseconds.'),
    write_timeout: described(
      milliseconds,
      'How long sending a request can stall before it times out, in milliseconds.',
    ),
    read_timeout: described(
      milliseconds,
      'How long the response can stall before it times out, in milliseconds.',
    ),
    enabled: described(flag(true), "Whether the service's routes match requests."),
    client_certificate: described(
      to('certificates'),
      'The client certificate that Troop presents to the service.',
    ),
    ca_certificates: described(
      list(text({ uuid: true })),
      "The ids of the CAs that are trusted to issue the service's certificate. If not set, the node's CAs are used.",
    ),
    tls_verify: described(
      { type: 'boolean' },
      "Whether Troop verifies the service's certificate. If not set, the `proxy.upstream_verify` setting applies.",
    ),
    tls_verify_depth: described(
      integer(0, 64, { default: null }),
      "The maximum number of intermediate certificates between the service's certificate and the CA.",
    ),
  },
  entity_checks: [
    when('protocol', { one_of: ['tcp', 'tls', 'udp', 'grpc', 'grpcs'] }, 'path', { eq: null }),
    ...['client_certificate', 'tls_verify', 'tls_verify_depth', 'ca_certificates'].map((field) =>
      when('protocol', { not_one_of: ['https', 'tls'] }, field, { eq: null }),
    ),
  ],
  expand: splitUrl,
  findUnsafe: (_row, input, isPatch) => {
    const message = typeof input.url === 'string' ? describeLoss(input.url, isPatch ? {} : input) : undefined
    return message === undefined ? undefined : { path: ['url'], message }
  },
} satisfies Entity

const urlParts = new RegExp(
  [
    '^(?:(?<scheme>[a-z][a-z\\d+.-]*):)?',
    '(?://(?<login>[^/?#@]*@)?(?<host>\\[[^\\]/?#]*\\]|[^:/?#]*)(?::(?<port>\\d+))?)?',
    '(?<path>[^?#]*)(?<query>\\?[^#])?',
  ].join(''),
  'i',
)

/**
 * `url` is shorthand for protocol, host, port and path together. In a PATCH it overrides them, since clients
 * send back the fields that they have read. Elsewhere, it never drops a narrower `path` or TLS.
 */
function splitUrl({ url, ...input }: JsonObject, isPatch: boolean): JsonObject {
  if (url === undefined || url === null) return input
  if (typeof url !== 'string') return { ...input, url }
  return { ...input, ...fieldsOf(url, isPatch ? {} : input) }
}

const tlsProtocols = new Map(Object.entries({ http: 'https', grpc: 'grpcs', tcp: 'tls' }))

function fieldsOf(url: string, given: JsonObject): JsonObject {
  const { scheme, host, port, path } = urlParts.exec(url)?.groups ?? {}
  const plain = scheme ?? (Number(port) === 443 ? 'https' : 'http')
  const wantsTls = /^(?:https|wss|grpcs|tls)$/.test(String(given.protocol))
  const protocol = (wantsTls && tlsProtocols.get(plain)) || plain
  const isNarrower = typeof given.path === 'string' && given.path.startsWith(path ?? '')
  const defaultPort = protocol === 'https' ? 443 : 80
  return {
    protocol,
    host: host || null,
    port: port === undefined ? defaultPort : Number(port),
    path: (isNarrower ? given.path : path) || null,
  }
}

/** Returns an error message if the service would lose a part of `url`, or a `given` field. */
function describeLoss(url: string, given: JsonObject): string | undefined {
  const { login, query } = urlParts.exec(url)?.groups ?? {}
  if (login)
    return 'a user name and password are not sent: add an Authorization header with request-transformer'
  if (query) return 'a query string is not sent: add its parameters with request-transformer'
  const fields = fieldsOf(url, { path: given.path ?? null })
  // Files for Kong often have `protocol: ws` beside an HTTP URL, which is how WebSockets are reached.
  const asked: JsonObject = { ...given, protocol: String(given.protocol ?? '').replace(/^ws/, 'http') }
  const textOf = (name: string, value: Json | undefined) =>
    name === 'host' ? String(value).toLowerCase() : String(value)
  const name = Object.keys(fields).find(
    (name) => asked[name] && textOf(name, asked[name]) !== textOf(name, fields[name]),
  )
  return name && `it contradicts the field ${name}: remove one of them`
}
