// Counts the tokens of one request, for all AI plugins. A plugin takes `meterOf(request)` in `access`, and
// sends each prompt as `prepare` returns it. It calls `hideUsageEvent` in `headers`, and reads the usage
// in `log`.
import type { JsonObject } from '../../../base/json.ts'
import type { InternalRequest } from '../../api/internal-request.ts'
import type { LateReaderSource, ReportedUsage } from '../../api/late-reader.ts'
import type { PluginHeaders, ResponseObserver } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { PerRequest } from '../per-request.ts'
import { withCompletionLimit } from './completion-limit.ts'
import { CompletionMeter, type ExpectedUsage, type Usage } from './completion-meter.ts'
import type { Endpoint, ProviderAddress } from './endpoints.ts'
import { estimatePrompt } from './token-estimates.ts'
import { dropUsageEvent, withUsageEvent } from './usage-event.ts'

/** What ai-budget has decided for a request. */
interface BudgetTerms {
  /** The completion tokens that are reserved for each choice. */
  readonly tokens: number
  readonly choices: number
  /** True if `tokens` has to be written into the prompt. */
  readonly limitsCompletion: boolean
  readonly fileTokens: number
}

const meters = new PerRequest<UsageMeter>()

/** Returns the request's meter. The first call makes it watch the response. */
export function meterOf(request: InternalRequest): UsageMeter {
  let meter = meters.get(request)
  if (!meter) {
    meter = new UsageMeter(request)
    meters.set(request, meter)
    request.observeResponse(meter)
  }
  request.headers.set('Accept-Encoding', 'identity')
  return meter
}

export class UsageMeter implements ResponseObserver {
  /** Set by ai-proxy: its first provider, and the highest completion limit of all providers, or Infinity. */
  providers: { readonly address: ProviderAddress; readonly tokensMax: number } | undefined
  /** Set by ai-budget, which runs after ai-proxy. */
  budget: BudgetTerms | undefined
  /** Set by ai-proxy if it logs the usage. */
  hasStatistics = false
  /** False if a plugin forbids requesting the usage of a stream. */
  mayRequestUsage = true
  /** See `PromptEstimate`. Set by `prepare`. */
  opaqueTokens = 0
  /** The newest attempt. */
  attempt = new CompletionMeter({ promptTokens: 0 })
  /** The earlier attempts that reported a usage, and then failed over. */
  readonly failedOver: Usage[] = []
  #expected: ExpectedUsage = { promptTokens: 0 }
  /** The last attempt that was abandoned or runs in the background. The gateway closes it later. */
  #late: CompletionMeter | undefined
  #hidesUsageEvent = false
  readonly #request: Pick<InternalRequest, 'errorEventStatus'>

  constructor(request: Pick<InternalRequest, 'errorEventStatus'>) {
    this.#request = request
  }

  /**
   * Returns the prompt as it must go to a provider, or the same object if nothing has to change. Call it
   * last, and for a fallback only when that is about to be tried, since the budget's terms are not known
   * earlier.
   */
  prepare(prompt: JsonObject, endpoint: Endpoint | undefined): JsonObject {
    const { budget } = this
    const { tokens, opaqueTokens } = estimatePrompt(prompt, budget?.fileTokens)
    this.opaqueTokens = opaqueTokens
    this.#expected = {
      promptTokens: tokens,
      completionTokens: budget && budget.tokens * budget.choices,
      choices: budget?.choices,
      isFree: endpoint?.bills === 'nothing',
      repeatsStored: endpoint?.repeatsStored,
      isStream: Boolean(prompt.stream || endpoint?.alwaysStreams),
      runsInBackground: prompt.background === true,
    }
    if (this.attempt.hasReportedUsage && !this.isLate) this.failedOver.push(this.attempt.usage)
    this.attempt = new CompletionMeter(this.#expected)
    const requestsUsage =
      (budget || this.hasStatistics) && this.mayRequestUsage && endpoint?.acceptsUsageOption
    const prepared = requestsUsage ? withUsageEvent(prompt) : prompt
    this.#hidesUsageEvent = prepared !== prompt
    return budget?.limitsCompletion ? withCompletionLimit(prepared, endpoint, budget.tokens) : prepared
  }

  /**
   * Hides the usage event from the client if only `prepare` has requested it. Further calls change nothing.
   */
  hideUsageEvent(response: PluginResponse): void {
    if (this.#hidesUsageEvent && this.attempt.isStream) response.pipeBody(dropUsageEvent)
    this.#hidesUsageEvent = false
  }

  /** An attempt that has timed out is charged even if nothing more is read, since a fallback can follow. */
  lateReader(cause: Parameters<LateReaderSource>[0]): CompletionMeter | undefined {
    const attempt = this.#currentAttempt()
    if (cause === 'unsent') {
      if (attempt.status === undefined) this.attempt = new CompletionMeter({ promptTokens: 0 })
      return undefined
    }
    if (cause === 'end') attempt.onEnd()
    if (cause !== 'timeout' && !attempt.needsRest && attempt.pendingId === undefined) return undefined
    // The provider may still report a background response as running.
    if (cause === 'timeout' && attempt.pendingId === undefined) attempt.onTimeout()
    this.#late = attempt
    return attempt
  }

  /** True if `lateReader` has returned the newest attempt. */
  get isLate(): boolean {
    return this.#late === this.attempt
  }

  /** The service's `retries` can repeat a request without another `prepare`. */
  #currentAttempt(): CompletionMeter {
    if (this.isLate) this.attempt = new CompletionMeter(this.#expected)
    return this.attempt
  }

  onHead(status: number, headers: PluginHeaders): void {
    this.#currentAttempt().onHead(status, headers)
  }

  onUsage(usage: ReportedUsage): void {
    this.#currentAttempt().onUsage(usage)
  }

  onData(chunk: Uint8Array): void {
    this.attempt.onData(chunk)
    this.#reportErrorEvent()
  }

  onEnd(): void {
    this.attempt.onEnd()
    this.#reportErrorEvent()
  }

  #reportErrorEvent(): void {
    const { errorEventStatus } = this.attempt
    if (errorEventStatus) this.#request.errorEventStatus = errorEventStatus
  }

  onClose(): void {
    if (!this.isLate) this.attempt.onClose()
  }
}
