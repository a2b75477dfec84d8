// Estimates the memory for translating messages between Protocol Buffers and JSON. See
// base/parsing/DESIGN.md, and https://protobuf.dev/programming-guides/encoding/ for the format.
import type { Field, Type } from 'protobufjs'
import { memoize } from '../../../base/memoize.ts'
import { countJson, jsonCost } from '../../../base/parsing/json-cost.ts'
import { isLimited, type ParseMemory, reserveBytes } from '../../../base/parsing/parse-memory.ts'
import { quotingCost } from '../../../base/parsing/text-cost.ts'

const wireTypes = { varint: 0, fixed64: 1, delimited: 2, groupStart: 3, groupEnd: 4, fixed32: 5 }

/** A value exists as part of a message, of a plain object and of the JSON text. */
const bytesPerValue = 130

/** The decoder rejects deeper messages. */
const depthMax = 100

/** A message is scanned only if it could cost more than this. */
const unscannedBytesMax = 4 * 2 ** 20

/** Two bytes make an empty message, whose JSON has every field with its default value. */
const emptyCostOf = memoize((type: Type) =>
  type.fieldsArray.reduce(
    (sum, { name, repeated, map }) => sum + (repeated || map ? 100 : 32) + 4 * name.length,
    130,
  ),
)

export class MessageCosts {
  readonly #emptyCostMax: number
  /** The most lists and maps that a message has. They are allocated even if they stay empty. */
  readonly #collectionsMax: number

  /** @param types  all message types of a file */
  constructor(types: readonly Type[]) {
    const collectionsIn = ({ fieldsArray }: Type) => fieldsArray.filter((f) => f.repeated || f.map).length
    this.#emptyCostMax = Math.max(0, ...types.map(emptyCostOf))
    this.#collectionsMax = Math.max(0, ...types.map(collectionsIn))
  }

  /** The cost of parsing JSON, and of building a message from it. */
  readingCost(json: string): number {
    const counts = countJson(json)
    const { values, members, objects, nameBytes } = counts
    const messageBytes = (values - members) * 52 + objects * (24 + this.#collectionsMax * 24) + 2 * nameBytes
    return jsonCost(json, counts) + messageBytes
  }

  /** @throws {ParseRejected} */
  reserveToDecode(type: Type, message: Uint8Array, memory: ParseMemory): Disposable | undefined {
    if (!isLimited(memory) || (message.length / 2) * this.#emptyCostMax <= unscannedBytesMax) return undefined
    const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
    return reserveBytes(memory, decodingCost(type, bytes))
  }
}

/** The cost of writing the message that was read from `json`. */
export function encodingCost(json: string): number {
  return 2 * json.length + countJson(json).values * 50
}

/** The cost of turning a message into JSON. Accepts any bytes. */
export function decodingCost(type: Type, bytes: Buffer): number {
  return messageCost(type, new WireReader(bytes), 0)
}

/** Reads to the end of the reader's bytes, or of the group that has begun. */
function messageCost(type: Type | undefined, reader: WireReader, depth: number): number {
  let cost = type ? emptyCostOf(type) : 0
  if (depth > depthMax) return cost
  for (const [id, wireType, content] of reader.fields()) {
    const field = type?.fieldsById[id]
    cost += !field || field.repeated ? elementCost(field) : bytesPerValue / 4
    if (wireType === wireTypes.groupStart) cost += messageCost(messageTypeOf(field), reader, depth + 1)
    else if (field && content) cost += contentCost(field, content, depth)
  }
  return cost
}

function contentCost(field: Field, content: Buffer, depth: number): number {
  if (!field.map) return valueCost(field, content, depth)
  // An entry is a message with the key as field 1 and the value as field 2, which may be missing.
  let cost = 2 * bytesPerValue + valueCost(field, Buffer.alloc(0), depth)
  for (const [id, , part] of new WireReader(content).fields(true))
    if (part) cost += id === 2 ? valueCost(field, part, depth) : quotingCost(part)
  return cost
}

function valueCost(field: Field, content: Buffer, depth: number): number {
  const type = messageTypeOf(field)
  if (type?.fullName === '.google.protobuf.Any') return anyCost(type, content, depth)
  if (type) return messageCost(type, new WireReader(content), depth + 1)
  if (field.type === 'string') return content.length + quotingCost(content)
  if (field.type === 'bytes') return 8 * content.length
  // Any other field is a packed list of numbers.
  const elementBytes = /^(?:double|s?fixed64)$/.test(field.type)
    ? 8
    : /^(?:float|s?fixed32)$/.test(field.type)
      ? 4
      : 0
  const count = elementBytes
    ? content.length / elementBytes
    : content.reduce((sum, byte) => sum + Number(byte < 0x80), 0)
  return count * elementCost(field)
}

/** A float is shortened by trial, and a 64-bit integer passes through two other forms. */
function elementCost(field: Field | undefined): number {
  if (field?.type === 'float') return 2 * bytesPerValue
  return field?.long ? 1.3 * bytesPerValue : bytesPerValue
}

/** An `Any` has a type's name as field 1, and a message of that type as field 2. The last of each wins. */
function anyCost(any: Type, content: Buffer, depth: number): number {
  const parts: (Buffer | undefined)[] = []
  for (const [id, , part] of new WireReader(content).fields(true)) if (id <= 2) parts[id] = part ?? parts[id]
  const [, url = '', value = Buffer.alloc(0)] = parts
  const name = url.toString().slice(url.toString().lastIndexOf('/') + 1)
  const found = name.length < 1000 ? any.root.lookup(name) : null
  const type = found && 'fieldsArray' in found ? (found as Type) : undefined
  if (!type || depth > depthMax) return emptyCostOf(any) + 8 * content.length
  if (type === any) return emptyCostOf(any) + anyCost(any, value, depth + 1)
  return emptyCostOf(any) + messageCost(type, new WireReader(value), depth + 1)
}

function messageTypeOf(field: Field | undefined): Type | undefined {
  const type = field?.resolvedType
  return type && 'fieldsArray' in type ? type : undefined
}

class WireReader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /**
   * Yields the number and wire type of each field, with the content of a length-delimited one.
   * @param ignoresGroups  true to read on after the end of a group
   */
  *fields(ignoresGroups = false): Generator<[id: number, wireType: number, content?: Buffer]> {
    while (this.#at < this.#bytes.length) {
      const tag = this.#varint()
      const [id, wireType] = [tag >>> 3, tag & 7]
      if (wireType === wireTypes.groupEnd && !ignoresGroups) return
      if (wireType === wireTypes.varint) this.#varint()
      else if (wireType === wireTypes.fixed64) this.#at += 8
      else if (wireType === wireTypes.fixed32) this.#at += 4
      yield wireType === wireTypes.delimited ? [id, wireType, this.#take(this.#varint())] : [id, wireType]
    }
  }

  #take(length: number): Buffer {
    this.#at += length
    return this.#bytes.subarray(this.#at - length, this.#at)
  }

  /** Returns the lower 32 bits, as the decoder does for tags and lengths. */
  #varint(): number {
    let value = 0
    for (let shift = 0; ; shift += 7) {
      const byte = this.#bytes[this.#at++] ?? 0
      if (shift < 32) value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value >>> 0
    }
  }
}
