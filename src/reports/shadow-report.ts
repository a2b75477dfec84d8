// The result of a shadow run, which evaluates live requests against a planned configuration change and
// compares the outcome with the current configuration (docs/reference/shadow.md). For compatibility, fields
// may only be added.
import { z } from 'zod'
import { count, countOrNull, flag, listOf, text, textOrNull, texts } from './member-types.ts'
import { reference } from './request-explanation.ts'

export const shadowMs = { min: 1000, max: 600_000 }

/**
 * Options that only affect whether the run passes, not how requests are compared. No option implies another.
 */
export const shadowOptions = z.object({
  allow_guard_changes: flag
    .exactOptional()
    .describe('with `shadow_ms`: allow security plugins to be changed or removed'),
  allow_unjudged: flag.exactOptional().describe('with `shadow_ms`: allow the changes listed in `unjudged`'),
  strict: flag.exactOptional().describe('with `shadow_ms`: stop on any difference in a request or response'),
})
export type ShadowOptions = z.infer<typeof shadowOptions>

/** These differences always fail a run. */
export const stoppingKinds = ['slow', 'unrouted', 'moved', 'refused', 'admitted', 'unauthenticated'] as const
const otherKinds = ['status', 'unguarded', 'address', 'path', 'rerouted'] as const

/** An upstream as it would be after the plan. It is sent to the workers of all nodes. */
export interface PlannedUpstream {
  /** The percentage of `healthchecks.threshold`. */
  readonly threshold: number
  /** Only targets with a weight. A target is new if it has no weight now. */
  readonly targets: readonly { target: string; weight: number; isStandby: boolean; isNew: boolean }[]
}

/** The handling of a request under one configuration. */
const shadowSide = z.object({
  route: reference.nullable().describe('the route, or a Kong 0.8 API'),
  service: reference.nullable(),
  status: countOrNull.describe(
    "the status of the gateway's own response; null if the request reaches the service",
  ),
  plugin: textOrNull.describe('the plugin that returns this response'),
  lacks_target: flag.exactOptional().describe('true if the upstream would have too few healthy targets'),
})
export type ShadowSide = z.infer<typeof shadowSide>

const messageDifference = z.object({
  parts: texts.describe('parts of the outgoing request, such as `address`, `targets`, `path` and `query`'),
  headers: texts.describe('the names of headers in the outgoing request'),
  response_headers: texts,
})
export type MessageDifference = z.infer<typeof messageDifference>

const shadowValidation = z.object({
  plugin: text,
  operation: textOrNull.describe('such as `POST /payments/{id}`; null if the validator has none'),
  rule: textOrNull.describe('such as `body /amount must be an integer`'),
})
export type ShadowValidation = z.infer<typeof shadowValidation>

/** The requests that a change treats differently in the same way. */
const shadowGroup = z.object({
  kind: z.enum([...stoppingKinds, ...otherKinds]),
  before: shadowSide,
  after: shadowSide,
  without: texts.describe('the security plugins that no longer apply to these requests'),
  differs: messageDifference.exactOptional().describe('absent if the status changes, or nothing differs'),
  validation: shadowValidation
    .exactOptional()
    .describe('the rule by which a validator rejects or flags these requests, now or after the change'),
  is_certain: flag.describe('false if a plugin that was not evaluated could change the result'),
  is_mixed: flag.describe('true if the group covers several routes and shows only one of them'),
  requests: z.number().min(0).describe('estimated from the compared requests of each route'),
  method: text,
  path: text.describe(
    "an example without its query string, or the operation's template. Requests that match no operation " +
      'have a group for each method and path, up to a limit; both are empty in the group for the rest',
  ),
  other_examples: texts
    .exactOptional()
    .describe('up to three more of these requests, such as `PUT /orders/7`'),
})
export type ShadowGroup = z.infer<typeof shadowGroup>

/** The requests for one operation that reach a new or changed validator. */
const validatedRequests = z.object({
  plugin: text,
  route: textOrNull,
  operation: textOrNull,
  /**
   * The comparisons in which the validator had all the input that it needed. The other counts are estimates.
   */
  compared: count,
  requests: count,
  bodies: count,
  /** The bodies that the validator needed, and that were not copied. */
  skipped: count,
})
export type ValidatedRequests = z.infer<typeof validatedRequests>

/** The findings of a shadow run. This is the only data that a worker or a node sends out. */
export const shadowFindings = z.object({
  requests: count,
  compared: count,
  /** The number of requests that the compared sample represents. */
  represented: count,
  /**
   * The requests of routes that have not been sampled yet. A route's first sample subtracts its requests
   * again, so this can be negative.
   */
  waiting: z.int(),
  groups: listOf(shadowGroup),
  /** The names of the plugins whose decision could not be determined in a dry run. */
  unknown: texts,
  /**
   * The names of those `unknown` plugins that can reject requests, and that the change newly applies to a
   * request.
   */
  unjudged: texts.exactOptional(),
  /** The number of requests that are subject to each new or changed limit, by the id of its row. */
  limited: z.record(text, z.number()).exactOptional(),
  skipped_bodies: count.exactOptional(),
  validated: listOf(validatedRequests).exactOptional(),
  /** These two are sent until 0.12.0, since a run that a node on 0.10.0 leads reads them. */
  checks_thresholds: flag.exactOptional(),
  lists_paths: flag.exactOptional(),
  /** The ids of the routes with a compared request, since the last report. */
  routes: texts,
})
export type ShadowFindings = z.infer<typeof shadowFindings>

const missingNode = z.object({
  node: text,
  state: z.enum(['silent', 'busy', 'interrupted', 'unasked']),
})
export type MissingNode = z.infer<typeof missingNode>

export const shadowReport = z.object({
  outcome: z
    .enum(['passed', 'stopped', 'inconclusive', 'unchanged'])
    .describe('`passed` applies only to the compared requests; `unchanged` if the plan is empty'),
  nodes: count.describe('the nodes that may be serving traffic'),
  answered: count,
  unanswered: listOf(missingNode),
  requests: count,
  compared: count,
  groups: listOf(
    shadowGroup.extend({ share: z.number().describe('fraction of all requests, from 0 to 1'), stops: flag }),
  ),
  skipped_bodies: count
    .exactOptional()
    .describe('the estimated number of bodies that a new or changed validator needed and did not get'),
  not_judged: texts,
  guard_changes: texts.exactOptional().describe('the changes that may weaken a security plugin'),
  unjudged: texts.exactOptional().describe('the changes that may reject requests and could not be tested'),
  assumed: texts
    .exactOptional()
    .describe('the plugins that could not be evaluated and were assumed to allow requests'),
  reasons: listOf(z.object({ code: text, message: text, hint: text }))
    .exactOptional()
    .describe('why the run did not pass, and what to do next'),
  idle_routes: listOf(reference).describe('the affected routes for which no request was compared'),
})
export type ShadowReport = z.infer<typeof shadowReport>
