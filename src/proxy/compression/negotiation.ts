// Decides from the request and response headers whether a response is compressed, and in which coding.
import type { Coding, CompressionRule } from '../../plugins/api/node-response.ts'
import { codedTag } from '../http/coded-tags.ts'
import type { Headers } from '../http/headers.ts'
import type { IncomingRequest } from '../http/request.ts'
import { addVary } from '../http/vary.ts'

/** These responses have no body, or a part of a body. */
const plainStatuses = [204, 205, 206, 304]

const noTransform = /(?:^|,)\s*no-transform\s*(?:,|$)/i

/**
 * Returns undefined if the response stays as it is. Adds `Vary` if another request could get it compressed.
 */
export function negotiate(
  rule: CompressionRule,
  request: IncomingRequest,
  status: number,
  headers: Headers,
): Coding | undefined {
  const type = mediaTypeOf(headers)
  const isListed = rule.types.some((pattern) => matchesType(pattern, type))
  // A 304 seldom has a Content-Type, and its Vary replaces the Vary that a cache has stored. If the 304 has
  // no Vary, none is added: the stored Vary must stay, since it may list more headers, such as Cookie.
  const replacesVary = status === 304 && type === '' && headers.has('vary')
  if (rule.addsVary && (isListed || replacesVary)) addVary(headers, 'Accept-Encoding')
  if (status === 304) echoCachedEtag(rule, request, headers)
  if (!isListed || !hasCompleteBody(request, status, headers) || mustStayUncompressed(request, type, headers))
    return undefined
  const length = Number(headers.get('content-length') ?? Number.POSITIVE_INFINITY)
  if (length === 0 || length < rule.bytesMin || rule.allows?.(request, headers) === false) return undefined
  return preferredCoding(request.headers.all('accept-encoding').join(), rule.codings)
}

function mediaTypeOf(headers: Headers): string {
  const value = headers.get('content-type') ?? ''
  const end = value.indexOf(';')
  return (end < 0 ? value : value.slice(0, end)).trim().toLowerCase()
}

function matchesType(pattern: string, type: string): boolean {
  const star = pattern.indexOf('*')
  if (star < 0) return pattern === type
  return (
    pattern === '*/*' || (type.startsWith(pattern.slice(0, star)) && type.endsWith(pattern.slice(star + 1)))
  )
}

/**
 * Sets the ETag of a 304 to the tag that the client's cache holds. A cache ignores a 304 whose ETag differs
 * from that of its body (RFC 9111, 4.3.4). It may hold several codings, and serves the coding that the 304
 * identifies. It may also hold a weak tag.
 */
function echoCachedEtag({ codings }: CompressionRule, request: IncomingRequest, headers: Headers): void {
  const etag = headers.get('etag')
  if (!etag?.startsWith('"')) return
  const held = request.headers.all('if-none-match').join()
  const heldCodings = codings.filter((coding) => held.includes(codedTag(etag, coding)))
  const coding = preferredCoding(request.headers.all('accept-encoding').join(), heldCodings)
  if (coding) headers.set('ETag', codedTag(etag, coding))
  else if (held.includes(`W/${etag}`)) headers.set('ETag', `W/${etag}`)
}

function hasCompleteBody({ method }: IncomingRequest, status: number, headers: Headers): boolean {
  const isFinal = status >= 200 && status <= 599
  return isFinal && method !== 'HEAD' && !plainStatuses.includes(status) && !headers.has('content-range')
}

function mustStayUncompressed(request: IncomingRequest, type: string, headers: Headers): boolean {
  return (
    headers.has('content-encoding') ||
    type === 'text/event-stream' ||
    type.startsWith('application/grpc') ||
    // The text of an error becomes the message of a gRPC status.
    mediaTypeOf(request.headers).startsWith('application/grpc') ||
    forbidsChanges(headers) ||
    forbidsChanges(request.headers)
  )
}

function forbidsChanges(headers: Headers): boolean {
  return headers.all('cache-control').some((value) => noTransform.test(value))
}

/** The weights of `Accept-Encoding` decide (RFC 9110, 12.5.3), and then the order of `offered`. */
function preferredCoding(accepted: string, offered: readonly Coding[]): Coding | undefined {
  const weights = parseWeights(accepted)
  let best: Coding | undefined
  let bestWeight = 0
  for (const coding of offered) {
    const weight = weights.get(coding) ?? weights.get('*') ?? 0
    if (weight <= bestWeight) continue
    best = coding
    bestWeight = weight
  }
  return bestWeight >= (weights.get('identity') ?? 0) ? best : undefined
}

/** An invalid weight counts as 0, since every client can read a plain body. */
function parseWeights(accepted: string): Map<string, number> {
  const weights = new Map<string, number>()
  for (const element of accepted.toLowerCase().split(',')) {
    const [name = '', parameter] = element.split(';')
    const weight = parameter === undefined ? 1 : Number(/^\s*q=([\d.]+)\s*$/.exec(parameter)?.[1])
    weights.set(name.trim(), weight <= 1 ? weight : 0)
  }
  return weights
}
