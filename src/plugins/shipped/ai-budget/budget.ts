// Reserves the estimated prompt and the largest answer before a request is sent, and settles at its end.
// Counting only afterwards would let any number of simultaneous requests pass.
import { periods, windowEndsAt } from '../../../base/calendar.ts'
import type { Tally } from '../../api/host.ts'
import { type Phases, Refusal } from '../../api/plugin.ts'
import type { LogRecord, PluginHeaders, RequestTimes } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { abortSignalOf, type NodeHost, type TypedRequest, type TypedTools } from '../../api/shipped.ts'
import { answerLimitOf } from '../../kit/ai/answer-limit.ts'
import { requirePrompt, writePrompt } from '../../kit/ai/prompt-body.ts'
import { meterOf, type UsageMeter } from '../../kit/ai/usage-meter.ts'
import { limitsOf } from '../../kit/limits/limits.ts'
import { identifierOf, periodCountsTable } from '../../kit/limits/period-limit.ts'
import { PolicyCounters } from '../../kit/limits/policy-counters.ts'
import { redisNameOf } from '../../kit/limits/redis-counters.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { type BudgetConfig, budgetFields } from './budget-fields.ts'
import { budgetTokens } from './metrics.ts'
import { Reservation, type TokenAsk } from './reservation.ts'

interface Decision {
  readonly reservation: Reservation
  readonly tally: Tally
  readonly meter: UsageMeter
}

export class Budget implements Phases<BudgetConfig, TypedRequest, TypedTools> {
  readonly #host: NodeHost
  readonly #counters: PolicyCounters
  readonly #decisions = new PerRequest<Decision>()

  constructor(host: NodeHost) {
    this.#host = host
    this.#counters = new PolicyCounters(
      host,
      ({ api, identifier }, startsAt, period) => `ai-budget:${api}:${identifier}:${startsAt}:${period}`,
    )
  }

  async access(request: TypedRequest, config: BudgetConfig, tools: TypedTools): Promise<undefined> {
    // A request for the list of models has no prompt. A WebSocket would carry uncounted prompts.
    const isWebSocket = /websocket/i.test(request.incoming.headers.get('upgrade') ?? '')
    if ((await request.readBody()).length === 0 && !isWebSocket) return
    const meter = meterOf(request)
    const cost = await boundPrompt(request, meter, config.max_tokens)
    // If the client has left, the cleanups have run, and nothing would end a reservation.
    if (abortSignalOf(request).aborted) throw refusalOf(config)
    const reservation = this.#reserveOnce(this.#askOf(request, config, tools, cost), config, tools)
    request.cleanups = [...(request.cleanups ?? []), () => reservation.settle(0)]
    const tally = await reservation.taken
    if (!tally) throw new Refusal(500, 'An unexpected error occurred')
    this.#decisions.set(request, { reservation, tally, meter })
    if (!tally.counted) throw refusalOf(config)
  }

  #askOf(request: TypedRequest, config: BudgetConfig, { plugin }: TypedTools, cost: number): TokenAsk {
    return {
      table: periodCountsTable,
      api: this.#counters.placeOf(plugin, config),
      identifier: `tokens:${identifierOf(request, config)}`,
      limits: limitsOf(config),
      ahead: config.sync_rate > 0,
      failsClosed: !config.fault_tolerant,
      cost,
    }
  }

  /** A change of the configuration can make `access` run again. An equal ask keeps its reservation. */
  #reserveOnce(ask: TokenAsk, config: BudgetConfig, { once }: TypedTools): Reservation {
    const held = once('reservation', (): { key?: string; reservation?: Reservation } => ({}))
    const key = JSON.stringify([ask, config.policy, redisNameOf(config)])
    if (held.reservation && held.key === key) return held.reservation
    held.reservation?.settle(0)
    held.key = key
    held.reservation = new Reservation(this.#counters.of(config), ask, this.#host.clock.now())
    return held.reservation
  }

  headers(response: PluginResponse, config: BudgetConfig, request: TypedRequest): void {
    const decision = this.#decisions.get(request)
    if (!decision) return
    const { meter, reservation } = decision
    meter.hideUsageEvent(response)
    if (!config.hide_client_headers) setHeaders(response.headers, decision)
    // A provider that was not reached costs nothing, but one that timed out may have read the prompt.
    if (response.source === 'error' && meter.status === undefined && response.originalStatus !== 504)
      reservation.settle(0)
  }

  log(_record: LogRecord, _config: BudgetConfig, request?: TypedRequest, times?: RequestTimes): void {
    // A request that a plugin has answered, such as proxy-cache, was not sent and costs nothing.
    if (!request || times?.sentAt === undefined) return
    const decision = this.#decisions.get(request)
    if (!decision || decision.reservation.isSettled) return
    const { totalTokens, isEstimated } = decision.meter.usage
    decision.reservation.settle(totalTokens)
    const { route, consumer } = request
    const labels = [
      route?.name ?? route?.id ?? '',
      String(consumer?.username ?? consumer?.id ?? ''),
      isEstimated ? 'estimate' : 'provider',
    ]
    this.#host.series?.add(budgetTokens, labels, totalTokens)
  }

  stop(): Promise<void> {
    return this.#counters.stop()
  }
}

/** Writes the limit of the answer into the prompt, and returns the tokens that the request can then use. */
async function boundPrompt(request: TypedRequest, meter: UsageMeter, usualTokens: number): Promise<number> {
  const prompt = await requirePrompt(request)
  const limit = answerLimitOf(prompt, request.path, usualTokens)
  meter.answerLimit = limit
  writePrompt(request, meter.prepare(prompt, request.path))
  return meter.promptEstimate + limit.tokens * limit.choices
}

/** The body has OpenAI's form. Without the header, SDKs would repeat the request twice. */
function refusalOf({ error_code, error_message }: BudgetConfig): Refusal {
  const message = error_message ?? budgetFields.error_message.default
  const error = { message, type: 'insufficient_quota', param: null, code: 'insufficient_quota' }
  return new Refusal(error_code ?? 429, { error }, { 'X-Should-Retry': 'false' })
}

function setHeaders(headers: PluginHeaders, { reservation: { ask, takenAt }, tally }: Decision): void {
  for (const period of periods) {
    const limit = ask.limits[period]
    if (limit === undefined) continue
    const name = period.replace(/^./, (first) => first.toUpperCase())
    const remaining = Math.max(0, limit - tally.used[period])
    headers.set(`X-AI-Budget-Limit-${name}`, String(limit))
    headers.set(`X-AI-Budget-Remaining-${name}`, String(remaining))
    if (!tally.counted && remaining < ask.cost)
      headers.set('Retry-After', String(Math.ceil((windowEndsAt(period, takenAt) - takenAt) / 1000)))
  }
}
