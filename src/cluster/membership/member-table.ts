// The newest rumour (gossiped state) about each member, this node included. `life` is a member's generation.

import { mixBits } from '../../base/mix-bits.ts'
import { isFinal, isPresent, type Member, type MemberStatus, type Rumour, supersedes } from './member.ts'

export interface MemberEntry extends Omit<Rumour, 'ageMs'> {
  /** Start of the current status. */
  readonly sinceMs: number
  /** False until a node has reached the member. Before that, only its row in the datastore mentions it. */
  readonly confirmed: boolean
}

export interface MemberChange {
  readonly before: MemberEntry | undefined
  readonly after: MemberEntry
}

export class MemberTable {
  readonly #entries = new Map<string, MemberEntry>()
  /** Sums the hashes of all entries. A sum is independent of their order, and is updated in constant time. */
  #sum: HashHalves = [0, 0]
  /** The hash and both lists are kept until an entry changes, since messages and receipts need them. */
  #hash: string | undefined
  #present: ReadonlySet<string> | undefined
  #members: readonly Member[] | undefined

  get(name: string): MemberEntry | undefined {
    return this.#entries.get(name)
  }

  all(): MapIterator<MemberEntry> {
    return this.#entries.values()
  }

  /**
   * Stores a rumour if it is newer than the entry.
   * @param confirmed  false for a row of the datastore whose node has not been reached
   * @returns undefined if nothing changed
   */
  apply(rumour: Rumour, now: number, confirmed = true): MemberChange | undefined {
    const before = this.#entries.get(rumour.name)
    if (before && !supersedes(rumour, before)) return undefined
    const { ageMs = 0, ...statement } = rumour
    const unproven =
      !confirmed || (before?.life === rumour.life && !before.confirmed && rumour.state === 'suspect')
    const after = { ...statement, confirmed: !unproven, sinceMs: now - ageMs }
    return this.#put(before, after)
  }

  /** Marks an unconfirmed member as alive, even if it is suspected. */
  confirm(name: string, now: number): MemberChange | undefined {
    const before = this.#entries.get(name)
    if (before === undefined || before.confirmed || !isPresent(before.state)) return undefined
    return this.#put(before, { ...before, state: 'alive', confirmed: true, sinceMs: now })
  }

  addAccuser(name: string, by: string): void {
    const entry = this.#entries.get(name)
    if (entry) this.#entries.set(name, { ...entry, by })
  }

  delete(name: string): void {
    this.#replace(this.#entries.get(name), undefined)
    this.#entries.delete(name)
  }

  /**
   * Equal for nodes with the same view. Members that left are ignored, since nodes delete them at different
   * times.
   */
  get hash(): string {
    this.#hash ??= this.#sum.map((half) => (half >>> 0).toString(36)).join('.')
    return this.#hash
  }

  /** The names of the members that are present. */
  get present(): ReadonlySet<string> {
    this.#present ??= new Set(this.all().flatMap(({ name, state }) => (isPresent(state) ? [name] : [])))
    return this.#present
  }

  /** Sorted by name, without pruned members. */
  get members(): readonly Member[] {
    this.#members ??= [...this.all()]
      .filter(({ state }) => state !== 'pruned')
      .map(memberOf)
      .sort((one, other) => (one.name < other.name ? -1 : 1))
    return this.#members
  }

  #put(before: MemberEntry | undefined, after: MemberEntry): MemberChange {
    const isSame = before && before.life === after.life && statusOf(before) === statusOf(after)
    const entry = isSame ? { ...after, sinceMs: before.sinceMs } : after
    this.#replace(before, entry)
    this.#entries.set(after.name, entry)
    return { before, after: entry }
  }

  #replace(before: MemberEntry | undefined, after: MemberEntry | undefined): void {
    const minus = hashEntry(before)
    const plus = hashEntry(after)
    this.#sum = [(this.#sum[0] - minus[0] + plus[0]) | 0, (this.#sum[1] - minus[1] + plus[1]) | 0]
    this.#hash = this.#present = this.#members = undefined
  }
}

/** Returns the public status. */
export function statusOf({ state, confirmed }: Pick<MemberEntry, 'state' | 'confirmed'>): MemberStatus {
  if (state === 'leaving' || state === 'failed' || state === 'left') return state
  if (isFinal(state)) return 'left'
  return confirmed ? 'alive' : 'failed'
}

export function memberOf(entry: MemberEntry): Member {
  const { name, address, life, incarnation, sinceMs } = entry
  return { name, address, status: statusOf(entry), life, incarnation, sinceMs }
}

export function rumourOf(entry: MemberEntry, now: number): Rumour {
  const { name, address, life, incarnation, state, by, sinceMs } = entry
  const statement = { name, address, life, incarnation, state, by }
  return isPresent(state) ? statement : { ...statement, ageMs: Math.max(0, now - sinceMs) }
}

function hashEntry(entry: MemberEntry | undefined): HashHalves {
  if (entry === undefined || !entry.confirmed || statusOf(entry) === 'left') return [0, 0]
  return hashText(`${entry.name} ${entry.life} ${entry.incarnation} ${statusOf(entry)}`)
}

/** Two 32-bit hashes, which makes collisions of different tables negligible. */
type HashHalves = readonly [number, number]

/**
 * FNV-1a with two primes and MurmurHash3's finalizer, without which sums of similar strings would cancel out.
 */
function hashText(text: string): HashHalves {
  let one = 0x811c9dc5
  let two = 0x9e3779b9
  for (let i = 0; i < text.length; i++) {
    one = Math.imul(one ^ text.charCodeAt(i), 0x01000193)
    two = Math.imul(two ^ text.charCodeAt(i), 0x85ebca6b)
  }
  return [mixBits(one), mixBits(two)]
}
