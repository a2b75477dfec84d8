// Maps errors of upstream connections to an `UpstreamFailureReason`.
import { codeOf } from '../../base/errors.ts'
import type { UpstreamFailureReason } from '../http/errors.ts'
import { addressGoneCode, overtakenCode } from './stalled-connections.ts'

const byCode: Readonly<Record<string, UpstreamFailureReason>> = {
  ECONNREFUSED: 'refused',
  EHOSTUNREACH: 'refused',
  ENETUNREACH: 'refused',
  [addressGoneCode]: 'refused',
  [overtakenCode]: 'refused',
  ENOTFOUND: 'unresolved',
  ETIMEDOUT: 'connect-timeout',
  EMFILE: 'exhausted',
  ENFILE: 'exhausted',
  EADDRNOTAVAIL: 'exhausted',
}

/** @param isConnecting  true until the connection is open, TLS handshake included */
export function failureReason(
  error: Error,
  isConnecting: boolean,
  encrypted: boolean,
): UpstreamFailureReason {
  const code = codeOf(error) ?? ''
  // Errors of name servers have the same codes as those of upstreams.
  if ('syscall' in error && String(error.syscall).startsWith('query')) return 'unresolved'
  const reason = byCode[code]
  if (reason) return reason
  const isReset = code === 'ECONNRESET' || code === 'EPIPE'
  if (encrypted && (/^ERR_(SSL|TLS)/.test(code) || (isConnecting && !isReset))) return 'tls'
  return 'broken'
}

export function describeReason(reason: UpstreamFailureReason): string {
  if (reason !== 'exhausted') return 'the upstream failed'
  return 'no file descriptors or ports are left for a connection to it; raise `ulimit -n`, or lower proxy.connections_max'
}
