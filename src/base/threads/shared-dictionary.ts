// A key-value store with atomic updates, in memory that the threads of a node share. Records are appended,
// and chained by the hash of their key. When the memory is full, the live records are moved to its start. If
// that frees too little, the oldest records are evicted from the group that is furthest above its allotted
// size.
import { crc32 } from 'node:zlib'
import type { Clock } from '../clock.ts'
import { planEviction } from './eviction-plan.ts'

/** Keys and values have one character per byte. The part of a key before `\0` is its group name. */
export interface DictionaryEntry {
  readonly value: string
  /** On the monotonic clock; `Infinity` for an entry that never expires. */
  readonly expiresAt: number
}

export interface DictionaryOptions {
  /** By group, the bytes that other groups cannot evict. The default for a group is 0. */
  readonly sizes?: ReadonlyMap<string, number>
  /** Called in the thread whose write has evicted live entries. It must not use the dictionary. */
  readonly onEvicted?: (group: string, entries: number) => void
}

type Change = (entry?: DictionaryEntry) => DictionaryEntry | undefined

/** There is one bucket for this many bytes of records. */
const bytesPerBucket = 512
/**
 * Indexes of the 32-bit header words. `progress` increases whenever a lock holder makes progress. Each bucket
 * holds the offset of its newest record, or 0.
 */
const word = { lock: 0, progress: 1, losses: 2, end: 3, firstBucket: 4 } as const
/** Offsets in a record. The key and the value follow. With the two hashes, a compaction decodes no key. */
const field = {
  next: 0,
  keyBytes: 4,
  valueBytes: 8,
  keyHash: 12,
  groupHash: 16,
  expiresAt: 20,
  key: 28,
} as const

/**
 * A thread that was stopped while it held the lock never releases it. A compaction shows that its thread is
 * alive after each pass, which takes a fraction of a second.
 */
const abandonedAfterMs = 5000

/**
 * After a safe write (`updateSafely`) finds no space, this thread's safe writes to that group do not search
 * for space again for this long, because a search reads all records.
 */
const fullRetryDelayMs = 1000

/** All groups share this memory beyond their sizes. It is a little more than Kong's `kong` dictionary. */
export const spareDictionaryBytes = 8 * 2 ** 20

/**
 * The operating system only allocates pages as they are used.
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
  /**
   * Live records take at most this many bytes after a compaction, so that the next compaction is not needed
   * soon.
   */
  readonly #keptBytesMax: number
  /** By group, the time until which this thread rejects safe writes without searching for space. */
  readonly #rejectedUntilMs = new Map<number, number>()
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

  /** Increases whenever live entries are evicted or discarded. */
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
   * Like `update`, but evicts entries only while the key's group is within its allotted size.
   * @returns false if there is no space, and the entry is unchanged
   */
  updateSafely(key: string, change: Change): boolean {
    return this.#update(key, change, true) !== 'full'
  }

  #update(key: string, change: Change, isSafe: boolean): DictionaryEntry | undefined | 'full' {
    return this.#locked(() => {
      const at = this.#find(key)
      const before = at !== 0 && this.#isAlive(at, this.#clock.monotonic()) ? this.#entryAt(at) : undefined
      const after = change(before)
      if (after === before) return after
      if (!after) this.#rejectedUntilMs.clear()
      else if (!this.#ensureSpace(key, field.key + key.length + after.value.length, isSafe)) return 'full'
      this.#unlink(key)
      if (after) this.#append(key, after)
      return after
    })
  }

  /** The keys of the live entries, the oldest first. */
  keys(): string[] {
    return this.#locked(() => this.#liveOffsets().map((at) => this.#keyAt(at)))
  }

  #locked<T>(act: () => T): T {
    const words = this.#words
    while (Atomics.compareExchange(words, word.lock, 0, 1) !== 0) {
      const progress = Atomics.load(words, word.progress)
      const isLate = Atomics.wait(words, word.lock, 1, abandonedAfterMs) === 'timed-out'
      // Only one of the waiting threads takes the lock over. The records can be half written, so they are
      // discarded.
      if (isLate && Atomics.compareExchange(words, word.progress, progress, progress + 1) === progress) {
        words.fill(0, word.end)
        Atomics.add(words, word.losses, 1)
        break
      }
    }
    try {
      return act()
    } finally {
      Atomics.add(words, word.progress, 1)
      Atomics.store(words, word.lock, 0)
      Atomics.notify(words, word.lock, 1)
    }
  }

  #find(key: string): number {
    const hash = hashOf(key)
    let at = this.#bytes.readInt32LE(this.#bucketAt(hash))
    while (at !== 0 && (this.#read(at, field.keyHash) !== hash || this.#keyAt(at) !== key))
      at = this.#read(at, field.next)
    return at
  }

  #unlink(key: string): void {
    const at = this.#find(key)
    if (at === 0) return
    // The link is the first field of a record, so a bucket and a record are followed alike.
    let link = this.#bucketAt(this.#read(at, field.keyHash))
    while (this.#read(link, field.next) !== at) link = this.#read(link, field.next)
    this.#bytes.writeInt32LE(this.#read(at, field.next), link)
    this.#bytes.writeDoubleLE(Number.NEGATIVE_INFINITY, at + field.expiresAt)
  }

  #append(key: string, { value, expiresAt }: DictionaryEntry): void {
    const bytes = this.#bytes
    const at = this.#end
    bytes.writeInt32LE(key.length, at + field.keyBytes)
    bytes.writeInt32LE(value.length, at + field.valueBytes)
    bytes.writeInt32LE(hashOf(key), at + field.keyHash)
    bytes.writeInt32LE(hashOf(groupOf(key)), at + field.groupHash)
    bytes.writeDoubleLE(expiresAt, at + field.expiresAt)
    bytes.write(key + value, at + field.key, 'latin1')
    this.#link(at)
  }

  /** Makes the record at the end a part of the dictionary. */
  #link(at: number): void {
    const bucket = this.#bucketAt(this.#read(at, field.keyHash))
    this.#bytes.writeInt32LE(this.#bytes.readInt32LE(bucket), at + field.next)
    this.#bytes.writeInt32LE(at, bucket)
    this.#words[word.end] = at + this.#sizeAt(at)
  }

  /** Returns false if a safe write must fail. */
  #ensureSpace(key: string, bytes: number, isSafe: boolean): boolean {
    if (this.#end + bytes <= this.#bytes.length) return true
    const group = hashOf(groupOf(key))
    const nowMs = this.#clock.monotonic()
    if (isSafe && nowMs < (this.#rejectedUntilMs.get(group) ?? nowMs)) return false
    const liveOffsets = this.#liveOffsets()
    const neededBytes = liveOffsets.reduce((sum, at) => sum + this.#sizeAt(at), -this.#keptBytesMax)
    const excessBytes = neededBytes > 0 ? this.#excessOf(liveOffsets) : new Map<number, number>()
    if (isSafe && neededBytes > 0 && (excessBytes.get(group) ?? 0) + bytes > 0) {
      this.#rejectedUntilMs.set(group, nowMs + fullRetryDelayMs)
      return false
    }
    this.#compact(
      neededBytes > 0 ? this.#evict(liveOffsets, planEviction(excessBytes, neededBytes)) : liveOffsets,
    )
    return true
  }

  #excessOf(liveOffsets: readonly number[]): Map<number, number> {
    const excessBytes = new Map([...(this.#options.sizes ?? [])].map(([name, size]) => [hashOf(name), -size]))
    for (const at of liveOffsets) {
      const group = this.#read(at, field.groupHash)
      excessBytes.set(group, (excessBytes.get(group) ?? 0) + this.#sizeAt(at))
    }
    return excessBytes
  }

  /** Returns the records that stay. */
  #evict(liveOffsets: readonly number[], bytesToFree: Map<number, number>): number[] {
    const evicted = new Map<string, number>()
    const kept = liveOffsets.filter((at) => {
      const group = this.#read(at, field.groupHash)
      const due = bytesToFree.get(group) ?? 0
      if (due <= 0) return true
      const name = groupOf(this.#keyAt(at))
      bytesToFree.set(group, due - this.#sizeAt(at))
      evicted.set(name, (evicted.get(name) ?? 0) + 1)
      return false
    })
    Atomics.add(this.#words, word.losses, 1)
    for (const [name, entries] of evicted) this.#options.onEvicted?.(name, entries)
    return kept
  }

  #compact(kept: readonly number[]): void {
    Atomics.add(this.#words, word.progress, 1)
    this.#words.fill(0, word.end)
    for (const at of kept) {
      const end = this.#end
      if (end !== at) this.#bytes.copyWithin(end, at, at + this.#sizeAt(at))
      this.#link(end)
    }
  }

  #liveOffsets(): number[] {
    const liveOffsets: number[] = []
    const [end, nowMs] = [this.#end, this.#clock.monotonic()]
    for (let at = this.#recordsAt; at < end; at += this.#sizeAt(at))
      if (this.#isAlive(at, nowMs)) liveOffsets.push(at)
    Atomics.add(this.#words, word.progress, 1)
    return liveOffsets
  }

  get #end(): number {
    return this.#words[word.end] || this.#recordsAt
  }

  #isAlive(at: number, nowMs: number): boolean {
    return this.#bytes.readDoubleLE(at + field.expiresAt) > nowMs
  }

  #entryAt(at: number): DictionaryEntry {
    const valueAt = at + field.key + this.#read(at, field.keyBytes)
    return {
      value: this.#bytes.toString('latin1', valueAt, at + this.#sizeAt(at)),
      expiresAt: this.#bytes.readDoubleLE(at + field.expiresAt),
    }
  }

  #keyAt(at: number): string {
    return this.#bytes.toString('latin1', at + field.key, at + field.key + this.#read(at, field.keyBytes))
  }

  #sizeAt(at: number): number {
    return field.key + this.#read(at, field.keyBytes) + this.#read(at, field.valueBytes)
  }

  #bucketAt(hash: number): number {
    return (word.firstBucket + (hash % this.#bucketCount)) * 4
  }

  #read(at: number, offset: number): number {
    return this.#bytes.readInt32LE(at + offset)
  }
}

function hashOf(text: string): number {
  return crc32(text) >>> 1
}

function groupOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf('\0')))
}
