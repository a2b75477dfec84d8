// Tracks which keys a consistency check (`troop cluster verify`) has compared. An event for a key invalidates
// its comparison, so that in the end all results are correct at one log position.
import { hash } from 'node:crypto'

export interface Comparison {
  readonly family: string
  /** The hash of the datastore's value; see `valueHash`. */
  readonly hash: string
  /** 1 if the node has the key cached, else 0. */
  readonly onNode: number
  /** The number of workers that have it cached. */
  readonly inWorkers: number
}

/** `term` is the key's summand in `FamilyDigests`. It takes less memory than the hash as a hex string. */
interface StoredComparison extends Omit<Comparison, 'hash'> {
  readonly term: bigint
}

interface Sum {
  total: bigint
  keys: number
}

const sumBits = 256

/**
 * Sums the hashes of the compared keys by family, which is a lookup's key prefix or a projected table's name.
 */
export class FamilyDigests {
  readonly #sums = new Map<string, Sum>()

  add(family: string, term: bigint, sign: 1 | -1): void {
    const sum = this.#sums.get(family) ?? { total: 0n, keys: 0 }
    this.#sums.set(family, sum)
    sum.keys += sign
    sum.total = BigInt.asUintN(sumBits, sum.total + BigInt(sign) * term)
  }

  /**
   * Returns for each family the sum, modulo 2^256, of the SHA-256 of `<hash> <key>` over all compared keys,
   * as 64 hex digits. The order of the keys does not matter, and a key is taken out by subtraction.
   */
  read(): Readonly<Record<string, string>> {
    const used = [...this.#sums].filter(([, { keys }]) => keys > 0)
    return Object.fromEntries(
      used.map(([family, { total }]) => [family, total.toString(16).padStart(64, '0')]),
    )
  }
}

export class ComparisonTracker {
  readonly #digests: FamilyDigests
  /** The keys to compare in the next round. */
  readonly pending = new Set<string>()
  /** The keys of the current batch that no event has touched since it started. */
  readonly #batch = new Set<string>()
  readonly #compared = new Map<string, StoredComparison>()
  #onNode = 0
  #inWorkers = 0

  /** @param digests  shared by trackers whose keys have the same families */
  constructor(digests: FamilyDigests) {
    this.#digests = digests
  }

  takePending(): readonly string[] {
    const keys = [...this.pending]
    this.pending.clear()
    return keys
  }

  /** Starts a batch in place of the previous one. */
  begin(keys: Iterable<string>): void {
    this.#batch.clear()
    for (const key of keys) this.#batch.add(key)
  }

  get batch(): readonly string[] {
    return [...this.#batch]
  }

  /** Takes a key out of the batch. An earlier comparison of it stays valid. */
  skip(key: string): void {
    this.#batch.delete(key)
  }

  /** Handles an event for `key`: the key must be compared again. */
  touch(key: string): void {
    if (!this.#batch.delete(key) && !this.#compared.has(key)) return
    this.#remove(key)
    this.pending.add(key)
  }

  touchAll(prefix: string): void {
    for (const key of [...this.#batch, ...this.#compared.keys()]) if (key.startsWith(prefix)) this.touch(key)
  }

  record(key: string, { hash: value, ...counts }: Comparison): void {
    this.#batch.delete(key)
    this.#remove(key)
    const comparison = { ...counts, term: BigInt(`0x${hash('sha256', `${value} ${key}`)}`) }
    this.#compared.set(key, comparison)
    this.#addToTotals(comparison, 1)
  }

  get totals(): { readonly keys: number; readonly onNode: number; readonly inWorkers: number } {
    return { keys: this.#compared.size, onNode: this.#onNode, inWorkers: this.#inWorkers }
  }

  /** The number of keys that an event touched in every round. */
  get unsettled(): number {
    return [...this.pending].filter((key) => !this.#compared.has(key)).length
  }

  #remove(key: string): void {
    const comparison = this.#compared.get(key)
    if (!comparison) return
    this.#compared.delete(key)
    this.#addToTotals(comparison, -1)
  }

  #addToTotals({ family, term, onNode, inWorkers }: StoredComparison, sign: 1 | -1): void {
    this.#onNode += sign * onNode
    this.#inWorkers += sign * inWorkers
    this.#digests.add(family, term, sign)
  }
}
