// The members that share the permits, and how keys are spread over them: by rendezvous hashing (Thaler and
// Ravishankar, 1998). All versions must compute the same owners and ids.
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'

export class View {
  readonly self: string
  /** Sorted, with `self`. */
  readonly members: readonly string[]
  /** Equal on two nodes if they know the same members. */
  readonly id: string
  readonly #seeds: readonly number[]

  constructor(self: string, members: readonly string[]) {
    this.self = self
    this.members = [...new Set([self, ...members])].sort()
    this.id = hash('sha256', JSON.stringify(this.members), 'base64url')
    this.#seeds = this.members.map((name) => crc32(name))
  }

  ownerOf(key: string): string {
    return this.members[this.#ownerIndex(key)] as string
  }

  /**
   * Returns a member's part of `total`. The parts add up to it: the remainder goes to the members from the
   * key's owner on.
   */
  shareOf(member: string, key: string, total: number): number {
    const count = this.members.length
    const distance = (this.members.indexOf(member) - this.#ownerIndex(key) + count) % count
    return Math.floor(total / count) + Number(distance < total % count)
  }

  #ownerIndex(key: string): number {
    const keySeed = crc32(key)
    const scores = this.#seeds.map((seed) => mix(seed ^ keySeed))
    return scores.indexOf(Math.max(...scores))
  }
}

/**
 * The finalizer of MurmurHash3. CRC-32 alone is linear, and would give some members far more keys than
 * others.
 */
function mix(value: number): number {
  const once = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return twice ^ (twice >>> 16)
}
