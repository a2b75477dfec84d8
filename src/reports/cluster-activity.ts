// Responses of the Admin API about the running cluster, as the page reads them. Members are only ever added.
// Times are milliseconds since 1970.
import type { Row } from '../base/json.ts'
import type { Position } from '../base/stamp.ts'
import type { RequestRecord } from './request-record.ts'
import type { RowProblem } from './row-problem.ts'

export type MemberState = {
  readonly name: string
  readonly address: string
  readonly status: string
  /** Start of the status, as this node saw it. */
  readonly since: number
}

/** Null stands for unknown, as with a node that does not answer. */
export type MemberDetails = MemberState & {
  readonly answers: boolean
  /** See the setting `role`. */
  readonly role: string | null
  readonly version: string | null
  readonly uptime_ms: number | null
  readonly applied: Position | null
  readonly lag: number | null
  readonly open_requests: number | null
  /** Counts of the last 5 minutes. Errors have a status from 500. */
  readonly requests: number | null
  readonly errors: number | null
  /** Null also if other machines can't reach it. */
  readonly admin_url: string | null
  readonly proxy_port: number | null
  /** The last time, in ms since 1970, at which the node confirmed that it misses no change. */
  readonly confirmed_at: number | null
  /** See `CopyState`. */
  readonly copy: string | null
  readonly copy_error: string | null
  /** The time at which the node started from its copy; null if it does not run from that. */
  readonly resumed_at: number | null
}

export type MemberList = {
  readonly data: readonly MemberDetails[]
  readonly total: number
  /** Name of the node that answers. */
  readonly node: string
  readonly head: Position
}

/** Lists the nodes whose part is missing from a response. */
export type Unanswered = { readonly unanswered: readonly string[] }

/** An event with masked secrets. */
export type ShownEvent = {
  readonly position: Position
  readonly first: Position
  readonly at: number
  readonly entity: string
  readonly operation: string
  readonly actor: string | null
  /** Only the first event of a transaction can have it. */
  readonly message?: string
  readonly changed?: readonly string[]
  readonly old: Row | null
  readonly new: Row | null
}

/** A transaction. */
export type Change = {
  /** Position of its last event, as in `X-Troop-Position`. */
  readonly position: Position
  readonly first: Position
  /** Its first event, or the first that matches the search. */
  readonly event: ShownEvent
  /** The node that took the write; null if unknown. */
  readonly writer: string | null
  /** By node, the ms from the commit until it had the change. Nodes keep these for their last 50 changes. */
  readonly nodes: Readonly<Record<string, number>>
  /** Only on request. The largest count comes first. */
  readonly counts?: readonly EventCount[]
}

/** How many events of a transaction have this entity and operation. */
export type EventCount = Pick<ShownEvent, 'entity' | 'operation'> & { readonly count: number }

/** Writes the users of sign-ins and sign-outs. The blank keeps a token from having this name. */
export const signInActor = 'single sign-on'

/** The first two are the actors of node/workers/row-writer.ts and features/upkeep/sweeper.ts. */
export const automaticActors = ['plugins', 'expiry', signInActor]

export type ChangeList = Unanswered & {
  /** Newest first. */
  readonly data: readonly Change[]
  /** The value of `before` for the next page; null at the end of the log. */
  readonly before: Position | null
}

export type TrafficFigures = {
  readonly requests: number
  /** Requests with an outcome from 500. */
  readonly errors: number
  /** Requests with an outcome from 400 to 499. */
  readonly client_errors: number
  /** Estimated from a histogram; null without requests. */
  readonly p50_ms: number | null
  readonly p99_ms: number | null
}

/** The figures of the last 5 minutes. */
export type RecentTraffic = TrafficFigures & {
  /** Over the current and the previous minute. */
  readonly requests_per_s: number
}

export type TrafficMinute = TrafficFigures & {
  readonly at: number
  /** Below 60 for the current minute, and for the one in which the nodes started. */
  readonly seconds: number
}

/** One value for each of the two destinations of the plugin canary. */
export type Variants<T> = { readonly canary: T; readonly original: T }

export type Variant = keyof Variants<unknown>

export function forEachVariant<T>(make: (variant: keyof Variants<T>) => T): Variants<T> {
  return { canary: make('canary'), original: make('original') }
}

export type Traffic = Unanswered & {
  /** Oldest first. */
  readonly minutes: readonly TrafficMinute[]
  readonly recent: RecentTraffic
  /** The part of the recent latency before requests go upstream; null for one route. */
  readonly gateway_p99_ms: number | null
  /** The last 5 minutes of a route that had the plugin canary in that time. */
  readonly variants?: Variants<TrafficFigures>
}

export type RouteTraffic = RecentTraffic & { readonly id: string }

export type RouteTrafficList = Unanswered & {
  /** Routes with errors first, then the busiest. */
  readonly data: readonly RouteTraffic[]
}

export type ResponseCounts = Pick<TrafficFigures, 'requests' | 'errors' | 'client_errors'> & {
  /** The part of `requests` that took longer than `slowMs`. This member and the next are missing if 0. */
  readonly slow?: number
  /** Requests for a canary that went to the original, by `upstream_fallback`. */
  readonly diverted?: number
  /** Requests that have gone to the service and not ended. They are no part of `requests`. */
  readonly open?: number
  /** The part of `open` without a head from the service. */
  readonly waiting?: number
  /** The part of `waiting` that has waited for longer than `overdueMs`. */
  readonly overdue?: number
}

/** It is a bound of the routes' buckets. */
export const slowMs = 3000
/** It lies well above `slowMs`, so that a service that gets a little slower does not seem to hang. */
export const overdueMs = 5000

/** The responses of some time. */
export type Responses = {
  readonly seconds: number
  readonly all: ResponseCounts
  /** Requests that no route or API has taken, and that got a status from 400. */
  readonly unrouted: number
  /** By id, for the busiest routes. */
  readonly routes: Readonly<Record<string, ResponseCounts>>
  /**
   * The requests that the plugin canary has sent on, by the id of the route. Missing without such requests.
   */
  readonly variants?: Variants<Responses['routes']>
}

export type ResponseList = Unanswered & {
  /** The counts begin with the minute of this time. */
  readonly since: number
  readonly data: readonly (Responses & { readonly node: string })[]
}

/** Routes with a larger share of errors come first in lists. */
export const errorShareMax = 0.01

/** True for a route or a target that counts as failing. */
export function hasManyErrors({ errors, requests }: Pick<TrafficFigures, 'errors' | 'requests'>): boolean {
  return errors > requests * errorShareMax
}

/**
 * The response of `GET /cluster/refusals`: the records of requests with a status from 500, and of requests
 * that the gateway or a plugin has refused with 4xx.
 */
export type RefusalList = Unanswered & {
  /** Newest first. */
  readonly data: readonly (RequestRecord & { readonly node: string })[]
}

/** A time in which an address got no requests. */
export type Outage = {
  readonly from: number
  /** Null while it lasts. */
  readonly to: number | null
  /** `probe`, `request` or `admin`. */
  readonly by: string
  /** `tcp`, `timeout` or `http`; null for a verdict by hand. */
  readonly failure: string | null
}

/** A probe or a request that has failed at an address. */
export type AddressFailure = {
  readonly at: number
  /** `probe` or `request`. */
  readonly by: string
  /** `tcp`, `timeout` or `http`. */
  readonly failure: string
  /** A text for people, such as `status 503` or `TLS failed: self-signed certificate`. */
  readonly reason: string
}

/** The standbys of an upstream are `serving` while they take the place of its primaries. */
export const standbyUses = ['waiting', 'serving'] as const
export type StandbyUse = (typeof standbyUses)[number]

/** One address of a target. A target whose name has no address is listed once, without one. */
export type TargetState = {
  readonly id: string
  readonly target: string
  readonly address: string | null
  readonly weight: number
  /** Only a standby has it. It is `serving` if any node says so. */
  readonly standby?: StandbyUse
  readonly open_requests: number
  /** Start of its watch by the node whose `outages` these are. */
  readonly since: number
  /** The nodes that send it no requests. */
  readonly unhealthy_on: readonly string[]
  /** Those of the last hour, as the first of these nodes saw them, or else the node that answers. */
  readonly outages: readonly Outage[]
  /**
   * The newest one that these nodes know, or else that any node knows. It stays after the address has
   * recovered.
   */
  readonly last_failure?: AddressFailure & { readonly node: string }
  /** Each attempt counts, and one without a response is an error. Probes and nodes of 0.2.0 are left out. */
  readonly recent: RecentTraffic
}

export type ProblemList = Unanswered & {
  /** Those that close come first. */
  readonly data: readonly (RowProblem & { readonly nodes: readonly string[] })[]
}

export type TargetList = Unanswered & {
  readonly data: readonly TargetState[]
  /** The number of nodes that take traffic and have answered. */
  readonly nodes: number
}

export type UpstreamSummary = {
  readonly id: string
  readonly name: string
  readonly targets: number
  /** Targets that at least one node finds unhealthy. */
  readonly unhealthy: readonly string[]
  /** Other targets, which fail too many recent requests of at least one node. */
  readonly failing: readonly string[]
}

export type UpstreamList = Unanswered & { readonly data: readonly UpstreamSummary[] }
