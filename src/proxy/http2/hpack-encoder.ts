// Encodes the header blocks that one connection sends (RFC 7541).
import { flatStringCopy } from '../../base/flat-string-copy.ts'
import { type HeaderField, trimWhitespace } from '../http/header-field.ts'
import { SensitiveField } from './field.ts'
import { DynamicTable, fieldBytes, staticTable, tableBytesMax } from './header-table.ts'
import { encodeHuffman, huffmanLength } from './huffman.ts'
import {
  huffmanString,
  indexed,
  literal,
  literalNeverIndexed,
  literalToIndex,
  plainString,
  type Representation,
  sizeUpdate,
} from './representations.ts'

interface Entry {
  readonly name: string
  readonly value: string
  readonly bytes: number
  /** The number of entries that were added before this one. */
  readonly serial: number
}

/** The first index of each name in the static table. */
const staticIndexes = new Map(staticTable.map(([name], i) => [name, i + 1] as const).reverse())

/**
 * These fields are never indexed. Clients share upstream connections, and the size of a block would reveal
 * whether an attacker's guess matches a table entry (RFC 7541, 7.1).
 */
const secretNames = new Set(['authorization', 'proxy-authorization', 'set-cookie'])

/** Longer cookies cannot be guessed, and are worth a table entry. */
const guessableCookieChars = 20

/** The values of these fields rarely repeat, and would evict useful entries from the table. */
const volatileNames = new Set([
  ':path',
  'age',
  'content-length',
  'content-range',
  'etag',
  'grpc-timeout',
  'if-modified-since',
  'if-none-match',
  'location',
  'ratelimit-remaining',
  'traceparent',
  'x-kong-request-id',
  'x-request-id',
  ...['second', 'minute', 'hour', 'day', 'month', 'year'].map((period) => `x-ratelimit-remaining-${period}`),
])

/** Blocks of normal size are encoded in this shared buffer, which saves an allocation for each. */
const scratch = Buffer.allocUnsafeSlow(16 * 1024)

/** The maximum size of two dynamic table size updates. */
const updateBytesMax = 6

export class HpackEncoder {
  readonly #table = new DynamicTable<Entry>((entry) => this.#forget(entry))
  /** The entries of the table, oldest first. No list is empty. */
  readonly #entriesByName = new Map<string, Entry[]>()
  #added = 0
  /** The smallest size of the table since the last block; undefined if the size has not changed. */
  #smallestBytes: number | undefined

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. */
  limitTable(allowedBytes: number): void {
    const bytes = Math.min(allowedBytes, tableBytesMax)
    if (bytes === this.#table.bytesMax) return
    this.#table.resize(bytes)
    this.#smallestBytes = Math.min(bytes, this.#smallestBytes ?? bytes)
  }

  /**
   * Returns a block that is valid until any encoder encodes the next one. It must be sent, since it changes
   * the table.
   */
  encode(fields: readonly HeaderField[]): Buffer {
    let bytesMax = updateBytesMax
    for (const { name, value } of fields) bytesMax += fieldBytes(name, value)
    const block = new BlockWriter(bytesMax <= scratch.length ? scratch : Buffer.allocUnsafe(bytesMax))
    this.#writeSizeUpdates(block)
    for (const field of fields) this.#writeField(block, field)
    return block.written
  }

  #writeSizeUpdates(block: BlockWriter): void {
    if (this.#smallestBytes === undefined) return
    if (this.#smallestBytes < this.#table.bytesMax) block.writeInteger(sizeUpdate, this.#smallestBytes)
    block.writeInteger(sizeUpdate, this.#table.bytesMax)
    this.#smallestBytes = undefined
  }

  #writeField(block: BlockWriter, field: HeaderField): void {
    const name = field.header.lower
    const value = trimWhitespace(field.value)
    const isMarkedSensitive = field instanceof SensitiveField
    const index = isMarkedSensitive
      ? undefined
      : (this.#findField(name, value) ?? findStaticField(name, value))
    if (index === undefined)
      this.#writeLiteral(block, name, value, isMarkedSensitive || isSecret(name, value))
    else block.writeInteger(indexed, index)
  }

  #writeLiteral(block: BlockWriter, name: string, value: string, isSensitive: boolean): void {
    const nameIndex = staticIndexes.get(name) ?? this.#indexOf(this.#entriesByName.get(name)?.at(-1))
    const bytes = fieldBytes(name, value)
    // A volatile field still gets one entry, so that later occurrences can refer to its name by index.
    const isUseful = nameIndex === undefined || !volatileNames.has(name)
    const isAdded = !isSensitive && isUseful && bytes <= (3 / 4) * this.#table.bytesMax
    block.writeInteger(isAdded ? literalToIndex : isSensitive ? literalNeverIndexed : literal, nameIndex ?? 0)
    if (nameIndex === undefined) block.writeString(name)
    block.writeString(value)
    if (isAdded) this.#add({ name, value: flatStringCopy(value), bytes, serial: this.#added++ })
  }

  #findField(name: string, value: string): number | undefined {
    const entries = this.#entriesByName.get(name)
    if (!entries) return undefined
    for (let i = entries.length - 1; i >= 0; i--)
      if (entries[i]?.value === value) return this.#indexOf(entries[i])
    return undefined
  }

  #indexOf(entry: Entry | undefined): number | undefined {
    return entry && staticTable.length + this.#added - entry.serial
  }

  #add(entry: Entry): void {
    const entries = this.#entriesByName.get(entry.name)
    if (entries) entries.push(entry)
    else this.#entriesByName.set(entry.name, [entry])
    this.#table.add(entry)
  }

  #forget({ name }: Entry): void {
    const entries = this.#entriesByName.get(name) as Entry[]
    entries.shift()
    if (entries.length === 0) this.#entriesByName.delete(name)
  }
}

function findStaticField(name: string, value: string): number | undefined {
  const first = staticIndexes.get(name)
  if (first === undefined) return undefined
  for (let i = first - 1; staticTable[i]?.[0] === name; i++) if (staticTable[i]?.[1] === value) return i + 1
  return undefined
}

function isSecret(name: string, value: string): boolean {
  return secretNames.has(name) || (name === 'cookie' && value.length < guessableCookieChars)
}

/** Writes integers and strings (RFC 7541, 5) into a buffer that is large enough for them. */
class BlockWriter {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get written(): Buffer {
    return this.#bytes.subarray(0, this.#at)
  }

  writeInteger({ pattern, mask }: Representation, value: number): void {
    this.#bytes[this.#at++] = pattern | Math.min(value, mask)
    if (value < mask) return
    let rest = value - mask
    for (; rest >= 0x80; rest >>>= 7) this.#bytes[this.#at++] = 0x80 | (rest & 0x7f)
    this.#bytes[this.#at++] = rest
  }

  writeString(text: string): void {
    const length = Math.min(huffmanLength(text), text.length)
    const isHuffman = length < text.length
    this.writeInteger(isHuffman ? huffmanString : plainString, length)
    if (isHuffman) encodeHuffman(text, this.#bytes, this.#at)
    else for (let i = 0; i < length; i++) this.#bytes[this.#at + i] = text.charCodeAt(i)
    this.#at += length
  }
}
