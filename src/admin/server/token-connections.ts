// Closes the connections of an admin token when the token is removed. Access control checks a request only
// when it begins, so a client could otherwise hold back the body of a write, and send it later.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { type KnownToken, KnownTokens, type TokenOptions } from './known-tokens.ts'

export class TokenConnections {
  /** A reverse proxy uses one connection for many callers, so only its latest request counts. */
  readonly #latestTokens = new Map<Socket, KnownToken | undefined>()
  #tokens: KnownTokens
  #hasUsers: boolean

  constructor(options: TokenOptions) {
    this.#tokens = new KnownTokens(options)
    this.#hasUsers = options.users !== undefined
  }

  track(request: IncomingMessage): void {
    const { socket } = request
    if (socket.destroyed) return
    if (!this.#latestTokens.has(socket)) socket.once('close', () => this.#latestTokens.delete(socket))
    this.#latestTokens.set(socket, this.#tokens.find(request))
  }

  /**
   * Closes the connections whose token was removed or now has different permissions. If users were turned
   * off, also closes those with an unknown token, since it may be a user's.
   */
  reload(options: TokenOptions): void {
    const losesUsers = this.#hasUsers && !options.users
    this.#tokens = new KnownTokens(options)
    this.#hasUsers = options.users !== undefined
    for (const [socket, token] of this.#latestTokens)
      if (token ? !this.#tokens.has(token) : losesUsers) socket.destroy()
  }
}
