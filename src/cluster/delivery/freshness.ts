// Tracks for how long this node may have missed changes. Only a read from the primary proves that it has
// missed none, as of the time when the read was sent. Other nodes share their proofs by age.
import { addMs, ageMs, type Clock, type ClockReading } from '../../base/clock.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { Deadline } from '../../base/threads/deadline.ts'

export interface FreshnessDeps {
  readonly applied: () => Stamp
  /** Returns the digest at the end of a recent transaction. */
  readonly digestAt: (position: Position) => string | undefined
  readonly clock: Clock
}

export interface FreshnessBound {
  /** Time after which a proof no longer counts. */
  readonly maxStalenessMs: number
  /** Shared with the workers, which reject requests after it. */
  readonly deadline: Deadline
}

/** Heads are read every second, so the newest few are enough. */
const pendingMax = 8

export class Freshness {
  readonly #deps: FreshnessDeps
  readonly #bound: FreshnessBound | undefined
  /** Time of the last proof. */
  #asOf: ClockReading | undefined
  /**
   * The registration is certain to last until this time. Writers do not wait for nodes whose row has expired.
   */
  #lease: ClockReading | undefined
  /** Heads not applied yet. Applying one proves freshness as of `asOf`. */
  readonly #pending = new Map<Position, { readonly digest: string; readonly asOf: ClockReading }>()

  constructor(deps: FreshnessDeps, bound: FreshnessBound | undefined) {
    this.#deps = deps
    this.#bound = bound
  }

  /** Age of the last proof; undefined if there was none. */
  get ageMs(): number | undefined {
    return this.#asOf && ageMs(this.#deps.clock, this.#asOf)
  }

  /** Time of the last proof, on the monotonic clock; undefined if there was none. */
  get asOfMs(): number | undefined {
    return this.#asOf?.monotonic
  }

  /** Records that `stamp` was the head of the log at `asOf`. Ignored if it belongs to another history. */
  record(stamp: Stamp, asOf: ClockReading): void {
    if (stamp.position > this.#deps.applied().position) {
      this.#pending.set(stamp.position, { digest: stamp.digest, asOf })
      if (this.#pending.size > pendingMax) this.#pending.delete(this.#pending.keys().next().value as Position)
    } else if (this.#deps.digestAt(stamp.position) === stamp.digest) this.#advance(asOf)
  }

  /** Records an applied transaction that ends at `stamp`. */
  applied({ position, digest }: Stamp): void {
    for (const [awaited, pending] of this.#pending) {
      if (awaited > position) continue
      this.#pending.delete(awaited)
      if (awaited === position && pending.digest === digest) this.#advance(pending.asOf)
    }
  }

  /** Clears all proofs, which belong to the previous history. */
  clear(): void {
    this.#pending.clear()
    this.#asOf = undefined
    this.#publish()
  }

  /**
   * Sets the time until which the registration is certain. Undefined if it has ended; then nothing may be
   * served.
   */
  setLease(until: ClockReading | undefined): void {
    this.#lease = until
    this.#publish()
  }

  #advance(asOf: ClockReading): void {
    if (this.#asOf && this.#asOf.monotonic >= asOf.monotonic) return
    this.#asOf = asOf
    this.#publish()
  }

  #publish(): void {
    if (!this.#bound) return
    const { maxStalenessMs, deadline } = this.#bound
    const [asOf, lease] = [this.#asOf, this.#lease]
    if (!asOf || !lease) {
      deadline.clear()
      return
    }
    const until = addMs(asOf, maxStalenessMs)
    deadline.set({
      monotonic: Math.min(until.monotonic, lease.monotonic),
      wall: Math.min(until.wall, lease.wall),
    })
  }
}
