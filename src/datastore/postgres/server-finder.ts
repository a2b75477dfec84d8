// Finds the server of a pool among the hosts of its URL, and again after a failover.
//
// All connections of a finder go to one server. It is kept until a connection fails and a search finds
// another one; then the connections to the former server are closed at once, so that no caller waits for each
// of them to time out.
import { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { systemClock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Dial, UnresponsiveAddresses } from '../../base/net/unresponsive-addresses.ts'
import type { ConnectionTarget } from './connection-target.ts'
import type { Candidate } from './destination.ts'
import { LoginRefused, WrongRole } from './errors.ts'
import { isUnavailable, toDatastoreError } from './failure.ts'
import { isTimeout, type Link, PostgresSession } from './session.ts'

export interface ServerFinderOptions {
  /** Called for each search, so that it has the newest password and certificates. */
  readonly candidates: () => Promise<readonly Candidate[]>
  /** Time for each attempt of a search. */
  readonly timeoutMs: number
  readonly logger: Logger
}

/**
 * The next host is tried after this time, while the attempt before it goes on (as in RFC 8305). It is enough
 * for a login at 80 ms, so an earlier host that works wins.
 */
const headStartMs = 500

export class ServerFinder {
  readonly #options: ServerFinderOptions
  /** To the current server. */
  readonly #sockets = new Set<Socket>()
  readonly #silent = new UnresponsiveAddresses(systemClock)
  readonly #stopping = new AbortController()
  #route: ConnectionTarget | undefined
  #search: Promise<ConnectionTarget> | undefined

  constructor(options: ServerFinderOptions) {
    this.#options = options
  }

  /** Undefined until a search has succeeded. */
  get current(): ConnectionTarget | undefined {
    return this.#route
  }

  /** Returns the route and the socket for a new connection. A search must have succeeded. */
  link(): Link {
    const link = linkBy(this.#route as ConnectionTarget, this.#silent.dial())
    const { socket } = link
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    return link
  }

  /**
   * Searches in the background, e.g. after a connection broke. The current server stays unless another is
   * found.
   */
  doubt(): void {
    this.find().catch((error) => this.#options.logger.debug('no datastore server found', { error }))
  }

  /**
   * Returns true if another route is worth trying after a connection by `failed` could not be opened.
   * @throws {DatastoreAway} {DatastoreError} if the search finds no server
   */
  async replaces(failed: ConnectionTarget | undefined, error: unknown): Promise<boolean> {
    // After a timeout, the caller has waited long enough.
    if (isTimeout(error)) this.doubt()
    else if (isDeepStrictEqual(failed, this.#route)) await this.find()
    return !isDeepStrictEqual(failed, this.#route)
  }

  /** Ends a search. The owners of connections close them. */
  stop(): void {
    this.#stopping.abort()
  }

  /**
   * Searches, or joins the search that runs.
   * @throws {DatastoreAway} {DatastoreError}
   */
  find(): Promise<ConnectionTarget> {
    this.#search ??= this.#choose()
      .then((route) => this.#adopt(route), rethrowAsConnecting)
      .finally(() => {
        this.#search = undefined
      })
    return this.#search
  }

  async #choose(): Promise<ConnectionTarget> {
    const candidates = await this.#options.candidates()
    const [routes] = candidates as [Candidate]
    // With one host, the connection of the pool is the first attempt.
    if (candidates.length === 1 && (routes.length === 1 || !this.#route)) return routes[0]
    const isCurrent = ([{ name, role }]: Candidate) => name === this.#route?.name && role === routes[0].role
    return this.#race(candidates.toSorted((a, b) => Number(isCurrent(b)) - Number(isCurrent(a))))
  }

  async #race(candidates: readonly Candidate[]): Promise<ConnectionTarget> {
    const over = new AbortController()
    const signal = AbortSignal.any([over.signal, this.#stopping.signal])
    let turn: Promise<unknown> = Promise.resolve()
    const attempts = candidates.map((routes) => {
      const attempt = turn.then(() => tryRoutes(routes, (route) => this.#probe(route, signal)))
      const failed = new Promise((resolve) => attempt.catch(resolve))
      turn = turn.then(() => Promise.race([failed, systemClock.sleep(headStartMs, signal)]))
      return attempt
    })
    try {
      return await Promise.any(attempts)
    } catch (error) {
      throw summarize((error as AggregateError).errors)
    } finally {
      over.abort()
    }
  }

  async #probe(route: ConnectionTarget, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const { timeoutMs } = this.#options
    const session = new PostgresSession({
      link: linkBy(route, this.#silent.dial(), signal),
      application_name: 'troop search',
      connectionTimeoutMillis: timeoutMs,
      query_timeout: timeoutMs,
    })
    await session.connect()
    void session.close()
  }

  #adopt(route: ConnectionTarget): ConnectionTarget {
    const former = this.#route?.name ?? route.name
    this.#route = route
    if (former !== route.name) {
      this.#options.logger.warn('datastore server changed', { from: former, to: route.name })
      for (const socket of this.#sockets) socket.destroy()
    }
    return route
  }
}

/** pg connects a socket by port and host, or by a path, and has no option for the lookup. */
function linkBy(route: ConnectionTarget, { lookup, onSilent }: Dial, signal?: AbortSignal): Link {
  const socket = new Socket(signal && { signal })
  const connect = socket.connect.bind(socket)
  const { host, port } = route
  if (!host.startsWith('/')) socket.connect = () => connect({ host, port, lookup })
  return { route, socket, onSilent }
}

function rethrowAsConnecting(error: unknown): never {
  throw toDatastoreError(error, true)
}

/** Returns the first route to a server that works. */
async function tryRoutes(
  routes: Candidate,
  probe: (route: ConnectionTarget) => Promise<void>,
): Promise<ConnectionTarget> {
  const errors: unknown[] = []
  for (const route of routes) {
    try {
      await probe(route)
      return route
    } catch (error) {
      errors.push(error)
      // A server that comes up between two attempts would otherwise be used without TLS from then on.
      if (error instanceof WrongRole || isUnavailable(error)) break
    }
  }
  // A server without TLS is no fault if the next route does without.
  throw errors.find((error) => !/does not support SSL/.test(describeError(error))) ?? errors[0]
}

/** A server that refuses the login says more than the others, which are down or standbys. */
function summarize(errors: readonly unknown[]): unknown {
  if (errors.length === 1) return errors[0]
  const telling = errors
    .map((error) => toDatastoreError(error, true))
    .find((error) => error instanceof LoginRefused)
  return telling ?? new AggregateError(errors, 'none of the hosts in the URL can be used')
}
