// Encodes and parses the LDAP messages (RFC 4511) of a login.
import { type Element, element, elementsOf, integer, numberOf, tags, text } from '../../../base/net/der.ts'

const version = 3
const startTlsName = '1.3.6.1.4.1.1466.20037'

const operations = {
  bindRequest: 0x60,
  bindResponse: 0x61,
  unbindRequest: 0x42,
  extendedRequest: 0x77,
  extendedResponse: 0x78,
} as const

export interface LdapResponse {
  readonly messageId: number
  readonly kind: 'bind' | 'extended'
  /** Result code; 0 is success (RFC 4511, appendix A). */
  readonly code: number
  /** A human-readable message from the server. */
  readonly diagnostic: string
}

/** Encodes a simple bind. The password must not be empty: that would be an anonymous bind, which succeeds. */
export function bindRequest(messageId: number, dn: string, password: string): Buffer {
  const simple = element(0x80, Buffer.from(password))
  const operation = element(operations.bindRequest, integer(version), text(dn), simple)
  return element(tags.sequence, integer(messageId), operation)
}

export function startTlsRequest(messageId: number): Buffer {
  const operation = element(operations.extendedRequest, element(0x80, Buffer.from(startTlsName)))
  return element(tags.sequence, integer(messageId), operation)
}

/** The server closes the connection without a response. */
export function unbindRequest(messageId: number): Buffer {
  return element(tags.sequence, integer(messageId), element(operations.unbindRequest))
}

/**
 * @param bytes  exactly one message.
 * @throws {RangeError} if it is not a valid response
 */
export function parseResponse(bytes: Buffer): LdapResponse {
  const [message] = elementsOf(bytes)
  if (message?.tag !== tags.sequence) throw new RangeError('not an LDAP message')
  const [id, operation] = elementsOf(message.content)
  const [code, matched, diagnostic] = operation && isResponse(operation) ? elementsOf(operation.content) : []
  const isComplete = matched?.tag === tags.octets && diagnostic?.tag === tags.octets
  if (id?.tag !== tags.integer || code?.tag !== tags.enumerated || !isComplete) {
    throw new RangeError('not an LDAP response')
  }
  return {
    messageId: numberOf(id),
    kind: operation?.tag === operations.bindResponse ? 'bind' : 'extended',
    code: numberOf(code),
    diagnostic: diagnostic.content.toString(),
  }
}

function isResponse({ tag }: Element): boolean {
  return tag === operations.bindResponse || tag === operations.extendedResponse
}
