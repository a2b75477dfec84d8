// The headers in a log record: names in lower case, secrets masked, and repeated fields joined.
import { decodeHeader } from '../../base/http/header-text.ts'
import { type JsonObject, setMember } from '../../base/json.ts'
import { type JsonWriter, jsonOf, LazyPart } from '../../base/logs/record-draft.ts'
import { redacted } from '../../base/secret-text.ts'
import type { SecretNames } from '../access-log/secret-names.ts'
import type { Headers } from '../http/headers.ts'

/** Bounds the number of values that a `JsonWriter` caches, and the search for repeated names. */
const writtenFieldsMax = 64

export class LoggedHeaders extends LazyPart {
  readonly #headers: Headers
  readonly #secretNames: SecretNames

  constructor(headers: Headers, secretNames: SecretNames) {
    super()
    this.#headers = headers
    this.#secretNames = secretNames
  }

  toObject(wanted?: string): JsonObject {
    const object: Record<string, string> = {}
    for (const { header, value } of this.#headers.fields) {
      const name = header.lower
      if (wanted !== undefined && name !== wanted) continue
      const before = Object.hasOwn(object, name) && object[name] !== redacted ? `${object[name]}, ` : ''
      setMember(object, name, before + decodeHeader(this.#secretNames.maskHeader(name, value)))
    }
    return object
  }

  toText(writer: JsonWriter): string {
    if (!hasMemberPerField(this.#headers)) return JSON.stringify(this.toObject())
    let text = ''
    let index = 0
    for (const { header, value } of this.#headers.fields) {
      const masked = this.#secretNames.maskHeader(header.lower, value)
      text += writer.member(index++, header.lower, masked, readableJson)
    }
    return `{${text}}`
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

const readableJson = (value: unknown) => jsonOf(value, decodeHeader)
