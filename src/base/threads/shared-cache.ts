// A key-value cache in memory that threads share. There are no locks. The memory is a ring buffer in which
// each value overwrites the oldest ones, and a reader checks afterwards that its bytes were not overwritten.
// A checksum detects damage by a writer that was so slow that the ring wrapped around during its write.

import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { discardPages } from '../os/allocator.ts'

/** SHA-256 in hex. */
export type CacheKey = string

/** Each slot holds the offset of one value. Keys that share a slot replace each other. */
const slotCount = 2 ** 16

/**
 * The number of version words. A value can depend on names, and each name hashes to one word. The upper half
 * of a word is a version. The lower half is a Bloom filter of the names for which that version was read. So
 * invalidating a name that no value depends on rarely invalidates the other names in its word.
 */
const versionCount = 2 ** 16

/** Indexes into the array of 64-bit words: the header, then the versions, then the slots. */
const word = {
  /** The total number of bytes reserved so far. */
  end: 0,
  /** The value of `end` at the last `clear`. */
  cleared: 1,
  /** The number of calls to `clear` and `delete`. */
  purges: 2,
  epoch: 3,
  firstVersion: 4,
  firstSlot: 4 + versionCount,
} as const

const keyBytes = 32
/** Key, length and checksum of the value. */
const headBytes = keyBytes + 8

/** A single value may take this fraction of the memory. */
const valueFractionMax = 1 / 16

/** The system provides the memory as it is used. */
export function sharedCacheBuffer(bytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer((word.firstSlot + slotCount) * 8 + bytes)
}

export class SharedCache {
  readonly #words: BigInt64Array
  readonly #bytes: Uint8Array
  readonly bytesMax: number
  /** The value of `end` at the last `releaseMemory`. */
  #releasedAt = 0n

  /** @param buffer  from `sharedCacheBuffer` */
  constructor(buffer: SharedArrayBuffer) {
    this.#words = new BigInt64Array(buffer, 0, word.firstSlot + slotCount)
    this.#bytes = new Uint8Array(buffer, this.#words.byteLength)
    this.bytesMax = Math.floor(this.#bytes.length * valueFractionMax) - headBytes
  }

  static keyOf(text: string): CacheKey {
    return createHash('sha256').update(text).digest('hex')
  }

  /**
   * Increases with every purge. Read it before computing a value and pass it to `set`, which then drops a
   * value that predates a purge.
   */
  get purges(): bigint {
    return Atomics.load(this.#words, word.purges)
  }

  /** Identifies a name on all nodes, for `outdateHash`. */
  static hashOf(name: string): number {
    return crc32(name)
  }

  /** `advanceEpoch` invalidates all values that have recorded the epoch. */
  get epoch(): number {
    return Number(Atomics.load(this.#words, word.epoch))
  }

  advanceEpoch(): void {
    Atomics.add(this.#words, word.epoch, 1n)
  }

  /**
   * Returns a number that changes with each later `outdate` of the name. Values that depend on the name
   * record it.
   */
  versionOf(name: string): number {
    const hash = SharedCache.hashOf(name)
    const [index, bits] = [versionWordOf(hash), filterBitsOf(hash)]
    const stored = Atomics.load(this.#words, index)
    return Number(((stored & bits) === bits ? stored : Atomics.or(this.#words, index, bits)) >> 32n)
  }

  outdate(name: string): void {
    this.outdateHash(SharedCache.hashOf(name))
  }

  outdateHash(hash: number): void {
    const [index, bits] = [versionWordOf(hash), filterBitsOf(hash)]
    for (let stored = Atomics.load(this.#words, index); (stored & bits) === bits; ) {
      const found = Atomics.compareExchange(this.#words, index, stored, ((stored >> 32n) + 1n) << 32n)
      if (found === stored) return
      stored = found
    }
  }

  get(key: CacheKey): Buffer | undefined {
    const at = this.#offsetOf(key)
    if (at === undefined) return undefined
    const start = at % this.#bytes.length
    const head = Buffer.from(this.#bytes.subarray(start, start + headBytes))
    if (!this.#isIntact(at) || head.toString('hex', 0, keyBytes) !== key) return undefined
    const length = head.readUInt32LE(keyBytes)
    const value = Buffer.from(this.#bytes.subarray(start + headBytes, start + headBytes + length))
    return this.#isIntact(at) && crc32(value) === head.readUInt32LE(keyBytes + 4) ? value : undefined
  }

  /**
   * Ignores values above `bytesMax`.
   * @param purges  as it was before the work for this value began: after a purge, the value is not stored
   */
  set(key: CacheKey, value: readonly Uint8Array[], purges: bigint): void {
    const length = value.reduce((sum, { length }) => sum + length, 0)
    if (length > this.bytesMax) return
    const at = this.#reserve(headBytes + length)
    let next = at % this.#bytes.length
    const head = Buffer.alloc(headBytes)
    head.write(key, 'hex')
    head.writeUInt32LE(length, keyBytes)
    const checksum = value.reduce((sum, part) => crc32(part, sum), 0)
    head.writeUInt32LE(checksum, keyBytes + 4)
    for (const part of [head, ...value]) {
      this.#bytes.set(part, next)
      next += part.length
    }
    const slot = slotOf(key)
    Atomics.store(this.#words, slot, BigInt(at + 1))
    // Checked last, so that a concurrent purge either removes the value or is detected here.
    if (this.purges !== purges) Atomics.compareExchange(this.#words, slot, BigInt(at + 1), 0n)
  }

  /** Returns false if there is no such value. */
  delete(key: CacheKey): boolean {
    Atomics.add(this.#words, word.purges, 1n)
    const found = this.get(key) !== undefined
    if (found) Atomics.store(this.#words, slotOf(key), 0n)
    return found
  }

  clear(): void {
    Atomics.add(this.#words, word.purges, 1n)
    Atomics.store(this.#words, word.cleared, Atomics.load(this.#words, word.end))
  }

  /** Clears the cache, and returns its pages to the system. A value that is written meanwhile is lost. */
  releaseMemory(): void {
    const end = Atomics.load(this.#words, word.end)
    if (end === this.#releasedAt) return
    this.#releasedAt = end
    this.clear()
    discardPages(this.#bytes)
  }

  #offsetOf(key: CacheKey): number | undefined {
    const at = Number(Atomics.load(this.#words, slotOf(key))) - 1
    return at >= 0 && this.#isIntact(at) ? at : undefined
  }

  /**
   * False once the value at this offset may have been overwritten. The atomic add keeps earlier reads from
   * being reordered after the check.
   */
  #isIntact(at: number): boolean {
    const end = Number(Atomics.add(this.#words, word.end, 0n))
    return end <= at + this.#bytes.length && at >= Number(Atomics.load(this.#words, word.cleared))
  }

  /** A value never wraps around, so leftover space at the end of the ring stays unused. */
  #reserve(bytes: number): number {
    for (;;) {
      const at = Number(Atomics.add(this.#words, word.end, BigInt(bytes)))
      if ((at % this.#bytes.length) + bytes <= this.#bytes.length) return at
    }
  }
}

function versionWordOf(hash: number): number {
  return word.firstVersion + (hash % versionCount)
}

/** Chooses three of 32 bits, by the part of the hash that has not chosen the word. */
function filterBitsOf(hash: number): bigint {
  return BigInt(((1 << (hash >>> 16)) | (1 << (hash >>> 21)) | (1 << (hash >>> 26))) >>> 0)
}

function slotOf(key: CacheKey): number {
  return word.firstSlot + (Number.parseInt(key.slice(0, 8), 16) % slotCount)
}
