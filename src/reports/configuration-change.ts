// Files that a gateway is to be like, and what that changes, as the Admin API and the command line tell it.
// Members are only ever added.
import { z } from 'zod'
import { anyJson, count, countOrNull, flag, text, textOrNull } from './member-types.ts'
import { shadowChoices, shadowMs, shadowReport } from './shadow-report.ts'

/** The reason for a change. It is one line, as terminals print it. */
export const changeMessage = z
  .string()
  .max(500, 'expected at most 500 characters')
  .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'expected one line without control characters')

/** A position of the log, or a time in ISO 8601 with its zone. */
export const moment = z.union([count, z.iso.datetime({ offset: true })])
export type Moment = z.infer<typeof moment>

export const configurationRequest = z.object({
  files: z.array(z.object({ name: text, text })).min(1),
  prune: flag.default(false).describe('the files are all there is: other entities are deleted'),
  tags: z.array(text.min(1)).default([]).describe('the files manage and prune entities with all these tags'),
  skip_unknown: flag.default(false).describe('leaves out plugins and entities that this gateway lacks'),
  env: flag.default(false).describe("fills `$X` too, with or without braces, not only decK's form"),
  environment: z.record(text, text).default({}).describe('the variables that the files name'),
  planned_at: count.exactOptional().describe("a plan's `position`: refuses to touch entities changed since"),
  at: moment.exactOptional().describe('only for a plan: compares with the configuration as it was then'),
  shadow_ms: count
    .min(shadowMs.min)
    .max(shadowMs.max)
    .exactOptional()
    .describe('only for a plan: all nodes compare live requests with it for this long'),
  ...shadowChoices.shape,
  message: changeMessage.exactOptional().describe('the reason for the change, which its history shows'),
  api_tokens: flag.default(false).describe('copies tokens of applications, if the files are converted APIs'),
  show_secrets: flag.exactOptional().describe('shows values that may be secrets, such as those of headers'),
  list_routes: flag.default(false).describe('names in `routes` the routes that the change touches'),
  timeout_ms: count.max(600_000).default(10_000).describe('the time to wait for the nodes after the commit'),
})
export type ConfigurationRequest = z.infer<typeof configurationRequest>

const reportedField = z.object({
  old: anyJson,
  new: anyJson,
  changed: z.array(text).exactOptional().describe('of a masked `name:value` list: the names that differ'),
})
export type ReportedField = z.infer<typeof reportedField>

export const reportedChange = z.object({
  action: text.describe('`create`, `update` or `delete`'),
  entity: text.describe('for example `services`'),
  id: text,
  name: textOrNull,
  label: text.describe('as people call it: `plugin cors on route refunds`'),
  fields: z.record(text, reportedField).describe('by dotted name; secrets masked'),
})
export type ReportedChange = z.infer<typeof reportedChange>

export const reportedError = z.object({
  code: text,
  message: text,
  hint: textOrNull,
  file: textOrNull,
  line: countOrNull,
  column: count.exactOptional().describe('counts from 1; absent without a line, and from older nodes'),
  entity: textOrNull,
  field: textOrNull,
})
export type ReportedError = z.infer<typeof reportedError>

/** A route that can respond differently after a change. */
const touchedRoute = z.object({
  id: text,
  name: textOrNull,
  action: textOrNull.describe('`create`, `update` or `delete`; null if it takes the same requests as before'),
  canary: z
    .enum(['only', 'also'])
    .exactOptional()
    .describe('set if its canary is new or changed; `only` if nothing else touches the route'),
})
export type TouchedRoute = z.infer<typeof touchedRoute>

export const configurationReport = z.object({
  outcome: text.describe('`saved`, `unchanged`, `planned`, `refused` or `unknown`'),
  position: countOrNull.describe('the number of the change, or the `position` of the plan'),
  digest: text
    .exactOptional()
    .describe("the log's digest at `position`; a restore can reuse a change number"),
  applied: countOrNull.describe('how many of the `nodes` have the change'),
  nodes: countOrNull,
  lagging: z.array(text),
  failed: z
    .array(text)
    .exactOptional()
    .describe('lagging nodes that have failed and have no fresh heartbeat; absent if none lags'),
  create: count,
  update: count,
  delete: count,
  keep: count,
  changes: z.array(reportedChange),
  errors: z.array(reportedError),
  warnings: z.array(reportedError).describe('doubtful values that may be meant, such as `$KEY` as a key'),
  routes: z.array(touchedRoute).exactOptional().describe('only for a request with `list_routes`'),
  shadow: shadowReport.exactOptional().describe('only for a plan with `shadow_ms`'),
})
export type ConfigurationReport = z.infer<typeof configurationReport>
