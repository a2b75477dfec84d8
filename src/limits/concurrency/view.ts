// The members that share the permits of limit-conn, and how keys are spread over them: by rendezvous hashing
// (Thaler and Ravishankar, 1998). All versions must compute the same owners and ids.
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { mixBits } from '../../base/mix-bits.ts'

export class View {
  readonly self: string
  /** Sorted, with `self`. */
  readonly members: readonly string[]
  /** Equal on two nodes if they have the same members. */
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
    // CRC-32 alone is linear, and would give some members far more keys than others.
    const scores = this.#seeds.map((seed) => mixBits(seed ^ keySeed))
    return scores.indexOf(Math.max(...scores))
  }
}
