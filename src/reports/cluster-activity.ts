// Schemas of the Admin API responses about the running cluster. For compatibility, fields may only be added.
// A "position" or "change number" is the sequence number of an event in the configuration log, and `head` is
// the latest position.
import { z } from 'zod'
import { anyObject, count, countOrNull, flag, listOf, text, textOrNull, texts, time } from './member-types.ts'
import { requestRecord } from './request-schemas.ts'
import { rowProblem } from './row-problem.ts'
import { forEachVariant, overdueMs, slowMs } from './traffic-terms.ts'

export const memberStatuses = ['alive', 'leaving', 'left', 'failed']

export const listedMember = z.object({
  name: text,
  address: text,
  status: text.meta({ enum: memberStatuses }),
})

const memberState = listedMember.extend({
  since: time.describe('when this node first saw the status, in milliseconds since the Unix epoch'),
})
export type MemberState = z.infer<typeof memberState>

const memberDetails = memberState.extend({
  answers: flag.describe('if false, the unknown fields are null'),
  role: textOrNull.describe('`traditional`, `control_plane` or `data_plane`'),
  zone: text.exactOptional(),
  sponsor: textOrNull
    .exactOptional()
    .describe('only present for an unregistered data plane; null if unknown'),
  version: textOrNull,
  uptime_ms: countOrNull,
  applied: countOrNull,
  lag: countOrNull,
  open_requests: countOrNull,
  requests: countOrNull.describe('in the last 5 minutes'),
  errors: countOrNull.describe('how many of the `requests` had a status of 500 or higher'),
  admin_url: textOrNull.describe('null if other machines cannot reach the Admin API'),
  proxy_port: countOrNull,
  confirmed_at: time.nullable().describe('when the node last confirmed that it was up to date'),
  copy: textOrNull.describe('the state of the local copy: `off`, `filling`, `complete` or `failed`'),
  copy_error: textOrNull,
  resumed_at: time
    .nullable()
    .describe('when the node started from its local copy; null unless it is running from it'),
})
export type MemberDetails = z.infer<typeof memberDetails>

export const memberList = z.object({
  data: listOf(memberDetails),
  total: count,
  node: text.describe('the name of the responding node'),
  head: count,
})
export type MemberList = z.infer<typeof memberList>

const fromAllNodes = z.object({ unanswered: texts.describe('the nodes whose data is missing') })
export type UnansweredNodes = z.infer<typeof fromAllNodes>

const rowImage = anyObject.nullable().describe('the entity, with secrets masked as `******`')

export const shownEvent = z.object({
  position: count,
  first: count.describe('the change number of the first event in its transaction'),
  at: time,
  entity: text,
  operation: text,
  actor: textOrNull.describe('the author, if the writer specified one'),
  message: text.exactOptional().describe('only present on the first event of a transaction'),
  schema: count,
  changed: texts.exactOptional().describe('the columns changed by an update'),
  old: rowImage,
  new: rowImage,
})
export type ShownEvent = z.infer<typeof shownEvent>

const eventCount = z.object({ entity: text, operation: text, count })
export type EventCount = z.infer<typeof eventCount>

/** A transaction. Nodes keep the times in `nodes` for their last 50 changes. */
const change = z.object({
  position: count.describe('the change number of its last event, as in `X-Troop-Position`'),
  first: count,
  event: shownEvent.describe('its first event, or the first that matches the search'),
  writer: textOrNull.describe('the node that handled the write; null if unknown'),
  nodes: z.record(text, count).describe('milliseconds from the commit until the change was applied, by node'),
  counts: listOf(eventCount)
    .exactOptional()
    .describe('only present if requested; sorted by count, largest first'),
})
export type Change = z.infer<typeof change>

export const changeList = fromAllNodes.extend({
  data: listOf(change).describe('newest first'),
  before: countOrNull.describe('the value of `before` for the next page; null at the end of the log'),
})
export type ChangeList = z.infer<typeof changeList>

const outcomes = z.object({
  requests: count,
  errors: count.describe('requests with an outcome of 500 or higher'),
  client_errors: count.describe('requests with an outcome from 400 to 499'),
})

const latency = z.number().nullable().describe('estimated from a histogram; null if there were no requests')

const trafficFigures = outcomes.extend({ p50_ms: latency, p99_ms: latency })
export type TrafficFigures = z.infer<typeof trafficFigures>

const recentTraffic = trafficFigures.extend({
  requests_per_s: z.number().describe('over the current and the previous minute'),
})
export type RecentTraffic = z.infer<typeof recentTraffic>

const trafficMinute = trafficFigures.extend({
  at: time,
  seconds: z
    .number()
    .describe('less than 60 for the current minute, and for the minute in which the nodes started'),
})
export type TrafficMinute = z.infer<typeof trafficMinute>

const byVariant = <Value extends z.ZodType>(value: Value) =>
  z.object(forEachVariant(() => value)).exactOptional()

export const traffic = fromAllNodes.extend({
  minutes: listOf(trafficMinute).describe('oldest first'),
  recent: recentTraffic.describe('the last 5 minutes'),
  gateway_p99_ms: latency.describe(
    'the recent latency before requests are sent upstream; null for a single route',
  ),
  variants: byVariant(trafficFigures).describe('the last 5 minutes of a route that used the canary plugin'),
})
export type Traffic = z.infer<typeof traffic>

const share = z.object({ count, requests: count })

const routeTraffic = recentTraffic.extend({
  id: text,
  service: textOrNull.describe("the id of the route's service"),
  rejections: share.describe('how many requests the gateway rejected with 4xx'),
})
export type RouteTraffic = z.infer<typeof routeTraffic>

export const routeTrafficList = fromAllNodes.extend({
  data: listOf(routeTraffic).describe('routes with errors first, then the busiest'),
})
export type RouteTrafficList = z.infer<typeof routeTrafficList>

const precedingChange = z.object({
  position: count.describe('the change number, as `troop undo` takes it'),
  at: time,
  actor: textOrNull,
  entity: text,
  operation: text,
})
export type PrecedingChange = z.infer<typeof precedingChange>

const rejectedShare = share.describe('the rejections, and their sum with the accepted requests')

export const rejectionJump = z.object({
  route: z.object({ id: text, name: textOrNull }),
  plugin: textOrNull.describe('null if the gateway itself rejects the requests'),
  since: time,
  before: rejectedShare,
  after: rejectedShare,
  change: precedingChange
    .nullable()
    .describe('the last related change before the jump; null if none was found, or the log cannot be read'),
})
export type RejectionJump = z.infer<typeof rejectionJump>

export const rejectionJumpList = fromAllNodes.extend({
  data: listOf(rejectionJump).describe('those of consumers first, and then the largest'),
  omitted: count.describe('the further jumps that were found; there may be more'),
})
export type RejectionJumpList = z.infer<typeof rejectionJumpList>

const countUnlessZero = count.exactOptional()

const responseCounts = outcomes.extend({
  slow: countUnlessZero.describe(`how many of the \`requests\` took longer than ${slowMs} ms`),
  diverted: countUnlessZero.describe('requests for a canary that `upstream_fallback` sent to the original'),
  open: count
    .exactOptional()
    .describe('requests still in progress at the service; not included in `requests`'),
  waiting: count
    .exactOptional()
    .describe('how many of the `open` requests have not received response headers from the service'),
  overdue: count
    .exactOptional()
    .describe(`how many of the \`waiting\` requests have waited longer than ${overdueMs} ms`),
})
export type ResponseCounts = z.infer<typeof responseCounts>

const countsByRoute = z.record(text, responseCounts).describe('keyed by ID, for the busiest routes')

const responses = z.object({
  seconds: z.number(),
  all: responseCounts,
  unrouted: count.describe('requests that matched no route or API and received a status of 400 or higher'),
  routes: countsByRoute,
  variants: byVariant(countsByRoute).describe('the requests forwarded by the canary plugin, if any'),
})
export type Responses = z.infer<typeof responses>

export const responseList = fromAllNodes.extend({
  since: time.describe(
    'counting starts at the minute that contains this time, in milliseconds since the Unix epoch',
  ),
  data: listOf(responses.extend({ node: text })),
})
export type ResponseList = z.infer<typeof responseList>

/**
 * Requests with a status of 500 or higher, and requests that the gateway or a plugin has rejected with 4xx.
 */
export const failureList = fromAllNodes.extend({
  data: listOf(requestRecord.extend({ node: text })).describe('newest first'),
})
export type FailureList = z.infer<typeof failureList>

export const problemList = fromAllNodes.extend({
  data: listOf(rowProblem.extend({ nodes: texts })).describe('problems that block requests come first'),
})
export type ProblemList = z.infer<typeof problemList>

/**
 * A period in which a target address was considered unhealthy and got no requests. Also sent between nodes.
 */
export const outage = z.object({
  from: z.number().describe('milliseconds since the Unix epoch'),
  to: z.number().nullable().describe('null while the outage is ongoing'),
  by: text.describe('`probe`, `request` or `admin`'),
  failure: textOrNull.describe('`tcp`, `timeout` or `http`; null if the status was set manually'),
})
export type Outage = z.infer<typeof outage>

/** A probe or a request that has failed at an address. Also sent between nodes. */
export const addressFailure = z.object({
  at: z.number().describe('milliseconds since the Unix epoch'),
  by: text.describe('`probe` or `request`'),
  failure: text.describe('`tcp`, `timeout` or `http`'),
  reason: text.describe(
    'a human-readable reason, such as `status 503` or `TLS failed: self-signed certificate`',
  ),
})
export type AddressFailure = z.infer<typeof addressFailure>

/** The standbys of an upstream are `serving` while they replace its primary targets. */
export const standbyUses = ['waiting', 'serving'] as const
export type StandbyUse = (typeof standbyUses)[number]

/** One address of a target. A target whose name has no address is listed once, with a null address. */
const targetState = z.object({
  id: text,
  target: text,
  address: textOrNull,
  weight: count,
  zone: text.exactOptional(),
  standby: z
    .enum(standbyUses)
    .exactOptional()
    .describe('only present for a standby; `serving` if any node reports that'),
  open_requests: count,
  since: time.describe(
    'when the node that reports `outages` started monitoring, in milliseconds since the Unix epoch',
  ),
  unhealthy_on: texts.describe('the nodes that are not sending it requests'),
  outages: listOf(outage).describe('the last hour on the first node of `unhealthy_on`, or else on this node'),
  /** The newest failure on the nodes of `unhealthy_on`, or else on any node. It is kept after a recovery. */
  last_failure: addressFailure.extend({ node: text }).exactOptional(),
  /** Excludes health check probes. */
  recent: recentTraffic.describe(
    'attempts in the last 5 minutes; an attempt without a response counts as an error',
  ),
})
export type TargetState = z.infer<typeof targetState>

export const targetList = fromAllNodes.extend({
  data: listOf(targetState),
  nodes: count.describe('the number of traffic-serving nodes that responded'),
})
export type TargetList = z.infer<typeof targetList>

const upstreamSummary = z.object({
  id: text,
  name: text,
  targets: count,
  unhealthy: texts.describe('targets that at least one node considers unhealthy'),
  failing: texts.describe('other targets for which too many recent requests failed on at least one node'),
})
export type UpstreamSummary = z.infer<typeof upstreamSummary>

export const upstreamList = fromAllNodes.extend({ data: listOf(upstreamSummary) })
export type UpstreamList = z.infer<typeof upstreamList>
