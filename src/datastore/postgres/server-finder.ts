// Finds the server of a pool among the hosts of its URL, and again after a failover.
//
// All connections of a finder go to one server. It is kept until a connection fails and a search finds
// another one; then the connections to the previous server are closed at once, so that no caller waits for
// each of them to time out.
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
  /** Called for each search, so that the search uses the newest password and certificates. */
  readonly candidates: () => Promise<readonly Candidate[]>
  /** Time for each attempt of a search. */
  readonly timeoutMs: number
  readonly logger: Logger
}

/**
 * The next host is tried after this time, while the attempt before it continues (as in RFC 8305). It is
 * enough for a login at a round-trip time of 80 ms, so an earlier host that works wins.
 */
const headStartMs = 500

export class ServerFinder {
  readonly #options: ServerFinderOptions
  /** The open sockets to the current server. */
  readonly #sockets = new Set<Socket>()
  readonly #silentAddresses = new UnresponsiveAddresses(systemClock)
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
    const link = createLink(this.#route as ConnectionTarget, this.#silentAddresses.dial())
    const { socket } = link
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    return link
  }

  /**
   * Searches in the background, e.g. after a connection broke. The current server stays unless another is
   * found.
   */
  recheckPrimary(): void {
    this.find().catch((error) => this.#options.logger.debug('no datastore server found', { error }))
  }

  /**
   * Returns true if another route is worth trying after a connection over the route `failed` could not be
   * opened.
   * @throws {DatastoreAway} {DatastoreError} if the search finds no server
   */
  async findsOtherRoute(failed: ConnectionTarget | undefined, error: unknown): Promise<boolean> {
    // After a timeout, the caller has waited long enough.
    if (isTimeout(error)) this.recheckPrimary()
    else if (isDeepStrictEqual(failed, this.#route)) await this.find()
    return !isDeepStrictEqual(failed, this.#route)
  }

  /** Aborts a running search. Connections are closed by their owners. */
  stop(): void {
    this.#stopping.abort()
  }

  /**
   * Starts a search, or joins the one in progress.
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
    const raceOver = new AbortController()
    const signal = AbortSignal.any([raceOver.signal, this.#stopping.signal])
    let nextStart: Promise<unknown> = Promise.resolve()
    const attempts = candidates.map((routes) => {
      const attempt = nextStart.then(() => tryRoutes(routes, (route) => this.#probe(route, signal)))
      const failed = new Promise((resolve) => attempt.catch(resolve))
      nextStart = nextStart.then(() => Promise.race([failed, systemClock.sleep(headStartMs, signal)]))
      return attempt
    })
    try {
      return await Promise.any(attempts)
    } catch (error) {
      throw summarize((error as AggregateError).errors)
    } finally {
      raceOver.abort()
    }
  }

  async #probe(route: ConnectionTarget, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const { timeoutMs } = this.#options
    const session = new PostgresSession({
      link: createLink(route, this.#silentAddresses.dial(), signal),
      application_name: 'troop search',
      connectionTimeoutMillis: timeoutMs,
      query_timeout: timeoutMs,
    })
    await session.connect()
    void session.close()
  }

  #adopt(route: ConnectionTarget): ConnectionTarget {
    const previous = this.#route?.name ?? route.name
    this.#route = route
    if (previous !== route.name) {
      this.#options.logger.warn('datastore server changed', { from: previous, to: route.name })
      for (const socket of this.#sockets) socket.destroy()
    }
    return route
  }
}

/** pg connects a socket by port and host, or by a path, and has no option for the lookup. */
function createLink(route: ConnectionTarget, { lookup, onSilent }: Dial, signal?: AbortSignal): Link {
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
  // "Does not support SSL" is not the real error if the next route does not use TLS.
  throw errors.find((error) => !/does not support SSL/.test(describeError(error))) ?? errors[0]
}

/** A rejected login is more informative than the errors of the other servers, which are down or standbys. */
function summarize(errors: readonly unknown[]): unknown {
  if (errors.length === 1) return errors[0]
  const loginError = errors
    .map((error) => toDatastoreError(error, true))
    .find((error) => error instanceof LoginRefused)
  return loginError ?? new AggregateError(errors, 'none of the hosts in the URL can be used')
}
