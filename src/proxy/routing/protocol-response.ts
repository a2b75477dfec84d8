// Responses to requests whose protocol the route does not accept. No plugin's access phase sees these
// requests.
import type { Scheme } from '../../base/http/forwarded-proto.ts'
import { statusPage } from '../../base/http/status-page.ts'
import type { PeerTrust } from '../http/client-address.ts'
import { type GatewayResponse, http2Version } from '../http/request.ts'
import type { RoutedRequest } from '../pipeline/match.ts'
import { errorMessage, isGrpcType } from './dialect/error-message.ts'
import { schemeOf } from './matched-route.ts'
import { splitHost } from './router/request-attributes.ts'
import type { Protocol } from './router/route.ts'
import { isForGrpc, type Route } from './router/route.ts'

/** gRPC-Web is plain HTTP, also over HTTP/2. */
const nativeGrpcType = /^application\/grpc(?:$|[+;])/i

export function protocolOf(request: RoutedRequest, peerTrust: PeerTrust): Protocol {
  const { httpVersion, headers } = request.incoming
  const scheme = schemeOf(request, peerTrust)
  if (httpVersion !== http2Version || !nativeGrpcType.test(headers.get('content-type') ?? '')) return scheme
  return scheme === 'https' ? 'grpcs' : 'grpc'
}

/** Returns undefined for a request that may pass. */
export function protocolResponse(
  route: Route,
  request: RoutedRequest,
  id: string,
  peerTrust: PeerTrust,
): GatewayResponse | undefined {
  const { protocols } = route
  const scheme = schemeOf(request, peerTrust)
  if (isForGrpc(route)) return grpcProtocolResponse(route, request, scheme, id)
  if (scheme === 'https' || !protocols?.length || protocols.includes('http')) return undefined
  const status = route.https_redirect_status_code ?? 426
  if (status !== 426) return redirect(status, request, peerTrust)
  const headers = { Connection: 'Upgrade', Upgrade: 'TLS/1.2, HTTP/1.1' }
  return errorMessage({ status, message: 'Please use HTTPS protocol', headers }, request.incoming, id)
}

function grpcProtocolResponse(
  { protocols }: Route,
  { incoming }: RoutedRequest,
  scheme: Scheme,
  id: string,
): GatewayResponse | undefined {
  if (!isGrpcType(incoming.headers.get('content-type')))
    return errorMessage({ status: 415, message: 'Non-gRPC request matched gRPC route' }, incoming, id)
  if (incoming.httpVersion !== http2Version) {
    const headers = { Connection: 'Upgrade', Upgrade: 'HTTP/2' }
    return errorMessage({ status: 426, message: 'Please use HTTP2 protocol', headers }, incoming, id)
  }
  if (scheme === 'https' || protocols?.includes('grpc')) return undefined
  const message = 'gRPC request matched gRPCs route'
  return {
    status: 200,
    headers: { 'Content-Type': 'application/grpc', 'grpc-status': '1', 'grpc-message': message },
  }
}

/**
 * Redirects to HTTPS on the host that the client requested. A trusted proxy may have replaced `Host`, so its
 * `X-Forwarded-Host` comes first.
 */
function redirect(
  status: number,
  { incoming, headers, target }: RoutedRequest,
  peerTrust: PeerTrust,
): GatewayResponse {
  const forwarded = peerTrust?.(incoming) ? headers.get('x-forwarded-host') : undefined
  const host = forwarded || splitHost(headers.get('host') ?? '').name
  const { path, query } = target
  const page = statusPage(status)
  const location = `https://${host}${query === undefined ? path : `${path}?${query}`}`
  return { ...page, headers: { ...page.headers, Location: location } }
}
