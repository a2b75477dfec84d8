// Prepares a plan for a shadow run, which tests it against live requests without applying it. Splits the plan
// into the rows that workers try out and the changes that such a run cannot evaluate.
import type { JsonObject, Row } from '../../../base/json.ts'
import type { RouteRow } from '../../../model/entity-rows.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { callersOf } from '../../../model/plugin-precedence.ts'
import { declaredRole } from '../../../model/plugin-traits.ts'
import type { Entity } from '../../../model/schema.ts'
import { tableOf } from '../../../model/stored.ts'
import { isStreamRoute } from '../../../model/stream-plugins.ts'
import type { Reference } from '../../../reports/request-explanation.ts'
import { isDescriptive } from '../guards/change-kinds.ts'
import { pluginRoles } from '../guards/plugin-roles.ts'
import { describeSecurityChanges } from '../guards/security-changes.ts'
import { type ChangeOf, finalRows, rowsOf } from '../guards/typed-rows.ts'
import { loweredTimeouts } from './lowered-timeouts.ts'
import type { StoredRows } from './matching.ts'
import { type Change, type Plan, writesOf } from './plan.ts'
import { plannedUpstreams, risksTargets } from './planned-targets.ts'
import { touchedRoutes } from './touched-routes.ts'

export interface ShadowPlan {
  /**
   * The row changes, one JSON array per line; see `ShadowOrder`. The rows contain secrets, so they are only
   * sent between nodes.
   */
  readonly patches: string
  /** The routes that the patches touch. */
  readonly routes: readonly Reference[]
  /** The changes that the run cannot evaluate, such as `changed service orders (port)`. */
  readonly notJudged: readonly string[]
  /** The changes that may weaken a security plugin. */
  readonly guardChanges: readonly string[]
  readonly risks: readonly Risk[]
  /**
   * Unchanged limits that may start to apply to more requests, e.g. when a more specific limit is deleted.
   */
  readonly keptLimits: readonly Risk[]
}

/**
 * A change that may cause requests to be rejected. Whether it was actually tested is only known after the
 * run. Kind `guard` is a security plugin, and `untried` is a change that no run can test.
 */
export type Risk = { readonly label: string } & (
  | { readonly kind: 'guard'; readonly name: string; readonly isForCallers: boolean }
  /** `perSecond` is the highest steady rate of one caller that fits into every window of the limit. */
  | { readonly kind: 'limit'; readonly id: string; readonly perSecond: number }
  /** A consumer or a group may get a lower limit. Only requests from those callers can reveal that. */
  | { readonly kind: 'limit-of-callers' }
  | { readonly kind: 'credential'; readonly entity: string }
  | { readonly kind: 'untried' }
)

/**
 * A dry run of a request never reads these entity types, so their rows, which include private keys, are not
 * sent.
 */
const unsentKinds = ['certificates', 'ca_certificates', 'snis', 'upstreams', 'targets']
const routingKinds = ['services', 'routes', 'plugins', 'upstreams', 'targets']

/**
 * A file can change thousands of consumers. If an entity type has more changes than this, they are counted
 * instead of listed.
 */
const maxListedChanges = 10

/** A connection may have closed before its request is compared, and then no longer has these values. */
const socketFields = /net\.(dst\.ip|src\.port)/

/** These settings of a limit decide which requests share a counter. */
const countingFields = [
  'limit_by',
  'identifier',
  'compound_identifier',
  'header_name',
  'path',
  'policy',
  'strategy',
]
/** Long enough for every window of a rate limit to take effect. */
const yearSeconds = 31_536_000
/** A new limit counts as not lower only if it allows at least as many requests in each of these periods. */
const comparedSeconds = [1, 60, 3600, 86_400, yearSeconds]

const verbs = { create: 'new', update: 'changed', delete: 'deleted' }

export function shadowPlanOf(plan: Plan, stored: StoredRows, model: GatewayModel): ShadowPlan {
  const entityOf = (kind: string) => model.entities.get(kind) as Entity
  const patch = (kind: string, old: Row | null, next: Row | null) =>
    JSON.stringify([tableOf(entityOf(kind)).name, old, next])
  const writes = writesOf(plan).filter(({ kind }) => !unsentKinds.includes(kind))
  const upstreams = plannedUpstreams(plan, stored)
  // All removals come first, since a row can take over the id of another one.
  const patches = [
    ...writes.flatMap(({ kind, before }) => (before ? patch(kind, { id: before.id ?? null }, null) : [])),
    ...writes.flatMap(({ kind, after }) => (after ? patch(kind, null, after) : [])),
    ...[...upstreams].map(([id, upstream]) => {
      const targets = upstream.targets.map(({ target }) => target)
      // `targets` is sent until 0.12.0, since a node on 0.10.0 reads it.
      return JSON.stringify(['planned_targets', null, { id, targets, upstream }])
    }),
  ]
  const changes = plan.changes.filter(({ kind }) => routingKinds.includes(kind))
  const unevaluated = plan.changes.filter((change) => !isFullyEvaluated(change, entityOf(change.kind)))
  return {
    patches: patches.join('\n'),
    routes: touchedRoutes({ changes, rowsOf: plan.rowsOf }).map(({ id, name }) => ({ id, name })),
    notJudged: [...Map.groupBy(unevaluated, ({ kind }) => kind)].flatMap(([kind, kindChanges]) =>
      kindChanges.length > maxListedChanges
        ? `${kindChanges.length} changed ${kind}`
        : kindChanges.map(describe),
    ),
    guardChanges: describeSecurityChanges(plan, stored, model),
    risks: [
      ...plan.changes.flatMap((change) => riskOf(change, model) ?? []),
      ...changedLimitsOfCallers(plan, model),
      ...loweredTimeouts(plan).map((label): Risk => ({ label, kind: 'untried' })),
    ],
    keptLimits: keptLimitsOf(plan, stored, model),
  }
}

function riskOf(change: Change, model: GatewayModel): Risk | undefined {
  const label = describe(change)
  if (isDescriptive(change)) return undefined
  if (risksTargets(change)) return { label: `the health checks of ${change.label}`, kind: 'untried' }
  if (change.kind !== 'plugins')
    return change.before?.consumer ? { label, kind: 'credential', entity: change.kind } : undefined
  const { before, after, fields } = change as ChangeOf<'plugins'>
  const { isSecurityPlugin, isLimit } = pluginRoles(model)
  if (!after || !isSecurityPlugin(after)) return undefined
  if (!isLimit(after)) return { label, kind: 'guard', name: after.name, isForCallers: !!callersOf(after) }
  const { allowance, dependsOnTraffic } = model.entities.get('plugins')?.traitsOf?.(after) ?? {}
  if (!allowance) return dependsOnTraffic ? { label, kind: 'untried' } : undefined
  const isNoLower =
    before &&
    fields.join() === 'config' &&
    countingFields.every((name) => String(before.config[name]) === String(after.config[name])) &&
    comparedSeconds.every((time) => allowance(after.config, time) >= allowance(before.config, time))
  if (isNoLower) return undefined
  return { label, kind: 'limit', id: after.id, perSecond: allowance(after.config, yearSeconds) / yearSeconds }
}

/**
 * Finds consumers and groups that may get a lower limit. Callers that lose their own limit fall back to a
 * wider configuration of that plugin, if there is one.
 */
function changedLimitsOfCallers(plan: Plan, model: GatewayModel): Risk[] {
  const { isLimit } = pluginRoles(model)
  const widerLimits = new Set(
    rowsOf(finalRows(plan), 'plugins').flatMap((row) => (!row.consumer && isLimit(row) ? row.name : [])),
  )
  return plan.changes.flatMap((change) => {
    if (change.kind !== 'plugins') return []
    const { before, after } = change as ChangeOf<'plugins'>
    const isLower = after && callersOf(after) && riskOf(change, model)?.kind === 'limit'
    const isLost =
      before &&
      callersOf(before) &&
      isLimit(before) &&
      !(after && isLimit(after)) &&
      widerLimits.has(before.name)
    return isLower || isLost ? { label: describe(change), kind: 'limit-of-callers' } : []
  })
}

/** Leaves out the limits of single consumers, of which there can be a million. */
function keptLimitsOf(plan: Plan, stored: StoredRows, model: GatewayModel): Risk[] {
  const { isLimit } = pluginRoles(model)
  const changed = new Set(plan.changes.filter((one) => !isDescriptive(one)).map(({ before }) => before?.id))
  const kept = rowsOf(stored, 'plugins').filter(
    (row) => !row.consumer && !changed.has(row.id) && isLimit(row),
  )
  return kept.flatMap((row) => {
    const allowance = model.entities.get('plugins')?.traitsOf?.(row)?.allowance?.(row.config, yearSeconds)
    const label = `the move to another ${row.name}`
    return allowance ? { label, kind: 'limit', id: row.id, perSecond: allowance / yearSeconds } : []
  })
}

/**
 * True if comparing a request's handling before and after shows the full effect of the change. Changes for
 * individual callers are tested too, but never count as evaluated, because the sampled traffic may not
 * include them.
 */
function isFullyEvaluated({ kind, action, before, after, fields }: Change, entity: Entity): boolean {
  const changesOnly = (...names: string[]) =>
    action === 'update' && fields.every((field) => names.includes(field))
  const rows = [before, after].filter((row) => row !== undefined)
  if (changesOnly('tags')) return true
  if (kind === 'services') return action === 'delete' || changesOnly('tags', 'name', 'enabled')
  if (kind === 'plugins')
    return rows.every((row) => !row.consumer && !row.consumer_group && hasComparableEffect(row, entity))
  if (kind !== 'routes' || fields.some((field) => field.endsWith('_buffering'))) return false
  return !rows.some((row) => isStreamRoute(row as RouteRow) || socketFields.test(String(row.expression)))
}

function hasComparableEffect(row: Row, { traitsOf }: Entity): boolean {
  const traits = traitsOf?.(row)
  const role = declaredRole(traits, row.config as JsonObject)
  // A validator that only notifies is harmless, and a run reports the requests that it would flag.
  if (role === 'harmless' && traits?.validatesRequests) return true
  if (role === 'harmless') return row.name === 'cors' || row.name === 'redirect' || editsOnlyHeaders(row)
  return !traits?.dependsOnTraffic && (role === 'refuses' || role === 'identifies' || role === 'intercepts')
}

function editsOnlyHeaders({ name, config }: Row): boolean {
  const edits = Object.values(config as Record<string, { readonly json?: readonly string[] } | null>)
  return name === 'response-transformer' && edits.every((edit) => !edit?.json?.length)
}

function describe({ action, label, kind, fields }: Change): string {
  const detail = action === 'update' && kind !== 'plugins' ? ` (${fields.join(', ')})` : ''
  return `${verbs[action]} ${label}${detail}`
}
