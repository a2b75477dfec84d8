// The serial numbers of a revocation list, in a hash table outside the heap. A `Set` of strings would take
// several times the memory, and would block the thread whenever it grows.
import { crc32 } from 'node:zlib'

export class SerialSet {
  /** Each number follows a byte with its length. */
  #bytes: Buffer
  #end = 0
  /** The offsets of the numbers in `#bytes`, with linear probing. 0 marks a free slot. */
  readonly #slots: Uint32Array
  #room: number

  /** @param bytesMax  the most that the numbers and their lengths can take */
  constructor(countMax: number, bytesMax: number) {
    this.#bytes = Buffer.allocUnsafeSlow(bytesMax)
    this.#slots = new Uint32Array(Math.ceil(1.25 * countMax) + 1)
    this.#room = countMax
  }

  /** @throws {RangeError} beyond `countMax`, and for a number of more than 255 bytes */
  add(serial: Buffer): void {
    if (--this.#room < 0) throw new RangeError('the list has malformed entries')
    const start = this.#bytes.writeUInt8(serial.length, this.#end)
    this.#end = start + serial.copy(this.#bytes, start)
    this.#slots[this.#slotOf(serial)] = start
  }

  /** Frees the unused memory. Call it after the last `add`. */
  trim(): void {
    this.#bytes = Buffer.from(this.#bytes.subarray(0, this.#end))
  }

  has(serial: Buffer): boolean {
    return this.#slots[this.#slotOf(serial)] !== 0
  }

  /** Returns the slot that has the number, or else the free one where it belongs. */
  #slotOf(serial: Buffer): number {
    for (let slot = crc32(serial) % this.#slots.length; ; slot = (slot + 1) % this.#slots.length) {
      const start = this.#slots[slot] as number
      if (start === 0) return slot
      const end = start + (this.#bytes[start - 1] as number)
      if (serial.compare(this.#bytes, start, end) === 0) return slot
    }
  }
}
