// The attributes of a request by which routes are matched.
import type { Address } from '../../../base/net/address.ts'
import { normalizeHostName } from '../../../base/net/host-name.ts'
import type { ClientAddress, Peer } from '../../http/client-address.ts'
import type { Headers } from '../../http/headers.ts'
import type { IncomingRequest } from '../../http/request.ts'
import type { Protocol } from './route.ts'

export interface RequestAttributes {
  readonly method: string
  /** As `normalizeHostName` returns it, without port; undefined for a request without host (HTTP/1.0). */
  readonly hostName: string | undefined
  /** The port in `Host`, else that of the listener. */
  readonly port: number
  /**
   * The port of the listener, or the one that `port_maps` gives it. A client cannot choose it through `Host`.
   */
  readonly publicPort: number
  /** As `normalizePath` returns it. */
  readonly path: string
  readonly headers: Headers
  /** The server name (SNI) that the TLS client sent. Empty if it sent none, and undefined without TLS. */
  readonly serverName: string | undefined
  /** As sent, without `?`. */
  readonly query: string | undefined
  /** Only expressions use IP addresses, so those are computed on demand. */
  readonly peer: Peer & Pick<IncomingRequest, 'connection'>
  readonly clientAddress: ClientAddress
  /** Chooses among twins (twins.ts). It can be left out unless `RouteIndex.comparesProtocols`. */
  readonly protocol?: Protocol | undefined
  /** Set once an expression has read a header or a query parameter that has several values. */
  hasRepeatedValues?: boolean
}

/** The addresses and server name by which stream routes match a connection or a UDP session. */
export interface StreamAttributes {
  readonly isUdp?: boolean
  readonly source: Address
  /** For UDP, the host is the listener's, which can be `0.0.0.0` or `::`. */
  readonly destination: Address
  /**
   * In lower case. It is empty if a TLS client sent no server name, and undefined on a listener without
   * `ssl`.
   */
  readonly serverName: string | undefined
}

/**
 * @param host          value of `Host` or `:authority`
 * @param listenerPort  the port of the listener that accepted the request
 */
export function hostAttributes(
  host: string | undefined,
  listenerPort: number,
): Pick<RequestAttributes, 'hostName' | 'port'> {
  if (!host) return { hostName: undefined, port: listenerPort }
  const { name, port = listenerPort } = splitHost(host)
  return { hostName: normalizeHostName(name), port }
}

/** @param host  `name`, `name:port` or an IP address in brackets with an optional port */
export function splitHost(host: string): { name: string; port: number | undefined } {
  const colon = host.endsWith(']') ? -1 : host.lastIndexOf(':')
  if (colon < 0) return { name: host, port: undefined }
  return { name: host.slice(0, colon), port: Number(host.slice(colon + 1)) || undefined }
}
