// The Admin API tokens from the node's settings, and the lookup of the token that a request presents.

import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { parseAdminToken } from '../../base/admin-token.ts'
import type { UserSource } from './user-request.ts'

export interface KnownToken {
  readonly name: string | undefined
  readonly isReader: boolean
  readonly digest: Buffer
}

export interface TokenOptions {
  /** Bearer tokens. With `name:token`, events record the name as their actor. */
  readonly tokens: readonly string[]
  /** Like `tokens`, but they only read, and see no secret. */
  readonly readTokens: readonly string[]
  /** If both token lists are empty, true admits nobody and false admits everybody. */
  readonly requiresToken: boolean
  /** If this source is given, the tokens of its users are accepted, too. */
  readonly users: UserSource | undefined
}

export class KnownTokens {
  readonly #tokens: readonly KnownToken[]

  constructor({ tokens, readTokens }: TokenOptions) {
    // The first match counts, so a token that is in both lists can only read.
    this.#tokens = [
      ...readTokens.map((text) => knownTokenOf(text, true)),
      ...tokens.map((text) => knownTokenOf(text, false)),
    ]
  }

  get names(): string[] {
    return this.#tokens.flatMap(({ name }) => name ?? [])
  }

  find(request: IncomingMessage): KnownToken | undefined {
    return this.#tokens.length === 0 ? undefined : this.#findByDigest(digestOf(presentedToken(request)))
  }

  includes(token: string): boolean {
    return this.#findByDigest(digestOf(token)) !== undefined
  }

  /** Whether a token of an earlier list has the same rights in this one. */
  has({ digest, isReader }: KnownToken): boolean {
    return this.#findByDigest(digest)?.isReader === isReader
  }

  /** Compares all digests, each in constant time, so that the duration reveals nothing about a token. */
  #findByDigest(given: Buffer): KnownToken | undefined {
    const [found] = this.#tokens.filter(({ digest }) => timingSafeEqual(digest, given))
    return found
  }
}

/** Returns the bearer token, or else the `Kong-Admin-Token` header that tools for Kong Enterprise send. */
export function presentedToken({ headers }: IncomingMessage): string {
  return (
    /^Bearer +(\S+) *$/i.exec(headers.authorization ?? '')?.[1] ?? String(headers['kong-admin-token'] ?? '')
  )
}

function knownTokenOf(text: string, isReader: boolean): KnownToken {
  const { name, secret } = parseAdminToken(text)
  return { name, isReader, digest: digestOf(secret) }
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest()
}
