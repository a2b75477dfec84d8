// Members, the rumours (gossiped states) about them, and the order in which rumours replace each other.
import type { Position } from '../../base/stamp.ts'
import { sponsoredGeneration } from './registry.ts'

/** The public states. `MemberState` has the internal ones. */
export type MemberStatus = 'alive' | 'leaving' | 'left' | 'failed'

/**
 * In order of precedence. `suspect` is shown as `alive`; `forced` and `pruned` are shown as `left`, and
 * `pruned` members are not listed. Wire format: append only.
 */
export const memberStates = ['alive', 'suspect', 'leaving', 'failed', 'left', 'forced', 'pruned'] as const
export type MemberState = (typeof memberStates)[number]

export interface Rumour {
  readonly name: string
  /** `host:port` at which others reach it. */
  readonly address: string
  /** Position of the registration event, which serves as its generation: a later one replaces the member. */
  readonly life: Position
  /** Raised only by the member itself, to refute a rumour. Starts at 0 in each generation. */
  readonly incarnation: number
  readonly state: MemberState
  /** Origin of the rumour. Independent accusers are counted. */
  readonly by: string
  /** Time in this state. Sent only for failed and left members, which are deleted after `rememberMs`. */
  readonly ageMs?: number
}

export interface Member {
  readonly name: string
  readonly address: string
  readonly status: MemberStatus
  readonly life: Position
  readonly incarnation: number
  /** Start of this status, on the monotonic clock. */
  readonly sinceMs: number
}

export interface PeerAddress {
  readonly name: string
  readonly address: string
  /** The generation of the node's registration; 0 if unknown. */
  readonly life: Position
}

/**
 * The name of a data plane has this in place of an address: `<host>_data-plane_<id>`. So a name alone
 * identifies the role, in rows, events and receipts, and no data plane can take the row of another kind of
 * node.
 */
export const dataPlaneMarker = 'data-plane'

export function isDataPlane(name: string): boolean {
  return name.includes(dataPlaneMarker) && name.split('_').at(-2) === dataPlaneMarker
}

/** True for a node with its own Postgres connection. All such nodes connect to each other. */
export function isInMesh({ name }: { readonly name: string }): boolean {
  return !isDataPlane(name)
}

/** Returns true if only a new generation can follow `state`, whatever the incarnation. */
export function isFinal(state: MemberState): boolean {
  return state === 'forced' || state === 'pruned'
}

export function isPresent(state: MemberState): boolean {
  return state === 'alive' || state === 'suspect' || state === 'leaving'
}

/**
 * Returns true if `incoming` replaces `known`: compares generation, then final states, then incarnation, then
 * state.
 */
export function supersedes(
  incoming: Pick<Rumour, 'life' | 'incarnation' | 'state'>,
  known: Pick<Rumour, 'life' | 'incarnation' | 'state'>,
): boolean {
  if (incoming.life !== known.life) return incoming.life > known.life
  if (isFinal(incoming.state) || isFinal(known.state)) return rank(incoming.state) > rank(known.state)
  if (incoming.incarnation !== known.incarnation) return incoming.incarnation > known.incarnation
  return rank(incoming.state) > rank(known.state)
}

function rank(state: MemberState): number {
  return memberStates.indexOf(state)
}

/**
 * A node's index among the running members of the mesh. Nodes stagger work by it, without exchanging
 * messages.
 */
export interface MemberRank {
  /** Counts the running members, including this node. */
  readonly members: number
  /** The member whose name sorts first has rank 0. */
  readonly rank: number
}

/** @param members  sorted by name */
export function memberRankOf(self: string, members: readonly Pick<Member, 'name' | 'status'>[]): MemberRank {
  const names = members
    .filter(isInMesh)
    .flatMap(({ name, status }) => (status === 'left' || status === 'failed' ? [] : name))
  return { members: names.length, rank: Math.max(0, names.indexOf(self)) }
}

/**
 * Returns the alive members, the oldest registration first. Sponsored data planes follow in order of arrival.
 */
export function aliveByAge(members: readonly Member[]): Member[] {
  const order = ({ life }: Member) => (life === sponsoredGeneration ? Number.MAX_SAFE_INTEGER : life)
  return members
    .filter(({ status }) => status === 'alive')
    .sort((a, b) => order(a) - order(b) || a.sinceMs - b.sinceMs)
}
