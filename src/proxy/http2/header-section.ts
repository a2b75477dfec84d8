// The fields of one header block, and the rules for them as a request, a response or trailers (RFC 9113, 8.1
// and 8.3).
import { contentLengthOf } from '../http/content-length.ts'
import { headerFlags } from '../http/field-names.ts'
import type { HeaderField } from '../http/header-field.ts'
import { ConnectionError, StreamError } from './errors.ts'
import type { CheckedField, PseudoName } from './field.ts'

/** Bounds for a decoded block. A few bytes can refer to large table entries many times (CVE-2016-6581). */
export interface SectionLimits {
  /** Names, values and 32 bytes for each field. */
  readonly bytesMax: number
  readonly fieldsMax: number
  /** A larger encoded block is a connection error. Default: a few frames more than `bytesMax`. */
  readonly blockBytesMax?: number
}

/**
 * A block with more than this multiple of `fieldsMax` closes the connection instead of being decoded to its
 * end (CVE-2023-45288).
 */
const fatalFieldCountFactor = 4

export class HeaderSection {
  method: string | undefined = undefined
  scheme: string | undefined = undefined
  authority: string | undefined = undefined
  path: string | undefined = undefined
  status: string | undefined = undefined
  /** The `host` field. */
  host: string | undefined = undefined
  contentLength: number | undefined = undefined
  /**
   * The regular fields, without pseudo-header fields. Each is safe to write unchanged into an HTTP/1.1
   * message.
   */
  readonly fields: HeaderField[] = []
  readonly #limits: SectionLimits
  #bytes = 0
  #count = 0
  #pseudoCount = 0
  #error: StreamError | undefined

  constructor(limits: SectionLimits) {
    this.#limits = limits
  }

  /**
   * Keeps nothing after the first error. The block is still decoded to its end, since it changes the HPACK
   * table.
   * @throws {ConnectionError}
   */
  add({ field, kind, bytes }: CheckedField): void {
    if (++this.#count > fatalFieldCountFactor * this.#limits.fieldsMax)
      throw new ConnectionError('enhanceYourCalm', 'a header block has too many fields')
    if (this.#error) return
    this.#bytes += bytes
    if (this.#count > this.#limits.fieldsMax || this.#bytes > this.#limits.bytesMax)
      this.#error = new StreamError('enhanceYourCalm', 'the headers are too large')
    else if (kind === 'regular') this.#error = this.#addRegular(field)
    else if (kind === 'malformed') this.#error = malformed(`invalid field ${field.name.slice(0, 64)}`)
    else if (kind !== 'dropped') this.#error = this.#addPseudo(kind, field.value)
  }

  validateRequest(): StreamError | undefined {
    const { method, scheme, authority, path } = this
    if (this.#error) return this.#error
    if (this.status) return malformed('a request has :status')
    if (method === 'CONNECT') return authority && !scheme && !path ? undefined : malformed('invalid CONNECT')
    if (!method || !scheme || !path || !(authority ?? this.host))
      return malformed('a pseudo-header field is missing')
    const isValidPath = path.startsWith('/') || (path === '*' && method === 'OPTIONS')
    return isValidPath || !/^https?$/i.test(scheme) ? undefined : malformed('invalid field :path')
  }

  validateResponse(): StreamError | undefined {
    const { status } = this
    if (this.#error) return this.#error
    if (status === undefined || this.#pseudoCount > 1)
      return malformed(':status must be the only pseudo-header field')
    // RFC 9110, 8.6.
    const forbidsLength = status.startsWith('1') || status === '204'
    return forbidsLength && this.fields.some(({ name }) => name === 'content-length')
      ? malformed(`status ${status} has content-length`)
      : undefined
  }

  validateTrailers(): StreamError | undefined {
    return (
      this.#error ?? (this.#pseudoCount > 0 ? malformed('trailers have a pseudo-header field') : undefined)
    )
  }

  #addRegular(field: HeaderField): StreamError | undefined {
    // Many servers send `content-length: 0` with status 204. That is forbidden, but harmless.
    const isNeedless = this.status === '204' && field.name === 'content-length' && field.value === '0'
    if (!isNeedless) this.fields.push(field)
    if ((field.flags & headerFlags.host) !== 0) {
      if (this.host !== undefined) return malformed('host is repeated')
      this.host = field.value
    }
    if ((field.flags & headerFlags.contentLength) === 0) return undefined
    const isFirst = this.contentLength === undefined
    this.contentLength = contentLengthOf(field.value)
    return isFirst && !Number.isNaN(this.contentLength)
      ? undefined
      : malformed('invalid field content-length')
  }

  #addPseudo(name: PseudoName, value: string): StreamError | undefined {
    if (++this.#pseudoCount < this.#count) return malformed(`:${name} follows a regular field`)
    if (this[name] !== undefined) return malformed(`:${name} is repeated`)
    this[name] = value
    return undefined
  }
}

function malformed(message: string): StreamError {
  return new StreamError('protocol', message)
}
