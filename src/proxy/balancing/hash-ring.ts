// Consistent hashing: gives each value an address, and moves few values when addresses come or go. The ring
// is equal on all nodes, and in Kong (kong/runloop/balancer/consistent_hashing.lua), so clients keep their
// servers when one replaces the other. hash-ring.test.ts has Kong's answers.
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
const pointsEach = 160
/**
 * Beyond this share of the slots, points would take long to find a free one. Kong fails all requests then.
 */
const pointsShareMax = 0.9
/** Share of the slots to fill when the wanted points would exceed `pointsShareMax`. */
const pointsShareUsual = 0.5

export class HashRing<Entry extends RingEntry> {
  /** In the order in which they take slots. */
  readonly #entries: readonly Entry[]
  /** By slot: the entry whose point is the next lower one. */
  readonly #owners: Uint16Array

  /** @param targets  their number; one with several addresses has no more points than others */
  constructor(entries: readonly Entry[], targets: number, slots: number) {
    this.#entries = entries.toSorted(compare)
    this.#owners = new Uint16Array(Math.max(slots, slotsMin))
    const isPoint = this.#placePoints(targets)
    const { length } = this.#owners
    let owner = 0
    // The first turn finds the point below slot 0, which is the last one.
    for (let i = 0; i < 2 * length; i++) {
      const slot = i % length
      if (isPoint[slot]) owner = this.#owners[slot] as number
      else this.#owners[slot] = owner
    }
  }

  /** Returns the first entry at or below the place of `value` that `isUsable` accepts. */
  find(value: string, isUsable: (entry: Entry) => boolean): Entry | undefined {
    const { length } = this.#owners
    const first = this.#slotOf(value)
    let refused: number | undefined
    for (let i = 0; i < length; i++) {
      const owner = this.#owners[(first - i + length) % length] as number
      if (owner === refused) continue
      const entry = this.#entries[owner]
      if (entry && isUsable(entry)) return entry
      refused = owner
    }
    return undefined
  }

  #placePoints(targets: number): Uint8Array {
    const owners = this.#owners
    const isPoint = new Uint8Array(owners.length)
    const pointsMax = owners.length * pointsShareMax
    const each = targets * pointsEach <= pointsMax ? pointsEach : (owners.length * pointsShareUsual) / targets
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

/** Kong compares `address:port` as texts, so 10.0.0.10 comes before 10.0.0.1. */
function compare(a: RingEntry, b: RingEntry): number {
  if (a.host !== b.host) return bracketed(a.host) < bracketed(b.host) ? -1 : 1
  return a.port - b.port || (`${a.address}:` < `${b.address}:` ? -1 : 1)
}

function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host
}
