// Builds the report of a shadow run (a comparison of live requests with a planned change) from the findings
// of all nodes.
import type { ShadowPlan } from '../../admin/declarative/planning/shadow-plan.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { ShadowTally } from '../../proxy/dry-run/shadow-tally.ts'
import { sectionOf } from '../../reports/shadow-groups.ts'
import type { MissingNode, ShadowFindings, ShadowOptions, ShadowReport } from '../../reports/shadow-report.ts'
import type { ShadowReply } from './node-shadow.ts'
import { findUntestedChanges, outcomeOf, reasonsToStop } from './shadow-outcome.ts'
import { changedValidators, validatorGaps } from './validator-gaps.ts'

export interface ShadowedNode {
  readonly name: string
  state: ShadowReply['state'] | MissingNode['state']
  /** The node has no findings until its workers have the plan. */
  findings?: ShadowFindings
  /** The minimum time that the findings cover. The first node runs longer than the others. */
  observedMs?: number
}

export interface SummaryOptions {
  readonly plan: ShadowPlan
  readonly choices: ShadowOptions
  readonly plugins: readonly ShippedPlugin[]
}

export function summaryOf(
  { plan, choices, plugins }: SummaryOptions,
  nodes: readonly ShadowedNode[],
  comparedRoutes: ReadonlySet<string>,
): ShadowReport {
  const tally = new ShadowTally()
  for (const { findings = {} } of nodes) tally.add(findings)
  const findings = tally.report()
  const { requests, compared, waiting, unknown, skipped_bodies: skippedBodies = 0 } = findings
  const groups = groupsOf(findings, choices)
  const unanswered = nodes.flatMap(asMissing)
  const answered = nodes.filter(({ state }) => state === 'running').length
  // The plan itself may have blocked or crashed a node whose workers had it.
  const isCutShort = nodes.some(({ state, findings }) => findings && state !== 'running')
  const isConclusive =
    answered > 0 && compared > 0 && !isCutShort && unanswered.every(({ state }) => state !== 'interrupted')
  const risks = [...plan.risks, ...plan.keptLimits]
  const unjudged = [
    ...findUntestedChanges(risks, findings, plugins, (limitId) => rateAt(limitId, nodes)),
    ...validatorGaps(changedValidators(plan, plugins), findings),
  ]
  return {
    ...outcomeOf([
      ...groups.flatMap((group) => reasonsToStop(group, choices)),
      plan.guardChanges.length > 0 && !choices.allow_guard_changes && 'guard-changes',
      unjudged.length > 0 && !choices.allow_unjudged && 'unjudged',
      !isConclusive && 'incomplete',
    ]),
    nodes: answered + unanswered.length,
    answered,
    unanswered,
    requests,
    compared,
    groups,
    skipped_bodies: skippedBodies,
    guard_changes: plan.guardChanges,
    unjudged,
    assumed: unknown.toSorted(),
    not_judged: [
      ...plan.notJudged,
      ...unknown.toSorted().map((name) => `the answers of ${name}`),
      ...(waiting > 0 ? [`${waiting} of the requests, whose routes got no turn`] : []),
      ...(skippedBodies > 0 ? [`${skippedBodies} of the bodies, which were too large or incomplete`] : []),
    ],
    idle_routes: plan.routes.filter(({ id }) => !comparedRoutes.has(id)),
  }
}

/** Returns the requests per second on all nodes. One request shows no rate, so the first does not count. */
function rateAt(limitId: string, nodes: readonly ShadowedNode[]): number {
  let [requests, perSecond] = [0, 0]
  for (const { findings, observedMs } of nodes) {
    const nodeRequests = findings?.limited?.[limitId] ?? 0
    requests += nodeRequests
    if (observedMs) perSecond += (nodeRequests * 1000) / observedMs
  }
  return requests > 1 ? (perSecond * (requests - 1)) / requests : 0
}

/** The groups that stop the change come first. Within a section, the larger ones do. */
function groupsOf({ groups, represented }: ShadowFindings, choices: ShadowOptions): ShadowReport['groups'] {
  return groups
    .map((group) => ({
      ...group,
      requests: Math.round(group.requests),
      share: Number((group.requests / Math.max(1, represented)).toPrecision(3)),
      stops: reasonsToStop(group, choices).length > 0,
    }))
    .sort(
      (one, other) =>
        Number(other.stops) - Number(one.stops) ||
        sectionOf(one) - sectionOf(other) ||
        other.share - one.share,
    )
}

function asMissing({ name: node, state }: ShadowedNode): MissingNode[] {
  if (state === 'running' || state === 'no-proxy') return []
  if (state === 'preparing') return [{ node, state: 'silent' }]
  return [{ node, state: state === 'stalled' ? 'interrupted' : state }]
}
