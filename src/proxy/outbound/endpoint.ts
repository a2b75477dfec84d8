// An upstream as connections see it, over any protocol: its address, and the server name that its certificate
// must match.

import type { LookupAddress } from 'node:dns'
import { isIP, type LookupFunction, type Socket, type TcpNetConnectOpts } from 'node:net'
import {
  type ConnectionOptions,
  checkServerIdentity,
  connect,
  type DetailedPeerCertificate,
  type TLSSocket,
} from 'node:tls'
import { timerMsMax } from '../../base/clock.ts'
import { watchCertificate } from '../../base/net/rejected-certificates.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { StatusRejected } from '../http/errors.ts'
import type { AttemptRecord, Upstream } from '../http/upstream.ts'
import type { AddressRotation } from './address-rotation.ts'
import { lookupBy } from './host-resolver.ts'
import type { OutboundRequest } from './outbound.ts'
import type { UpstreamTlsContext } from './upstream-tls-context.ts'

export interface Endpoint {
  readonly upstream: Upstream
  /** The TLS server name (SNI), if it differs from the upstream's host. See `siteOf`. */
  readonly site: string | undefined
  readonly lookup: LookupFunction
  /** Undefined if connections go to a fixed address. */
  readonly rotation: AddressRotation | undefined
  readonly tlsContext: UpstreamTlsContext
  readonly memory: Memory
}

/**
 * Returns the "site": the server name (SNI) to send instead of the upstream's host. Connections to different
 * sites are pooled separately. Undefined without `preserve_host`, and for an IP address (RFC 6066, 3).
 */
export function siteOf({ upstream, tlsHost }: OutboundRequest): string | undefined {
  if (tlsHost === undefined || tlsHost.startsWith('[')) return undefined
  const name = withoutDot(tlsHost.replace(/:\d*$/, '').toLowerCase())
  return name === '' || isIP(name) !== 0 || name === withoutDot(upstream.host) ? undefined : name
}

/**
 * Returns an endpoint whose lookups give the addresses of failed attempts last, and leave out those that have
 * returned 429.
 */
export function avoidAddresses(endpoint: Endpoint, failed: readonly AttemptRecord[] = []): Endpoint {
  if (failed.length === 0) return endpoint
  const failuresOf = ({ address }: LookupAddress) => failed.filter((attempt) => attempt.address === address)
  const lookup: LookupFunction = (host, options, done) =>
    endpoint.lookup(host, options, (error, found, family) => {
      if (!Array.isArray(found)) return done(error, found, family)
      const unthrottled = found.filter((one) => !failuresOf(one).some(isThrottled))
      const sorted = (unthrottled.length > 0 ? unthrottled : found).toSorted(
        (a, b) => failuresOf(a).length - failuresOf(b).length,
      )
      done(error, sorted, family)
    })
  return { ...endpoint, lookup }
}

function isThrottled({ failure }: AttemptRecord): boolean {
  return failure?.error instanceof StatusRejected && failure.error.status === 429
}

/** Returns an endpoint whose connections go to one address of its name. */
export function atAddress<E extends Endpoint>(endpoint: E, address: string): E {
  return { ...endpoint, lookup: lookupBy(async () => [{ address, family: isIP(address) }]) }
}

/**
 * Calls `onAttempt` with each address that a new socket tries, and reports the addresses that fail or stall
 * to the rotation.
 */
export function watchConnectAttempts(
  socket: Socket,
  { rotation }: Endpoint,
  onAttempt: (address: string) => void,
): void {
  if (!rotation) return
  rotation.stalled.watch(socket)
  socket.on('connectionAttempt', onAttempt)
  socket.on('connectionAttemptFailed', rotation.onUnreachable)
  // Node reports no failed attempt if the only address fails at once, as an unroutable address does.
  socket.prependOnceListener(
    'error',
    ({ syscall, address }: NodeJS.ErrnoException & { address?: string }) => {
      if (syscall === 'connect' && address) rotation.onUnreachable(address)
    },
  )
}

const keepAliveMs = 30_000

export function tcpOptions({ upstream: { host, port, target }, lookup }: Endpoint): TcpNetConnectOpts {
  return {
    host: target?.address ?? host,
    port,
    lookup,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: keepAliveMs,
    // Node would abort a slow TCP handshake to try the next address. stalled-connections.ts tries both at
    // once.
    autoSelectFamilyAttemptTimeout: timerMsMax,
  }
}

/** Before Node 24.15, `tls.connect` ignores the options `noDelay` and `keepAlive`. */
export function connectTls(endpoint: Endpoint, options?: ConnectionOptions): TLSSocket {
  const { tlsContext, upstream } = endpoint
  const socket = connect({
    ...tcpOptions(endpoint),
    ...tlsContext.options,
    ...nameOptions(endpoint),
    ...options,
  })
  return watchCertificate(socket, upstream, tlsContext.trustSettings)
    .setNoDelay()
    .setKeepAlive(true, keepAliveMs)
}

function nameOptions({ upstream: { host }, site, tlsContext }: Endpoint): ConnectionOptions {
  return {
    servername: site ?? (isIP(host) === 0 ? withoutDot(host) : ''),
    // A certificate for the host of `upstream_url` also proves that this is the configured server.
    checkServerIdentity: (_name, certificate) =>
      tlsContext.checkDepth(certificate as DetailedPeerCertificate) ??
      (checkServerIdentity(host, certificate) && checkServerIdentity(site ?? host, certificate)),
  }
}

/** SNI has no trailing dot (RFC 6066, 3). */
function withoutDot(name: string): string {
  return name.endsWith('.') ? name.slice(0, -1) : name
}
