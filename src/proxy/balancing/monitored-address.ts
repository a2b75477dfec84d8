// An address of an upstream as the main thread sees it: with its probes.
import type { ConnectionOptions } from 'node:tls'
import type { Clock, Timer } from '../../base/clock.ts'
import type { ConcurrencyLimiter } from '../../base/concurrency-limiter.ts'
import type { AddressFailure, Outage } from '../../reports/cluster-activity.ts'
import { AddressMemory } from './address-memory.ts'
import type { Outcome, Report } from './health.ts'
import { probe } from './probe.ts'
import type { ProbeSettings } from './upstream-settings.ts'
import type { AddressState } from './upstream-state.ts'

/** The upstream of an address. */
export interface ProbeContext {
  readonly settings: ProbeSettings
  readonly tls: () => ConnectionOptions
  readonly limiter: ConcurrencyLimiter
  readonly clock: Clock
  /** False if only probes and operators bring an address back. */
  readonly hasTrials: boolean
  /** A probe or a request has failed. */
  onFailure(address: MonitoredAddress, outcome: Outcome): void
  /** A probe has changed the verdict. */
  onVerdict(address: MonitoredAddress, outcome: Outcome): void
  /** A probe has got a status that is in neither list, and that differs from the last such status. */
  onUnlisted(address: MonitoredAddress, status: number): void
}

/** Bounds the memory of an address that flaps. */
const outagesMax = 20
const hourMs = 3_600_000

export class MonitoredAddress {
  readonly memory: AddressMemory
  /** Milliseconds since 1970. */
  readonly createdAt: number
  /** Weight 0 keeps the address and its health, without requests. */
  state: AddressState
  /** True while a verdict by hand keeps the address out. */
  isMarked = false
  /** It stays after the address has recovered. */
  lastFailure: AddressFailure | undefined
  readonly #context: () => ProbeContext
  /** Of the memory, after the last probe that failed. */
  #countsOfProbes = 0
  #unlistedStatus: number | undefined
  #outages: readonly Outage[] | undefined
  #timer: Timer | undefined
  #isStopped = false

  constructor(state: Omit<AddressState, 'memory'>, workers: number, context: () => ProbeContext) {
    const memory = AddressMemory.bufferFor(workers)
    this.memory = new AddressMemory(memory)
    this.state = { ...state, memory }
    this.#context = context
    this.createdAt = context().clock.now()
  }

  /**
   * Probes after the interval that belongs to the verdict. Called again when that changes, or the settings
   * do.
   */
  scheduleProbe(sinceMs = this.#context().clock.monotonic()): void {
    this.#timer?.cancel()
    const { clock, settings } = this.#context()
    const intervalMs = this.memory.isDown ? settings.unhealthyMs : settings.healthyMs
    if (intervalMs === 0 || this.#isStopped) return
    const delayMs = Math.max(0, sinceMs + intervalMs - clock.monotonic())
    this.#timer = clock.after(delayMs, () => void this.#probe())
  }

  /**
   * Lets requests try the address if it is out and no probe would bring it back. A running schedule goes on.
   */
  scheduleTrials(): void {
    const { clock, settings, hasTrials } = this.#context()
    const { healthyMs, unhealthyMs, checks } = settings
    const returnsByProbes = unhealthyMs > 0 && checks.limits.success > 0
    // A request must not overrule probes: a server can fail them on purpose, and still serve.
    const isOutByProbes = healthyMs + unhealthyMs > 0 && this.#outages?.at(-1)?.by === 'probe'
    const isTried = hasTrials && !this.isMarked && !returnsByProbes && !isOutByProbes
    if (isTried && !this.memory.isOnTrial) this.memory.trials.start(clock.monotonic())
    this.memory.setTrials(isTried)
  }

  /** Those of the last hour, oldest first. */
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

  /** Begins or ends an outage, as the verdict says. */
  recordVerdict(by: string, report: Report | undefined): void {
    const { outages } = this
    const now = this.#context().clock.now()
    if (!this.memory.isDown) this.#outages = outages.map((outage) => ({ ...outage, to: outage.to ?? now }))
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
    // A request has changed the verdict meanwhile, which restarts the interval.
    if (this.#isStopped || this.#timer !== timer) return
    if (outcome) this.recordOutcome('probe', outcome)
    if (outcome && this.#count(outcome.report)) this.#context().onVerdict(this, outcome)
    else this.scheduleProbe(startedAt)
    if (outcome?.report !== 'success') this.#countsOfProbes = this.memory.counts
  }

  #onUnlisted(status: number): void {
    if (status !== this.#unlistedStatus) this.#context().onUnlisted(this, status)
    this.#unlistedStatus = status
  }

  /** Returns true if the report of a probe has changed the verdict. */
  #count(report: Report): boolean {
    if (report === 'success' && !this.#endsFailures) return false
    return this.memory.report(report, this.#context().settings.checks.limits[report])
  }

  /**
   * False while requests fail whose count successful requests reset: a server can answer probes and fail all
   * requests. Kong keeps such a server unless several requests fail between two probes.
   */
  get #endsFailures(): boolean {
    const { isDown, counts } = this.memory
    return isDown || !this.#context().settings.requestsReset || counts === this.#countsOfProbes
  }
}
