// Consistent hashing: gives each value an address, and moves few values when addresses come or go. The ring
// is equal on all nodes, and in Kong (kong/runloop/balancer/consistent_hashing.lua), so clients keep their
// servers when Troop replaces Kong, or the reverse. hash-ring.test.ts has Kong's results.
import { xxHash } from '../../base/xx-hash.ts'

export interface RingEntry {
  /** The target's name, or its address. */
  readonly host: string
  readonly address: string
  readonly port: number
  readonly weight: number
}

const slotsMin = 1000
/** Points per target if all have the same weight. */
const pointsPerTarget = 160
/**
 * Beyond this share of the slots, points would take long to find a free slot. Kong fails all requests then.
 */
const pointsShareMax = 0.9
/** Share of the slots to fill when the wanted points would exceed `pointsShareMax`. */
const pointsShareFallback = 0.5

export class HashRing<Entry extends RingEntry> {
  /** In the order in which they take slots. */
  readonly #entries: readonly Entry[]
  /** For each slot, the index of the entry that owns the nearest point at or below it. */
  readonly #owners: Uint16Array

  /** @param targets  the number of targets; a target with several addresses has no more points than others */
  constructor(entries: readonly Entry[], targets: number, slots: number) {
    this.#entries = entries.toSorted(compare)
    this.#owners = new Uint16Array(Math.max(slots, slotsMin))
    const isPoint = this.#placePoints(targets)
    const { length } = this.#owners
    let owner = 0
    // Two passes: the first finds the point below slot 0, which is the last point of the ring.
    for (let i = 0; i < 2 * length; i++) {
      const slot = i % length
      if (isPoint[slot]) owner = this.#owners[slot] as number
      else this.#owners[slot] = owner
    }
  }

  /** Returns the first entry at or below the slot of `value` that `isUsable` accepts. */
  find(value: string, isUsable: (entry: Entry) => boolean): Entry | undefined {
    const { length } = this.#owners
    const first = this.#slotOf(value)
    let rejected: number | undefined
    for (let i = 0; i < length; i++) {
      const owner = this.#owners[(first - i + length) % length] as number
      if (owner === rejected) continue
      const entry = this.#entries[owner]
      if (entry && isUsable(entry)) return entry
      rejected = owner
    }
    return undefined
  }

  #placePoints(targets: number): Uint8Array {
    const owners = this.#owners
    const isPoint = new Uint8Array(owners.length)
    const pointsMax = owners.length * pointsShareMax
    const each =
      targets * pointsPerTarget <= pointsMax
        ? pointsPerTarget
        : (owners.length * pointsShareFallback) / targets
    const total = this.#entries.reduce((sum, { weight }) => sum + weight, 0)
    let placed = 0
    for (const [owner, { address, port, weight }] of this.#entries.entries()) {
      // Another order of the factors would round differently from Kong.
      let left = Math.max(1, Math.floor((weight / total) * targets * each))
      for (let i = 1; left > 0 && placed < pointsMax; i++) {
        const slot = this.#slotOf(`${bracketed(address)}::${port} ${i}`)
        if (isPoint[slot]) continue
        isPoint[slot] = 1
        owners[slot] = owner
        left--
        placed++
      }
    }
    return isPoint
  }

  #slotOf(text: string): number {
    return xxHash(text) % this.#owners.length
  }
}

/** Kong compares `address:port` as strings, so 10.0.0.10 comes before 10.0.0.1. */
function compare(a: RingEntry, b: RingEntry): number {
  if (a.host !== b.host) return bracketed(a.host) < bracketed(b.host) ? -1 : 1
  return a.port - b.port || (`${a.address}:` < `${b.address}:` ? -1 : 1)
}

function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}
