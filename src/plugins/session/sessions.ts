// Follows sessions through requests: finds callers by their cookies, and gives cookies to callers that authenticated
// otherwise.
import type { Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { Lookup, View } from '../../catalog/catalog.ts'
import { gatewayTables } from '../../gateway/stored.ts'
import { identifyConsumer, setIdentityHeader } from '../identity.ts'
import { PerRequest } from '../per-request.ts'
import type {
  AccessTools,
  PluginAnswer,
  PluginHeaders,
  PluginHost,
  PluginRequest,
  PluginResponse,
} from '../plugin.ts'
import { andThen } from '../plugin.ts'
import { queryValues } from '../query.ts'
import { bodyReader } from '../transforming/named-values.ts'
import { endsOf, SessionCookie } from './session-cookie.ts'
import type { SessionAttribute, SessionConfig } from './session-fields.ts'
import { SessionRows } from './session-rows.ts'
import type { Caller, Ticket } from './ticket.ts'

/** By cookie, in the order of `cookiesOf`. */
type Tickets = readonly (Ticket | undefined)[]

interface Held {
  /** Null after a logout. */
  readonly caller: Caller | null
  readonly tickets: Tickets
}

const { consumers } = gatewayTables
const byId = consumers.lookups[0] as Lookup

export class Sessions {
  readonly #host: PluginHost
  readonly #rows: SessionRows
  readonly #held = new PerRequest<Held>()
  /** Keyed by the incoming request: deleting a session makes `access` run again, without the session. */
  readonly #ended = new PerRequest<true>()

  constructor(host: PluginHost) {
    this.#host = host
    this.#rows = new SessionRows(host)
  }

  /** Identifies the request if it has a session, or ends the session if it asks for that. */
  access(
    request: PluginRequest,
    config: SessionConfig,
    { catalog, explain }: AccessTools,
  ): undefined | PluginAnswer | Promise<undefined | PluginAnswer> {
    if (this.#ended.get(request.incoming)) return this.#answerLogout(request)
    for (const name of config.request_headers ?? []) request.headers.remove(headerOf(name))
    const now = this.#now()
    const tickets = cookiesOf(config).map((cookie) => cookie.read(request, now))
    return andThen(this.#find(tickets, config, catalog), (held) => {
      if (!held) return undefined
      return andThen(isLogout(request, config), (isLogout) => {
        if (isLogout) return explain ? ended : this.#end(request, config, held.tickets)
        return andThen(catalog.one(consumers, byId, held.caller.consumer), (consumer) => {
          if (consumer) this.#identify(request, config, consumer, held)
          return undefined
        })
      })
    })
  }

  /** Sets the cookies that the client lacks, or that are due. */
  headers({ headers }: PluginResponse, config: SessionConfig, request: PluginRequest): void {
    const cookies = cookiesOf(config)
    const held = this.#held.get(request)
    if (held && !held.caller) {
      for (const cookie of cookies) cookie.clear(headers)
      return
    }
    const { consumer, credential, authenticatedGroups } = request
    if (!consumer || !credential) return
    const caller = {
      consumer: String(consumer.id),
      credential: String(credential.id ?? consumer.id),
      groups: authenticatedGroups,
    }
    const isSame = held?.caller?.consumer === caller.consumer && held.caller.credential === caller.credential
    const [ticket] = cookies.map((cookie, i) =>
      this.#keep(headers, config, cookie, caller, isSame ? held.tickets[i] : undefined),
    )
    setSessionHeaders(headers, config.response_headers, config, consumer, ticket as Ticket, this.#now())
  }

  /** Returns the caller of the first ticket that counts. */
  #find(
    tickets: Tickets,
    config: SessionConfig,
    catalog: View,
    first = 0,
  ): (Held & { caller: Caller }) | undefined | Promise<(Held & { caller: Caller }) | undefined> {
    const at = tickets.findIndex((ticket, i) => i >= first && ticket)
    const ticket = tickets[at]
    if (!ticket) return undefined
    const found = config.storage === 'kong' ? this.#rows.read(ticket, catalog) : (ticket.caller ?? undefined)
    return andThen(found, (caller) =>
      caller
        ? { caller, tickets: tickets.map((each, i) => (i < at ? undefined : each)) }
        : this.#find(tickets, config, catalog, at + 1),
    )
  }

  async #end(request: PluginRequest, { storage }: SessionConfig, tickets: Tickets): Promise<PluginAnswer> {
    if (storage === 'kong') await Promise.all(tickets.map((ticket) => ticket && this.#rows.remove(ticket)))
    this.#ended.set(request.incoming, true)
    return this.#answerLogout(request)
  }

  #answerLogout(request: PluginRequest): PluginAnswer {
    this.#held.set(request, { caller: null, tickets: [] })
    return ended
  }

  #identify(
    request: PluginRequest,
    config: SessionConfig,
    consumer: Row,
    held: Held & { caller: Caller },
  ): void {
    const { credential, groups } = held.caller
    this.#held.set(request, held)
    request.headers.remove('X-Anonymous-Consumer')
    identifyConsumer(request, consumer)
    request.credential = { id: credential, consumer: consumer.id as string }
    request.authenticatedGroups = groups
    setIdentityHeader(request.headers, 'X-Credential-Identifier', credential)
    const ticket = held.tickets.find((each) => each) as Ticket
    setSessionHeaders(request.headers, config.request_headers, config, consumer, ticket, this.#now())
  }

  /** Returns the ticket that the client has from now on. */
  #keep(
    headers: PluginHeaders,
    config: SessionConfig,
    cookie: SessionCookie,
    caller: Caller,
    old: Ticket | undefined,
  ): Ticket {
    const now = this.#now()
    const isRenewed = !old || cookie.isToRenew(old, now)
    if (!isRenewed && !cookie.isToTouch(old, now)) return old
    const isStored = config.storage === 'kong'
    const ticket: Ticket = {
      id: isRenewed ? this.#host.random.hex(24) : old.id,
      madeAt: old?.madeAt ?? now,
      renewedAt: isRenewed ? now : old.renewedAt,
      usedAt: now,
      caller: isStored ? null : caller,
    }
    cookie.set(headers, ticket, now, this.#host.random)
    if (isStored && isRenewed) {
      const { rolling, absolute } = endsOf(ticket, cookie.timeouts)
      this.#rows.insert(ticket, caller, Math.min(rolling, absolute))
      if (old) this.#rows.expire(old, now + (config.stale_ttl ?? 0))
    }
    return ticket
  }

  #now(): number {
    return Math.floor(this.#host.clock.now() / 1000)
  }
}

const ended: PluginAnswer = { status: 200 }

const cookiesOf = memoize((config: SessionConfig): readonly SessionCookie[] => {
  const { secret, audience } = config
  if (!secret) throw new Error('the session plugin has no secret')
  const common = {
    ...{ secret, audience, path: config.cookie_path, domain: config.cookie_domain },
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

function isLogout(request: PluginRequest, config: SessionConfig): boolean | Promise<boolean> {
  const { logout_methods, logout_query_arg, logout_post_arg, read_body_for_logout } = config
  if (!logout_methods?.some((method) => method === request.incoming.method)) return false
  if (logout_query_arg && queryValues(request.query, logout_query_arg).length > 0) return true
  const read = read_body_for_logout && logout_post_arg ? bodyReader(request) : undefined
  if (!read) return false
  return request.readBody().then((body) => (read(body)?.values(String(logout_post_arg)) ?? []).length > 0)
}

/** Sets the headers that a configuration names. Timeouts are the seconds that are left. */
function setSessionHeaders(
  headers: PluginHeaders,
  names: readonly SessionAttribute[] | null,
  { audience, ...config }: SessionConfig,
  { id, username, custom_id }: Row,
  ticket: Ticket,
  now: number,
): void {
  if (!names || names.length === 0) return
  const { idling_timeout: idling, rolling_timeout: rolling, absolute_timeout: absolute } = config
  const ends = endsOf(ticket, { idling, rolling, absolute })
  const left = (end: number) => (Number.isFinite(end) ? String(end - now) : null)
  const values = {
    ...{ id: ticket.id, audience, subject: username ?? custom_id ?? id },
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
