import { detachText } from '../../base/detach-text.ts'
import { RecentTextCache } from '../recent-text-cache.ts'
import type { Verify } from './algorithms.ts'
import { isSigned, parseToken, type Token, TokenHeaderCache, type TokenRules } from './token.ts'

/**
 * Total size of the cached tokens of a thread, and of their headers: some 10,000. Their claims take several times as
 * much.
 */
const charsMax = 2 * 1024 * 1024

interface Known extends Token {
  /** Verifier of the row whose key matched. */
  verifiedBy: Verify | undefined
}

/** Caches verified tokens, so that they are parsed and verified once. Each request checks the time claims itself. */
export class TokenCache {
  readonly #headers: TokenHeaderCache
  readonly #known = new RecentTextCache<Known>(charsMax)
  /** Keyed by header value. */
  readonly #byHeader = new RecentTextCache<Known>(charsMax)

  constructor(rules?: TokenRules) {
    this.#headers = new TokenHeaderCache(rules)
  }

  read(text: string): Known {
    return this.#known.get(text) ?? { ...parseToken(text, this.#headers), verifiedBy: undefined }
  }

  /** Returns the token of a header value that was seen before. */
  cachedByHeader(field: string): Known | undefined {
    return this.#byHeader.get(field)
  }

  /** Caches the verified token of a header value. */
  cacheHeader(field: string, token: Known): void {
    const known = this.#known.get(token.text)
    if (known) this.#byHeader.set(detachText(field), known)
  }

  /** @param token  result of `read` */
  isSigned(token: Known, verify: Verify): boolean {
    if (token.verifiedBy === verify) return true
    if (!isSigned(token, verify)) return false
    token.verifiedBy = verify
    if (this.#known.get(token.text) !== token) {
      const text = detachText(token.text)
      this.#known.set(text, { ...token, text })
    }
    return true
  }
}
