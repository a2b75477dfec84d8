// Values by key with atomic changes, in memory that the threads of a node share. Records are appended, and
// chained by the hash of their key. When the memory is full, the living records move to its start, and the
// oldest ones give way.
import { crc32 } from 'node:zlib'
import type { Clock } from '../clock.ts'

/** Keys and values have one character per byte. */
export interface DictionaryEntry {
  readonly value: string
  /** On the monotonic clock; `Infinity` for an entry that stays. */
  readonly expiresAt: number
}

const bucketCount = 2 ** 14
/** Words of 32 bits. A bucket has the offset of its newest record, or 0. */
const word = { lock: 0, turns: 1, losses: 2, end: 3, firstBucket: 4 } as const
const recordsAt = (word.firstBucket + bucketCount) * 4
/** Offsets in a record. The key and the value follow. */
const field = { next: 0, keyBytes: 4, valueBytes: 8, expiresAt: 12, key: 20 } as const

/**
 * A thread that was stopped while it held the lock never releases it. A change takes milliseconds at most.
 */
const abandonedAfterMs = 5000

/**
 * The system provides the memory as it is used.
 * @param bytes  the default is a little more than Kong's `kong` dictionary
 */
export function sharedDictionaryBuffer(bytes = 8 * 2 ** 20): SharedArrayBuffer {
  return new SharedArrayBuffer(recordsAt + bytes)
}

export class SharedDictionary {
  readonly #words: Int32Array
  readonly #bytes: Buffer
  readonly #clock: Clock
  /** A single record may take an eighth of the memory. */
  readonly entryBytesMax: number

  constructor(buffer: SharedArrayBuffer, clock: Clock) {
    this.#words = new Int32Array(buffer, 0, recordsAt / 4)
    this.#bytes = Buffer.from(buffer)
    this.#clock = clock
    this.entryBytesMax = Math.floor((buffer.byteLength - recordsAt) / 8) - field.key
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
  update(
    key: string,
    change: (entry?: DictionaryEntry) => DictionaryEntry | undefined,
  ): DictionaryEntry | undefined {
    return this.#locked(() => {
      const at = this.#find(key)
      const before = at !== 0 && this.#isAlive(at) ? this.#entryAt(at) : undefined
      const after = change(before)
      if (after === before) return after
      if (at !== 0) this.#unlink(key, at)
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
    let at = this.#bytes.readInt32LE(bucketAt(key))
    while (at !== 0 && this.#keyAt(at) !== key) at = this.#read(at, 'next')
    return at
  }

  #unlink(key: string, at: number): void {
    // The link is the first field of a record, so a bucket and a record are followed alike.
    let link = bucketAt(key)
    while (this.#read(link, 'next') !== at) link = this.#read(link, 'next')
    this.#bytes.writeInt32LE(this.#read(at, 'next'), link)
    this.#bytes.writeDoubleLE(Number.NEGATIVE_INFINITY, at + field.expiresAt)
  }

  #append(key: string, { value, expiresAt }: DictionaryEntry): void {
    const bytes = this.#bytes
    if (this.#end + field.key + key.length + value.length > bytes.length) this.#compact()
    const at = this.#end
    bytes.writeInt32LE(key.length, at + field.keyBytes)
    bytes.writeInt32LE(value.length, at + field.valueBytes)
    bytes.writeDoubleLE(expiresAt, at + field.expiresAt)
    bytes.write(key + value, at + field.key, 'latin1')
    this.#link(at)
  }

  /** Makes the record at the end a part of the dictionary. */
  #link(at: number): void {
    const bucket = bucketAt(this.#keyAt(at))
    this.#bytes.writeInt32LE(this.#bytes.readInt32LE(bucket), at + field.next)
    this.#bytes.writeInt32LE(at, bucket)
    this.#words[word.end] = at + this.#sizeAt(at)
  }

  /** Frees at least a quarter of the memory, so that the next compaction is far. */
  #compact(): void {
    const living = this.#living()
    const room = (this.#bytes.length - recordsAt) * 0.75
    let left = living.reduce((sum, at) => sum + this.#sizeAt(at), 0)
    if (left > room) Atomics.add(this.#words, word.losses, 1)
    this.#words.fill(0, word.end)
    for (const at of living) {
      const size = this.#sizeAt(at)
      if (left > room) {
        left -= size
      } else {
        this.#bytes.copyWithin(this.#end, at, at + size)
        this.#link(this.#end)
      }
    }
  }

  #living(): number[] {
    const living: number[] = []
    for (let at = recordsAt; at < this.#end; at += this.#sizeAt(at)) if (this.#isAlive(at)) living.push(at)
    return living
  }

  get #end(): number {
    return this.#words[word.end] || recordsAt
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

  #read(at: number, name: keyof typeof field): number {
    return this.#bytes.readInt32LE(at + field[name])
  }
}

function bucketAt(key: string): number {
  return (word.firstBucket + (crc32(key) % bucketCount)) * 4
}
