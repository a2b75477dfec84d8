// Formats the member list, and finds changes in it.

import { shortNames } from '../../base/node-name.ts'
import { namedMax } from '../../reports/node-messages.ts'
import type { MemberPosition } from '../../reports/node-reports.ts'
import { failedZones } from '../../reports/zone-messages.ts'
import { agoCell, countCell, durationCell, spanCell } from '../cells.ts'
import type { Paint } from '../printer.ts'
import { type Column, fittingLines, tableLines, unknownCell } from '../table.ts'
import { wrapped } from '../wrap.ts'
import { agreementOf } from './convergence.ts'

const columns: readonly Column<MemberPosition>[] = [
  { title: 'name', cell: ({ name }) => name },
  { title: 'address', cell: ({ address }) => address },
  { title: 'status', cell: ({ status }) => status },
  { title: 'applied', cell: ({ applied }) => countCell(applied), align: 'right' },
  { title: 'lag', cell: ({ lag }) => countCell(lag), align: 'right' },
  { title: 'last seen', cell: ({ silentMs }) => agoCell(silentMs), importance: 4 },
]

const furtherColumns: readonly Column<MemberPosition>[] = [
  { title: 'version', cell: ({ version }) => version ?? unknownCell, importance: 2 },
  { title: 'up', cell: ({ uptimeMs }) => spanCell(uptimeMs), importance: 3 },
  // From the commit of the newest change until the node had it.
  { title: 'delay', cell: ({ propagationMs }) => durationCell(delayOf(propagationMs)), importance: 1 },
]

const copyColumn: Column<MemberPosition> = {
  title: 'copy',
  cell: ({ copy }) => (copy?.resumedMs === undefined ? (copy?.state ?? unknownCell) : 'in use'),
  importance: 3,
}

/** Returns the role and zone columns, each only if the cluster uses it. */
function roleAndZoneColumns(members: readonly MemberPosition[]): Column<MemberPosition>[] {
  const isUsed = {
    role: members.some(({ role = 'traditional' }) => role !== 'traditional'),
    zone: members.some(({ zone }) => zone),
  }
  return (['role', 'zone'] as const)
    .filter((title) => isUsed[title])
    .map((title) => ({ title, cell: (member) => member[title] ?? unknownCell }))
}

/** Scripts for Kong 0.8 read the first three columns. */
export function memberLines(members: readonly MemberPosition[]): string[] {
  return tableLines(members, [...columns, ...roleAndZoneColumns(members)], { heading: false })
}

/** For a terminal: the table, the summary, and what to do about nodes that have failed. */
export function memberReport(
  members: readonly MemberPosition[],
  { paint, width }: { readonly paint: Paint; readonly width: number },
): string[] {
  const names = shortNames(members)
  const { summary, laggingOrFailed, hasWarnings } = agreementOf(members)
  const shown = members.map((member) => ({ ...member, name: names.get(member.name) ?? member.name }))
  const hasCopies = members.some(({ copy }) => copy && copy.state !== 'off')
  const all = [
    ...columns,
    ...roleAndZoneColumns(members),
    ...furtherColumns,
    ...(hasCopies ? [copyColumn] : []),
  ]
  const [heading = '', ...lines] = fittingLines(shown, all, width - 2)
  const failed = laggingOrFailed.filter(({ status }) => status === 'failed')
  const zones = failedZones(members)
  const marker =
    failed.length > 0
      ? paint('red', '×')
      : laggingOrFailed.length > 0 || hasWarnings
        ? paint('yellow', '!')
        : ''
  return [
    `  ${heading}`,
    ...lines.map((line, i) => {
      const { status = '' } = members[i] ?? {}
      if (status === 'left') return `  ${paint('dim', line)}`
      return `${status === 'failed' ? paint('red', '×') : ' '} ${line}`
    }),
    '',
    ...wrapped(summary, width, marker && `${marker} `),
    ...[...zones.keys()].flatMap((zone) => adviceForZone(zone, width)),
    ...failed
      .filter(({ zone = '' }) => !zones.has(zone))
      .slice(0, namedMax)
      .flatMap((member) => adviceFor(member, names.get(member.name) ?? member.name, width)),
    ...(failed.length > 1 || zones.size > 0 ? ['  or remove all   troop cluster force-leave --failed'] : []),
  ]
}

function adviceForZone(zone: string, width: number): string[] {
  return [
    ...wrapped(
      `If ${zone} is still running but disconnected, it serves the last configuration it received.`,
      width,
      '  ',
    ),
    '',
    '  bring it back   restore its link or start its nodes, which then catch up',
  ]
}

function adviceFor({ address, applied, role }: MemberPosition, name: string, width: number): string[] {
  const state = applied === null ? 'an old configuration' : `the configuration of change ${applied}`
  return [
    ...wrapped(`Clients that can still reach ${name} get ${state}.`, width, '  '),
    '',
    ...(role === 'data_plane' ? [`  see why         ssh ${address} troop status`] : []),
    '  start it again  the way it was started, e.g. with systemd or as a container',
    `  or remove it    troop cluster force-leave ${name}`,
  ]
}

function delayOf(propagationMs: MemberPosition['propagationMs']): number | null {
  const delays = Object.values(propagationMs)
  return delays.length > 0 ? Math.min(...delays) : null
}

/** Finds members that changed since the last call. At first, all are new. */
export class MemberDiff {
  #previous: ReadonlyMap<string, MemberPosition> = new Map()

  /**
   * @param wanted  reports only members that enter or leave this state; undefined for all
   * @returns       changed members; `removed` is the status of one that is no longer listed
   */
  of(members: readonly MemberPosition[], wanted: string | undefined): MemberPosition[] {
    const before = this.#previous
    this.#previous = new Map(members.map((member) => [member.name, member]))
    const removed = [...before.values()].filter(({ name }) => !this.#previous.has(name))
    return [...members, ...removed.map((member) => ({ ...member, status: 'gone' }))].filter((member) => {
      const previous = before.get(member.name)
      const hasChanged = previous?.status !== member.status || previous.address !== member.address
      return hasChanged && (wanted === undefined || [previous?.status, member.status].includes(wanted))
    })
  }
}
