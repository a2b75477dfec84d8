// The request parser of the fast path: parses simple HTTP/1.1 request heads (request line and headers) from
// bytes. It never rejects a request, and leaves any unusual head to node:http. Every head that it accepts is
// also accepted by node:http and head-validation.ts, with the same meaning (test/fuzz/lanes).

import { type HeaderName, hashByte, headerFlags, internHeaderName } from '../http/field-names.ts'
import { type HeaderField, sliceHeaderField } from '../http/header-field.ts'
import { Headers } from '../http/headers.ts'
import { isHost } from './head-validation.ts'
import type { HeadBounds } from './limits.ts'

export interface FastHead {
  readonly method: string
  /** The request target, unchanged, with one latin1 character per byte. */
  readonly target: string
  readonly headers: Headers
  /** 0 for a request without a body. */
  readonly bodyBytes: number
  /** False if the client sent `Connection: close`. */
  readonly keepsAlive: boolean
  /** Length of the head, with the empty line. */
  readonly bytes: number
}

/** Longer heads are left to node:http, where the configured limits apply. Few clients send such heads. */
const fastHeadBytesMax = 8 * 1024

export class FastRequestParser {
  readonly #bytesMax: number
  /**
   * Four indexes for each field of the current head: start of its line, start and end of its value, end of
   * its line.
   */
  readonly #offsets: Int32Array
  /** The names of these fields. */
  readonly #names: HeaderName[] = []

  constructor(bounds: HeadBounds) {
    const { headBytesMax, fieldLineBytesMax, requestLineBytesMax, fieldsMax } = bounds
    // If the entire head fits within the line limits, no single line can exceed them, so lines need no
    // separate check.
    this.#bytesMax = Math.min(fastHeadBytesMax, headBytesMax, fieldLineBytesMax, requestLineBytesMax)
    this.#offsets = new Int32Array(4 * fieldsMax)
  }

  /** Returns the head that starts at `from`; undefined if it is incomplete, or left to node:http. */
  read(bytes: Buffer, from: number): FastHead | undefined {
    const to = Math.min(bytes.length, from + this.#bytesMax)
    const method = methodAt(bytes, from, to)
    if (method === undefined) return undefined
    const targetAt = from + method.length + 1
    const targetEnd = endOf(inTarget, bytes, targetAt, to)
    if (bytes[targetAt] !== slash || !isAt(lineEnd, bytes, targetEnd, to)) return undefined
    const end = this.#locateFields(bytes, targetEnd + lineEnd.length, to)
    if (end < 0) return undefined
    const text = bytes.toString('latin1', from, end)
    const target = text.slice(targetAt - from, targetEnd - from)
    return headOf(method, target, this.#fieldsOf(text, from), end - from)
  }

  /** Returns the end of the head; -1 if it is incomplete, or left to node:http. */
  #locateFields(bytes: Buffer, from: number, to: number): number {
    const offsets = this.#offsets
    const names = this.#names
    names.length = 0
    let at = from
    for (let i = 0; at + 1 < to; i += 4) {
      if (bytes[at] === cr) return bytes[at + 1] === lf ? at + 2 : -1
      let nameEnd = at
      let hash = 0
      for (; nameEnd < to && hasFlag(inName, bytes, nameEnd); nameEnd++)
        hash = hashByte(hash, bytes[nameEnd] as number)
      if (i === offsets.length || nameEnd === at || nameEnd === to || bytes[nameEnd] !== colon) return -1
      const valueAt = endOf(whitespace, bytes, nameEnd + 1, to)
      const end = endOf(inValue, bytes, valueAt, to)
      if (end + 1 >= to || bytes[end] !== cr || bytes[end + 1] !== lf) return -1
      names.push(internHeaderName(bytes, at, nameEnd, hash))
      offsets[i] = at
      offsets[i + 1] = valueAt
      offsets[i + 2] = trimEnd(bytes, valueAt, end)
      offsets[i + 3] = end
      at = end + 2
    }
    return -1
  }

  /** @param from  index of `text` in the bytes */
  #fieldsOf(text: string, from: number): HeaderField[] {
    const offsets = this.#offsets
    const fields: HeaderField[] = []
    for (let i = 0; i < this.#names.length; i++) {
      const line = (offsets[4 * i] as number) - from
      const value = (offsets[4 * i + 1] as number) - from
      const valueTo = (offsets[4 * i + 2] as number) - from
      const to = (offsets[4 * i + 3] as number) - from
      fields.push(sliceHeaderField(text, this.#names[i] as HeaderName, line, value, valueTo, to))
    }
    return fields
  }
}

/**
 * Returns undefined for ambiguous heads, and for heads with a header that needs node:http (`needsNodeHttp`).
 */
function headOf(method: string, target: string, fields: HeaderField[], bytes: number): FastHead | undefined {
  let host: string | undefined
  let length: string | undefined
  let connection: string | undefined
  for (const field of fields) {
    const flags = field.flags & inspectedFlags
    if (flags === 0) continue
    if ((flags & headerFlags.needsNodeHttp) !== 0) return undefined
    const { value } = field
    if ((flags & headerFlags.host) !== 0) {
      if (host !== undefined || !isHost(value)) return undefined
      host = value
    } else if ((flags & headerFlags.contentLength) !== 0) {
      if (length !== undefined || !lengthPattern.test(value)) return undefined
      length = value
    } else if ((flags & headerFlags.connection) !== 0) {
      if (connection !== undefined) return undefined
      connection = value.toLowerCase()
      if (connection !== 'keep-alive' && connection !== 'close') return undefined
    } else if (value !== '' && !isHost(value)) return undefined
  }
  if (host === undefined) return undefined
  const bodyBytes = length === undefined ? 0 : Number(length)
  const headers = new Headers(fields)
  return { method, target, headers, bodyBytes, keepsAlive: connection !== 'close', bytes }
}

const inspectedFlags =
  headerFlags.needsNodeHttp |
  headerFlags.host |
  headerFlags.contentLength |
  headerFlags.connection |
  headerFlags.hostOverride

/** A double represents up to 15 digits exactly. */
const lengthPattern = /^\d{1,15}$/

const methods = ['GET', 'POST', 'PUT', 'HEAD', 'DELETE', 'PATCH', 'OPTIONS'].map((method) => ({
  method,
  bytes: Buffer.from(`${method} `),
}))

function methodAt(bytes: Buffer, from: number, to: number): string | undefined {
  for (const { method, bytes: wanted } of methods) if (isAt(wanted, bytes, from, to)) return method
  return undefined
}

function isAt(wanted: Buffer, bytes: Buffer, from: number, to: number): boolean {
  if (from + wanted.length > to) return false
  for (let i = 0; i < wanted.length; i++) if (bytes[from + i] !== wanted[i]) return false
  return true
}

const lineEnd = Buffer.from(' HTTP/1.1\r\n')
const cr = 0x0d
const lf = 0x0a
const slash = 0x2f
const colon = 0x3a

// Flags of a byte: the parts of a head that may contain it.
const inTarget = 1
const inName = 2
const inValue = 4
const whitespace = 8

const flagsOfBytes = Uint8Array.from({ length: 256 }, (_, byte) => {
  const char = String.fromCharCode(byte)
  const isVisible = byte > 0x20 && byte < 0x7f
  return (
    // Some servers end the path at `#`, others don't.
    (isVisible && char !== '#' ? inTarget : 0) |
    (/[\w!#$%&'*+.^`|~-]/.test(char) ? inName : 0) |
    (isVisible || /[\t \x80-\xff]/.test(char) ? inValue : 0) |
    (/[\t ]/.test(char) ? whitespace : 0)
  )
})

/** Returns the index of the first byte without the flag, or `to`. */
function endOf(flag: number, bytes: Buffer, from: number, to: number): number {
  let at = from
  while (at < to && hasFlag(flag, bytes, at)) at++
  return at
}

function hasFlag(flag: number, bytes: Buffer, at: number): boolean {
  return ((flagsOfBytes[bytes[at] as number] as number) & flag) !== 0
}

function trimEnd(bytes: Buffer, from: number, to: number): number {
  let at = to
  while (at > from && hasFlag(whitespace, bytes, at - 1)) at--
  return at
}
