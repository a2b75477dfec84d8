// Kong's variables for certificates and TLS.
import { splitList } from '../../base/list.ts'
import type { SettingName } from '../settings.ts'
import {
  type Context,
  each,
  guard,
  isOn,
  type Outcome,
  oneOf,
  type Refusal,
  type Row,
  switchedOff,
  translated,
  unneeded,
  wordsOf,
} from './row.ts'

const inFront = 'end TLS at a load balancer that enforces it, or remove the variable'

export const protocols = guard('Troop always speaks TLS 1.2 and 1.3', inFront, {
  help: 'it lists `TLSv1.2`',
  test: (text) => wordsOf(text).includes('TLSv1.2'),
})

export const ciphers = guard("Troop offers Node's default ciphers", inFront)

export const tlsRows: Record<string, Row> = {
  SSL_CERT: pemFile('ssl_cert_path', 'It must be a path. Of several, the first is used.'),
  SSL_CERT_KEY: pemFile('ssl_key_path'),
  ADMIN_SSL_CERT: pemFile('admin_api_ssl_cert_path'),
  ADMIN_SSL_CERT_KEY: pemFile('admin_api_ssl_key_path'),
  LUA_SSL_TRUSTED_CERTIFICATE: translated(
    ['proxy.upstream_certificate_authority', 'postgres.ssl.certificate_authority'],
    "It may name one file beside `system`. Upstreams are always checked against the system's authorities too.",
    authorities,
  ),
  ...each('SSL_PROTOCOLS LUA_SSL_PROTOCOLS', protocols),
  SSL_CIPHERS: ciphers,
  SSL_CIPHER_SUITE: guard("Troop offers Node's default ciphers", inFront, oneOf('intermediate', 'old')),
  CLIENT_SSL: guard(
    'Troop has no client certificate for all upstreams',
    'give the services a client_certificate, and remove the variable',
    switchedOff,
  ),
  ...each('CLIENT_SSL_CERT CLIENT_SSL_CERT_KEY', unneeded('each service has its own client_certificate')),
  ...each(
    'STATUS_SSL_CERT STATUS_SSL_CERT_KEY ADMIN_GUI_SSL_CERT ADMIN_GUI_SSL_CERT_KEY DEBUG_SSL_CERT DEBUG_SSL_CERT_KEY',
    unneeded('only the proxy and the Admin API have certificates of their own'),
  ),
  ...each(
    `SSL_PREFER_SERVER_CIPHERS SSL_DHPARAM SSL_SESSION_TICKETS SSL_SESSION_TIMEOUT SSL_SESSION_CACHE_SIZE
     LUA_SSL_VERIFY_DEPTH`,
    unneeded("it tunes the TLS of nginx, and Troop uses Node's"),
  ),
}

const notAPath: Refusal = {
  reason: 'holds a certificate or key itself, and Troop reads these only from files',
  remedy: 'mount it as a file, and give its path',
}

/** Kong also takes the content of a file, plain or in base64. A private key must not be quoted as a missing path. */
function isContent(text: string): boolean {
  return text.includes('-----') || /[A-Za-z0-9+/]{64}/.test(text.replace(/^\/.*\.\w+$/, ''))
}

function pemFile(name: SettingName, help = ''): Row {
  return translated([name], help, (text) => {
    const [first, ...others] = splitList(text)
    if ([first ?? '', ...others].some(isContent)) return { refusal: notAPath }
    const warning = 'names several files, of which Troop uses the first'
    return { texts: { [name]: first }, ...(others.length > 0 && { warning }) }
  })
}

function authorities(text: string, { usesPostgres, textOf }: Context): Outcome {
  const files = splitList(text).filter((item) => item !== 'system')
  if (files.some(isContent)) return { refusal: notAPath }
  if (files.length > 1) {
    return {
      refusal: { reason: 'names several files, and Troop reads one', remedy: 'join them in one file' },
    }
  }
  const verifiesPostgres = usesPostgres && isOn(textOf('PG_SSL_VERIFY'))
  return {
    texts: {
      'proxy.upstream_certificate_authority': files[0],
      'postgres.ssl.certificate_authority': verifiesPostgres ? files[0] : undefined,
    },
  }
}
