// A digest that is kept in memory instead of a password. Its key is random, and lives as long as the thread.
import type { Random } from '../../../base/random.ts'
import { type Hash, sipHash } from '../../../base/threads/sip-hash.ts'

const keyBytes = 16

/**
 * SipHash with 128 bits, designed for short strings and secret keys. In JavaScript it costs less than any
 * call of node:crypto, which also allocates.
 */
export class KeyedDigest {
  readonly #key: Int32Array
  readonly #halves: readonly [Hash, Hash] = [
    { low: 0, high: 0 },
    { low: 0, high: 0 },
  ]

  constructor(random: Random) {
    this.#key = keyOf(random)
  }

  /** Returns eight characters that are distinct for distinct strings. */
  of(text: string): string {
    const [first, second] = this.#halves
    sipHash(this.#key, text, first, second)
    return textOf(first) + textOf(second)
  }
}

function textOf({ low, high }: Hash): string {
  return String.fromCharCode(low & 0xffff, low >>> 16, high & 0xffff, high >>> 16)
}

function keyOf(random: Random): Int32Array {
  return new Int32Array(Uint8Array.from(Buffer.from(random.hex(keyBytes), 'hex')).buffer)
}
