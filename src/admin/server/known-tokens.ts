// The tokens of an Admin API. It finds the one that a request presents, and logs wrong ones.
import { createHash, timingSafeEqual } from 'node:crypto'
import type { Context } from 'koa'
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'

export interface KnownToken {
  readonly name: string | undefined
  readonly isReader: boolean
  readonly digest: Buffer
}

interface TokenOptions {
  readonly tokens: readonly string[]
  readonly readTokens: readonly string[]
  readonly logger: Logger
  readonly clock: Clock
}

export class KnownTokens {
  readonly #tokens: readonly KnownToken[]
  readonly #logger: Logger
  readonly #logThrottle: LogThrottle

  constructor({ tokens, readTokens, logger, clock }: TokenOptions) {
    // The first match counts, so a token that is in both lists can only read.
    this.#tokens = [
      ...readTokens.map((text) => parseToken(text, true)),
      ...tokens.map((text) => parseToken(text, false)),
    ]
    this.#logger = logger
    this.#logThrottle = new LogThrottle(clock)
  }

  /** Compares all digests, each in constant time, so that the duration reveals nothing about a token. */
  find(ctx: Context): KnownToken | undefined {
    const presented = presentedToken(ctx)
    const given = digest(presented)
    const [found] = this.#tokens.filter((token) => timingSafeEqual(token.digest, given))
    if (!found && presented !== '' && this.#tokens.length > 0) this.#logRefusal(ctx)
    return found
  }

  /** The line has neither the token, which may be a typo away from a valid one, nor the path, which can hold a key. */
  #logRefusal({ ip: client, method, state: { requestId } }: Context): void {
    this.#logThrottle.log('token', (keptBack) =>
      this.#logger.warn('Admin API token refused', { client, method, requestId, keptBack }),
    )
  }
}

function parseToken(text: string, isReader: boolean): KnownToken {
  const [, name, token = text] = /^([\w.-]+):(.+)$/.exec(text) ?? []
  return { name, isReader, digest: digest(token) }
}

/** Tools for Kong send the token of its commercial edition in a header of its own. */
function presentedToken(ctx: Context): string {
  return /^Bearer +(\S+) *$/i.exec(ctx.get('Authorization'))?.[1] ?? ctx.get('Kong-Admin-Token')
}

function digest(token: string): Buffer {
  return createHash('sha256').update(token).digest()
}
