// The headers that services get. What a trusted proxy says of the client is passed on.
import { plainAddress } from '../../http/client-address.ts'
import { headerFlags, headerNameOf } from '../../http/field-names.ts'
import { type HeaderField, makeHeaderField, makeNamedField } from '../../http/header-field.ts'
import { Headers } from '../../http/headers.ts'
import type { ProxyRequest } from '../../pipeline/proxy-request.ts'
import { splitHost } from '../router/request-attributes.ts'
import type { GatewayHeaders } from './gateway-headers.ts'

/**
 * Returns the headers for the upstream, and last those about the client. Of these, plugins can change what a
 * trusted proxy may send.
 * @throws {TypeError} for an invalid host
 */
export function forwardedHeaders(request: ProxyRequest, own: GatewayHeaders): Headers {
  const { incoming, target, host, clientAddress, scheme, id, prefix } = request
  const fields: HeaderField[] = [makeNamedField(names.host, host)]
  let forwardedFor = ''
  let forwardedProto: string = scheme
  let via = ''
  let takesTrailers = false
  let seen = 0
  for (const field of request.forwardedFields) {
    const { flags } = field
    if ((flags & replaced) === 0) fields.push(field)
    else if ((flags & headerFlags.forwardedFor) !== 0) forwardedFor += `${field.value}, `
    // As in Kong (`get_header` in kong/tools/http.lua), only the first line stays.
    else if ((flags & headerFlags.via) !== 0) via ||= `${field.value}, `
    else if ((flags & headerFlags.te) !== 0) takesTrailers ||= listsTrailers(field.value)
    // Of several values, some may come from the client.
    else if ((flags & headerFlags.forwardedProto) !== 0)
      forwardedProto =
        (seen & headerFlags.forwardedProto) !== 0 || field.value.includes(',') ? scheme : field.value
    else if ((flags & claims) !== 0 && field.value !== '') fields.push(field)
    seen |= flags
  }
  if (takesTrailers) fields.push(trailersTaken)
  // A proxy that names the client in another header has begun no list, so the client is its only entry.
  const last = forwardedFor === '' ? clientAddress : plainAddress(incoming.remoteAddress)
  fields.push(makeNamedField(names.realIp, clientAddress))
  fields.push(makeNamedField(names.forwardedFor, forwardedFor + last))
  if (forwardedProto !== '') fields.push(makeNamedField(names.forwardedProto, forwardedProto))
  if ((seen & headerFlags.forwardedHost) === 0) {
    const sentHost = target?.authority ?? incoming.headers.get('host') ?? ''
    fields.push(makeNamedField(names.forwardedHost, splitHost(sentHost).name.toLowerCase()))
  }
  if ((seen & headerFlags.forwardedPort) === 0) {
    const port = own.publicPorts.get(incoming.localPort) ?? incoming.localPort
    fields.push(makeNamedField(names.forwardedPort, String(port)))
  }
  if ((seen & headerFlags.forwardedPath) === 0)
    fields.push(makeNamedField(names.forwardedPath, target?.path ?? '/'))
  if ((seen & headerFlags.forwardedPrefix) === 0 && prefix !== undefined)
    fields.push(makeNamedField(names.forwardedPrefix, prefix))
  const version = incoming.httpVersion === '1.1' ? '1.1' : incoming.httpVersion[0]
  fields.push(makeNamedField(names.via, `${via}${version} ${own.product}`))
  if (id !== undefined && own.sendsIdUpstream) fields.push(makeNamedField(names.requestId, id))
  return new Headers(fields)
}

/** What a proxy says about the client's connection: passed on if the proxy is trusted. */
export const claims =
  headerFlags.claim |
  headerFlags.forwardedProto |
  headerFlags.forwardedHost |
  headerFlags.forwardedPort |
  headerFlags.forwardedPath |
  headerFlags.forwardedPrefix

const replaced = headerFlags.setByGateway | headerFlags.via | headerFlags.te | headerFlags.kong | claims

/** Looked up once instead of for each request. */
const names = {
  host: headerNameOf('Host'),
  realIp: headerNameOf('X-Real-IP'),
  forwardedFor: headerNameOf('X-Forwarded-For'),
  forwardedProto: headerNameOf('X-Forwarded-Proto'),
  forwardedHost: headerNameOf('X-Forwarded-Host'),
  forwardedPort: headerNameOf('X-Forwarded-Port'),
  forwardedPath: headerNameOf('X-Forwarded-Path'),
  forwardedPrefix: headerNameOf('X-Forwarded-Prefix'),
  via: headerNameOf('Via'),
  requestId: headerNameOf('X-Kong-Request-Id'),
}
const trailersTaken = makeHeaderField('TE', 'trailers')

/** @param te  value of `TE`; `trailers` has no weight */
export function listsTrailers(te: string): boolean {
  return /(?:^|,)[ \t]*trailers[ \t]*(?:,|$)/i.test(te)
}
