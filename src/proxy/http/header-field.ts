// One header line, validated when it is created. A line that was received is passed on as it is.

import { flatStringCopy } from '../../base/flat-string-copy.ts'
import { http } from '../../base/http/http.ts'
import { type HeaderName, headerNameOf } from './field-names.ts'

export class HeaderField {
  readonly header: HeaderName
  /** `Name: value\r\n`; written as latin1, since each character is a byte. */
  readonly line: string
  /** A line that was received in one piece is sliced only when its value is read. */
  #value: string | undefined

  /** Use `createHeaderField`, or `sliceHeaderField` for a line that a parser has validated. */
  constructor(header: HeaderName, line: string, value?: string) {
    this.header = header
    this.line = line
    this.#value = value
  }

  /** With its original spelling. */
  get name(): string {
    return this.header.text
  }

  get value(): string {
    this.#value ??= this.line.slice(this.header.text.length + separator.length, -lineEnd.length)
    return this.#value
  }

  /** A sum of `headerFlags`. */
  get flags(): number {
    return this.header.flags
  }
}

const separator = ': '
const lineEnd = '\r\n'

/** @throws {TypeError} for an invalid name or value; the message contains the name, never the value */
export function createHeaderField(name: string, rawValue: string): HeaderField {
  return createNamedField(headerNameOf(name), rawValue)
}

/** As `createHeaderField`, for a name that was looked up before. */
export function createNamedField(header: HeaderName, rawValue: string): HeaderField {
  // Plugins in JavaScript can pass other types.
  const value = typeof rawValue === 'string' ? rawValue : String(rawValue)
  if (header.lastValue === value) {
    // V8 keeps a concatenated string as a rope of its pieces, and would traverse them for each head.
    header.lastLine ??= flatStringCopy(lineOf(header, value))
    return new HeaderField(header, header.lastLine, value)
  }
  requireValid(header, value)
  if (value.length <= lastCharsMax) {
    header.lastValue = value
    header.lastLine = undefined
  }
  return new HeaderField(header, lineOf(header, value), value)
}

function lineOf({ text }: HeaderName, value: string): string {
  return `${text}${separator}${value}${lineEnd}`
}

/**
 * Longest value that is cached by name. A cached value can keep the head that it is part of in memory; only
 * names that the gateway and its plugins set have a cached value.
 */
const lastCharsMax = 200

/**
 * Returns a field of `text` without copying it if the line has the canonical form `Name: value`.
 * @param text       the line starts at `from` and ends at `to`, without CRLF
 * @param valueFrom  start of the value, without white space around it
 */
export function sliceHeaderField(
  text: string,
  header: HeaderName,
  from: number,
  valueFrom: number,
  valueTo: number,
  to: number,
): HeaderField {
  const nameTo = from + header.text.length
  const isCanonical =
    valueTo === to && valueFrom === nameTo + separator.length && text.charCodeAt(nameTo + 1) === space
  const line = isCanonical
    ? text.slice(from, to + lineEnd.length)
    : `${header.text}${separator}${text.slice(valueFrom, valueTo)}${lineEnd}`
  return new HeaderField(header, line)
}

/** @param raw  alternating names and values that a parser has validated */
export function parsedFields(raw: readonly string[]): HeaderField[] {
  const fields: HeaderField[] = []
  for (let i = 0; i < raw.length; i += 2) {
    const header = headerNameOf(raw[i] as string)
    const value = raw[i + 1] as string
    fields.push(new HeaderField(header, lineOf(header, value), value))
  }
  return fields
}

export function canBeField(name: string, value: string): boolean {
  return headerNameOf(name).isToken && !notInValue.test(value)
}

/** Returns alternating names and values. */
export function rawOf(fields: readonly HeaderField[]): string[] {
  const raw: string[] = []
  for (const { name, value } of fields) raw.push(name, value)
  return raw
}

/** HTTP/1.1 ignores white space around a value, and HTTP/2 forbids it. */
export function trimWhitespace(value: string): string {
  let from = 0
  let to = value.length
  while (from < to && isWhitespace(value.charCodeAt(from))) from++
  while (from < to && isWhitespace(value.charCodeAt(to - 1))) to--
  return to - from === value.length ? value : value.slice(from, to)
}

export function isWhitespace(code: number): boolean {
  return code === 0x20 || code === 0x09
}

function requireValid({ text, isToken }: HeaderName, value: string): void {
  if (isToken && !notInValue.test(value)) return
  http.validateHeaderName(text)
  http.validateHeaderValue(text, value)
}

/** Characters that a value can't contain (RFC 9110, 5.5). */
export const notInValue = /[^\t\x20-\x7e\x80-\xff]/
const space = 0x20
