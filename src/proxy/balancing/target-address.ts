// An address of an upstream as a worker uses it.

import type { RingEntry } from './hash-ring.ts'
import { SharedAddressState } from './shared-address-state.ts'
import type { AddressState } from './upstream-state.ts'

export class TargetAddress implements RingEntry {
  readonly id: number
  /** It changes with `use_srv_name`. */
  host: string
  readonly address: string
  readonly port: number
  /** The same object stays valid when the weight changes, as its connections do. */
  weight: number
  /** See `AddressState`. */
  tier = 0
  zone: string | undefined
  readonly target: string | undefined
  isFromSrv = false
  /** Health, latency and open requests, shared by all threads. */
  readonly state: SharedAddressState
  /** When this worker last notified the main thread about a request, on the monotonic clock. */
  notifiedAt = Number.NEGATIVE_INFINITY
  /** The value of `Balancer.served` after the last request that this address has served. */
  servedAt = 0
  /** Its consecutive responses with a status in `proxy.retry_on`. Undefined until it has responded. */
  failureStreak: number | undefined

  constructor({ id, host, address, port, weight, target, memory }: AddressState) {
    this.id = id
    this.host = host
    this.address = address
    this.port = port
    this.weight = weight
    this.target = target
    this.state = new SharedAddressState(memory)
  }

  get isStandby(): boolean {
    return this.tier > 0
  }
}
