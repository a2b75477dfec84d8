// An HPACK encoder that picks at random among all encodings that RFC 7541 allows. It shares the static table
// and the Huffman code with Troop; node:http2 would read other fields if these were wrong.
import type { Random } from '../../../src/base/random.ts'
import { staticTable } from '../../../src/proxy/http2/header-table.ts'
import { encodeHuffman, huffmanLength } from '../../../src/proxy/http2/huffman.ts'
import { pick } from '../../simulation/chance.ts'
import { type Field, oneIn } from './messages.ts'

export class HeaderBlockGenerator {
  readonly #random: Random
  readonly #isFaultDue: () => boolean
  /** The dynamic table, newest entry first. */
  #entries: Field[] = []
  #tableBytes = 4096

  constructor(random: Random, isFaultDue: () => boolean) {
    this.#random = random
    this.#isFaultDue = isFaultDue
  }

  make(fields: readonly Field[]): Buffer {
    const parts: Buffer[] = []
    while (parts.length < 2 && oneIn(this.#random, 8)) parts.push(this.#resize())
    for (const field of fields) parts.push(this.#field(field))
    if (this.#isFaultDue()) parts.splice(pick(this.#random, [0, parts.length]), 0, this.#fault())
    return Buffer.concat(parts)
  }

  #resize(): Buffer {
    this.#tableBytes = pick(this.#random, [0, 31, 35, 36, 100, 1000, 4096, 4096])
    this.#evict()
    return integer(0x20, 5, this.#tableBytes)
  }

  #field([name, value]: Field): Buffer {
    const random = this.#random
    const table = [...staticTable, ...this.#entries]
    const index = table.findLastIndex((entry) => entry[0] === name && entry[1] === value) + 1
    if (index > 0 && !oneIn(random, 5)) return integer(0x80, 7, index)
    const nameIndex = oneIn(random, 4) ? 0 : table.findLastIndex((entry) => entry[0] === name) + 1
    const texts = (nameIndex > 0 ? [value] : [name, value]).map((text) => this.#string(text))
    if (oneIn(random, 3)) return Buffer.concat([integer(pick(random, [0, 0x10]), 4, nameIndex), ...texts])
    this.#entries.unshift([name, value])
    this.#evict()
    return Buffer.concat([integer(0x40, 6, nameIndex), ...texts])
  }

  #string(text: string): Buffer {
    if (oneIn(this.#random, 2))
      return Buffer.concat([integer(0, 7, text.length), Buffer.from(text, 'latin1')])
    const code = Buffer.alloc(huffmanLength(text))
    encodeHuffman(text, code, 0)
    return Buffer.concat([integer(0x80, 7, code.length), code])
  }

  #evict(): void {
    let bytes = 0
    this.#entries = this.#entries.filter(([name, value]) => {
      bytes += name.length + value.length + 32
      return bytes <= this.#tableBytes
    })
  }

  #fault(): Buffer {
    const faults = {
      indexZero: integer(0x80, 7, 0),
      evictedEntry: integer(0x80, 7, staticTable.length + this.#entries.length + 1),
      overflowingIndex: integer(0x10, 4, 2 ** 32 + 19),
      largeTable: integer(0x20, 5, 4097),
      tableSize: integer(0x20, 5, this.#tableBytes),
      longPadding: Buffer.from('00017881ff', 'hex'),
      paddingOfZeros: Buffer.from('0001788118', 'hex'),
      endOfString: Buffer.from('00017884ffffffff', 'hex'),
    }
    return pick(this.#random, Object.values(faults))
  }
}

function integer(pattern: number, prefixBits: number, value: number): Buffer {
  const prefixMax = 2 ** prefixBits - 1
  if (value < prefixMax) return Buffer.of(pattern + value)
  const bytes = [pattern + prefixMax]
  let rest = value - prefixMax
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128))
  return Buffer.of(...bytes, rest)
}
