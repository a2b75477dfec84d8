// The configuration of the plugin acme, with Kong's fields.
import type { Json } from '../../../base/json.ts'
import {
  described,
  integer,
  list,
  optional,
  record,
  required,
  text,
  withoutEffect,
} from '../../../model/fields.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { Alias, Field } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { httpUrl } from '../../kit/schema-fields.ts'
import { isOrderable, wildcardRemedy } from './host-names.ts'

const secret = { referenceable: true, encrypted: true } as const
const off = { type: 'boolean', default: false } as const
const unused = 'Troop keeps accounts, orders and certificates in Postgres'

const domain = text({
  match_all: [{ pattern: new LuaPattern('^[^*]*%*?[^*]*$') }],
  match_any: { patterns: ['^%*%.', '%.%*$', '^[^*]*$'].map((pattern) => new LuaPattern(pattern)) },
  warn: (name: string) =>
    isOrderable(name.replace('*', 'a').toLowerCase())
      ? undefined
      : `${name} gets no certificate: write a host name with a dot, in ASCII, without scheme and port`,
})

const server = {
  host: text(),
  port: integer(0, 65_535),
  https: off,
  kv_path: text(),
  timeout: { type: 'number' },
  token: text({ referenceable: true }),
} as const

const redis = record(
  {
    host: text(),
    port: integer(0, 65_535, { default: 6379 }),
    timeout: integer(0, 2 ** 31 - 2, { default: 2000 }),
    username: text({ referenceable: true }),
    password: text({ ...secret, len_min: 0 }),
    database: { type: 'integer', default: 0 },
    ssl: { ...off, ...optional },
    ssl_verify: { ...off, ...optional },
    server_name: text(optional),
    extra_options: record({
      namespace: text({ ...required, default: '', len_min: 0 }),
      scan_count: { type: 'number', default: 10, ...optional },
    }),
  },
  {
    shorthand_fields: {
      auth: formerly(text({ len_min: 0 }), 'password'),
      ssl_server_name: formerly(text(), 'server_name'),
      namespace: formerly(text({ len_min: 0 }), 'extra_options', 'namespace'),
      scan_count: formerly({ type: 'integer' }, 'extra_options', 'scan_count'),
    },
  },
)

const storages = record({
  shm: record({ shm_name: text({ default: 'kong' }) }),
  kong: record({}),
  redis,
  consul: record(server),
  vault: record({
    ...server,
    tls_verify: { type: 'boolean', default: true },
    tls_server_name: text(),
    auth_method: text({ default: 'token', one_of: ['token', 'kubernetes'] }),
    auth_path: text(),
    auth_role: text(),
    jwt_path: text(),
  }),
})

export const acmeFields = {
  account_email: described(
    text({ ...required, ...secret, match: new LuaPattern('%w*%p*@+%w*%.?%w*') }),
    'The address of the account. The issuer gets a changed address with the next order.',
  ),
  tos_accepted: described(off, "Says that you accept the issuer's terms of service."),
  domains: described(
    list(domain),
    'The names that get certificates. An entry with `*` covers the hosts of routes that match it.',
  ),
  allow_any_domain: described(off, 'Orders certificates for the hosts of all routes.'),
  api_uri: described(
    text({ default: 'https://acme-v02.api.letsencrypt.org/directory', format: httpUrl }),
    "The URL of the issuer's directory.",
  ),
  eab_kid: described(
    text(secret),
    'The key id of an external account binding, which some issuers require. Another id means another account.',
  ),
  eab_hmac_key: described(text(secret), 'The key of the external account binding, in base64url.'),
  account_key: record(
    {
      key_id: described(
        text(required),
        "The `kid` of a key to use for the account, in place of Troop's own.",
      ),
      key_set: described(text(), 'The name of the key set that has the key of the account.'),
    },
    optional,
  ) as Field,
  cert_type: described(
    text({ default: 'rsa', one_of: ['rsa', 'ecc'] }),
    'The type of key of new certificates. `ecc` is P-256, whose handshakes are much cheaper.',
  ),
  rsa_key_size: described(
    { type: 'number', default: 4096, one_of: [2048, 3072, 4096] },
    'The number of bits of an RSA key.',
  ),
  preferred_chain: described(
    text(),
    'The common name of the root whose chain is taken, if the issuer offers several.',
  ),
  renew_threshold_days: described(
    { type: 'number', default: 14 },
    'Days before its expiry at which a certificate is renewed at the latest, if the issuer gives no advice. At most half of its life counts.',
  ),
  fail_backoff_minutes: described(
    { type: 'number', default: 5 },
    'Minutes to wait after the first failure, at least 2. Each further failure doubles the wait, up to six hours.',
  ),
  enable_ipv4_common_name: withoutEffect(
    { type: 'boolean', default: true },
    'Troop orders no certificates for addresses',
  ),
  storage: withoutEffect(
    text({ default: 'shm', one_of: ['kong', 'shm', 'redis', 'consul', 'vault'] }),
    unused,
  ),
  storage_config: unusedStorage(storages),
} as const

export type AcmeConfig = Omit<ValuesOf<typeof acmeFields>, 'account_key'> & {
  readonly account_key: { readonly key_id: string; readonly key_set: string | null } | null
}

export function warnOfConfig(config: Json): string | undefined {
  const { tos_accepted, domains, allow_any_domain, eab_kid, eab_hmac_key } = config as AcmeConfig
  if (!tos_accepted) return "an issuer with terms of service, such as Let's Encrypt, needs tos_accepted: true"
  if (!domains?.length && !allow_any_domain) return 'no name gets a certificate: set domains'
  if (!eab_kid !== !eab_hmac_key) return 'eab_kid and eab_hmac_key only work together'
  const open = domains?.length ? domains.find((entry) => entry.includes('*')) : 'allow_any_domain'
  return open && `${open} covers only the hosts of routes: ${wildcardRemedy}`
}

function formerly(field: Field, ...path: readonly string[]): Alias {
  return { ...field, deprecation: { replaced_with: [{ path }], removal_in_version: '4.0' } }
}

function unusedStorage(field: Field): Field {
  const inner = Object.entries(field.fields ?? {}).map(([name, one]) => [name, unusedStorage(one)])
  return { ...withoutEffect(field, unused), ...(field.fields && { fields: Object.fromEntries(inner) }) }
}
