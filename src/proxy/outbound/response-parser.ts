// Parses responses of an upstream (RFC 9112, 6 and 7) and rejects ambiguous ones. It does no I/O: bytes come
// in chunks, split anywhere.
//
// It accepts the syntax errors that nginx accepts, if they are unambiguous. After a line without CR or
// without a colon the connection is not reused, so a wrong guess at the end of a response cannot reach
// another client.

import { contentLengthOf } from '../http/content-length.ts'
import {
  type HeaderName,
  hashByte,
  headerFlags,
  headerNameOf,
  internHeaderName,
} from '../http/field-names.ts'
import {
  createHeaderField,
  type HeaderField,
  isWhitespace,
  notInValue,
  rawOf,
  sliceHeaderField,
  trimWhitespace,
} from '../http/header-field.ts'
import { Headers } from '../http/headers.ts'
import { encodeControls, isDroppable } from '../http/malformed-header-lines.ts'
import { isConnectionLogin } from './connection-login.ts'

/** Called in the order of the response: `onHead` once, then `onData`, then `onEnd`. */
export interface ParserCallbacks {
  /** An informational head (1xx) other than 101. */
  onInformational(status: number, headers: Headers): void
  onHead(status: number, reason: string, headers: Headers): void
  /**
   * All of the body that one read contained, without its framing: `from` to `to` in `bytes`, which can be
   * overwritten afterwards.
   */
  onData(bytes: Buffer, from: number, to: number): void
  /** @param reusable  true if the connection can carry another request */
  onEnd(trailers: readonly string[], reusable: boolean): void
  /**
   * Called instead of `onHead` when the connection switches protocols. The parser reads nothing more.
   * @param protocol  the value of `Upgrade`
   * @param rest      first bytes of that protocol, which can be overwritten afterwards
   */
  onUpgrade(protocol: string, headers: Headers, rest: Buffer): void
}

export class MalformedResponse extends Error {}

/**
 * Upstream heads grow with cookies and policies. A head of 64 KiB takes that much memory while it arrives.
 */
const headBytesMax = 64 * 1024
/** The limit for the size line of one chunk, with its extensions. Signatures take a few hundred bytes. */
const chunkLineBytesMax = 4096
/**
 * How many bytes are decoded to a string at once: enough for most of a head (status line and headers), but
 * little of the body after it.
 */
const decodeBytes = 2048

const tab = 0x09
const lineFeed = 0x0a
const carriageReturn = 0x0d
const space = 0x20
const colon = 0x3a
const semicolon = 0x3b

/** Bytes that names (RFC 9110, 5.6.2), values and phrases (5.5) may contain. */
const inNames = tableOf((code) => /[!#$%&'*+\-.^_`|~0-9A-Za-z]/.test(String.fromCharCode(code)))
const inValues = tableOf((code) => code === tab || (code >= space && code !== 0x7f))

type State =
  /** No response is expected. */
  | 'idle'
  | 'head'
  // A body with a Content-Length.
  | 'counted'
  | 'until-close'
  | 'chunk-size'
  | 'chunk-size-blanks'
  | 'chunk-extension'
  | 'chunk-size-end'
  | 'chunk'
  | 'chunk-end'
  | 'trailers'
  /** Data is not parsed any more. */
  | 'done'

export class ResponseParser {
  #callbacks: ParserCallbacks | undefined
  #method = ''
  #state: State = 'idle'
  /** True until the first byte of the response. */
  #isUntouched = true
  /** The beginning of an incomplete line. */
  #partial: Buffer | undefined
  /** Length of the complete lines of a head or of trailers, or of the current chunk line. */
  #lineBytes = 0
  /** 0 before the status line. */
  #status = 0
  #reason = ''
  #fields: HeaderField[] = []
  /**
   * A bit set of the single-value headers seen so far (the `singleBit`s of `#fields`). Repeats are dropped.
   */
  #seenSingletons = 0
  #isHttp10 = false
  /** -1 without Content-Length. */
  #length = -1
  #coding: string | undefined
  #protocol = ''
  #mustClose = false
  #hasKeepAlive = false
  #idleMs = Number.POSITIVE_INFINITY
  #hasLogin = false
  /** Remaining bytes of the body or chunk. */
  #bytesLeft = 0
  /** Digits of a chunk size so far, or 1 after the CR that ends a chunk. */
  #count = 0
  /** The range of the current read in which the data of its chunks has been joined. */
  #joinedFrom = 0
  #joinedTo = 0

  /** True until the first byte of the response. */
  get isUntouched(): boolean {
    return this.#isUntouched
  }

  /**
   * True once a status line has arrived for the head that is being parsed. Reset after each informational
   * (1xx) response.
   */
  get hasStatus(): boolean {
    return this.#status !== 0
  }

  /** Maximum idle time, which is shorter than the upstream's `Keep-Alive: timeout`. */
  get idleMs(): number {
    return this.#idleMs
  }

  /** Method of the last request. */
  get method(): string {
    return this.#method
  }

  /** True if the last head was HTTP/1.0. */
  get isHttp10(): boolean {
    return this.#isHttp10
  }

  /** True if any response has requested or confirmed connection-based authentication (NTLM or Negotiate). */
  get hasLogin(): boolean {
    return this.#hasLogin
  }

  /**
   * Called when a request is sent.
   * @param method  decides whether the response has a body
   */
  begin(method: string, callbacks: ParserCallbacks): void {
    this.#callbacks = callbacks
    this.#method = method
    this.#isUntouched = true
    this.#expectHead()
  }

  /**
   * Parses the first `length` of `bytes`, and may overwrite them.
   * @throws {MalformedResponse} for invalid and unexpected data; later data is not parsed
   */
  read(bytes: Buffer, length: number): void {
    this.#isUntouched = false
    try {
      for (let at = 0; at < length; ) at = this.#step(bytes, at, length)
    } catch (error) {
      this.#state = 'done'
      throw error
    } finally {
      this.#emitJoinedChunks(bytes)
    }
  }

  handOver(callbacks: ParserCallbacks): void {
    this.#callbacks = callbacks
  }

  /** Stops all callbacks. */
  detach(): void {
    this.#callbacks = undefined
  }

  /**
   * Called when the upstream ends the connection.
   * @returns  true if that ended the response; `onEnd` was called then
   */
  finish(): boolean {
    if (this.#state !== 'until-close') return false
    this.#end([], false)
    return true
  }

  /** @returns  index of the next byte to parse */
  #step(bytes: Buffer, at: number, length: number): number {
    switch (this.#state) {
      case 'head':
      case 'trailers':
        return this.#readLines(bytes, at, length)
      case 'counted':
        return this.#readCounted(bytes, at, length)
      case 'until-close':
        this.#callbacks?.onData(bytes, at, length)
        return length
      case 'chunk-size':
      case 'chunk-size-blanks':
      case 'chunk-extension':
      case 'chunk-size-end':
        return this.#readChunkLine(bytes, at, length)
      case 'chunk':
        return this.#readChunk(bytes, at, length)
      case 'chunk-end':
        return this.#readChunkEnd(bytes, at)
      case 'idle':
      case 'done':
        throw new MalformedResponse('data without a request')
    }
  }

  #readLines(bytes: Buffer, at: number, length: number): number {
    const end = Math.min(length, at + decodeBytes)
    const before = this.#partial
    if (before === undefined) {
      const next = this.#scanLines(bytes, at, end)
      return next < 0 ? end : this.#readEmptyLine(bytes, next, length)
    }
    this.#partial = undefined
    const joined = Buffer.concat([before, bytes.subarray(at, end)])
    const next = this.#scanLines(joined, 0, joined.length)
    return next < 0 ? end : this.#readEmptyLine(bytes, at + next - before.length, length)
  }

  /** @returns  index after the empty line; -1 if the head is incomplete, with a partial line kept */
  #scanLines(bytes: Buffer, at: number, end: number): number {
    // Lines that are slices of one string take less memory than a separate string each.
    const text = bytes.toString('latin1', at, end)
    for (let from = at, next = at; ; from = next) {
      let nameEnd = from
      let hash = 0
      for (; nameEnd < end && inNames[bytes[nameEnd] as number] === 1; nameEnd++)
        hash = hashByte(hash, bytes[nameEnd] as number)
      let to = nameEnd
      while (to < end && inValues[bytes[to] as number] === 1) to++
      const isPlain = to + 1 < end && bytes[to] === carriageReturn && bytes[to + 1] === lineFeed
      next = isPlain ? to + 2 : at + text.indexOf('\n', to - at) + 1
      if (next === at) {
        this.#keepPartial(bytes, from, end)
        return -1
      }
      this.#countLineBytes(next - from)
      if (!isPlain) to = this.#endOfIrregularLine(bytes, from, next - 1)
      if (to === from) return next
      if (this.#status === 0) this.#readStatusLine(text.slice(from - at, to - at))
      else if (isPlain && nameEnd > from && bytes[nameEnd] === colon)
        this.#readField(bytes, text, at, from, internHeaderName(bytes, from, nameEnd, hash), nameEnd + 1, to)
      else this.#readIrregularField(text.slice(from - at, to - at))
    }
  }

  /** Returns the index of the line's CR, or of its LF if there is no CR (RFC 9112, 2.2). */
  #endOfIrregularLine(bytes: Buffer, from: number, lineFeedAt: number): number {
    if (lineFeedAt > from && bytes[lineFeedAt - 1] === carriageReturn) return lineFeedAt - 1
    this.#mustClose = true
    return lineFeedAt
  }

  #keepPartial(bytes: Buffer, from: number, end: number): void {
    const partial = Buffer.from(bytes.subarray(from, end))
    // Another protocol may have no lines at all.
    if (this.#status === 0 && !statusLineBegins(partial.toString('latin1')))
      throw new MalformedResponse('no status line')
    if (this.#lineBytes + partial.length > headBytesMax) this.#countLineBytes(partial.length)
    if (partial.length > 0) this.#partial = partial
  }

  #countLineBytes(bytes: number): void {
    this.#lineBytes += bytes
    if (this.#lineBytes > headBytesMax) throw new MalformedResponse(`the head exceeds ${headBytesMax} bytes`)
  }

  /** See RFC 9112, 4. Some upstreams omit the space before an empty phrase. */
  #readStatusLine(line: string): void {
    this.#isHttp10 = line.startsWith('HTTP/1.0 ')
    if (!this.#isHttp10 && !line.startsWith('HTTP/1.1 ')) throw new MalformedResponse('no status line')
    let at = 'HTTP/1.1 '.length
    while (line.charCodeAt(at) === space) at++
    let status = 0
    for (const end = at + 3; at < end; at++) status = status * 10 + decimalDigitOf(line.charCodeAt(at))
    if (!(status >= 100)) throw new MalformedResponse('invalid status')
    if (line.length > at && line.charCodeAt(at) !== space) throw new MalformedResponse('invalid status')
    if (line.includes('\r') || line.includes('\0'))
      throw new MalformedResponse('NUL or CR in the status line')
    this.#status = status
    this.#reason = line.slice(at + 1)
  }

  /** @param at  index of `text` in `bytes` */
  #readField(
    bytes: Buffer,
    text: string,
    at: number,
    from: number,
    name: HeaderName,
    afterColon: number,
    to: number,
  ): void {
    let valueFrom = afterColon
    let valueTo = to
    while (valueFrom < valueTo && isWhitespace(bytes[valueFrom] as number)) valueFrom++
    while (valueTo > valueFrom && isWhitespace(bytes[valueTo - 1] as number)) valueTo--
    this.#addField(sliceHeaderField(text, name, from - at, valueFrom - at, valueTo - at, to - at))
  }

  /** Reads any line that is not a token, a colon and a valid value. */
  #readIrregularField(line: string): void {
    const colonAt = line.indexOf(':')
    const written = colonAt < 0 ? line : line.slice(0, colonAt)
    // Proxies remove white space before the colon (RFC 9112, 5.1). A line that begins with it is folded.
    const name = isWhitespace(line.charCodeAt(0)) ? written : trimWhitespace(written)
    const value = encodeControls(trimWhitespace(line.slice(written.length + 1)))
    if (notInValue.test(value)) throw new MalformedResponse('NUL or CR in a header')
    if (colonAt >= 0 && headerNameOf(name).isToken) this.#addField(createHeaderField(name, value))
    else if (!isDroppable(name)) throw new MalformedResponse('invalid header name')
    this.#mustClose ||= colonAt < 0
  }

  #addField(field: HeaderField): void {
    const { flags, singleBit } = field.header
    if ((this.#seenSingletons & singleBit) !== 0) return
    this.#seenSingletons |= singleBit
    this.#fields.push(field)
    if ((flags & framingFlags) !== 0) this.#readFramingField(flags, field.value)
  }

  /** Reads fields for framing, connection and login. */
  #readFramingField(flags: number, value: string): void {
    if ((flags & headerFlags.contentLength) !== 0) this.#readLength(value)
    else if ((flags & headerFlags.connection) !== 0) this.#readConnection(value)
    else if ((flags & headerFlags.keepAlive) !== 0) this.#readKeepAlive(value)
    else if ((flags & headerFlags.transferEncoding) !== 0) this.#readCoding(value)
    else if ((flags & headerFlags.authentication) !== 0) this.#hasLogin ||= isConnectionLogin(value)
    else this.#protocol = value
  }

  #readConnection(value: string): void {
    // Most responses have this value.
    if (value === 'keep-alive') {
      this.#hasKeepAlive = true
      return
    }
    for (const token of value.split(',')) {
      const lower = token.trim().toLowerCase()
      if (lower === 'close') this.#mustClose = true
      else if (lower === 'keep-alive') this.#hasKeepAlive = true
    }
  }

  #readKeepAlive(value: string): void {
    const seconds = /(?:^|[\s,;])timeout\s*=\s*"?(\d+)/i.exec(value)?.[1]
    if (seconds !== undefined) this.#idleMs = (Number(seconds) - 1) * 1000
  }

  #readLength(value: string): void {
    if (this.#state === 'trailers') throw new MalformedResponse('Content-Length in the trailers')
    const length = contentLengthOf(value)
    if (this.#length >= 0) throw new MalformedResponse('more than one Content-Length')
    if (Number.isNaN(length)) throw new MalformedResponse(`invalid Content-Length "${value}"`)
    this.#length = length
  }

  /**
   * The client would misread a body with a coding other than `chunked`, since Transfer-Encoding is not
   * forwarded.
   */
  #readCoding(value: string): void {
    if (this.#state === 'trailers') throw new MalformedResponse('Transfer-Encoding in the trailers')
    if (this.#coding !== undefined) throw new MalformedResponse('more than one Transfer-Encoding')
    if (value.toLowerCase() !== 'chunked')
      throw new MalformedResponse(`unsupported Transfer-Encoding "${value}"`)
    this.#coding = value
  }

  /** @param next  index after the empty line */
  #readEmptyLine(bytes: Buffer, next: number, length: number): number {
    const status = this.#status
    if (status === 0) throw new MalformedResponse('no status line')
    if (this.#state === 'trailers') {
      this.#end(rawOf(this.#fields), next === length)
      return next
    }
    if (this.#coding !== undefined && this.#length >= 0)
      throw new MalformedResponse('both Content-Length and Transfer-Encoding')
    // HTTP/1.0 has no chunks: a proxy in between may have read them as the body (RFC 9112, 6.1).
    if (this.#coding !== undefined && this.#isHttp10)
      throw new MalformedResponse('Transfer-Encoding in HTTP/1.0')
    if (status === 101) {
      this.#switchProtocols(bytes.subarray(next, length))
      return length
    }
    if (status < 200) this.#emitInformational()
    else this.#beginBody(next === length)
    return next
  }

  #emitInformational(): void {
    const status = this.#status
    const headers = new Headers(this.#fields)
    this.#expectHead()
    this.#callbacks?.onInformational(status, headers)
  }

  #switchProtocols(rest: Buffer): void {
    const callbacks = this.#callbacks
    this.#state = 'done'
    this.#callbacks = undefined
    callbacks?.onUpgrade(this.#protocol, new Headers(this.#fields), rest)
  }

  /** See RFC 9112, 6.3. */
  #beginBody(isEndOfInput: boolean): void {
    const status = this.#status
    const headers = new Headers(this.#fields)
    const isBodiless = this.#method === 'HEAD' || status === 204 || status === 304
    // Some upstreams send a body with 204.
    if (status === 204 && (this.#coding !== undefined || this.#length > 0)) this.#mustClose = true
    if (isBodiless || this.#length === 0) this.#state = 'done'
    else if (this.#coding !== undefined) this.#expectChunk()
    else if (this.#length > 0) {
      this.#state = 'counted'
      this.#bytesLeft = this.#length
    } else this.#state = 'until-close'
    const isDone = this.#state === 'done'
    this.#callbacks?.onHead(status, this.#reason, headers)
    if (isDone) this.#end([], isEndOfInput)
  }

  #readCounted(bytes: Buffer, at: number, length: number): number {
    const to = Math.min(length, at + this.#bytesLeft)
    this.#bytesLeft -= to - at
    this.#callbacks?.onData(bytes, at, to)
    if (this.#bytesLeft === 0) this.#end([], to === length)
    return to
  }

  #expectChunk(): void {
    this.#state = 'chunk-size'
    this.#bytesLeft = 0
    this.#count = 0
    this.#lineBytes = 0
  }

  #readChunkLine(bytes: Buffer, at: number, length: number): number {
    for (let i = at; i < length; i++) {
      const byte = bytes[i] as number
      if (++this.#lineBytes > chunkLineBytesMax) throw new MalformedResponse('chunk line too long')
      // A bare LF does not end a line with an extension, since some parsers treat that LF as part of the
      // extension.
      if (byte === lineFeed && this.#count > 0 && this.#state !== 'chunk-extension') {
        this.#beginChunk(bytes)
        return i + 1
      }
      if (this.#state === 'chunk-size' || this.#state === 'chunk-size-blanks') this.#readSize(byte)
      else if (this.#state === 'chunk-size-end') throw new MalformedResponse('CR within a chunk line')
      else if (byte === carriageReturn) this.#state = 'chunk-size-end'
      else if (inValues[byte] !== 1) throw new MalformedResponse('control character in a chunk extension')
    }
    return length
  }

  #readSize(byte: number): void {
    const digit = this.#state === 'chunk-size' ? hexDigitOf(byte) : -1
    if (digit >= 0) {
      this.#count++
      this.#bytesLeft = this.#bytesLeft * 16 + digit
      if (this.#bytesLeft > Number.MAX_SAFE_INTEGER) throw new MalformedResponse('chunk size too large')
    } else if (this.#count === 0) throw new MalformedResponse('chunk without a size')
    else if (byte === carriageReturn) this.#state = 'chunk-size-end'
    else if (byte === semicolon) this.#state = 'chunk-extension'
    // Some upstreams pad the size to a fixed width.
    else if (isWhitespace(byte)) this.#state = 'chunk-size-blanks'
    else throw new MalformedResponse('invalid chunk size')
  }

  #beginChunk(bytes: Buffer): void {
    this.#mustClose ||= this.#state !== 'chunk-size-end'
    this.#state = this.#bytesLeft === 0 ? 'trailers' : 'chunk'
    this.#count = 0
    this.#lineBytes = 0
    if (this.#bytesLeft > 0) return
    this.#clearFields()
    this.#emitJoinedChunks(bytes)
  }

  /**
   * Moves the chunk's data next to that of the previous chunks of this read. An event stream has a chunk for
   * each event, and passing one on costs more than moving it. nginx joins chunks too.
   */
  #readChunk(bytes: Buffer, at: number, length: number): number {
    const to = Math.min(length, at + this.#bytesLeft)
    this.#bytesLeft -= to - at
    if (this.#bytesLeft === 0) this.#state = 'chunk-end'
    if (this.#joinedFrom === this.#joinedTo) {
      this.#joinedFrom = at
      this.#joinedTo = to
    } else {
      bytes.copyWithin(this.#joinedTo, at, to)
      this.#joinedTo += to - at
    }
    return to
  }

  #emitJoinedChunks(bytes: Buffer): void {
    const from = this.#joinedFrom
    this.#joinedFrom = this.#joinedTo
    if (from < this.#joinedTo) this.#callbacks?.onData(bytes, from, this.#joinedTo)
  }

  #readChunkEnd(bytes: Buffer, at: number): number {
    if (bytes[at] === lineFeed) {
      this.#mustClose ||= this.#count === 0
      this.#expectChunk()
    } else if (bytes[at] === carriageReturn && this.#count === 0) this.#count = 1
    else throw new MalformedResponse('chunk longer than its size')
    return at + 1
  }

  #expectHead(): void {
    this.#state = 'head'
    this.#lineBytes = 0
    this.#status = 0
    this.#clearFields()
    this.#length = -1
    this.#coding = undefined
    this.#protocol = ''
    this.#mustClose = false
    this.#hasKeepAlive = false
    this.#idleMs = Number.POSITIVE_INFINITY
  }

  #clearFields(): void {
    this.#fields = []
    this.#seenSingletons = 0
  }

  /** @param isEndOfInput  true if no data follows */
  #end(trailers: readonly string[], isEndOfInput: boolean): void {
    const callbacks = this.#callbacks
    const reusable =
      isEndOfInput &&
      this.#state !== 'until-close' &&
      !this.#mustClose &&
      (!this.#isHttp10 || this.#hasKeepAlive)
    this.#state = reusable ? 'idle' : 'done'
    this.#callbacks = undefined
    callbacks?.onEnd(trailers, reusable)
  }
}

/** True if `text` can become a status line. */
function statusLineBegins(text: string): boolean {
  const begin = 'HTTP/1.'
  return text.length < begin.length ? begin.startsWith(text) : text.startsWith(begin)
}

function tableOf(test: (code: number) => boolean): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, code) => (test(code) ? 1 : 0))
}

const framingFlags =
  headerFlags.contentLength |
  headerFlags.connection |
  headerFlags.keepAlive |
  headerFlags.transferEncoding |
  headerFlags.upgrade |
  headerFlags.authentication

/** Returns NaN for other characters. */
function decimalDigitOf(code: number): number {
  return code >= 0x30 && code <= 0x39 ? code - 0x30 : Number.NaN
}

/** Returns -1 for other characters. */
function hexDigitOf(byte: number): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30
  const lower = byte | 0x20
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1
}
