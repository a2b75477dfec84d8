import type { JsonObject } from '../../base/json.ts'
import {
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
import { host, name } from '../formats.ts'
import type { Entity } from '../schema.ts'

const milliseconds = integer(1, 2_147_483_646, { default: 60_000 })

/** Upstreams that requests are proxied to. */
export const services: Entity = {
  name: 'services',
  whole: true,
  key: 'name',
  fields: {
    ...identity,
    name: text({ unique: true, format: name }),
    protocol: text({ ...required, default: 'http', one_of: protocols }),
    host: text({ ...required, format: host }),
    port: integer(0, 65_535, { ...required, default: 80 }),
    path: upstreamPath(),
    retries: integer(0, 32_767, { default: 5 }),
    connect_timeout: milliseconds,
    write_timeout: milliseconds,
    read_timeout: milliseconds,
    enabled: flag(true),
    client_certificate: to('certificates'),
    ca_certificates: list(text({ uuid: true })),
    tls_verify: { type: 'boolean' },
    tls_verify_depth: integer(0, 64, { default: null }),
  },
  entity_checks: [
    when('protocol', { one_of: ['tcp', 'tls', 'udp', 'grpc', 'grpcs'] }, 'path', { eq: null }),
    ...['client_certificate', 'tls_verify', 'tls_verify_depth', 'ca_certificates'].map((field) =>
      when('protocol', { not_one_of: ['https', 'tls'] }, field, { eq: null }),
    ),
  ],
  expand: splitUrl,
}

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
