// An address of an upstream as a worker uses it.
import { AddressMemory } from './address-memory.ts'
import type { RingEntry } from './hash-ring.ts'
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
  readonly memory: AddressMemory
  /** When this worker last told the main thread about a request, on the monotonic clock. */
  toldAt = Number.NEGATIVE_INFINITY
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
    this.memory = new AddressMemory(memory)
  }

  get isStandby(): boolean {
    return this.tier > 0
  }
}
