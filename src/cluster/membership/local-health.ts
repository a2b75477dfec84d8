// Lifeguard's local health score. A slow node sees healthy members as failed, so it lengthens its timeouts
// first. ../delivery/heartbeat.ts describes what a node does after a pause.
import type { Profile } from './profile.ts'

export class LocalHealth {
  readonly #profile: Profile
  #score = 0
  /** Consecutive probes without an ack or a nack. */
  #silentProbes = 0
  /** Rises with each probe interval in which the event loop lagged, and falls with each other one. */
  #starvedIntervals = 0
  #hasLaggedSinceProbe = false
  #pausedUntil = Number.NEGATIVE_INFINITY
  #lagSeenUntil = Number.NEGATIVE_INFINITY

  constructor(profile: Profile) {
    this.#profile = profile
  }

  /** 1 for a healthy node, at most 1 + healthScoreMax. */
  get timeoutMultiplier(): number {
    return 1 + this.#score
  }

  /**
   * Multiplies the time that a suspected member has to refute. Unanswered probes do not raise it, since they
   * have delayed the suspicion already. Otherwise a node that is alone on its side of a partition would
   * consider the other nodes alive for minutes.
   */
  get suspicionMultiplier(): number {
    return 1 + Math.max(0, this.#score - this.#silentProbes)
  }

  /** No member is suspected before this time, so that acks received during a pause are read first. */
  get pausedUntil(): number {
    return this.#pausedUntil
  }

  /**
   * Records that the event loop was blocked for `lagMs` until `now`.
   * @returns the part not recorded before, by which all deadlines move; 0 if the lag is tolerated
   */
  recordLag(lagMs: number, now: number): number {
    if (lagMs <= this.#profile.lagToleratedMs) return 0
    const newLagMs = Math.max(0, Math.min(lagMs, now - this.#lagSeenUntil))
    this.#lagSeenUntil = now
    this.#hasLaggedSinceProbe = true
    this.#worsen(Math.ceil(newLagMs / this.#profile.probeTimeoutMs))
    this.#pausedUntil = Math.max(this.#pausedUntil, now + this.#profile.probeTimeoutMs)
    return newLagMs
  }

  /**
   * Ends a probe interval, and returns the length of the next. A node that lags repeatedly probes less often,
   * since the probes of many nodes can take all CPU time that is left. A single pause does not lengthen the
   * interval, because the node needs acks to lower its score again.
   */
  nextProbeIntervalMs(): number {
    const { probeIntervalMs, healthScoreMax } = this.#profile
    const intervals = this.#starvedIntervals + (this.#hasLaggedSinceProbe ? 1 : -1)
    this.#starvedIntervals = Math.max(0, Math.min(healthScoreMax, intervals))
    this.#hasLaggedSinceProbe = false
    return probeIntervalMs * Math.max(1, this.#starvedIntervals)
  }

  recordAck(): void {
    this.#silentProbes = 0
    this.#score = Math.max(0, this.#score - 1)
  }

  /** Any reply of a helper proves that this node is heard. */
  recordHelperReply(): void {
    this.#silentProbes = 0
  }

  /**
   * Returns true if this node blames itself for a probe without any reply. It does so a few times in a row
   * only, since the last running node never gets a reply.
   */
  blameSelf(): boolean {
    if (this.#silentProbes === this.#profile.silentProbesMax) return false
    this.#silentProbes++
    this.#worsen(1)
    return true
  }

  /** Other members suspect this node if it replies late. */
  recordSuspicion(): void {
    this.#worsen(1)
  }

  #worsen(by: number): void {
    this.#score = Math.min(this.#profile.healthScoreMax, this.#score + by)
  }
}
