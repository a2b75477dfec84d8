// Names of members with pending rumours. The rumour itself is read from the member table when it is sent, so
// it is never stale and the queue holds one entry per member.
import type { Profile } from './profile.ts'

type GossipProfile = Pick<Profile, 'rumourRepeats' | 'rumoursPerMessageMax'>

export class GossipQueue {
  readonly #profile: GossipProfile
  /** Counts how often the rumour about each member was sent. The oldest rumour comes first. */
  readonly #sendCounts = new Map<string, number>()

  constructor(profile: GossipProfile) {
    this.#profile = profile
  }

  /** Restarts the count if an older rumour about `name` is still queued. */
  enqueue(name: string): void {
    this.#sendCounts.delete(name)
    this.#sendCounts.set(name, 0)
  }

  delete(name: string): void {
    this.#sendCounts.delete(name)
  }

  /**
   * Returns the names for the next message: least often sent first, then newest first.
   * @param members  cluster size n
   */
  dequeue(members: number): string[] {
    if (this.#sendCounts.size === 0) return []
    const sendsMax = Math.ceil(this.#profile.rumourRepeats * Math.log2(members + 1))
    const chosen = [...this.#sendCounts]
      .reverse()
      .sort(([, count], [, other]) => count - other)
      .slice(0, this.#profile.rumoursPerMessageMax)
    for (const [name, count] of chosen) {
      if (count + 1 >= sendsMax) this.#sendCounts.delete(name)
      else this.#sendCounts.set(name, count + 1)
    }
    return chosen.map(([name]) => name)
  }
}
