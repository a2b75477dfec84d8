// Parses JSON Web Tokens (RFC 7519, compact form of RFC 7515) strictly, so that a later reader can't
// interpret them differently.
import { isUtf8 } from 'node:buffer'
import { decodeBytes } from '../../../base/http/header-text.ts'
import { isObject, type JsonObject } from '../../../base/json.ts'
import { tryParseClaims } from './claims.ts'
import { type Algorithm, isAlgorithm, type Verify } from './token-algorithms.ts'

export interface Token {
  readonly text: string
  readonly algorithm: Algorithm
  readonly header: JsonObject
  readonly claims: JsonObject
}

export interface TokenRules {
  readonly algorithms: readonly Algorithm[]
  /** Whether the member `typ` may name any kind of token, and not only those of `standardTypes`. */
  readonly isAnyType: boolean
  /** Whether claims may be in Latin-1, as some issuers write them. Default false. */
  readonly allowsLatin1?: boolean
}

/**
 * Plain tokens, access tokens (RFC 9068, 2.1) and any compact signature; `application/` is optional (RFC
 * 7515, 4.1.9).
 */
const standardTypes = /^(?:application\/)?(?:jwt|at\+jwt|jose)$/i

/** The token is malformed, or its algorithm is not supported. */
export class BadToken extends Error {}

/** @throws {BadToken} with the reason */
export function parseToken(text: string, rules: TokenRules): Token {
  const parts = text.split('.')
  const [header = '', claims = '', signature = ''] = parts
  if (parts.length !== 3) throw new BadToken(`${parts.length} parts instead of 3`)
  const token = {
    text,
    ...parseHeader(header, rules),
    claims: parseObject(claims, 'claims', rules.allowsLatin1),
  }
  decode(signature, 'signature')
  return token
}

export function isSigned({ text }: Token, verify: Verify): boolean {
  const end = text.lastIndexOf('.')
  return verify(text.slice(0, end), Buffer.from(text.slice(end + 1), 'base64url'))
}

function parseHeader(
  text: string,
  { algorithms, isAnyType }: TokenRules,
): Pick<Token, 'algorithm' | 'header'> {
  const header = parseObject(text, 'header')
  const { typ = 'JWT', alg, crit } = header
  if (!isAnyType && (typeof typ !== 'string' || !standardTypes.test(typ))) throw new BadToken('invalid typ')
  if (!isAlgorithm(alg) || !algorithms.includes(alg)) throw new BadToken('invalid alg')
  // `crit` lists extensions that a reader must support (RFC 7515, 4.1.11).
  if (crit !== undefined) throw new BadToken('crit is not supported')
  return { algorithm: alg, header }
}

function parseObject(part: string, name: string, allowsLatin1 = false): JsonObject {
  const bytes = decode(part, name)
  const value = allowsLatin1 || isUtf8(bytes) ? tryParseClaims(decodeBytes(bytes)) : undefined
  if (!isObject(value)) throw new BadToken(`${name} is not a JSON object`)
  return value
}

/** Accepts canonical base64url only; Node's decoder is more lenient. */
function decode(part: string, name: string): Buffer {
  const bytes = Buffer.from(part, 'base64url')
  if (bytes.toString('base64url') !== part) throw new BadToken(`${name} is not base64url`)
  return bytes
}
