import type { TargetAddress } from '../../balancing/target-address.ts'
import type { UpstreamUrl } from '../../tables/upstream-url.ts'
import type { UpstreamFailed } from './errors.ts'

/** Where requests go. Upstreams are compared by identity: the same object finds its connections. */
export interface Upstream extends UpstreamUrl {
  /** Undefined: the settings of the node apply, and a request is repeated only on a connection that was kept open. */
  readonly service?: ServiceConnection
  /** The target that a balancer has chosen. Connections go to its address, and `host` is the name for TLS. */
  readonly target?: TargetAddress
}

/** How a service wants to be connected to (Kong 3). */
export interface ServiceConnection {
  readonly connectMs: number
  /** Between two successful writes. */
  readonly sendMs: number
  /** Between two reads. */
  readonly readMs: number
  /** Additional attempts. */
  readonly retries: number
  /** Null: the settings of the node apply. */
  readonly verifiesTls: boolean | null
  /** Intermediate certificates at most. */
  readonly verifyDepth: number | null
  /** PEM. These alone are trusted; undefined for the node's. */
  readonly authorities: readonly string[] | undefined
  readonly clientCertificate: ClientCertificate | undefined
}

/** PEM. */
export interface ClientCertificate {
  /** The id of its row, for the log. */
  readonly id?: string
  readonly certificate: string
  readonly key: string
}

export interface AttemptRecord {
  /** The host of the upstream if its address is not known. */
  readonly address: string
  readonly port: number
  /** Undefined for an attempt that did not fail. */
  readonly failure?: { readonly error: UpstreamFailed; readonly at: number }
}
