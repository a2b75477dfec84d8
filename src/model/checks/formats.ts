// String format checks that the attributes of a schema document cannot express.

import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from 'node:crypto'
import { describeError } from '../../base/errors.ts'
import type { Json } from '../../base/json.ts'
import { validateRange } from '../../base/net/address-list.ts'
import { Fault } from '../fault.ts'
import { PathRegex } from '../regex/path-regex.ts'
import { validateLinearRegex } from '../regex/regex.ts'
import type { Format } from '../schema.ts'
import { isMask } from '../tables/masks.ts'
import { isMeantAsReference } from '../tables/reference-text.ts'
import { type Host, parseHost } from './host.ts'

/** RFC 3986, 2.3, and letters of any script: names appear in Admin API paths. */
export const name: Format = (value) =>
  /^[\w.~\x80-\u{10ffff}-]+$/u.test(value) ? undefined : new Fault('name', value)

/** Without `,` and `/`, which separate tags in queries. */
export const tag: Format = (value) =>
  /^[ -+.0-~\x80-\u{10ffff}-]+$/u.test(value) ? undefined : new Fault('tag', value)

export const host: Format = (value) => validateHost(parseHost(value), value)

function validateHost(parsed: Host | Fault, value: string): Fault | undefined {
  if (parsed instanceof Fault && parsed.rule !== 'port-number') return new Fault('host', value)
  return parsed instanceof Fault || parsed.port !== undefined ? new Fault('host-with-port') : undefined
}

export const hostWithOptionalPort: Format = (value) => {
  const parsed = parseHost(value)
  return parsed instanceof Fault ? parsed : undefined
}

/**
 * A route's host, in which a wildcard replaces an entire label. The wildcard's position is checked by
 * patterns.
 */
export const wildcardHost: Format = (value) =>
  hostWithOptionalPort(value.replace(/^\*\./, 'wildcard.').replace(/\.\*$/, '.wildcard'))

/** A name in a TLS handshake, which carries neither addresses nor ports (RFC 6066, 3). */
export const serverName: Format = (value) => {
  const wildcard = value.indexOf('*')
  if (wildcard !== value.lastIndexOf('*')) return new Fault('sni-wildcards')
  if (wildcard > 0 && wildcard < value.length - 1) return new Fault('sni-wildcard-place')
  const parsed = parseHost(value.replace('*', 'wildcard'))
  const isAddress = !(parsed instanceof Fault) && parsed.kind !== 'name'
  return isAddress ? new Fault('host-is-ip') : validateHost(parsed, value)
}

export const upstreamName: Format = (value) => {
  const parsed = parseHost(value)
  if (parsed instanceof Fault) return new Fault('upstream-name', value)
  if (parsed.kind !== 'name') return new Fault('upstream-name-ip', value)
  return parsed.port === undefined ? undefined : new Fault('upstream-name-port', value)
}

export const target: Format = (value) =>
  parseHost(value) instanceof Fault ? new Fault('target', value) : undefined

export const ipRange: Format = (value) =>
  validateRange(value) === undefined ? undefined : new Fault('ip-range', value)

/** The path of a request to an upstream, percent-encoded (RFC 3986, 3.3). */
export const path: Format = (value) => {
  if (!/^[\w.~%:@!$&'()*+,;=/-]*$/.test(value)) return new Fault('path-characters', value)
  const badEscape = /%(?![0-9A-Fa-f]{2}).{0,2}/.exec(value)
  return badEscape ? new Fault('url-encoding', badEscape[0]) : undefined
}

/** `/prefix` in the form in which requests are compared with it, or `~/regex`. */
export const routePath: Format = (value) => {
  if (value.startsWith(PathRegex.mark)) {
    const regex = value.slice(PathRegex.mark.length)
    // Kong reports look-around and back-references for the route as a whole, and so does entities/routes.ts.
    const reason = validateLinearRegex(regex) === undefined ? new PathRegex(value).fault : undefined
    return reason === undefined ? undefined : new Fault('route-regex', regex, reason)
  }
  const normal = normalizePath(value)
  return normal === value ? undefined : new Fault('route-path-form', normal)
}

export const headerName: Format = (value) =>
  /^[\w-]+$/.test(value) ? undefined : new Fault('header-name', value)

export const cookieName: Format = (value) =>
  /^[\w-]+$/.test(value) ? undefined : new Fault('cookie-name', value)

export const certificate: Format = (value) => {
  const parsed = parseOrMessage(() => new X509Certificate(value))
  return typeof parsed === 'string' ? new Fault('certificate', parsed) : undefined
}

export const privateKey: Format = (value) => {
  const parsed = parseOrMessage<KeyObject>(() => createPrivateKey(value))
  return typeof parsed === 'string' ? new Fault('key', parsed) : undefined
}

/** Accepts a private key as well, since that contains the public one. */
export const publicKey: Format = (value) =>
  typeof parseOrMessage<KeyObject>(() => createPublicKey(value)) === 'string'
    ? new Fault('plugin', 'invalid key')
    : undefined

/**
 * Requires scheme and host. Private-use schemes need no host: `com.example.app:/callback` (RFC 8252, 7.1).
 */
const absolute = /^(?:https?:\/\/[^/?#\s\p{Cc}]|(?!https?:)[a-z][a-z0-9+.-]*:\/)[^\s\p{Cc}]*$/iu

export const redirectUri: Format = (value) => {
  if (!absolute.test(value)) return new Fault('plugin', `cannot parse '${value}'`)
  return value.includes('#') ? new Fault('plugin', `fragment not allowed in '${value}'`) : undefined
}

/** `{vault://env/name}` is replaced when the value is used. */
export function isVaultReference(value: Json): boolean {
  return typeof value === 'string' && /^\{vault:\/\/.+\}$/s.test(value)
}

/** For a secret that no vault can supply, because requests are looked up by it or its hash is stored. */
export function literalSecret(value: Json): Fault | undefined {
  return unmaskedSecret(value) ?? (isMeantAsReference(value) ? new Fault('secret-reference') : undefined)
}

/** A tool may write back a row that it has read with masks. Such a secret is easy to guess. */
export function unmaskedSecret(value: Json): Fault | undefined {
  return isMask(value) ? new Fault('secret-mask') : undefined
}

/** For a secret that accepts vault references. Formats only see values that are not references. */
export const withoutPartialReference: Format = (value) =>
  isMeantAsReference(value) ? new Fault('partial-reference') : undefined

function parseOrMessage<T>(parse: () => T): T | string {
  try {
    return parse()
  } catch (error) {
    return describeError(error)
  }
}

/**
 * The characters that stay percent-encoded, since decoding would change their meaning (RFC 3986, 2.2), and
 * `%` itself.
 */
const reserved = "!#$%&'()*+,/:;=?@[]"

/** Decodes the characters that need no encoding and removes dot segments (RFC 3986, 6.2.2). */
export function normalizePath(value: string): string {
  if (/^\/[\w/-]*$/.test(value)) return value
  const bytes = Buffer.from(
    Buffer.from(value)
      .toString('latin1')
      .replace(/%([0-9A-Fa-f]{2})/g, (encoded, digits: string) => {
        const char = String.fromCharCode(Number.parseInt(digits, 16))
        return reserved.includes(char) ? encoded.toUpperCase() : char
      }),
    'latin1',
  )
  const kept: string[] = []
  const segments = bytes.toString().split('/').slice(1)
  for (const [at, segment] of segments.entries()) {
    const isLast = at === segments.length - 1
    if (segment === '..') kept.pop()
    else if (segment !== '.') kept.push(segment)
    if (isLast && (segment === '.' || segment === '..')) kept.push('')
  }
  return `/${kept.join('/')}`
}
