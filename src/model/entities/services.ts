import type { JsonObject } from '../../base/json.ts'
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
    'A service is an application that Troop passes requests to. When you write one, `url` can stand for `protocol`, `host`, `port` and `path` together.',
  // The manual says that the path of a service is no place for a secret. With masks there, decK would
  // find a difference in most rows.
  plainFields: ['host', 'path', 'ca_certificates'],
  whole: true,
  key: 'name',
  fields: {
    ...identity,
    name: described(
      text({ unique: true, format: name }),
      'A name that addresses the service in place of its id. It may have letters, digits and `.-_~`.',
    ),
    protocol: described(
      text({ ...required, default: 'http', one_of: protocols }),
      'The protocol in which Troop speaks to the service.',
    ),
    host: described(
      text({ ...required, format: host }),
      'The name or address of the server, or the name of an upstream with several servers.',
    ),
    port: described(
      integer(0, 65_535, { ...required, default: 80 }),
      'The port of the server. The targets of an upstream have their own ports.',
    ),
    path: described(upstreamPath(), 'A path that is put before the path of each request.'),
    retries: described(
      integer(0, 32_767, { default: 5 }),
      'How many further attempts follow a failure, if the request may be repeated.',
    ),
    connect_timeout: described(milliseconds, 'Milliseconds to wait for a connection to the service.'),
    write_timeout: described(milliseconds, 'Milliseconds for which sending a request may stall.'),
    read_timeout: described(milliseconds, 'Milliseconds for which the response may stall.'),
    enabled: described(flag(true), 'Whether the routes of the service take requests.'),
    client_certificate: described(to('certificates'), 'The certificate that Troop presents to the service.'),
    ca_certificates: described(
      list(text({ uuid: true })),
      "The ids of the authorities that may have issued the service's certificate. If not set, those of the node count.",
    ),
    tls_verify: described(
      { type: 'boolean' },
      "Whether Troop verifies the service's certificate. If not set, the setting `proxy.upstream_verify` decides.",
    ),
    tls_verify_depth: described(
      integer(0, 64, { default: null }),
      "How many certificates may stand between the service's certificate and the authority.",
    ),
  },
  entity_checks: [
    when('protocol', { one_of: ['tcp', 'tls', 'udp', 'grpc', 'grpcs'] }, 'path', { eq: null }),
    ...['client_certificate', 'tls_verify', 'tls_verify_depth', 'ca_certificates'].map((field) =>
      when('protocol', { not_one_of: ['https', 'tls'] }, field, { eq: null }),
    ),
  ],
  expand: splitUrl,
} satisfies Entity

const urlParts = new RegExp(
  [
    '^(?:(?<scheme>[a-z][a-z\\d+.-]*):)?',
    '(?://(?:[^/?#@]*@)?(?<host>\\[[^\\]/?#]*\\]|[^:/?#]*)(?::(?<port>\\d+))?)?',
    '(?<path>[^?#]*)',
  ].join(''),
  'i',
)

/** `url` stands for protocol, host, port and path together, and beats them. */
function splitUrl({ url, ...input }: JsonObject): JsonObject {
  if (url === undefined || url === null) return input
  if (typeof url !== 'string') return { ...input, url }
  const { scheme, host, port, path } = urlParts.exec(url)?.groups ?? {}
  const protocol = scheme ?? (Number(port) === 443 ? 'https' : 'http')
  const usualPort = protocol === 'https' ? 443 : 80
  return {
    ...input,
    protocol,
    host: host || null,
    port: port === undefined ? usualPort : Number(port),
    path: path || null,
  }
}
