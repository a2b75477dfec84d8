// A set of keys in memory that threads share: one thread writes, the others read. It stores 64-bit hashes, so
// a key that was never added is found by about one lookup in 2^60.
import { type Hash, sipHash } from '../base/threads/sip-hash.ts'

const headerInts = 4
const slotInts = 2
const slotsMin = 1024

/** A fuller set is copied to new memory. At 8 bytes per slot, a key takes 9 to 15 bytes. */
const loadMax = 0.78
/** The part of the new memory that is in use after the copy, or a little more. */
const loadAfterCopy = 0.58
/**
 * Each `add` copies this many slots: that never blocks the thread, and ends before the old memory is full.
 */
const slotsPerAdd = 16

const empty = 0
const tombstone = 1
/** The high half of every hash has this bit, which keeps it apart from the two marker values above. */
const hashBit = 2

/**
 * Open addressing with linear probing. Keys never move, and a removed key leaves a tombstone, so concurrent
 * readers miss no key. A set that is too full is copied to new memory. The old memory then stays as it is.
 */
export class KeySet {
  #slots: Slots
  /** The copy under way. Changes of the slots below `copied` are made in both memories. */
  #next: { readonly slots: Slots; copied: number } | undefined
  readonly #hash: Hash = { low: 0, high: 0 }

  private constructor(slots: Slots) {
    this.#slots = slots
  }

  /** @param secret  128 random bits, which keep clients from choosing keys that collide */
  static create(secret: Int32Array): KeySet {
    return new KeySet(new Slots(bufferFor(slotsMin, secret)))
  }

  /** Opens the set of another thread for reading. */
  static open(buffer: SharedArrayBuffer): KeySet {
    return new KeySet(new Slots(buffer))
  }

  /** Changes when the set is copied. */
  get buffer(): SharedArrayBuffer {
    return this.#slots.buffer
  }

  /** Counts a key as often as it was added. */
  get size(): number {
    return this.#slots.size
  }

  has(key: string): boolean {
    this.#setHash(key)
    return this.#slots.find(this.#hash) >= 0
  }

  /** A key that is added twice must be removed twice. Only this method changes `buffer`. */
  add(key: string): void {
    this.#setHash(key)
    const slot = this.#slots.put(this.#hash)
    if (this.#next && slot < this.#next.copied) this.#next.slots.put(this.#hash)
    this.#copySome()
  }

  /** Returns false if the set did not have the key. */
  remove(key: string): boolean {
    this.#setHash(key)
    const slot = this.#slots.find(this.#hash)
    if (slot < 0) return false
    this.#slots.remove(slot)
    if (this.#next && slot < this.#next.copied) this.#next.slots.remove(this.#next.slots.find(this.#hash))
    return true
  }

  #setHash(key: string): void {
    sipHash(this.#slots.memory, key, this.#hash)
    this.#hash.high |= hashBit
  }

  #copySome(): void {
    const { memory, count, size, used } = this.#slots
    if (!this.#next) {
      if (used < count * loadMax) return
      // After many removals, more keys can arrive during the copy than the set has now.
      const sizeAfterCopy = size + count / slotsPerAdd
      const capacity = Math.ceil(Math.max(slotsMin, (size + 1) / loadAfterCopy, sizeAfterCopy / loadMax))
      this.#next = { slots: new Slots(bufferFor(capacity, memory)), copied: 0 }
    }
    const { slots, copied } = this.#next
    const end = Math.min(count, copied + slotsPerAdd)
    this.#slots.copy(copied, end, slots)
    this.#next.copied = end
    if (end < count) return
    this.#slots = slots
    this.#next = undefined
  }
}

class Slots {
  readonly memory: Int32Array
  readonly count: number
  /** Slots with a hash. Only the writing thread maintains `size` and `used`. */
  size = 0
  /** Slots with a hash or a tombstone. */
  used = 0

  constructor(buffer: SharedArrayBuffer) {
    this.memory = new Int32Array(buffer)
    this.count = (this.memory.length - headerInts) / slotInts
  }

  get buffer(): SharedArrayBuffer {
    return this.memory.buffer as SharedArrayBuffer
  }

  /** Returns the slot of the hash, or -1. */
  find({ low, high }: Hash): number {
    for (let slot = this.#home(low); ; slot = this.#after(slot)) {
      const at = headerInts + slot * slotInts
      const found = Atomics.load(this.memory, at + 1)
      if (found === empty) return -1
      if (found === high && Atomics.load(this.memory, at) === low) return slot
    }
  }

  /** Returns the slot that it took. */
  put({ low, high }: Hash): number {
    let slot = this.#home(low)
    while (this.#isTaken(slot)) slot = this.#after(slot)
    const at = headerInts + slot * slotInts
    if (this.memory[at + 1] === empty) this.used++
    this.size++
    // A reader that sees the high half must see the low half, too.
    Atomics.store(this.memory, at, low)
    Atomics.store(this.memory, at + 1, high)
    return slot
  }

  remove(slot: number): void {
    Atomics.store(this.memory, headerInts + slot * slotInts + 1, tombstone)
    this.size--
  }

  copy(begin: number, end: number, target: Slots): void {
    const hash = { low: 0, high: 0 }
    for (let slot = begin; slot < end; slot++) {
      if (!this.#isTaken(slot)) continue
      const at = headerInts + slot * slotInts
      hash.low = this.memory[at] as number
      hash.high = this.memory[at + 1] as number
      target.put(hash)
    }
  }

  #isTaken(slot: number): boolean {
    const high = this.memory[headerInts + slot * slotInts + 1]
    return high !== empty && high !== tombstone
  }

  #home(low: number): number {
    return Math.floor(((low >>> 0) / 2 ** 32) * this.count)
  }

  #after(slot: number): number {
    return slot + 1 === this.count ? 0 : slot + 1
  }
}

/** The buffer starts with the secret, so that all threads compute the same hashes. */
function bufferFor(slots: number, secret: Int32Array): SharedArrayBuffer {
  const ints = headerInts + slots * slotInts
  const buffer = new SharedArrayBuffer(ints * Int32Array.BYTES_PER_ELEMENT)
  new Int32Array(buffer).set(secret.subarray(0, headerInts))
  return buffer
}
