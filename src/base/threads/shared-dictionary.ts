// Values by key with atomic changes, in memory that the threads of a node share. Records are appended, and
// chained by the hash of their key. When the memory is full, the living records move to its start. If that
// frees too little, the group that is furthest above its size loses its oldest ones.
import { crc32 } from 'node:zlib'
import type { Clock } from '../clock.ts'
import { planEviction } from './eviction-plan.ts'

/** Keys and values have one character per byte. The part of a key before `\0` names its group. */
export interface DictionaryEntry {
  readonly value: string
  /** On the monotonic clock; `Infinity` for an entry that stays. */
  readonly expiresAt: number
}

export interface DictionaryOptions {
  /** By group, the bytes that other groups cannot evict. The default for a group is 0. */
  readonly sizes?: ReadonlyMap<string, number>
  /** Called in the thread whose write has evicted living entries. It must not use the dictionary. */
  readonly onEvicted?: (group: string, entries: number) => void
}

type Change = (entry?: DictionaryEntry) => DictionaryEntry | undefined

/** There is one bucket for this many bytes of records. */
const bytesPerBucket = 512
/** Words of 32 bits. A bucket has the offset of its newest record, or 0. */
const word = { lock: 0, turns: 1, losses: 2, end: 3, firstBucket: 4 } as const
/** Offsets in a record. The key and the value follow. */
const field = { next: 0, keyBytes: 4, valueBytes: 8, expiresAt: 12, key: 20 } as const

/**
 * A thread that was stopped while it held the lock never releases it. A change takes milliseconds at most.
 */
const abandonedAfterMs = 5000

/** The search for room reads all records, so a safe write that has found none is not repeated sooner. */
const refusalMs = 1000

/** All groups share this memory beyond their sizes. It is a little more than Kong's `kong` dictionary. */
export const spareDictionaryBytes = 8 * 2 ** 20

/**
 * The system provides the memory as it is used.
 * @param bytes  must exceed the sum of `DictionaryOptions.sizes`
 */
export function sharedDictionaryBuffer(bytes = spareDictionaryBytes): SharedArrayBuffer {
  return new SharedArrayBuffer(
    word.firstBucket * 4 + Math.ceil(bytes / bytesPerBucket) * (4 + bytesPerBucket),
  )
}

export class SharedDictionary {
  readonly #words: Int32Array
  readonly #bytes: Buffer
  readonly #clock: Clock
  readonly #options: DictionaryOptions
  readonly #bucketCount: number
  readonly #recordsAt: number
  /** The living records take at most this after a compaction, so that the next one is far. */
  readonly #keptBytesMax: number
  /** The last group whose safe write this thread has refused. */
  #refusal: { readonly group: string; readonly untilMs: number } | undefined
  /** A single record may take an eighth of the spare memory. */
  readonly entryBytesMax: number

  constructor(buffer: SharedArrayBuffer, clock: Clock, options: DictionaryOptions = {}) {
    this.#options = options
    this.#bucketCount = (buffer.byteLength - word.firstBucket * 4) / (4 + bytesPerBucket)
    this.#recordsAt = (word.firstBucket + this.#bucketCount) * 4
    this.#words = new Int32Array(buffer, 0, this.#recordsAt / 4)
    this.#bytes = Buffer.from(buffer)
    this.#clock = clock
    const recordBytes = buffer.byteLength - this.#recordsAt
    const spareBytes = [...(options.sizes?.values() ?? [])].reduce((left, size) => left - size, recordBytes)
    this.#keptBytesMax = recordBytes - spareBytes / 4
    this.entryBytesMax = Math.floor(spareBytes / 8) - field.key
  }

  /** Changes whenever living entries have had to give way. */
  get losses(): number {
    return Atomics.load(this.#words, word.losses)
  }

  get(key: string): DictionaryEntry | undefined {
    return this.update(key, (entry) => entry)
  }

  /**
   * Replaces an entry by the result of `change`, with no other thread in between. Undefined deletes it.
   * @param change  its result must fit `entryBytesMax` together with the key
   */
  update(key: string, change: Change): DictionaryEntry | undefined {
    return this.#update(key, change, false) as DictionaryEntry | undefined
  }

  /**
   * Like `update`, but evicts entries only to give a group its own size.
   * @returns false if there is no room, and the entry is unchanged
   */
  updateSafely(key: string, change: Change): boolean {
    return this.#update(key, change, true) !== 'full'
  }

  #update(key: string, change: Change, isSafe: boolean): DictionaryEntry | undefined | 'full' {
    return this.#locked(() => {
      const at = this.#find(key)
      const before = at !== 0 && this.#isAlive(at) ? this.#entryAt(at) : undefined
      const after = change(before)
      if (after === before) return after
      if (!after) this.#refusal = undefined
      else if (!this.#makeRoom(key, field.key + key.length + after.value.length, isSafe)) return 'full'
      this.#unlink(key)
      if (after) this.#append(key, after)
      return after
    })
  }

  /** The keys of the living entries, the oldest first. */
  keys(): string[] {
    return this.#locked(() => this.#living().map((at) => this.#keyAt(at)))
  }

  #locked<T>(act: () => T): T {
    const words = this.#words
    while (Atomics.compareExchange(words, word.lock, 0, 1) !== 0) {
      const turns = Atomics.load(words, word.turns)
      const isLate = Atomics.wait(words, word.lock, 1, abandonedAfterMs) === 'timed-out'
      // Only one of the waiting threads takes the lock over. The records can be half written, so they go.
      if (isLate && Atomics.compareExchange(words, word.turns, turns, turns + 1) === turns) {
        words.fill(0, word.end)
        Atomics.add(words, word.losses, 1)
        break
      }
    }
    try {
      return act()
    } finally {
      Atomics.add(words, word.turns, 1)
      Atomics.store(words, word.lock, 0)
      Atomics.notify(words, word.lock, 1)
    }
  }

  #find(key: string): number {
    let at = this.#bytes.readInt32LE(this.#bucketAt(key))
    while (at !== 0 && this.#keyAt(at) !== key) at = this.#read(at, 'next')
    return at
  }

  #unlink(key: string): void {
    const at = this.#find(key)
    if (at === 0) return
    // The link is the first field of a record, so a bucket and a record are followed alike.
    let link = this.#bucketAt(key)
    while (this.#read(link, 'next') !== at) link = this.#read(link, 'next')
    this.#bytes.writeInt32LE(this.#read(at, 'next'), link)
    this.#bytes.writeDoubleLE(Number.NEGATIVE_INFINITY, at + field.expiresAt)
  }

  #append(key: string, { value, expiresAt }: DictionaryEntry): void {
    const bytes = this.#bytes
    const at = this.#end
    bytes.writeInt32LE(key.length, at + field.keyBytes)
    bytes.writeInt32LE(value.length, at + field.valueBytes)
    bytes.writeDoubleLE(expiresAt, at + field.expiresAt)
    bytes.write(key + value, at + field.key, 'latin1')
    this.#link(at)
  }

  /** Makes the record at the end a part of the dictionary. */
  #link(at: number): void {
    const bucket = this.#bucketAt(this.#keyAt(at))
    this.#bytes.writeInt32LE(this.#bytes.readInt32LE(bucket), at + field.next)
    this.#bytes.writeInt32LE(at, bucket)
    this.#words[word.end] = at + this.#sizeAt(at)
  }

  /** Returns false if a safe write must fail. */
  #makeRoom(key: string, bytes: number, isSafe: boolean): boolean {
    if (this.#end + bytes <= this.#bytes.length) return true
    const group = groupOf(key)
    const nowMs = this.#clock.monotonic()
    if (isSafe && this.#refusal?.group === group && nowMs < this.#refusal.untilMs) return false
    const living = this.#living()
    const neededBytes = living.reduce((sum, at) => sum + this.#sizeAt(at), -this.#keptBytesMax)
    const excessBytes = neededBytes > 0 ? this.#excessOf(living) : new Map<string, number>()
    if (isSafe && neededBytes > 0 && (excessBytes.get(group) ?? 0) + bytes > 0) {
      this.#refusal = { group, untilMs: nowMs + refusalMs }
      return false
    }
    this.#compact(neededBytes > 0 ? this.#evict(living, planEviction(excessBytes, neededBytes)) : living)
    return true
  }

  #excessOf(living: readonly number[]): Map<string, number> {
    const excessBytes = new Map([...(this.#options.sizes ?? [])].map(([group, size]) => [group, -size]))
    for (const at of living) {
      const group = this.#groupAt(at)
      excessBytes.set(group, (excessBytes.get(group) ?? 0) + this.#sizeAt(at))
    }
    return excessBytes
  }

  /** Returns the records that stay. */
  #evict(living: readonly number[], dueBytes: Map<string, number>): number[] {
    const evicted = new Map<string, number>()
    const kept = living.filter((at) => {
      const group = this.#groupAt(at)
      const due = dueBytes.get(group) ?? 0
      if (due <= 0) return true
      dueBytes.set(group, due - this.#sizeAt(at))
      evicted.set(group, (evicted.get(group) ?? 0) + 1)
      return false
    })
    Atomics.add(this.#words, word.losses, 1)
    for (const [group, entries] of evicted) this.#options.onEvicted?.(group, entries)
    return kept
  }

  #compact(kept: readonly number[]): void {
    this.#words.fill(0, word.end)
    for (const at of kept) {
      this.#bytes.copyWithin(this.#end, at, at + this.#sizeAt(at))
      this.#link(this.#end)
    }
  }

  #living(): number[] {
    const living: number[] = []
    for (let at = this.#recordsAt; at < this.#end; at += this.#sizeAt(at))
      if (this.#isAlive(at)) living.push(at)
    return living
  }

  get #end(): number {
    return this.#words[word.end] || this.#recordsAt
  }

  #isAlive(at: number): boolean {
    return this.#bytes.readDoubleLE(at + field.expiresAt) > this.#clock.monotonic()
  }

  #entryAt(at: number): DictionaryEntry {
    const valueAt = at + field.key + this.#read(at, 'keyBytes')
    return {
      value: this.#bytes.toString('latin1', valueAt, at + this.#sizeAt(at)),
      expiresAt: this.#bytes.readDoubleLE(at + field.expiresAt),
    }
  }

  #keyAt(at: number): string {
    return this.#bytes.toString('latin1', at + field.key, at + field.key + this.#read(at, 'keyBytes'))
  }

  #sizeAt(at: number): number {
    return field.key + this.#read(at, 'keyBytes') + this.#read(at, 'valueBytes')
  }

  #groupAt(at: number): string {
    return groupOf(this.#keyAt(at))
  }

  #bucketAt(key: string): number {
    return (word.firstBucket + (crc32(key) % this.#bucketCount)) * 4
  }

  #read(at: number, name: keyof typeof field): number {
    return this.#bytes.readInt32LE(at + field[name])
  }
}

function groupOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf('\0')))
}
