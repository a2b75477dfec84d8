// Files that a gateway is to be like, and what that changes, as the Admin API and the command line tell it.
// Members are only ever added.
import { z } from 'zod'
import type { Json } from '../base/json.ts'

/** The reason for a change. It is one line, as terminals print it. */
export const changeMessage = z
  .string()
  .max(500, 'expected at most 500 characters')
  .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'expected one line without control characters')

/** A position of the log, or a time in ISO 8601 with its zone. */
export const moment = z.union([z.int().min(0), z.iso.datetime({ offset: true })])
export type Moment = z.infer<typeof moment>

export const configurationRequest = z.object({
  files: z.array(z.object({ name: z.string(), text: z.string() })).min(1),
  /** The files are all there is: other rows are deleted. */
  prune: z.boolean().default(false),
  /** Rows with all these tags are what the files manage: those that they lack are deleted. */
  tags: z.array(z.string().min(1)).default([]),
  /** Leaves out plugins and entities that this gateway does not have. */
  skip_unknown: z.boolean().default(false),
  /** Fills `$X` and `${X}` too, not only decK's `${{ env "DECK_X" }}`. */
  env: z.boolean().default(false),
  /** The variables that the files name. */
  environment: z.record(z.string(), z.string()).default({}),
  /** Position of a plan: refuses to touch what has changed since. */
  planned_at: z.int().min(0).exactOptional(),
  /** Only for a plan: compares the files with the configuration as it was then. */
  at: moment.exactOptional(),
  message: changeMessage.exactOptional(),
  /** Copies the tokens of applications, too, if the files are converted APIs. */
  api_tokens: z.boolean().default(false),
  /** Adds `routes` to the report. */
  list_routes: z.boolean().default(false),
  /** Limit of the wait for the nodes, after the commit. */
  timeout_ms: z.int().min(0).max(600_000).default(10_000),
})
export type ConfigurationRequest = z.infer<typeof configurationRequest>

const json = z.custom<Json>((value) => value !== undefined)

export const reportedChange = z.object({
  /** `create`, `update` or `delete`. */
  action: z.string(),
  /** For example `services`. */
  entity: z.string(),
  id: z.string(),
  name: z.string().nullable(),
  /** As people call it: `plugin cors on route refunds`. */
  label: z.string(),
  /** By name, dots between records. Secrets are masked. */
  fields: z.record(z.string(), z.object({ old: json, new: json })),
})
export type ReportedChange = z.infer<typeof reportedChange>

const reportedError = z.object({
  code: z.string(),
  message: z.string(),
  hint: z.string().nullable(),
  file: z.string().nullable(),
  line: z.number().nullable(),
  /** Counts from 1. Absent without a line, and in the reports of older nodes. */
  column: z.number().exactOptional(),
  entity: z.string().nullable(),
  field: z.string().nullable(),
})
export type ReportedError = z.infer<typeof reportedError>

/** A route that can respond differently after a change. */
const touchedRoute = z.object({
  id: z.string(),
  name: z.string().nullable(),
  /** `create`, `update` or `delete`; null if the route takes the same requests as before. */
  action: z.string().nullable(),
  /** Set if the change adds or changes the route's canary: `only` if nothing else in it touches the route. */
  canary: z.enum(['only', 'also']).exactOptional(),
})
export type TouchedRoute = z.infer<typeof touchedRoute>

export const configurationReport = z.object({
  /** `saved`, `unchanged`, `planned`, `refused` or `unknown`. */
  outcome: z.string(),
  /** Of the change, or of the plan. */
  position: z.number().nullable(),
  /** Of the log at `position`, which tells a saved change from one that gets its position after a restore. */
  digest: z.string().exactOptional(),
  /** How many nodes have it, and of how many. */
  applied: z.number().nullable(),
  nodes: z.number().nullable(),
  lagging: z.array(z.string()),
  /** The lagging nodes that have failed, and have no fresh heartbeat. Missing if no node lags. */
  failed: z.array(z.string()).exactOptional(),
  create: z.number(),
  update: z.number(),
  delete: z.number(),
  keep: z.number(),
  changes: z.array(reportedChange),
  errors: z.array(reportedError),
  /** What may be meant, such as `$KEY` as a key. */
  warnings: z.array(reportedError),
  /** Only for a request with `list_routes`. */
  routes: z.array(touchedRoute).exactOptional(),
})
export type ConfigurationReport = z.infer<typeof configurationReport>
