// The rules for a single field (RFC 9113, 8.2 and 8.3). A field is checked once, when it is decoded: the
// HPACK table keeps the result, and all requests that refer to the entry share one `HeaderField`.
import { type HeaderName, headerFlags, headerNameOf } from '../http/field-names.ts'
import { HeaderField, notInValue, trimWhitespace } from '../http/header-field.ts'
import { fieldBytes } from './header-table.ts'

export type PseudoName = 'method' | 'scheme' | 'authority' | 'path' | 'status'

/**
 * A `malformed` field makes its message malformed. A `dropped` one has characters that HTTP forbids, and is
 * left out. The RFC requires rejecting that message too, but released versions have served it.
 */
export type FieldKind = PseudoName | 'regular' | 'dropped' | 'malformed'

export interface CheckedField {
  readonly field: HeaderField
  readonly kind: FieldKind
  readonly bytes: number
}

/** A field that no hop may put into an HPACK table (RFC 7541, 7.1.3). */
export class SensitiveField extends HeaderField {}

const pseudoRules = new Map<string, readonly [PseudoName, RegExp]>([
  [':method', ['method', /^[\w!#$%&'*+.^`|~-]+$/]],
  [':scheme', ['scheme', /^[a-z][a-z\d+.-]*$/i]],
  // Without `@`, since some servers take the user for the host.
  [':authority', ['authority', /^[\w.~!$&'()*+,;=%:[\]-]+$/]],
  [':path', ['path', /^[\x21-\x7e\x80-\xff]+$/]],
  // HTTP/2 cannot switch protocols (RFC 9113, 8.6).
  [':status', ['status', /^(?!101)[1-9]\d\d$/]],
])

/**
 * Trims whitespace around the value, as HTTP/1.1 does. `bytes` is the untrimmed size, to match the peer's
 * HPACK table.
 */
export function checkField(name: HeaderName, received: string, isSensitive = false): CheckedField {
  const value = trimWhitespace(received)
  // `join` creates one flat string, which is quick to write for each request. A template literal would keep
  // four pieces.
  const line = [name.text, ': ', value, '\r\n'].join('')
  const field = isSensitive ? new SensitiveField(name, line, value) : new HeaderField(name, line, value)
  return { field, kind: kindOf(name, received), bytes: fieldBytes(name.text, received) }
}

/**
 * Returns a pseudo-header field to send.
 * @throws {TypeError} for an invalid value
 */
export function createPseudoField(name: `:${PseudoName}`, value: string): HeaderField {
  if (pseudoKindOf(name, value) === 'malformed') throw new TypeError(`invalid ${name}`)
  return new HeaderField(headerNameOf(name), '', value)
}

/**
 * Returns trailers to send. The gateway passes trailers on as plain strings, so all except the `grpc-` fields
 * are treated as sensitive.
 * @param raw  alternating names and values, validated by a parser or by `Headers`
 */
export function createTrailerFields(raw: readonly string[]): HeaderField[] {
  const fields: HeaderField[] = []
  for (let i = 0; i < raw.length; i += 2) {
    const name = headerNameOf(raw[i] as string)
    const Field = name.lower.startsWith('grpc-') ? HeaderField : SensitiveField
    const field = new Field(name, '', raw[i + 1])
    if (name.isToken && !notInValue.test(field.value) && !isConnectionSpecific(name, '')) fields.push(field)
  }
  return fields
}

/** Returns the size that counts against SETTINGS_MAX_HEADER_LIST_SIZE (RFC 9113, 6.5.2). */
export function sectionBytes(fields: readonly HeaderField[]): number {
  let bytes = 0
  for (const { name, value } of fields) bytes += fieldBytes(name, value)
  return bytes
}

/** True for connection-specific (hop-by-hop) fields, which HTTP/2 forbids (RFC 9113, 8.2.2). */
export function isConnectionSpecific({ flags }: HeaderName, value: string): boolean {
  if ((flags & headerFlags.te) !== 0) return value.toLowerCase() !== 'trailers'
  return (flags & headerFlags.hop) !== 0
}

function kindOf(name: HeaderName, value: string): FieldKind {
  if (name.text.startsWith(':')) return pseudoKindOf(name.text, value)
  if (name.text !== name.lower || isConnectionSpecific(name, value)) return 'malformed'
  if ((name.flags & headerFlags.host) !== 0 && pseudoKindOf(':authority', value) === 'malformed')
    return 'malformed'
  const isValid = name.isToken && !notInValue.test(value)
  if ((name.flags & headerFlags.contentLength) === 0) return isValid ? 'regular' : 'dropped'
  // If Content-Length were changed or dropped, the message would be framed differently than its sender
  // intended.
  return isValid && trimWhitespace(value) === value ? 'regular' : 'malformed'
}

function pseudoKindOf(name: string, value: string): FieldKind {
  const rule = pseudoRules.get(name)
  return rule?.[1].test(value) ? rule[0] : 'malformed'
}
