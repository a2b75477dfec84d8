// The main thread's view of one upstream address, with its probes (active health checks). A trial is a
// client's request that tests whether an unhealthy address has recovered.
import type { ConnectionOptions } from 'node:tls'
import type { Clock, Timer } from '../../base/clock.ts'
import type { ConcurrencyLimiter } from '../../base/concurrency-limiter.ts'
import type { AddressFailure, Outage } from '../../reports/cluster-activity.ts'
import { applyReport, isDown, type Outcome, type Report } from './health.ts'
import { probe } from './probe.ts'
import { SharedAddressState } from './shared-address-state.ts'
import type { ProbeSettings } from './upstream-settings.ts'
import type { AddressState } from './upstream-state.ts'

/** What an address needs from its upstream. */
export interface ProbeContext {
  readonly settings: ProbeSettings
  readonly tls: () => ConnectionOptions
  readonly limiter: ConcurrencyLimiter
  readonly clock: Clock
  /** False if only probes and operators can make an address healthy again. */
  readonly triesUnhealthyTargets: boolean
  /** A probe or a request has failed. */
  onFailure(address: MonitoredAddress, outcome: Outcome): void
  /** A probe has changed the health status. */
  onHealthChange(address: MonitoredAddress, outcome: Outcome): void
  /**
   * A probe received a status that is in neither the healthy nor the unhealthy list, and that differs from
   * the last such status.
   */
  onUnlisted(address: MonitoredAddress, status: number): void
}

/** Limits the outage history of an address that flaps. */
const outagesMax = 20
const hourMs = 3_600_000

export class MonitoredAddress {
  readonly shared: SharedAddressState
  /** Milliseconds since 1970. */
  readonly createdAt: number
  /** Weight 0 keeps the address and its health, without requests. */
  state: AddressState
  /** True while an operator has manually marked the address as unhealthy. */
  isManuallyDown = false
  /** Kept after the address has recovered. */
  lastFailure: AddressFailure | undefined
  readonly #context: () => ProbeContext
  /** A health word (health.ts) that only probes change, while the address is up. */
  #probeHealth = 0
  #unlistedStatus: number | undefined
  #outages: readonly Outage[] | undefined
  #timer: Timer | undefined
  #isStopped = false

  constructor(state: Omit<AddressState, 'memory'>, workers: number, context: () => ProbeContext) {
    const memory = SharedAddressState.bufferFor(workers)
    this.shared = new SharedAddressState(memory)
    this.state = { ...state, memory }
    this.#context = context
    this.createdAt = context().clock.now()
  }

  /**
   * Schedules the next probe, after the interval for the current health status. Called again when the status
   * or the settings change.
   */
  scheduleProbe(sinceMs = this.#context().clock.monotonic()): void {
    this.#timer?.cancel()
    const { clock, settings } = this.#context()
    const intervalMs = this.shared.isDown ? settings.unhealthyMs : settings.healthyMs
    if (intervalMs === 0 || this.#isStopped) return
    const delayMs = Math.max(0, sinceMs + intervalMs - clock.monotonic())
    this.#timer = clock.after(delayMs, () => void this.#probe())
  }

  /**
   * Enables trials if the address is unhealthy and no probe would make it healthy again. A running trial
   * schedule continues.
   */
  scheduleTrials(): void {
    const { clock, settings, triesUnhealthyTargets } = this.#context()
    const { healthyMs, unhealthyMs, checks } = settings
    const recoversByProbes = unhealthyMs > 0 && checks.limits.success > 0
    // A request must not overrule probes: a server can fail them on purpose, and still serve.
    const isDownByProbes = healthyMs + unhealthyMs > 0 && this.#outages?.at(-1)?.by === 'probe'
    const allowsTrials = triesUnhealthyTargets && !this.isManuallyDown && !recoversByProbes && !isDownByProbes
    if (allowsTrials && !this.shared.isOnTrial) this.shared.trials.start(clock.monotonic())
    this.shared.setTrials(allowsTrials)
  }

  /** The outages of the last hour, oldest first. */
  get outages(): readonly Outage[] {
    const sinceMs = this.#context().clock.now() - hourMs
    return this.#outages?.filter(({ to }) => to === null || to > sinceMs) ?? []
  }

  recordOutcome(by: 'probe' | 'request', outcome: Outcome): void {
    if (outcome.report === 'success') return
    const at = this.#context().clock.now()
    this.lastFailure = { at, by, failure: outcome.report, reason: outcome.reason }
    this.#context().onFailure(this, outcome)
  }

  /** Starts or ends an outage, according to the current health status. */
  recordHealthChange(by: string, report: Report | undefined): void {
    const { outages } = this
    this.#probeHealth = 0
    const now = this.#context().clock.now()
    if (!this.shared.isDown) this.#outages = outages.map((outage) => ({ ...outage, to: outage.to ?? now }))
    else if (outages.at(-1)?.to !== null)
      this.#outages = [...outages, { from: now, to: null, by, failure: report ?? null }].slice(-outagesMax)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #probe(): Promise<void> {
    const { clock, limiter, settings, tls } = this.#context()
    const startedAt = clock.monotonic()
    const timer = this.#timer
    const onUnlisted = (status: number) => this.#onUnlisted(status)
    const outcome = await limiter.run(() => probe({ ...this.state, settings, tls, clock, onUnlisted }))
    // A request has changed the health status meanwhile, which restarts the interval.
    if (this.#isStopped || this.#timer !== timer) return
    if (outcome) this.recordOutcome('probe', outcome)
    if (outcome && this.#count(outcome.report)) this.#context().onHealthChange(this, outcome)
    else this.scheduleProbe(startedAt)
  }

  #onUnlisted(status: number): void {
    if (status !== this.#unlistedStatus) this.#context().onUnlisted(this, status)
    this.#unlistedStatus = status
  }

  /**
   * Returns true if the report of a probe has changed the health status. Failed probes are counted apart from
   * failed requests, so that neither kind of success hides the other's failures: a server can pass probes and
   * fail all requests, or fail probes on purpose and still serve.
   */
  #count(report: Report): boolean {
    const limit = this.#context().settings.checks.limits[report]
    if (this.shared.isDown) return this.shared.report(report, limit)
    this.#probeHealth = applyReport(this.#probeHealth, report, limit)
    return isDown(this.#probeHealth) && this.shared.report(report, 1)
  }
}
