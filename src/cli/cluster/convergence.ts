// Summarizes whether all nodes serve the newest configuration.

import { shortNames } from '../../base/node-name.ts'
import { findNodes, type ListedNode, preferPresentNodes } from '../../reports/node-lookup.ts'
import { describeDegradedNodes, namedMax } from '../../reports/node-messages.ts'
import { findDegradedNodes, type MemberPosition } from '../../reports/node-reports.ts'
import { failedZones } from '../../reports/zone-messages.ts'
import { agoCell } from '../cells.ts'
import { describeFreshness } from '../copy-descriptions.ts'

export interface Agreement {
  readonly summary: string
  /** Nodes that have failed or lack changes. */
  readonly laggingOrFailed: readonly MemberPosition[]
  /**
   * True if the summary has warnings: about nodes that cannot confirm their state or cannot run an entity, or
   * about local copies.
   */
  readonly hasWarnings: boolean
}

export function agreementOf(members: readonly MemberPosition[]): Agreement {
  const present = members.filter(({ status }) => status !== 'left')
  const head = headOf(present)
  const isBeyondLog = ({ applied, lag }: MemberPosition) => lag === null && (applied ?? 0) > head
  const unconfirmed = new Set(present.filter((member) => isUnconfirmed(member) && !isBeyondLog(member)))
  const laggingOrFailed = present.filter(
    (member) => member.status !== 'alive' || (member.lag !== 0 && !unconfirmed.has(member)),
  )
  const names = shortNames(members)
  const zones = failedZones(members)
  const single = laggingOrFailed.filter(({ zone = '' }) => !zones.has(zone))
  const states = single
    .slice(0, namedMax)
    .map((member) => `${names.get(member.name)} ${stateOf(member, isBeyondLog(member))}`)
  if (single.length > namedMax) states.push(`and ${single.length - namedMax} more`)
  const count = `${present.length - laggingOrFailed.length} of ${present.length} nodes agree.`
  const warnings = [
    ...warningsOf(present, [...unconfirmed], names),
    ...describeDegradedNodes(findDegradedNodes(members)),
  ]
  const sentences = [
    count,
    ...[...zones].map(describeFailedZone),
    ...(states.length > 0 ? [`${states.join(', ')}.`] : []),
    ...warnings,
  ]
  return { summary: sentences.join(' '), laggingOrFailed, hasWarnings: warnings.length > 0 }
}

function describeFailedZone([zone, nodes]: [string, readonly MemberPosition[]]): string {
  const ages = nodes.flatMap(({ silentMs }) => silentMs ?? [])
  const seen = ages.length > 0 ? `, last seen ${agoCell(Math.min(...ages))}` : ''
  return `Zone ${zone} has failed (${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}${seen}).`
}

/** The member responds and is not behind the others, but the datastore may have newer changes. */
function isUnconfirmed({ lag, uptimeMs, freshnessMs }: MemberPosition): boolean {
  return lag === null && (uptimeMs ?? freshnessMs) != null
}

/** Derives the log's latest position from any member whose lag is known. */
function headOf(members: readonly MemberPosition[]): number {
  for (const { applied, lag } of members) if (applied !== null && lag !== null) return applied + lag
  return Number.POSITIVE_INFINITY
}

function warningsOf(
  members: readonly MemberPosition[],
  unconfirmed: readonly MemberPosition[],
  names: ReadonlyMap<string, string>,
): string[] {
  const copyWarnings = members.flatMap(({ name, copy, sponsor }) => [
    ...(sponsor ? [`${names.get(name)} is sponsored by ${names.get(sponsor)}.`] : []),
    ...(sponsor || copy?.resumedMs === undefined
      ? []
      : [`${names.get(name)} is running from its local copy.`]),
    ...(copy?.state === 'failed' ? [`The local copy of ${names.get(name)} has failed: ${copy.reason}.`] : []),
  ])
  if (unconfirmed.length === 0) return copyWarnings
  const ages = unconfirmed.flatMap(({ freshnessMs }) => freshnessMs ?? [])
  const freshness = describeFreshness(ages.length > 0 ? Math.max(...ages) : null)
  return [`There may be newer changes (${freshness}).`, ...copyWarnings]
}

function stateOf({ status, lag, silentMs }: MemberPosition, isBeyondLog: boolean): string {
  if (status === 'failed') return `has failed${silentMs === null ? '' : `, last seen ${agoCell(silentMs)}`}`
  if (status !== 'alive') return 'is stopping'
  if (isBeyondLog) return 'has changes that are missing from the database'
  return lag === null
    ? 'has not reported its change number'
    : `is missing ${lag} change${lag === 1 ? '' : 's'}`
}

/** Like `findNodes`. A person may also type only the beginning of a host. */
export function findNames(members: readonly ListedNode[], text: string): string[] {
  const found = findNodes(members, text)
  const matches =
    found.length > 0 ? found : preferPresentNodes(members.filter(({ name }) => name.startsWith(text)))
  return matches.map(({ name }) => name)
}
