// Reserves the tokens that a request can use before it is sent, and settles at its end. Counting only
// afterwards would let any number of simultaneous requests pass.
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { PeriodUsages, UsageRequest } from '../../../model/limit-usage.ts'
import { type Phases, Refusal } from '../../api/plugin.ts'
import type { LogRecord, RequestTimes } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { abortSignalOf, type NodeHost, type TypedRequest, type TypedTools } from '../../api/shipped.ts'
import { meterOf, type UsageMeter } from '../../kit/ai/usage-meter.ts'
import { identifierOf } from '../../kit/limits/period-limit.ts'
import { PolicyCounters } from '../../kit/limits/policy-counters.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { Account, redisKey } from './account.ts'
import type { BudgetConfig } from './budget-fields.ts'
import { type Demand, demandOf } from './demand.ts'
import { budgetTokens } from './metrics.ts'
import { Reservation, type Verdict } from './reservation.ts'
import { answerBudgetUsage } from './usage.ts'
import { refusalOf, setBudgetHeaders } from './verdict-messages.ts'
import { WaitingRequests } from './waiting-requests.ts'

interface Decision {
  readonly reservation: Reservation
  readonly verdict: Verdict
  readonly meter: UsageMeter
  /** True if the newest attempt has not reached its provider, and so costs nothing. */
  isUnreached: boolean
}

export class Budget implements Phases<BudgetConfig, TypedRequest, TypedTools> {
  readonly #host: NodeHost
  readonly #counters: PolicyCounters
  readonly #waiting = new WaitingRequests()
  readonly #decisions = new PerRequest<Decision>()
  /** The reservations of ended requests whose usage is still being read. */
  readonly #charges = new Map<Reservation, Promise<void>>()
  /** Resolve once the counters have the charge and the end of a reservation. */
  readonly #settlements = new Set<Promise<void>>()

  constructor(host: NodeHost) {
    this.#host = host
    this.#counters = new PolicyCounters(host, 'ai-budget', 'ai-budget', redisKey)
  }

  async access(request: TypedRequest, config: BudgetConfig, tools: TypedTools): Promise<undefined> {
    const demand = await demandOf(request, config)
    if (!demand) return
    // If the client has left, the cleanups have run, and nothing would end a reservation.
    const signal = abortSignalOf(request)
    if (signal.aborted) throw new Refusal(429, 'The request has ended')
    const account = new Account(this.#counters, tools.plugin, config, identifierOf(request, config))
    const reservation = this.#reserveOnce(account, demand, signal, tools)
    request.cleanups = [...(request.cleanups ?? []), () => this.#settle(reservation, 0)]
    const verdict = await reservation.verdict
    if (!verdict) throw new Refusal(500, 'An unexpected error occurred')
    this.#decisions.set(request, { reservation, verdict, meter: meterOf(request), isUnreached: false })
    if (verdict.outcome !== 'granted') throw refusalOf(verdict, reservation, config)
  }

  /** A change of the configuration can make `access` run again. An equal demand keeps its reservation. */
  #reserveOnce(account: Account, demand: Demand, signal: AbortSignal, { once }: TypedTools): Reservation {
    const held = once('reservation', (): { key?: string; reservation?: Reservation } => ({}))
    const key = `${account.id} ${demand.least} ${demand.most}`
    if (held.reservation && held.key === key) return held.reservation
    if (held.reservation) this.#settle(held.reservation, 0)
    held.key = key
    held.reservation = new Reservation(account, demand, {
      clock: this.#host.clock,
      waiting: this.#waiting,
      signal,
    })
    return held.reservation
  }

  #settle(reservation: Reservation, tokens: number): void {
    if (this.#charges.has(reservation)) return
    const settlement = reservation.settle(tokens)
    this.#settlements.add(settlement)
    void settlement.then(() => this.#settlements.delete(settlement))
  }

  headers(response: PluginResponse, config: BudgetConfig, request: TypedRequest): void {
    const decision = this.#decisions.get(request)
    if (!decision) return
    const { meter, verdict } = decision
    meter.hideUsageEvent(response)
    if (!config.hide_client_headers) setBudgetHeaders(response.headers, verdict)
    // A provider that has timed out may have read the prompt.
    decision.isUnreached =
      response.source === 'error' && meter.answer.status === undefined && response.originalStatus !== 504
  }

  log(_record: LogRecord, _config: BudgetConfig, request?: TypedRequest, times?: RequestTimes): void {
    // A request that a plugin has answered, such as proxy-cache, was not sent and costs nothing.
    if (!request || times?.sentAt === undefined) return
    const decision = this.#decisions.get(request)
    if (!decision || decision.reservation.isSettled) return
    const { route, consumer } = request
    const labels = [route?.name ?? route?.id ?? '', String(consumer?.username ?? consumer?.id ?? '')]
    this.#charges.set(decision.reservation, this.#charge(decision, labels))
  }

  /** The usage can come minutes after the request has ended, so this must not refer to the request. */
  async #charge({ reservation, meter, isUnreached }: Decision, labels: readonly string[]): Promise<void> {
    let tokens = 0
    for (const { totalTokens, isEstimated } of await meter.finalUsages(isUnreached)) {
      tokens += totalTokens
      this.#host.series?.add(budgetTokens, [...labels, isEstimated ? 'estimate' : 'provider'], totalTokens)
    }
    this.#charges.delete(reservation)
    this.#settle(reservation, tokens)
  }

  callerUsage(
    request: UsageRequest,
    config: BudgetConfig,
    plugin: PluginRow,
  ): Promise<PeriodUsages | undefined> {
    return answerBudgetUsage(request, config, plugin, this.#counters, this.#host.clock)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#charges.values())
    await Promise.all(this.#settlements)
    await this.#counters.stop()
  }
}
