// Classifies the difference between how the current and the planned configuration handle one request. A guard
// is a plugin that can reject a request.
import { isDeepStrictEqual } from 'node:util'
import { decodeHeader } from '../../base/http/header-text.ts'
import { isSecurityRole } from '../../model/plugin-traits.ts'
import { traitsKey } from '../../plugins/api/shipped.ts'
import { recordText } from '../../reports/record-text.ts'
import type { MessageDifference, ShadowGroup, ShadowSide } from '../../reports/shadow-report.ts'
import type { IncomingRequest } from '../http/request.ts'
import { parseTarget } from '../http/url.ts'
import type { PluginStep } from '../pipeline/plugin-chains.ts'
import type { RouteTables } from '../routing/plans/route-tables.ts'
import { roleOf } from './dry-run.ts'
import type { Resolved } from './message-comparison.ts'
import { decidingRule, newViolation, pathTemplate, type Validated } from './validator-results.ts'

export type Difference = Omit<ShadowGroup, 'requests'>

/**
 * Of these members, only `shown`, the names of plugins and the messages of validators may leave the worker.
 */
export interface Side extends Resolved, Validated {
  readonly shown: ShadowSide
  readonly guards: readonly PluginStep[]
  readonly unknown: readonly PluginStep[]
  /** The URL of the service. */
  readonly address: string | undefined
  /** True if the node could not decide, for example while the datastore is unreachable. */
  readonly isUndecided: boolean
  readonly isSlow: boolean
}

/** Returns the most severe difference. */
export function kindOf(
  before: Side,
  after: Side,
  differs: MessageDifference | undefined,
  planned: RouteTables,
): Difference['kind'] | undefined {
  const [was, is] = [before.shown, after.shown]
  // A configuration file renames a service by deleting it and creating another one.
  const isRenamed = !planned.service(was.service?.id ?? null) && before.address === after.address
  if (after.isSlow && !before.isSlow) return 'slow'
  if (was.route && !is.route) return 'unrouted'
  if (was.route && was.service?.id !== is.service?.id && !isRenamed) return 'moved'
  if (isRejection(before) !== isRejection(after)) return isRejection(after) ? 'refused' : 'admitted'
  if (was.status !== is.status || (is.status !== null && differs)) return 'status'
  if (is.status === null) {
    if (before.guards.some(identifies) && !after.guards.some(identifies)) return 'unauthenticated'
    if (before.address !== after.address || differs?.parts.includes('targets')) return 'address'
    if (differs) return 'path'
    if (lostGuards(before, after).length > 0 || newViolation(before, after)) return 'unguarded'
  }
  return was.route?.id === is.route?.id ? undefined : 'rerouted'
}

export function describeDifference(
  kind: Difference['kind'],
  before: Side,
  after: Side,
  { method, target }: IncomingRequest,
): Difference {
  // A fragment or a parameter such as `;jsessionid=` can be as secret as a query.
  const [path = ''] = (parseTarget(target)?.path ?? '').split(/[#;]/, 1)
  const validation = kind === 'rerouted' ? undefined : decidingRule(before, after)
  return {
    kind,
    before: before.shown,
    after: after.shown,
    without: after.shown.status === null ? lostGuards(before, after) : [],
    is_certain: isCertain(before) && isCertain(after),
    is_mixed: false,
    method: recordText(decodeHeader(method)),
    path: pathTemplate(before, after) ?? recordText(decodeHeader(path)),
    ...(validation && { validation }),
  }
}

function isCertain({ unknown, validations }: Side): boolean {
  return unknown.length === 0 && !validations.some(({ lacksBody }) => lacksBody)
}

/** An unchanged canary can choose another variant for each copy. */
export function differsByChance(before: Side, after: Side): boolean {
  const canaryOf = ({ steps }: Side) => steps.find((step) => nameOf(step) === 'canary')?.config
  return (
    before.request?.variant !== after.request?.variant && isDeepStrictEqual(canaryOf(before), canaryOf(after))
  )
}

/** Lists the changed plugins whose edits of the request a copy does not show, such as those of a body. */
export function unseenEdits(before: Side, after: Side): string[] {
  const editorsOf = ({ steps, unknown }: Side) =>
    steps.filter((step) => !isGuard(step) && (unknown.includes(step) || step.plugin[traitsKey]?.usesChance))
  const [was, is] = [editorsOf(before), editorsOf(after)]
  const changed = [...stepsNotIn(was, is), ...stepsNotIn(is, was)]
  return [...new Set(changed.map((step) => `the edits of ${nameOf(step)}`))]
}

/** Returns the steps for which `others` has no step with the same plugin and settings. */
export function stepsNotIn(steps: readonly PluginStep[], others: readonly PluginStep[]): PluginStep[] {
  return steps.filter(
    ({ plugin, config }) =>
      !others.some((other) => other.plugin === plugin && isDeepStrictEqual(other.config, config)),
  )
}

function lostGuards(before: Side, after: Side): string[] {
  return [...new Set(before.guards.map(nameOf)).difference(new Set(after.guards.map(nameOf)))]
}

/** A redirect to a sign-in counts as a rejection too. */
export function isRejection({ shown: { status, plugin }, guards }: Side): boolean {
  const isByAuthentication = guards.some((step) => nameOf(step) === plugin && identifies(step))
  return status !== null && status >= (isByAuthentication ? 300 : 400)
}

/** The session plugin does not count, since it rejects no request by itself. */
function identifies(step: PluginStep): boolean {
  return (
    nameOf(step) !== 'session' && (step.plugin.authenticates !== undefined || roleOf(step) === 'identifies')
  )
}

export function isGuard(step: PluginStep): boolean {
  return isSecurityRole(roleOf(step))
}

export function nameOf({ plugin }: PluginStep): string {
  return plugin.name
}
