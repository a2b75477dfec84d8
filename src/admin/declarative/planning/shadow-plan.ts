// Divides a plan for a shadow run: the rows that workers try, and the changes that no run can judge.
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
import { describeGuardChanges } from '../guards/guard-changes.ts'
import { pluginRoles } from '../guards/plugin-roles.ts'
import { type ChangeOf, finalRows, rowsOf } from '../guards/typed-rows.ts'
import { loweredTimeouts } from './lowered-timeouts.ts'
import type { StoredRows } from './matching.ts'
import { type Change, type Plan, writesOf } from './plan.ts'
import { plannedUpstreams, risksTargets } from './planned-targets.ts'
import { touchedRoutes } from './touched-routes.ts'

export interface ShadowPlan {
  /** See `ShadowOrder`. The rows hold secrets, so they travel only between nodes. */
  readonly patches: string
  /** The routes that the patches touch. */
  readonly routes: readonly Reference[]
  /** For example `changed service orders (port)`. */
  readonly notJudged: readonly string[]
  readonly guardChanges: readonly string[]
  readonly risks: readonly Risk[]
  /** Requests can come under an unchanged limit, as when a narrower one is deleted. */
  readonly keptLimits: readonly Risk[]
  /** True if the targets of an upstream change, which nodes of 0.6.0 do not see. */
  readonly changesTargets: boolean
  /** The names of those upstreams that have a health threshold, which nodes before 0.8.0 ignore. */
  readonly underThreshold: readonly string[]
}

/** A change after which requests can be refused. Only the run shows whether it has judged that. */
export type Risk = { readonly label: string } & (
  | { readonly kind: 'guard'; readonly name: string; readonly isForCallers: boolean }
  /** `perSecond` is the highest steady rate of one caller that fits into every window of the limit. */
  | { readonly kind: 'limit'; readonly id: string; readonly perSecond: number }
  /** A consumer or a group may get a lower limit. Only requests that are known to be theirs can show that. */
  | { readonly kind: 'limit-of-callers' }
  | { readonly kind: 'credential'; readonly entity: string }
  | { readonly kind: 'untried' }
)

/** A forecast reads no rows of these kinds, so their private keys need not travel. */
const untriedKinds = ['certificates', 'ca_certificates', 'snis', 'upstreams', 'targets']
const routingKinds = ['services', 'routes', 'plugins', 'upstreams', 'targets']

/** A file can change thousands of consumers. More changes of a kind than this are only counted. */
const namedMax = 10

/** A connection may have closed before its request is compared, and then no longer has these values. */
const socketFields = /net\.(dst\.ip|src\.port)/

/** These settings of a limit decide which requests share a count. */
const countingFields = [
  'limit_by',
  'identifier',
  'compound_identifier',
  'header_name',
  'path',
  'policy',
  'strategy',
]
/** Over this time, each window of a limit has its effect. */
const yearSeconds = 31_536_000
/** A limit is no lower only if it allows as much in each of these times. */
const comparedSeconds = [1, 60, 3600, 86_400, yearSeconds]

const verbs = { create: 'new', update: 'changed', delete: 'deleted' }

export function shadowPlanOf(plan: Plan, stored: StoredRows, model: GatewayModel): ShadowPlan {
  const entityOf = (kind: string) => model.entities.get(kind) as Entity
  const patch = (kind: string, old: Row | null, next: Row | null) =>
    JSON.stringify([tableOf(entityOf(kind)).name, old, next])
  const writes = writesOf(plan).filter(({ kind }) => !untriedKinds.includes(kind))
  const upstreams = plannedUpstreams(plan, stored)
  // All removals come first, since a row can take over the id of another one.
  const patches = [
    ...writes.flatMap(({ kind, before }) => (before ? patch(kind, { id: before.id ?? null }, null) : [])),
    ...writes.flatMap(({ kind, after }) => (after ? patch(kind, null, after) : [])),
    ...[...upstreams].map(([id, upstream]) => {
      const targets = upstream.targets.map(({ target }) => target)
      return JSON.stringify(['planned_targets', null, { id, targets, upstream }])
    }),
  ]
  const changes = plan.changes.filter(({ kind }) => routingKinds.includes(kind))
  const unjudged = plan.changes.filter((change) => !isJudged(change, entityOf(change.kind)))
  return {
    patches: patches.join('\n'),
    routes: touchedRoutes({ changes, rowsOf: plan.rowsOf }).map(({ id, name }) => ({ id, name })),
    notJudged: [...Map.groupBy(unjudged, ({ kind }) => kind)].flatMap(([kind, some]) =>
      some.length > namedMax ? `${some.length} changed ${kind}` : some.map(describe),
    ),
    guardChanges: describeGuardChanges(plan, stored, model),
    risks: [
      ...plan.changes.flatMap((change) => riskOf(change, model) ?? []),
      ...changedLimitsOfCallers(plan, model),
      ...loweredTimeouts(plan).map((label): Risk => ({ label, kind: 'untried' })),
    ],
    keptLimits: keptLimitsOf(plan, stored, model),
    changesTargets: upstreams.size > 0,
    underThreshold: [...upstreams].flatMap(([name, { threshold }]) => (threshold > 0 ? name : [])),
  }
}

function riskOf(change: Change, model: GatewayModel): Risk | undefined {
  const label = describe(change)
  if (isDescriptive(change)) return undefined
  if (risksTargets(change)) return { label: `the health checks of ${change.label}`, kind: 'untried' }
  if (change.kind !== 'plugins')
    return change.before?.consumer ? { label, kind: 'credential', entity: change.kind } : undefined
  const { before, after, fields } = change as ChangeOf<'plugins'>
  const { isGuard, isLimit } = pluginRoles(model)
  if (!after || !isGuard(after)) return undefined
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

/** Callers that lose their own limit come under another one of that plugin, if there is any. */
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
 * True if the comparison of a request shows the whole effect of the change. Changes for single callers are
 * tried too, but never count as judged: the sample may lack these callers.
 */
function isJudged({ kind, action, before, after, fields }: Change, entity: Entity): boolean {
  const changesOnly = (...names: string[]) =>
    action === 'update' && fields.every((field) => names.includes(field))
  const rows = [before, after].filter((row) => row !== undefined)
  if (changesOnly('tags')) return true
  if (kind === 'services') return action === 'delete' || changesOnly('tags', 'name', 'enabled')
  if (kind === 'plugins')
    return rows.every((row) => !row.consumer && !row.consumer_group && isCompared(row, entity))
  if (kind !== 'routes' || fields.some((field) => field.endsWith('_buffering'))) return false
  return !rows.some((row) => isStreamRoute(row as RouteRow) || socketFields.test(String(row.expression)))
}

function isCompared(row: Row, { traitsOf }: Entity): boolean {
  const traits = traitsOf?.(row)
  const role = declaredRole(traits, row.config as JsonObject)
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
