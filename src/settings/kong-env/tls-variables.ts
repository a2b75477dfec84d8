// Translates Kong's certificate and TLS variables to Troop settings.
import { resolve } from 'node:path'
import { splitList } from '../../base/list.ts'
import type { PairPart } from '../key-pairs.ts'
import type { SettingName } from '../settings.ts'
import type { SettingRejection } from '../source.ts'
import { unquote } from './nginx-syntax.ts'
import {
  each,
  fatalVariable,
  isOn,
  setting,
  switchedOff,
  type Translate,
  type TranslationContext,
  translated,
  unneeded,
  type VariableEffect,
  type VariableRule,
  wordsOf,
} from './variable-rule.ts'

/** Kong's default accepts only ciphers with forward secrecy and authenticated encryption. */
export const intermediateCiphers = 'ECDHE+AESGCM:ECDHE+CHACHA20'

/** The TLS versions of the listeners. */
export const protocols = translated(
  ['ssl_min_version'],
  'Troop does not support versions before TLS 1.2.',
  minVersion,
)

/** For connections that have no setting for their TLS versions. */
export const fixedProtocols = fatalVariable(
  'Troop cannot restrict the TLS versions for these connections only',
  'use ssl_min_version for all listeners, or enforce it at the other end, and remove the variable',
  { help: 'it lists `TLSv1.2`', test: (text) => wordsOf(text).includes('TLSv1.2') },
)

export const trustedAuthorities = translated(
  ['proxy.upstream_certificate_authority', 'postgres.ssl.certificate_authority'],
  'It can list only one file, so concatenate multiple CA files. The `system` entry and a shared ' +
    '`KONG_CLUSTER_CERT` file do not count toward this limit. Upstreams are always verified against the ' +
    "system CAs as well. The path of a Linux distribution's CA bundle is treated as `system` if that " +
    'file does not exist.',
  authorities,
)

/** The reason and the remedy for all variables that give nginx a default client certificate. */
export const defaultClientCertificate = [
  'Troop has no default client certificate for upstreams',
  'store the pair as a certificate, set it as the client_certificate of each service, and remove the variable',
] as const

export const tlsVariables: Record<string, VariableRule> = {
  SSL_CERT: pairPart(
    'ssl_cert',
    'Accepts a path or the PEM content itself, optionally base64-encoded. If there are several, the ' +
      'first is used.',
  ),
  SSL_CERT_KEY: pairPart('ssl_key'),
  ADMIN_SSL_CERT: pairPart('admin_api_ssl_cert'),
  ADMIN_SSL_CERT_KEY: pairPart('admin_api_ssl_key'),
  LUA_SSL_TRUSTED_CERTIFICATE: trustedAuthorities,
  SSL_CIPHER_SUITE: translated(
    ['ssl_min_version', 'ssl_ciphers'],
    'The default is `intermediate`, as in Kong. `fips` is rejected.',
    cipherSuite,
  ),
  SSL_CIPHERS: translated(
    ['ssl_ciphers'],
    'As in Kong, it requires the `custom` suite.',
    (text, { variableValue }) =>
      variableValue('SSL_CIPHER_SUITE') === 'custom'
        ? { texts: { ssl_ciphers: text } }
        : { unused: 'as in Kong, it is read only with KONG_SSL_CIPHER_SUITE=custom' },
  ),
  SSL_PROTOCOLS: protocols,
  LUA_SSL_PROTOCOLS: fixedProtocols,
  CLIENT_SSL: fatalVariable(...defaultClientCertificate, switchedOff),
  ...each('CLIENT_SSL_CERT CLIENT_SSL_CERT_KEY', unneeded('each service has its own client_certificate')),
  ...each('DEBUG_SSL_CERT DEBUG_SSL_CERT_KEY', unneeded('Troop has no debug listener')),
}

/** These directives have no effect without `ssl_verify_client`, so their files may then be missing. */
export const clientVerificationDirectives: Record<string, VariableRule> = {
  SSL_CLIENT_CERTIFICATE: ifVerifying(
    translated(['ssl_client_certificate'], '', (text, { prefix }) => ({
      texts: { ssl_client_certificate: resolve(prefix, unquote(text)) },
    })),
  ),
  SSL_VERIFY_DEPTH: ifVerifying(setting('ssl_verify_depth')),
  SSL_TRUSTED_CERTIFICATE: ifVerifying({
    ...fatalVariable(
      'Troop reads the authorities for client certificates from one file',
      'append them to the file of ssl_client_certificate, and remove the variable',
    ),
    help: 'Rejected with `ssl_verify_client`. Append the file to `ssl_client_certificate`.',
  }),
}

export function ifVerifying(rule: VariableRule): VariableRule {
  const translate: Translate = (text, context) =>
    context.verifiesClients ? rule.translate(text, context) : { unused: 'ssl_verify_client is off' }
  return { ...rule, translate }
}

/** A list with TLS 1.2 sets nothing, so that it does not override the `modern` cipher suite. */
function minVersion(text: string): VariableEffect {
  const versions = wordsOf(text)
  const [has12, has13] = [versions.includes('TLSv1.2'), versions.includes('TLSv1.3')]
  if (!has12 && !has13)
    return { refusal: { reason: 'lists no version that Troop supports', remedy: 'add TLSv1.2 or TLSv1.3' } }
  const outcome = has12 ? {} : { texts: { ssl_min_version: '1.3' } }
  if (versions.some((version) => /^(?:SSLv[23]|TLSv1(?:\.1)?)$/.test(version)))
    return { ...outcome, warning: 'differs from Kong: Troop does not support versions before TLS 1.2' }
  return has13 ? outcome : { warning: 'differs from Kong: Troop always offers TLS 1.3' }
}

function cipherSuite(text: string): VariableEffect {
  if (text === 'intermediate' || text === 'custom') return {}
  if (text === 'modern') return { texts: { ssl_min_version: '1.3' } }
  if (text === 'old') return { texts: { ssl_ciphers: 'HIGH:!aNULL' } }
  const remedy = 'use modern, intermediate, old or custom'
  return { refusal: { reason: 'is not a suite that Troop supports', remedy } }
}

const notAPath: SettingRejection = {
  reason: 'contains an inline certificate, but Troop reads CA certificates only from files',
  remedy: 'mount it as a file, and specify its path',
}

/**
 * Kong also accepts the content of a file instead of its path (kong/conf_loader/parse.lua), plain or in
 * base64. A private key must not be printed in an error about a missing file.
 */
function isContent(text: string): boolean {
  return text.includes('-----') || /^(?!\/)[A-Za-z0-9+/]{64}/.test(text)
}

function pairPart(part: PairPart, help = ''): VariableRule {
  return pem(`${part}_path`, `${part}_text`, help)
}

/** A variable with a path, or with the content of the file. */
export function pem(path: SettingName, content: SettingName, help = ''): VariableRule {
  return translated([path, content], help, (text, { isSetInTroop }) => {
    if (isSetInTroop(content)) return { unused: `${content} is also set and takes precedence` }
    const [first = '', ...others] = splitList(text)
    const texts = isContent(first) ? { [content]: decoded(first) } : { [path]: first }
    const warning = 'lists several files, but Troop uses only the first'
    return { texts, ...(others.length > 0 && { warning }) }
  })
}

function decoded(content: string): string {
  return content.includes('-----') ? content : Buffer.from(content, 'base64').toString()
}

/**
 * Kong's images have one of these files. Troop's image lacks them, since Node has the CA certificates built
 * in.
 */
const systemBundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/ssl/cert.pem',
  '/etc/pki/tls/certs/ca-bundle.crt',
]

function authorities(
  text: string,
  { usesPostgres, role, variableValue, exists }: TranslationContext,
): VariableEffect {
  const isSystem = (item: string) => item === 'system' || (systemBundles.includes(item) && !exists(item))
  // Kong's examples list the shared cluster certificate here. Links between control and data planes already
  // get it from `cluster_cert`.
  const isShared = role !== 'traditional' && (variableValue('CLUSTER_MTLS') ?? 'shared') === 'shared'
  const isClusterCertificate = (item: string) => isShared && item === variableValue('CLUSTER_CERT')
  const files = splitList(text).filter((item) => !isSystem(item) && !isClusterCertificate(item))
  if (files.some(isContent)) return { refusal: notAPath }
  if (files.length > 1) {
    return {
      refusal: {
        reason: 'lists several files, but Troop reads only one',
        remedy: 'concatenate them into one file',
      },
    }
  }
  const verifiesPostgres = usesPostgres && isOn(variableValue('PG_SSL_VERIFY') ?? variableValue('PG_SSL'))
  return {
    texts: {
      'proxy.upstream_certificate_authority': files[0],
      'postgres.ssl.certificate_authority': verifiesPostgres ? files[0] : undefined,
    },
  }
}
