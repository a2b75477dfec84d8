// Facts about the client's request, which `kong.request`, `kong.client` and `ngx.var` report.
import type { TLSSocket } from 'node:tls'
import { normalizeHostName } from '../../../base/net/host-name.ts'
import type { PluginRequest } from '../../api/request.ts'
import { pathAndQuery } from '../../kit/request-target.ts'
import type { LuaValue } from '../runtime/values.ts'
import { toBytes } from '../strings.ts'
import { firstOf } from './fields.ts'
import { type RequestState, stateOf } from './request-state.ts'

export function schemeOf({ incoming }: PluginRequest): string {
  return incoming.encrypted ? 'https' : 'http'
}

/**
 * A target in absolute form specifies the host in place of the header. As in nginx, a `Host` that Lua has set
 * replaces both.
 */
export function hostOf(request: PluginRequest): string {
  const { target, headers } = request.incoming
  const { ownHost } = stateOf(request).fields
  return nameIn(ownHost ?? /^https?:\/\/([^/?#]+)/i.exec(target)?.[1] ?? headers.get('host') ?? '')
}

/** Returns the name as routes compare it, so that a final dot cannot get a request past a security plugin. */
export function nameIn(authority: string): string {
  return normalizeHostName(authority.slice(authority.indexOf('@') + 1).replace(/:\d*$/, ''))
}

export function rawPathOf({ incoming }: PluginRequest): string {
  return pathAndQuery(incoming.target).split('?', 1)[0] as string
}

/** The form that the router has compared, so that a Lua security plugin and the route agree on the path. */
export function pathOf(request: PluginRequest): string {
  return request.matchedPath === undefined ? rawPathOf(request) : toBytes(request.matchedPath)
}

/** nginx joins the lines of `Cookie`, and Kong takes the first line of any other field. */
export function headerOf({ fields }: RequestState, name: LuaValue): string | undefined {
  const first = firstOf(fields, name)
  return first !== undefined && /^cookie$/i.test(name as string) ? fields.all('cookie').join('; ') : first
}

export function peerAddressOf({ incoming }: PluginRequest): string {
  return incoming.remoteAddress.replace(/^::ffff:(?=\d+\.)/, '')
}

export function peerPortOf(request: PluginRequest): number | undefined {
  return socketOf(request).remotePort
}

export function socketOf({
  incoming,
}: PluginRequest): Partial<Pick<TLSSocket, 'remotePort' | 'localAddress' | 'servername'>> {
  return incoming.connection ?? {}
}

/** Node.js can crash if it is queried about a connection whose TLS state it has freed. */
export function openTlsOf({ incoming }: PluginRequest): Partial<TLSSocket> | undefined {
  const socket: Partial<TLSSocket> | undefined = incoming.connection
  return socket?.destroyed ? undefined : socket
}

/** The gateway has removed these fields, unless a trusted proxy sent them. */
export function forwarded({ headers }: PluginRequest, name: string): string | undefined {
  return headers.get(`x-forwarded-${name}`)
}

export function forwardedSchemeOf(request: PluginRequest): string {
  return forwarded(request, 'proto')?.toLowerCase() ?? schemeOf(request)
}
