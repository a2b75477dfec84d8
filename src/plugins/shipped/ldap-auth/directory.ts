// Checks passwords on one LDAP server, over a pool of connections per worker thread.

import type { LookupFunction } from 'node:net'
import type { Timer } from '../../../base/clock.ts'
import { ConcurrencyLimiter } from '../../../base/concurrency-limiter.ts'
import { TroopError } from '../../../base/errors.ts'
import { formatAddress } from '../../../base/net/address.ts'
import { UnresponsiveAddresses } from '../../../base/net/unresponsive-addresses.ts'
import { type ConnectionOptions, DirectoryConnection } from './directory-connection.ts'
import type { LdapResponse } from './message.ts'

/**
 * Connections per thread and server. A bind takes 1 ms, or 100 ms if the server hashes; every worker of every
 * node connects.
 */
const connectionsMax = 16

/** Waiting requests per thread; further requests get 503. */
const waitersMax = 1000

export interface DirectoryOptions extends ConnectionOptions {
  /** Lifetime of an idle connection. */
  readonly keepaliveMs: number
  readonly lookup?: LookupFunction | undefined
}

interface Idle {
  readonly connection: DirectoryConnection
  readonly timer: Timer
}

/** Result codes that reject a login; all others are errors (RFC 4511, appendix A). */
const rejectionCodes: ReadonlySet<number> = new Set([
  19, // constraintViolation: a password policy, e.g. too many failed attempts
  32, // noSuchObject
  34, // invalidDNSyntax: an entry can't have that name, e.g. an umlaut in `mail`
  48, // inappropriateAuthentication: the entry has no password
  49, // invalidCredentials
  50, // insufficientAccessRights
  53, // unwillingToPerform: the account is locked, in some directories
])

export class Directory {
  readonly #options: DirectoryOptions
  readonly #name: string
  readonly #silent: UnresponsiveAddresses
  readonly #limiter = new ConcurrencyLimiter(connectionsMax)
  /** The connection used last is taken first, so that the others expire. */
  #idle: Idle[] = []
  readonly #busy = new Set<DirectoryConnection>()
  /** The number of binds that the server has responded to. */
  #responseCount = 0
  #stopped = false

  constructor(options: DirectoryOptions) {
    this.#options = options
    this.#name = formatAddress(options)
    this.#silent = new UnresponsiveAddresses(options.clock, options.lookup)
  }

  /** True without connections and requests. */
  get isUnused(): boolean {
    return this.#idle.length === 0 && this.#busy.size === 0 && this.#limiter.waiting === 0
  }

  /** True if the queue is full. */
  get isQueueFull(): boolean {
    return this.#limiter.waiting >= waitersMax
  }

  /**
   * Checks the password of the entry `dn`. It must not be empty: most servers accept an empty password as an
   * anonymous login (RFC 4513, 5.1.2).
   *
   * @param onInvalidName  called if the directory cannot read `dn`
   * @param signal         aborts the wait for a connection. A bind that has begun continues, which preserves
   *   its connection.
   * @throws {TroopError} `directory-away` if the server neither accepts nor rejects the password
   */
  async isRight(
    dn: string,
    password: string,
    onInvalidName?: () => void,
    signal?: AbortSignal,
  ): Promise<boolean> {
    try {
      const { code, diagnostic } = await this.#runQueued(() => this.#bind(dn, password), signal)
      if (code === 0) return true
      if (code === 34) onInvalidName?.()
      if (rejectionCodes.has(code)) return false
      throw new Error(`result code ${code}: ${diagnostic}`)
    } catch (cause) {
      const message = `the directory at ${this.#name} did not confirm or reject the credentials`
      throw new TroopError('directory-away', message, { cause })
    }
  }

  stop(): void {
    this.#stopped = true
    for (const { connection, timer } of this.#idle.splice(0)) {
      timer.cancel()
      connection.close()
    }
    for (const connection of this.#busy) connection.close()
  }

  /**
   * A call stays queued as long as the server responds to other calls, and fails after `timeoutMs` without
   * any response.
   */
  async #runQueued(
    bind: () => Promise<LdapResponse>,
    signal: AbortSignal | undefined,
  ): Promise<LdapResponse> {
    const { clock, timeoutMs } = this.#options
    const timeout = new AbortController()
    const watch = (responseCount: number): Timer =>
      clock.after(timeoutMs, () => {
        if (this.#responseCount > responseCount) timer = watch(this.#responseCount)
        else timeout.abort(new Error(`no free connection within ${timeoutMs} ms`))
      })
    let timer = watch(this.#responseCount)
    try {
      const response = await this.#limiter.run(
        bind,
        signal ? AbortSignal.any([signal, timeout.signal]) : timeout.signal,
      )
      this.#responseCount++
      return response
    } finally {
      timer.cancel()
    }
  }

  async #bind(dn: string, password: string): Promise<LdapResponse> {
    const reused = this.#takeIdle()
    if (reused) {
      try {
        return await this.#use(reused, () => reused.bind(dn, password))
      } catch (error) {
        // The server can close an idle connection just as it is reused. A timeout is not retried.
        if (!reused.wasClosedByPeer) throw error
      }
    }
    if (this.#stopped) throw new Error('the plugin is stopping')
    const connection = new DirectoryConnection(this.#options, this.#silent.dial())
    return this.#use(connection, async () => {
      await connection.open()
      return connection.bind(dn, password)
    })
  }

  async #use<T>(connection: DirectoryConnection, work: () => Promise<T>): Promise<T> {
    this.#busy.add(connection)
    try {
      return await work()
    } finally {
      this.#busy.delete(connection)
      this.#release(connection)
    }
  }

  #takeIdle(): DirectoryConnection | undefined {
    for (let last = this.#idle.pop(); last; last = this.#idle.pop()) {
      last.timer.cancel()
      if (last.connection.isOpen) return last.connection
    }
    return undefined
  }

  #release(connection: DirectoryConnection): void {
    const { keepaliveMs, clock } = this.#options
    if (this.#stopped || keepaliveMs === 0) connection.close()
    if (!connection.isOpen) return
    const timer = clock.after(keepaliveMs, () => {
      this.#idle = this.#idle.filter((idle) => idle.connection !== connection)
      connection.close()
    })
    this.#idle.push({ connection, timer })
  }
}
