// A log record whose costly parts have not been built yet. Most plugins only read a few members or send the
// JSON, and neither needs objects of all headers, or copies of rows.
import type { Json, JsonObject } from '../json.ts'

/** Has the members of the record. Some of these are a `LazyPart`, and must not be changed. */
export class RecordDraft {
  [name: string]: Json
}

export abstract class LazyPart {
  /**
   * Returns a new object, which plugins may change. If `wanted` is given, all other members may be
   * missing.
   */
  abstract toObject(wanted?: string): JsonObject
  /** Returns the JSON of that object. */
  abstract toText(writer: JsonWriter): string

  /** Returns the form of this part for a draft, or for a fully built record. */
  formFor(isDraft: boolean): Json {
    return isDraft ? (this as unknown as Json) : this.toObject()
  }
}

/** A part of many records, such as a row. It is serialized once, and plugins can read its members. */
export class SharedPart extends LazyPart {
  readonly #members: JsonObject
  #text: string | undefined

  constructor(members: JsonObject) {
    super()
    this.#members = members
    Object.assign(this, members)
  }

  toObject(): JsonObject {
    return { ...this.#members }
  }

  toText(): string {
    this.#text ??= JSON.stringify(this.#members)
    return this.#text
  }
}

/**
 * Writes the same text as `JSON.stringify`. Most members are the same in the next record, so each member
 * position has its own writer, which caches its last output.
 */
export class JsonWriter {
  readonly #memberWriters: JsonWriter[] = []
  #name: string | undefined
  /** The name as JSON, between its comma and its colon. */
  #start = ''
  #value: unknown
  #text = ''

  write(record: JsonObject): string {
    if (!(record instanceof RecordDraft)) return JSON.stringify(record)
    // `join` builds a flat string. A concatenated one would keep the request's head in memory while it is
    // queued.
    return ['{', this.#members(record), '}'].join('')
  }

  /** Returns a member of an object, after a comma unless it is the first. */
  member(index: number, name: string, value: unknown, encode: (value: unknown) => string = jsonOf): string {
    this.#memberWriters[index] ??= new JsonWriter()
    const writer = this.#memberWriters[index]
    if (writer.#name !== name) {
      writer.#name = name
      writer.#start = `${index > 0 ? ',' : ''}${jsonOf(name)}:`
      writer.#value = undefined
    }
    if (typeof value === 'object' && value !== null) return writer.#start + writer.#object(value)
    const isSame = writer.#value === value
    writer.#value = value
    // A flat string is slow to build but quick to copy, so it is only cached for a value that repeats.
    writer.#text = isSame ? writer.#text || [writer.#start, encode(value)].join('') : ''
    return writer.#text || writer.#start + encode(value)
  }

  #object(value: object): string {
    if (value instanceof LazyPart) return value.toText(this)
    // A parsed query string has no prototype, and so gets no cached writers, since clients choose how many
    // members it has.
    return value.constructor === Object ? `{${this.#members(value as JsonObject)}}` : JSON.stringify(value)
  }

  #members(object: JsonObject): string {
    let text = ''
    let index = 0
    for (const name in object)
      if (object[name] !== undefined) text += this.member(index++, name, object[name])
    return text
  }
}

/** Saves the slow call of `JSON.stringify` for numbers and printable ASCII, and of `decode` too. */
export function jsonOf(value: unknown, decode?: (text: string) => string): string {
  if (Number.isFinite(value)) return String(value)
  if (typeof value !== 'string') return JSON.stringify(value)
  return /[^ !#-[\]-~]/.test(value) ? JSON.stringify(decode?.(value) ?? value) : `"${value}"`
}
