// The head of a request to a gRPC server, and whether that request is safe on a shared connection.
import { headerFlags } from '../http/field-names.ts'
import { createHeaderField, type HeaderField } from '../http/header-field.ts'
import { createPseudoField, isConnectionSpecific, sectionBytes } from '../http2/field.ts'
import type { OutboundRequest } from './outbound.ts'

/**
 * Size of the headers that any server is assumed to accept: gRPC suggests this limit, and nginx has it for
 * one field. Beyond their limit, many servers close the whole connection.
 */
const safeHeaderBytes = 8 * 1024

/** One value, with or without padding, whose unused bits are 0 (RFC 4648, 3.5). */
const strictBase64 =
  /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/][AQgw](?:==)?|[A-Za-z\d+/]{2}[AEIMQUYcgkosw048]=?)?$/

const teTrailersField = createHeaderField('te', 'trailers')

export class Http2RequestHead {
  readonly fields: readonly HeaderField[]
  /** The size of the fields, as HTTP/2 counts it. */
  readonly bytes: number
  /** A gRPC request has no trailers, and grpc-go closes a connection on which it receives any. */
  readonly announcesTrailers: boolean
  /** grpc-java and gRPC's C core close the connection if they cannot decode binary metadata. */
  readonly #hasInvalidBase64: boolean

  /** @throws {TypeError} for an invalid method, host or target */
  constructor(request: OutboundRequest) {
    this.fields = fieldsOf(request)
    this.bytes = sectionBytes(this.fields)
    this.announcesTrailers = request.headers.has('trailer')
    this.#hasInvalidBase64 = this.fields.some(isInvalidBase64)
  }

  /**
   * True if the request may make a server close its connection.
   * @param headerBytesMax  the limit that the server has announced, beyond which the request is not sent
   */
  isRisky(headerBytesMax?: number): boolean {
    const mayBeTooLarge = this.bytes > safeHeaderBytes && headerBytesMax === undefined
    return mayBeTooLarge || this.announcesTrailers || this.#hasInvalidBase64
  }
}

/**
 * Pseudo-header fields come first. `te` announces support for trailers, which gRPC servers may require. A
 * service gets `te` only if the client sent it, while a Kong 0.8 API always gets it.
 */
function fieldsOf({ upstream, method, target, headers }: OutboundRequest): HeaderField[] {
  const head = [
    createPseudoField(':method', method),
    createPseudoField(':scheme', upstream.encrypted ? 'https' : 'http'),
    createPseudoField(':authority', headers.get('Host') ?? upstream.authority),
    createPseudoField(':path', target),
  ]
  const dropped = upstream.service ? headerFlags.host : headerFlags.host | headerFlags.te
  for (const field of headers.fields)
    if ((field.flags & dropped) === 0 && !isConnectionSpecific(field.header, field.value)) head.push(field)
  if (!upstream.service) head.push(teTrailersField)
  return head
}

function isInvalidBase64(field: HeaderField): boolean {
  return field.header.lower.endsWith('-bin') && !strictBase64.test(field.value)
}
