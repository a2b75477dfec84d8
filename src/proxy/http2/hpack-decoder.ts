// Decodes the header blocks that one connection receives (RFC 7541).
import { headerNameOf } from '../http/field-names.ts'
import { ConnectionError } from './errors.ts'
import { type CheckedField, checkField } from './field.ts'
import { HeaderSection, type SectionLimits } from './header-section.ts'
import { DynamicTable, staticTable, tableBytesMax } from './header-table.ts'
import { decodeHuffman } from './huffman.ts'
import {
  huffmanString,
  indexed,
  literal,
  literalNeverIndexed,
  literalToIndex,
  type Representation,
  sizeUpdate,
} from './representations.ts'

const staticFields = staticTable.map(([name, value]) => checkField(headerNameOf(name), value))

/**
 * An integer continues for four bytes at most. That allows 2²⁸, far more than any length or index, and cannot
 * overflow.
 */
const shiftMax = 21

export class HpackDecoder {
  readonly #limits: SectionLimits
  readonly #table = new DynamicTable<CheckedField>()

  constructor(limits: SectionLimits) {
    this.#limits = limits
  }

  /**
   * Decodes a complete header block.
   * @throws {ConnectionError} for an invalid block, since the two sides' tables may differ afterwards
   */
  decode(bytes: Buffer, from: number, to: number): HeaderSection {
    const block = new BlockReader(bytes, from, to)
    const section = new HeaderSection(this.#limits)
    while (block.isAt(sizeUpdate)) this.#resize(block.readInteger(sizeUpdate))
    while (!block.isDone) section.add(this.#readField(block))
    return section
  }

  #resize(bytes: number): void {
    if (bytes > tableBytesMax) throw invalid(`a table of ${bytes} bytes exceeds ${tableBytesMax}`)
    this.#table.resize(bytes)
  }

  #readField(block: BlockReader): CheckedField {
    if (block.isAt(indexed)) return this.#entryAt(block.readInteger(indexed))
    if (block.isAt(literal)) return this.#readLiteral(block, literal)
    if (block.isAt(literalNeverIndexed)) return this.#readLiteral(block, literalNeverIndexed)
    if (block.isAt(sizeUpdate)) throw invalid('a table size follows a field')
    const field = this.#readLiteral(block, literalToIndex)
    this.#table.add(field)
    return field
  }

  #readLiteral(block: BlockReader, representation: Representation): CheckedField {
    const index = block.readInteger(representation)
    const name = index === 0 ? headerNameOf(block.readString()) : this.#entryAt(index).field.header
    return checkField(name, block.readString(), representation === literalNeverIndexed)
  }

  #entryAt(index: number): CheckedField {
    const entry = index <= staticFields.length ? staticFields[index - 1] : this.#table.get(index)
    if (!entry) throw invalid(`the table has no index ${index}`)
    return entry
  }
}

/** Reads integers and strings (RFC 7541, 5), and never beyond the block. */
class BlockReader {
  readonly #bytes: Buffer
  readonly #to: number
  #at: number

  constructor(bytes: Buffer, from: number, to: number) {
    this.#bytes = bytes
    this.#at = from
    this.#to = to
  }

  get isDone(): boolean {
    return this.#at === this.#to
  }

  isAt({ pattern, mask }: Representation): boolean {
    return !this.isDone && ((this.#bytes[this.#at] as number) & ~mask) === pattern
  }

  readInteger({ mask }: Representation): number {
    let value = this.#readByte() & mask
    if (value < mask) return value
    for (let shift = 0; shift <= shiftMax; shift += 7) {
      const byte = this.#readByte()
      value += (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    throw invalid('an integer is too long')
  }

  readString(): string {
    const isHuffman = this.isAt(huffmanString)
    const from = this.#skip(this.readInteger(huffmanString))
    return isHuffman
      ? decodeHuffman(this.#bytes, from, this.#at)
      : this.#bytes.toString('latin1', from, this.#at)
  }

  #readByte(): number {
    return this.#bytes[this.#skip(1)] as number
  }

  /** Returns the index of the first skipped byte. */
  #skip(length: number): number {
    if (length > this.#to - this.#at) throw invalid('it ends within a field')
    this.#at += length
    return this.#at - length
  }
}

function invalid(reason: string): ConnectionError {
  return new ConnectionError('compression', `invalid header block: ${reason}`)
}
