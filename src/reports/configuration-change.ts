// The request to apply configuration files to the gateway, and the report of the resulting changes, for the
// Admin API and the command line. For compatibility, fields may only be added.
import { z } from 'zod'
import { anyJson, count, countOrNull, flag, text, textOrNull } from './member-types.ts'
import { shadowMs, shadowOptions, shadowReport } from './shadow-report.ts'

/** The reason for a change. It must be a single line, since it is printed in terminals. */
export const changeMessage = z
  .string()
  .max(500, 'expected at most 500 characters')
  .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'expected one line without control characters')

/**
 * A point in the configuration history: a log position (change number), or an ISO 8601 time with a UTC
 * offset.
 */
export const moment = z.union([count, z.iso.datetime({ offset: true })])
export type Moment = z.infer<typeof moment>

export const configurationRequest = z.object({
  files: z.array(z.object({ name: text, text })).min(1),
  prune: flag.default(false).describe('delete entities that are not in the files'),
  tags: z.array(text.min(1)).default([]).describe('only manage and prune entities with all of these tags'),
  skip_unknown: flag.default(false).describe('skip plugins and entities that this gateway does not support'),
  env: flag.default(false).describe("also expand `$X`, with or without braces, in addition to decK's syntax"),
  environment: z.record(text, text).default({}).describe('values for the variables that the files refer to'),
  planned_at: count
    .exactOptional()
    .describe("a plan's `position`; the request fails if an affected entity has changed since then"),
  at: moment.exactOptional().describe('plans only: compare with the configuration as it was at this point'),
  shadow_ms: count
    .min(shadowMs.min)
    .max(shadowMs.max)
    .exactOptional()
    .describe('plans only: test the plan against live requests on all nodes for this long'),
  ...shadowOptions.shape,
  message: changeMessage.exactOptional().describe('the reason for the change, shown in the history'),
  api_tokens: flag
    .default(false)
    .describe("copy the applications' tokens, if the files were converted from APIs"),
  show_secrets: flag.exactOptional().describe('show values that may contain secrets, such as header values'),
  list_routes: flag.default(false).describe('list the affected routes in `routes`'),
  timeout_ms: count
    .max(600_000)
    .default(10_000)
    .describe('how long to wait for the nodes to confirm after the commit'),
})
export type ConfigurationRequest = z.infer<typeof configurationRequest>

const reportedField = z.object({
  old: anyJson,
  new: anyJson,
  changed: z.array(text).exactOptional().describe('for a masked `name:value` list, the names that differ'),
  old_bytes: z.int().exactOptional().describe('the size of an OpenAPI document or schema, which is masked'),
  new_bytes: z.int().exactOptional().describe('the new size of that document'),
})
export type ReportedField = z.infer<typeof reportedField>

export const reportedChange = z.object({
  action: text.describe('`create`, `update` or `delete`'),
  entity: text.describe('for example `services`'),
  id: text,
  name: textOrNull,
  label: text.describe('a human-readable label, such as `plugin cors on route refunds`'),
  fields: z.record(text, reportedField).describe('keyed by dotted name, with secrets masked'),
})
export type ReportedChange = z.infer<typeof reportedChange>

export const reportedError = z.object({
  code: text,
  message: text,
  hint: textOrNull,
  file: textOrNull,
  line: countOrNull,
  column: count
    .exactOptional()
    .describe('starts at 1; absent if there is no line, and in responses from older nodes'),
  entity: textOrNull,
  field: textOrNull,
})
export type ReportedError = z.infer<typeof reportedError>

/** A route that can respond differently after a change. */
const touchedRoute = z.object({
  id: text,
  name: textOrNull,
  action: textOrNull.describe(
    '`create`, `update` or `delete`; null if it matches the same requests as before',
  ),
  canary: z
    .enum(['only', 'also'])
    .exactOptional()
    .describe('set if its canary is new or changed; `only` if nothing else affects the route'),
})
export type TouchedRoute = z.infer<typeof touchedRoute>

export const configurationReport = z.object({
  outcome: text.describe('`saved`, `unchanged`, `planned`, `refused` or `unknown`'),
  position: countOrNull.describe('the change number, or the `position` of the plan'),
  digest: text
    .exactOptional()
    .describe("the log's digest at `position`; a restore can reuse a change number"),
  applied: countOrNull.describe('how many of the `nodes` have applied the change'),
  nodes: countOrNull,
  lagging: z.array(text),
  failed: z
    .array(text)
    .exactOptional()
    .describe('lagging nodes that have failed and have no recent heartbeat; absent if no node is lagging'),
  create: count,
  update: count,
  delete: count,
  keep: count,
  changes: z.array(reportedChange),
  errors: z.array(reportedError),
  warnings: z
    .array(reportedError)
    .describe('suspicious values that may be intentional, such as `$KEY` as a key'),
  routes: z.array(touchedRoute).exactOptional().describe('only present if the request has `list_routes`'),
  shadow: shadowReport.exactOptional().describe('only present for a plan with `shadow_ms`'),
})
export type ConfigurationReport = z.infer<typeof configurationReport>
