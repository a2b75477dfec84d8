// The headers in a log record: names in lower case, and repeated fields joined.
import { type JsonObject, setMember } from '../../base/json.ts'
import { type JsonWriter, jsonOf, LazyPart } from '../../base/logs/record-draft.ts'
import { type HeaderName, headerFlags } from '../http/field-names.ts'
import type { Headers } from '../http/headers.ts'
import { readableText } from '../http/readable-text.ts'

/** Bounds the number of values that a `JsonWriter` caches, and the search for repeated names. */
const writtenFieldsMax = 64

export class LoggedHeaders extends LazyPart {
  readonly #headers: Headers
  readonly #hidesCredentials: boolean

  constructor(headers: Headers, { hidesCredentials = false } = {}) {
    super()
    this.#headers = headers
    this.#hidesCredentials = hidesCredentials
  }

  toObject(wanted?: string): JsonObject {
    const object: Record<string, string> = {}
    for (const { header, value } of this.#headers.fields) {
      const name = header.lower
      if (wanted !== undefined && name !== wanted) continue
      const before = Object.hasOwn(object, name) ? `${object[name]}, ` : ''
      setMember(object, name, this.#isHidden(header) ? 'REDACTED' : before + readableText(value))
    }
    return object
  }

  toText(writer: JsonWriter): string {
    if (!hasMemberPerField(this.#headers)) return JSON.stringify(this.toObject())
    let text = ''
    let index = 0
    for (const { header, value } of this.#headers.fields)
      text += writer.member(index++, header.lower, this.#isHidden(header) ? 'REDACTED' : value, readableJson)
    return `{${text}}`
  }

  #isHidden({ flags, lower }: HeaderName): boolean {
    if (!this.#hidesCredentials || (flags & headerFlags.authentication) === 0) return false
    return lower === 'authorization' || lower === 'proxy-authorization'
  }
}

/**
 * True if each header can be written directly as one JSON member. False if there are too many fields, or if a
 * name is repeated or may be numeric (JavaScript objects list numeric keys first).
 */
function hasMemberPerField(headers: Headers): boolean {
  let seen = 0
  return headers.fields.every(({ header: { lower } }, i) => {
    // Equal names have the same bit, so most names need no search.
    const bit = 1 << (3 * lower.length + lower.charCodeAt(lower.length - 1))
    const isFirst = (seen & bit) === 0 || headers.indexOf(lower) === i
    seen |= bit
    return isFirst && i < writtenFieldsMax && lower.charAt(0) > '9'
  })
}

const readableJson = (value: unknown) => jsonOf(readableText(value as string))
