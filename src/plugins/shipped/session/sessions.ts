// The request phases of the session plugin. It identifies callers by their cookies, and issues cookies to
// callers that authenticated in another way. A ticket is the decrypted content of a session cookie.

import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { View } from '../../../catalog/catalog.ts'
import type { ConsumerRow, Unchecked } from '../../../model/entity-rows.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import type { AccessTools } from '../../api/plugin.ts'
import { andThen, Refusal } from '../../api/plugin.ts'
import type { PluginAnswer, PluginHeaders } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { sessionClaims } from '../../kit/auth/claim-headers.ts'
import { noteHidden } from '../../kit/auth/hidden-credentials.ts'
import { identifyConsumer, identityValue, setIdentityHeader } from '../../kit/auth/identity.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { callerOf, consumerOf, isSameCaller } from './caller.ts'
import { isLogout } from './logout.ts'
import { Logouts } from './logouts.ts'
import {
  dueTickets,
  latestExpiryOf,
  type PresentedTicket,
  type RequestSession,
  renewed,
  repeatedTickets,
  replacementOf,
} from './renewal.ts'
import { expiriesOf, SessionCookie } from './session-cookie.ts'
import type { SessionAttribute, SessionConfig } from './session-fields.ts'
import { type Insertion, type Session, SessionRows } from './session-rows.ts'
import type { Caller, Ticket } from './ticket.ts'

/** A session that a request has started. */
interface NewSession {
  readonly caller: Caller
  readonly ticket: Ticket
  /** Undefined if the cookies hold the session. */
  readonly row: Insertion | undefined
}

export class Sessions {
  readonly #host: NodeHost
  readonly #rows: SessionRows
  readonly #logouts: Logouts
  readonly #oversized: FailureLog
  readonly #existingSessions = new PerRequest<RequestSession | 'ended'>()
  readonly #newSessions = new PerRequest<NewSession>()

  constructor(host: NodeHost) {
    this.#host = host
    this.#rows = new SessionRows(host)
    this.#logouts = new Logouts(host)
    const message = 'sessions lack their claims, which do not fit into a cookie; set storage to kong'
    this.#oversized = new FailureLog(host, message, (sessions) => ({ sessions }))
  }

  /** Identifies the request if it has a session, or ends the session if the request is a logout. */
  access(
    request: TypedRowsRequest,
    config: SessionConfig,
    tools: AccessTools,
  ): undefined | PluginAnswer | Promise<undefined | PluginAnswer> {
    // If `access` runs again after a logout, it no longer finds the session.
    const logout = tools.once('logout', () => ({ isDone: false }))
    if (logout.isDone) return this.#logoutResponse(request)
    for (const name of config.request_headers ?? []) request.headers.remove(headerOf(name))
    const genuine = cookiesOf(config).flatMap((cookie) =>
      cookie.take(request.headers).map((ticket) => ({ cookie, ticket })),
    )
    // A cookie that has timed out can still log out, since a copy of it may have been kept in use.
    return andThen(genuine.length > 0 && isLogout(request, config), (isLogout) => {
      if (!isLogout) return this.#resume(request, config, genuine, tools)
      return tools.explain ? loggedOutResponse : this.#logOut(request, config, genuine, tools.catalog, logout)
    })
  }

  #resume(
    request: TypedRowsRequest,
    config: SessionConfig,
    genuine: readonly PresentedTicket[],
    { catalog, explain, once }: AccessTools,
  ): undefined | Promise<undefined> {
    const now = this.#now()
    const presented = genuine.filter(({ cookie, ticket }) => cookie.endsAt(ticket) > now)
    return andThen(this.#find(presented, config, catalog), (existing) => {
      if (!existing && config.storage === 'kong' && !explain) {
        const login = once('login', (): { begun?: NewSession } => ({}))
        const afterAccess = () => this.#afterAccess(request, config, presented, login)
        request.afterAccess = afterAccess
      }
      if (!existing) return undefined
      return andThen(
        consumerOf(existing.session.caller, config.secret as string, catalog, this.#host),
        (consumer) => {
          if (consumer) this.#identify(request, config, consumer, existing)
          return undefined
        },
      )
    })
  }

  /** Sets the cookies that the client lacks, or that are due for renewal. */
  headers({ headers }: PluginResponse, config: SessionConfig, request: TypedRowsRequest): void {
    const existing = this.#existingSessions.get(request)
    if (existing === 'ended') {
      for (const cookie of cookiesOf(config)) cookie.clear(headers)
      return
    }
    const caller = callerOf(request, config.secret as string, this.#host)
    if (!caller) return
    const isSame = existing && isSameCaller(existing.session.caller, caller)
    const begun = isSame ? undefined : this.#begin(this.#newSessions.get(request), caller, config)
    // A new cookie states its full lifetime, although a stored session has started before the response.
    const now = begun?.ticket.madeAt ?? this.#now()
    const issued = begun ? ticketsOf(begun, config) : this.#continue(existing as RequestSession, config, now)
    if (begun && issued.length === 0) return
    for (const { cookie, ticket } of issued) cookie.set(headers, ticket, now, this.#host.random)
    const { ticket } =
      issued.findLast(({ cookie }) => !cookie.isPersistent) ?? (existing as RequestSession).first
    setSessionHeaders(headers, config.response_headers, config, request.consumer as Row, ticket, now)
  }

  /**
   * Stores the session of a caller that has authenticated otherwise, before the response carries its cookie.
   * @param login  outlasts a repeated run of `access`, which must not store a second session
   * @throws {Refusal} if the request has nothing but a cookie whose row may still arrive
   */
  #afterAccess(
    request: TypedRowsRequest,
    config: SessionConfig,
    presented: readonly PresentedTicket[],
    login: { begun?: NewSession },
  ): Promise<void> | undefined {
    const caller = callerOf(request, config.secret as string, this.#host)
    if (!caller && !request.credential && presented.some(({ ticket }) => this.#rows.mayStillArrive(ticket)))
      throw notStoredYet
    if (!caller) return undefined
    login.begun = this.#begin(login.begun, caller, config)
    this.#newSessions.set(request, login.begun)
    return login.begun.row?.waited
  }

  /** Returns the session of the first valid ticket. */
  #find(
    presented: readonly PresentedTicket[],
    config: SessionConfig,
    catalog: View,
  ): RequestSession | undefined | Promise<RequestSession | undefined> {
    const [first, ...others] = presented
    if (!first) return undefined
    const { ticket } = first
    const found =
      config.storage === 'kong' ? this.#rows.read(ticket, catalog) : this.#sessionIn(ticket, catalog)
    return andThen(found, (session) => {
      if (!session || endOf(first, session) <= this.#now()) return this.#find(others, config, catalog)
      return { session, first, presented: presented.filter((each) => each.ticket.id === ticket.id) }
    })
  }

  /** Returns the session of a ticket that holds its caller, unless that session has logged out. */
  #sessionIn(
    { id, caller, madeAt }: Ticket,
    catalog: View,
  ): Session | undefined | Promise<Session | undefined> {
    if (!caller) return undefined
    const { consumer, loggedInAt = madeAt } = caller
    return andThen(this.#logouts.has({ id, consumer, loggedInAt }, catalog), (hasLoggedOut) =>
      hasLoggedOut ? undefined : { caller, replaced: {}, endsAt: Infinity },
    )
  }

  async #logOut(
    request: TypedRowsRequest,
    config: SessionConfig,
    genuine: readonly PresentedTicket[],
    catalog: View,
    logout: { isDone: boolean },
  ): Promise<PluginAnswer> {
    const tickets = new Map(genuine.map(({ ticket }) => [ticket.id, ticket]))
    await Promise.all(tickets.values().map((ticket) => this.#end(ticket, config, catalog)))
    logout.isDone = true
    return this.#logoutResponse(request)
  }

  /** @throws {Refusal} if the session's row may still arrive, and so cannot be deleted yet */
  async #end(ticket: Ticket, config: SessionConfig, catalog: View): Promise<void> {
    const { id, caller } = ticket
    if (caller) {
      // A session from before 0.11.0 lacks its times. It began no later than now.
      const times = caller.loggedInAt === undefined ? timesOf(caller, config, this.#now()) : caller
      const session = { id, consumer: caller.consumer, loggedInAt: times.loggedInAt as number }
      await this.#logouts.add(session, times.endsAt ?? Infinity, catalog)
    } else if (await this.#rows.read(ticket, catalog)) await this.#rows.remove(id)
    else if (this.#rows.mayStillArrive(ticket)) throw notStoredYet
  }

  #logoutResponse(request: TypedRowsRequest): PluginAnswer {
    this.#existingSessions.set(request, 'ended')
    return loggedOutResponse
  }

  #identify(
    request: TypedRowsRequest,
    config: SessionConfig,
    consumer: Unchecked<ConsumerRow>,
    existing: RequestSession,
  ): void {
    const { credential, groups, claims = {} } = existing.session.caller
    sessionClaims.set(request, claims)
    noteHidden(request, 'cookie', existing.first.cookie.name)
    this.#existingSessions.set(request, existing)
    request.headers.remove('X-Anonymous-Consumer')
    identifyConsumer(request, consumer)
    request.credential = { id: credential, consumer: consumer.id as string }
    if (groups) request.authenticatedGroups = groups
    if (groups) request.headers.set('X-Authenticated-Groups', groups.map(identityValue).join(', '))
    else request.headers.remove('X-Authenticated-Groups')
    setIdentityHeader(request.headers, 'X-Credential-Identifier', credential)
    const { ticket } = existing.first
    setSessionHeaders(request.headers, config.request_headers, config, consumer, ticket, this.#now())
  }

  /** Begins a session, unless the request has done so for this caller. */
  #begin(begun: NewSession | undefined, caller: Caller, config: SessionConfig): NewSession {
    if (begun && isSameCaller(begun.caller, caller)) return begun
    const now = this.#now()
    const isStored = config.storage === 'kong'
    const id = this.#host.random.hex(24)
    const ticket = {
      id,
      madeAt: now,
      renewedAt: now,
      usedAt: now,
      caller: isStored ? null : this.#fitted({ ...caller, ...timesOf(caller, config, now) }, config),
    }
    const endsAt = latestExpiryOf(cookiesOf(config).map((cookie) => ({ cookie, ticket })))
    return {
      caller,
      ticket,
      row: isStored ? this.#rows.insert(id, { caller, replaced: {}, endsAt }) : undefined,
    }
  }

  /** Leaves out claims that would make the cookies too large. */
  #fitted(caller: Caller, config: SessionConfig): Caller {
    const bytesMax = callerBytesMax / cookiesOf(config).length
    if (!caller.claims || Buffer.byteLength(JSON.stringify(caller)) <= bytesMax) return caller
    this.#oversized.add(1)
    return { ...caller, claims: undefined }
  }

  /** Returns the tickets that are due for renewal, and stores the renewal. */
  #continue(existing: RequestSession, config: SessionConfig, now: number): readonly PresentedTicket[] {
    const staleSeconds = config.stale_ttl ?? 0
    const issued = dueTickets(existing, cookiesOf(config), now)
    if (config.storage === 'kong' && issued.some(({ ticket }) => ticket.renewedAt === now))
      this.#rows.update(existing.first.ticket.id, renewed(existing, issued, now, staleSeconds))
    return [...repeatedTickets(existing, now, staleSeconds), ...issued]
  }

  #now(): number {
    return Math.floor(this.#host.clock.now() / 1000)
  }
}

/**
 * The limit for all cookies of a response, to which encoding adds a third. By default, an nginx in front of
 * the gateway returns 502 for a head above 4 kB.
 * @see https://nginx.org/en/docs/http/ngx_http_proxy_module.html#proxy_buffer_size
 */
const callerBytesMax = 2000

const loggedOutResponse: PluginAnswer = { status: 200 }

const notStoredYet = new Refusal(503, 'The session is not stored yet', { 'Retry-After': '1' })

/** A session whose row could not be stored gets no cookie. */
function ticketsOf({ ticket, row }: NewSession, config: SessionConfig): readonly PresentedTicket[] {
  if (row?.state === 'failed') return []
  return cookiesOf(config).map((cookie) => ({
    cookie,
    ticket: { ...ticket, isPending: row?.state === 'pending' },
  }))
}

/** Returns when a ticket stops working, apart from the timeouts of its cookie. */
function endOf(presented: PresentedTicket, session: Session): number {
  return Math.min(replacementOf(presented, session)?.until ?? Infinity, session.caller.endsAt ?? Infinity)
}

/**
 * Returns the times of a session that begins now. Its end is fixed at the login, so that a route with longer
 * timeouts cannot accept a cookie after the record of its logout has expired.
 */
function timesOf(caller: Caller, config: SessionConfig, now: number): Pick<Caller, 'loggedInAt' | 'endsAt'> {
  // The `remember` cookie can restore the other one until its last second.
  const lifetimes = cookiesOf(config).map(({ timeouts }) => Math.ceil(timeouts.absolute || Infinity))
  const lastCookieEnd = lifetimes.reduce((sum, seconds) => sum + seconds, now)
  const endsAt = Math.floor(Math.min(caller.endsAt ?? Infinity, lastCookieEnd))
  return { loggedInAt: now, endsAt: Number.isFinite(endsAt) ? endsAt : undefined }
}

const cookiesOf = memoize((config: SessionConfig): readonly SessionCookie[] => {
  const { secret, audience } = config
  if (!secret) throw new Error('the session plugin has no secret')
  const common = {
    secret,
    audience,
    path: config.cookie_path,
    domain: config.cookie_domain,
    sameSite: config.cookie_same_site,
    isSecure: config.cookie_secure !== false,
    isHttpOnly: config.cookie_http_only !== false,
  }
  const session = new SessionCookie({
    ...common,
    name: config.cookie_name ?? 'session',
    timeouts: {
      idling: config.idling_timeout,
      rolling: config.rolling_timeout,
      absolute: config.absolute_timeout,
    },
    isPersistent: false,
  })
  if (!config.remember) return [session]
  const remember = new SessionCookie({
    ...common,
    name: config.remember_cookie_name ?? 'remember',
    timeouts: {
      idling: null,
      rolling: config.remember_rolling_timeout,
      absolute: config.remember_absolute_timeout,
    },
    isPersistent: true,
  })
  return [session, remember]
})

/** Sets the headers that the configuration lists. Timeouts are sent as the remaining seconds. */
function setSessionHeaders(
  headers: PluginHeaders,
  names: readonly SessionAttribute[] | null,
  { audience, ...config }: SessionConfig,
  { id, username, custom_id }: Unchecked<ConsumerRow>,
  ticket: Ticket,
  now: number,
): void {
  if (!names || names.length === 0) return
  const { idling_timeout: idling, rolling_timeout: rolling, absolute_timeout: absolute } = config
  const ends = expiriesOf(ticket, { idling, rolling, absolute })
  const left = (end: number) => (Number.isFinite(end) ? String(end - now) : null)
  const values = {
    id: ticket.id,
    audience,
    subject: username ?? custom_id ?? id,
    timeout: left(Math.min(ends.idling, ends.rolling, ends.absolute)),
    'idling-timeout': left(ends.idling),
    'rolling-timeout': left(ends.rolling),
    'absolute-timeout': left(ends.absolute),
  }
  for (const name of names) setIdentityHeader(headers, headerOf(name), values[name])
}

/** `id` becomes `Session-Id`. */
function headerOf(name: SessionAttribute): string {
  return `session-${name}`.replace(/(?<![a-z])[a-z]/g, (letter) => letter.toUpperCase())
}
