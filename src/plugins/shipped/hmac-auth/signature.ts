// Parses and verifies request signatures.

import { decodeHeader } from '../../../base/http/header-text.ts'
import type { PluginRequest } from '../../api/request.ts'
import { verifyHmac } from '../../kit/auth/mac.ts'
import { pathAndQuery } from '../../kit/request-target.ts'

export interface ParsedSignature {
  readonly username: string
  /** Names of the signed headers, in order. */
  readonly headers: readonly string[]
  /** Base64. */
  readonly signature: string
  /** Undefined for Kong 0.8's signatures, which are always HMAC-SHA1 and do not support `@request-target`. */
  readonly algorithm?: string
}

export const mismatch = 'HMAC signature does not match'

const digests = {
  'hmac-sha1': 'sha1',
  'hmac-sha256': 'sha256',
  'hmac-sha384': 'sha384',
  'hmac-sha512': 'sha512',
} as const

export const algorithmNames = Object.keys(digests) as (keyof typeof digests)[]

/** True also for a malformed value with the scheme `hmac`. */
export function isSignature(value: string): boolean {
  return /^hmac\s/i.test(value) || signaturePattern.test(value)
}

/**
 * Parses `hmac username="…", algorithm="…", headers="…", signature="…"`, in this order, after any prefix. All
 * values must be non-empty.
 *
 * @param value  as received, one character per byte
 */
export function parseSignature(value: string, readsAlgorithm: boolean): ParsedSignature | undefined {
  const parts = signaturePattern.exec(value)?.groups
  if (!parts) return undefined
  const { username, algorithm, headers, signature } = parts as Record<string, string>
  return {
    username: decodeHeader(username as string),
    headers: (headers as string).split(' '),
    signature: signature as string,
    ...(readsAlgorithm && algorithm && { algorithm }),
  }
}

// Values exclude quotes, so matching takes linear time.
const signaturePattern =
  /[Hh]mac\s*username="(?<username>[^"]+)",\s*algorithm="(?<algorithm>[^"]+)",\s*headers="(?<headers>[^"]+)",\s*signature="(?<signature>[^"]+)"/

/**
 * The HTTP versions that a signed request line may contain, the most common first. The client signs before it
 * negotiates a version, and each proxy may use a different version.
 */
const versions = ['1.1', '2.0', '2', '1.0'] as const

/** Returns true if the request, as it was received, was signed with `secret`. */
export function isSignedWith(secret: string, signed: ParsedSignature, incoming: Incoming): boolean {
  if (verifies(secret, signed, incoming)) return true
  const { method, target, headers } = incoming
  // A client that sends an absolute URL, as to a proxy, has signed its path and query.
  const path = pathAndQuery(target)
  // The gateway percent-encodes bytes beyond ASCII on arrival, and the client has signed them as it sent
  // them.
  const sent = path.replace(/%[89A-F][\dA-F]/g, (code) => String.fromCharCode(Number(`0x${code.slice(1)}`)))
  const others = [...new Set([path, sent])].filter((other) => other !== target)
  return others.some((other) => verifies(secret, signed, { method, target: other, headers }))
}

type Incoming = Pick<PluginRequest['incoming'], 'method' | 'target' | 'headers'>

function verifies(secret: string, signed: ParsedSignature, incoming: Incoming): boolean {
  const signature = Buffer.from(signed.signature, 'base64')
  const digest = digests[(signed.algorithm ?? 'hmac-sha1') as keyof typeof digests]
  const values = signedValues(incoming, signed)
  const hasLine = values.length > signed.headers.length
  return (hasLine ? versions : [versions[0]]).some((version) =>
    verifyHmac(digest, secret, signingString(signed, values, version), signature),
  )
}

/**
 * Returns the value of each named header as received, repeated fields joined, undefined for missing ones. If
 * `request-line` is listed and is not a real header, the request line without its version comes last.
 */
function signedValues(
  incoming: Incoming,
  { headers: names, algorithm }: ParsedSignature,
): (string | undefined)[] {
  const { method, target, headers } = incoming
  const all = names.length > namesMax ? headers.toObject() : undefined
  const values = names.map((name) => {
    if (name === requestTarget && algorithm !== undefined) return `${method.toLowerCase()} ${target}`
    if (all) return all[name.toLowerCase()]
    const fields = headers.all(name)
    return fields.length > 1 ? fields.join(', ') : fields[0]
  })
  const lineAt = names.indexOf(requestLine)
  if (lineAt >= 0 && values[lineAt] === undefined) values.push(`${method} ${target}`)
  return values
}

function signingString(
  { headers: names }: ParsedSignature,
  values: readonly (string | undefined)[],
  version: string,
): string {
  const line = (name: string, i: number) => {
    if (values[i] !== undefined) return `${name}: ${values[i]}`
    return name === requestLine ? `${values[names.length]} HTTP/${version}` : `${name}:`
  }
  return names.map(line).join('\n')
}

const requestLine = 'request-line'
const requestTarget = '@request-target'

/** Up to this many names are looked up one by one; thousands of them would scan all headers each time. */
const namesMax = 8
