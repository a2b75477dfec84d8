// Whether all nodes serve the newest configuration, in one sentence.
import type { MemberPosition } from '../../reports/node-reports.ts'
import { agoCell } from '../cells.ts'

export interface Agreement {
  readonly sentence: string
  /** Nodes that have failed or lack changes. */
  readonly others: readonly MemberPosition[]
}

export function agreementOf(members: readonly MemberPosition[]): Agreement {
  const present = members.filter(({ status }) => status !== 'left')
  const others = present.filter(({ status, lag }) => status !== 'alive' || lag !== 0)
  const names = shortNames(members)
  const states = others.map((member) => `${names.get(member.name)} ${stateOf(member)}`)
  const count = `${present.length - others.length} of ${present.length} nodes agree.`
  return { sentence: states.length > 0 ? `${count} ${states.join(', ')}.` : count, others }
}

function stateOf({ status, lag, silentMs }: MemberPosition): string {
  if (status === 'failed') return `has failed${silentMs === null ? '' : `, last seen ${agoCell(silentMs)}`}`
  if (status !== 'alive') return 'is stopping'
  return lag === null ? 'does not tell its position' : `lacks ${lag} change${lag === 1 ? '' : 's'}`
}

/** Cuts names, `<host>_<address>_<id>`, to what tells the nodes apart. */
export function shortNames(members: readonly MemberPosition[]): ReadonlyMap<string, string> {
  const names = members.map(({ name }) => name)
  const cut = (name: string, parts: number) => name.split('_').slice(0, parts).join('_')
  return new Map(
    names.map((name) => {
      const isUnique = (parts: number) =>
        names.filter((other) => cut(other, parts) === cut(name, parts)).length === 1
      return [name, cut(name, [1, 2].find(isUnique) ?? Number.POSITIVE_INFINITY)]
    }),
  )
}

/** Returns the name that is `text` or alone begins with it. */
export function findName(members: readonly MemberPosition[], text: string): string | undefined {
  const names = members.map(({ name }) => name).filter((name) => name.startsWith(text))
  return names.find((name) => name === text) ?? (names.length === 1 ? names[0] : undefined)
}
