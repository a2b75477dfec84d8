// Reads and writes the few forms of Protocol Buffers that Go plugin servers use, as plain data.
//
// The message types of protobufjs 8.8 do not suit this protocol. They read a field of the wrong type as its
// zero value, write a number in a string field as an empty string, and reject JSON that is 50 levels deep.
import type { Reader, Writer } from 'protobufjs'

export interface Codec {
  readonly wireType: number
  /** The value of a field that is left out. */
  readonly zero?: unknown
  /** @param length  the length of a message that has no length prefix */
  read(reader: Reader, length?: number): unknown
  write(writer: Writer, value: unknown): unknown
}

function scalar(method: 'string' | 'bytes' | 'bool' | 'double', wireType: number, zero: unknown) {
  const write = (writer: Writer, value: unknown) => writer[method](value as never)
  return { wireType, zero, read: (reader: Reader) => reader[method](), write } satisfies Codec
}

export const bytes = scalar('bytes', 2, Buffer.alloc(0))
export const bool = scalar('bool', 0, false)
export const double = scalar('double', 1, 0)
export const text = converted(scalar('string', 2, ''), (value) => value, String)
export const int: Codec = {
  wireType: 0,
  zero: 0,
  read: (reader) => Number(reader.int64().toString()),
  write: (writer, value) => writer.int64(Math.trunc(value as number)),
}

/** A codec in brackets is repeated, and null skips a field number. */
export type Fields = Readonly<Record<string, Codec | [Codec] | null>>

/**
 * @param first  the number of the first field; the others follow without gaps
 * @param fills  whether a field that is left out is read as its zero value
 */
export function message(fields: Fields, { first = 1, fills = true } = {}): Codec {
  const list = Object.entries(fields).map(([name, kind]) => {
    return { name, codec: Array.isArray(kind) ? kind[0] : kind, repeats: Array.isArray(kind) }
  })
  return {
    wireType: 2,
    read(reader, length = reader.uint32()) {
      const record: Record<string, unknown> = {}
      for (const { name, codec, repeats } of fills ? list : []) record[name] = repeats ? [] : codec?.zero
      const end = reader.pos + length
      while (reader.pos < end) {
        const tag = reader.uint32()
        const { name = '', codec, repeats } = list[(tag >>> 3) - first] ?? {}
        if (!codec) reader.skipType(tag & 7)
        else if (codec.wireType !== (tag & 7)) throw new TypeError(`the field ${name} has the wrong type`)
        else if (repeats) (record[name] as unknown[]).push(codec.read(reader))
        else record[name] = codec.read(reader)
      }
      if (reader.pos > end) throw new RangeError('a field is longer than its message')
      return record
    },
    write(writer, record) {
      writer.fork()
      list.forEach(({ name, codec, repeats }, index) => {
        const value = (record as Record<string, unknown>)[name]
        if (!codec || value == null) return
        for (const one of repeats ? Object.values(value) : [value])
          codec.write(writer.uint32(((first + index) << 3) | codec.wireType), one)
      })
      writer.ldelim()
    },
  }
}

/** Wraps a codec in a conversion for each direction. */
export function converted<In, Out>(
  codec: Codec,
  read: (raw: In) => unknown,
  write: (value: Out) => unknown,
): Codec {
  return {
    ...codec,
    read: (reader, length) => read(codec.read(reader, length) as In),
    write: (writer, value) => codec.write(writer, write(value as Out)),
  }
}

/** A message with one field, as the value of that field. */
export function singleField(field: Fields[string]): Codec {
  return converted(
    message({ field }),
    ({ field }: { field: unknown }) => field,
    (field) => ({ field }),
  )
}

/** A map is a list of pairs. */
export function entriesOf(value: Codec): [Codec] {
  const read = ({ key, value }: Record<string, unknown>) => [key, value]
  return [converted(message({ key: text, value }), read, ([key, value]: unknown[]) => ({ key, value }))]
}

/** Any JSON value: google.protobuf.Value. */
export const json: Codec = {
  wireType: 2,
  read: (reader, length) => Object.values(kinds.read(reader, length) as object)[0],
  write: (writer, value) =>
    kinds.write(
      writer,
      value == null ? { null: 0 } : { [Array.isArray(value) ? 'list' : typeof value]: value },
    ),
}
export const list = singleField([json])
export const struct = converted(singleField(entriesOf(json)), Object.fromEntries, Object.entries)
const nothing = converted(int, () => undefined, Number)
const kinds = message(
  { null: nothing, number: double, string: text, boolean: bool, object: struct, list },
  { fills: false },
)
