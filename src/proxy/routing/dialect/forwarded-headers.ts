// Builds the request headers that upstream services get. `X-Forwarded-*` values from a trusted proxy are
// passed on.
import { plainAddress } from '../../http/client-address.ts'
import { headerFlags, headerNameOf } from '../../http/field-names.ts'
import { createHeaderField, createNamedField, type HeaderField } from '../../http/header-field.ts'
import { Headers } from '../../http/headers.ts'
import type { ProxyRequest } from '../../pipeline/proxy-request.ts'
import { splitHost } from '../router/request-attributes.ts'
import type { GatewayHeaders } from './gateway-headers.ts'

/**
 * Returns the headers for the upstream, with the forwarding headers at the end. Plugins can only change those
 * forwarding headers that a trusted proxy may send.
 * @throws {TypeError} for an invalid host
 */
export function forwardedHeaders(request: ProxyRequest, gateway: GatewayHeaders): Headers {
  const { incoming, target, host, clientAddress, scheme, id, prefix } = request
  const fields: HeaderField[] = [createNamedField(names.host, host)]
  let forwardedFor = ''
  let forwardedProto: string = scheme
  let via = ''
  let acceptsTrailers = false
  let seen = 0
  for (const field of request.forwardedFields) {
    const { flags } = field
    if ((flags & replacedFlags) === 0) fields.push(field)
    else if ((flags & headerFlags.forwardedFor) !== 0) forwardedFor += `${field.value}, `
    // As in Kong (`get_header` in kong/tools/http.lua), only the first `Via` header is kept.
    else if ((flags & headerFlags.via) !== 0) via ||= `${field.value}, `
    else if ((flags & headerFlags.te) !== 0) acceptsTrailers ||= listsTrailers(field.value)
    // If there are several values, some may come from the client, so none is trusted.
    else if ((flags & headerFlags.forwardedProto) !== 0)
      forwardedProto =
        (seen & headerFlags.forwardedProto) !== 0 || field.value.includes(',') ? scheme : field.value
    else if ((flags & proxyAssertedFlags) !== 0 && field.value !== '') fields.push(field)
    seen |= flags
  }
  if (acceptsTrailers) fields.push(teTrailersField)
  // A proxy that sends the client address in a different header has not started `X-Forwarded-For`, so the
  // client becomes its only entry.
  const last = forwardedFor === '' ? clientAddress : plainAddress(incoming.remoteAddress)
  fields.push(createNamedField(names.realIp, clientAddress))
  fields.push(createNamedField(names.forwardedFor, forwardedFor + last))
  if (forwardedProto !== '') fields.push(createNamedField(names.forwardedProto, forwardedProto))
  if ((seen & headerFlags.forwardedHost) === 0) {
    const sentHost = target?.authority ?? incoming.headers.get('host') ?? ''
    fields.push(createNamedField(names.forwardedHost, splitHost(sentHost).name.toLowerCase()))
  }
  if ((seen & headerFlags.forwardedPort) === 0) {
    const port = gateway.publicPorts.get(incoming.localPort) ?? incoming.localPort
    fields.push(createNamedField(names.forwardedPort, String(port)))
  }
  if ((seen & headerFlags.forwardedPath) === 0)
    fields.push(createNamedField(names.forwardedPath, target?.path ?? '/'))
  if ((seen & headerFlags.forwardedPrefix) === 0 && prefix !== undefined)
    fields.push(createNamedField(names.forwardedPrefix, prefix))
  const version = incoming.httpVersion === '1.1' ? '1.1' : incoming.httpVersion[0]
  fields.push(createNamedField(names.via, `${via}${version} ${gateway.product}`))
  if (id !== undefined && gateway.sendsIdUpstream) fields.push(createNamedField(names.requestId, id))
  return new Headers(fields)
}

/**
 * The flags of the headers in which a proxy describes the client's connection. They are passed on if the
 * proxy is trusted.
 */
export const proxyAssertedFlags =
  headerFlags.trustedProxyOnly |
  headerFlags.forwardedProto |
  headerFlags.forwardedHost |
  headerFlags.forwardedPort |
  headerFlags.forwardedPath |
  headerFlags.forwardedPrefix

const replacedFlags =
  headerFlags.setByGateway | headerFlags.via | headerFlags.te | headerFlags.kong | proxyAssertedFlags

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
const teTrailersField = createHeaderField('TE', 'trailers')

/** @param te  value of `TE`; `trailers` has no weight */
export function listsTrailers(te: string): boolean {
  return /(?:^|,)[ \t]*trailers[ \t]*(?:,|$)/i.test(te)
}
