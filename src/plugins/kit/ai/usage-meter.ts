// Counts the tokens of one request, for all AI plugins. A plugin takes `meterOf(request)` in `access`, and
// sends each prompt as `prepare` returns it. It calls `hideUsageEvent` in `headers`, and reads the usage
// in `log`.
import type { JsonObject } from '../../../base/json.ts'
import type { LateReaderSource } from '../../api/late-reader.ts'
import type { PluginHeaders, PluginRequest, ResponseObserver } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { PerRequest } from '../per-request.ts'
import { withAnswerLimit } from './answer-limit.ts'
import { AnswerMeter, type ExpectedUsage } from './answer-meter.ts'
import type { Endpoint, ProviderAddress } from './endpoints.ts'
import { estimatePrompt } from './token-estimates.ts'
import { dropUsageEvent, withUsageEvent } from './usage-event.ts'

/** What ai-budget has decided for a request. */
interface BudgetTerms {
  /** The answer that is reserved for each choice. */
  readonly tokens: number
  readonly choices: number
  /** True if `tokens` has to be written into the prompt. */
  readonly limitsAnswer: boolean
  readonly fileTokens: number
}

const meters = new PerRequest<UsageMeter>()

/** Returns the request's meter. The first call makes it watch the response. */
export function meterOf(request: PluginRequest): UsageMeter {
  let meter = meters.get(request)
  if (!meter) {
    meter = new UsageMeter()
    meters.set(request, meter)
    request.observeResponse(meter)
  }
  request.headers.set('Accept-Encoding', 'identity')
  return meter
}

export class UsageMeter implements ResponseObserver {
  /** Set by ai-proxy: its first provider, and the highest answer limit of all providers, or Infinity. */
  providers: { readonly address: ProviderAddress; readonly tokensMax: number } | undefined
  /** Set by ai-budget, which runs after ai-proxy. */
  budget: BudgetTerms | undefined
  /** Set by ai-proxy if it logs the usage. */
  hasStatistics = false
  /** False if a plugin forbids asking for the usage of a stream. */
  mayAskForUsage = true
  /** See `PromptEstimate`. Set by `prepare`. */
  opaqueTokens = 0
  /** The newest attempt. */
  answer = new AnswerMeter({ promptTokens: 0 })
  #expected: ExpectedUsage = { promptTokens: 0 }
  /** The last attempt that was given up or runs in the background. The gateway closes it later. */
  #late: AnswerMeter | undefined
  #hidesUsageEvent = false

  /**
   * Returns the prompt as it must go to a provider, or the same object if nothing has to change. Call it
   * last, and for a fallback only when its turn has come, since the budget's terms are not known earlier.
   */
  prepare(prompt: JsonObject, endpoint: Endpoint | undefined): JsonObject {
    const { budget } = this
    const { tokens, opaqueTokens } = estimatePrompt(prompt, budget?.fileTokens)
    this.opaqueTokens = opaqueTokens
    this.#expected = {
      promptTokens: tokens,
      answerTokens: budget && budget.tokens * budget.choices,
      choices: budget?.choices,
      isFree: endpoint?.bills === 'nothing',
      repeatsStored: endpoint?.repeatsStored,
      isStream: Boolean(prompt.stream || endpoint?.alwaysStreams),
      runsInBackground: prompt.background === true,
    }
    this.answer = new AnswerMeter(this.#expected)
    const asks = (budget || this.hasStatistics) && this.mayAskForUsage && endpoint?.acceptsUsageOption
    const asking = asks ? withUsageEvent(prompt) : prompt
    this.#hidesUsageEvent = asking !== prompt
    return budget?.limitsAnswer ? withAnswerLimit(asking, endpoint, budget.tokens) : asking
  }

  /** Keeps from the client the event that only `prepare` has asked for. Further calls change nothing. */
  hideUsageEvent(response: PluginResponse): void {
    if (this.#hidesUsageEvent && this.answer.isStream) response.pipeBody(dropUsageEvent)
    this.#hidesUsageEvent = false
  }

  /** An attempt that has timed out is charged even if nothing more is read, since a fallback can follow. */
  lateReader(cause: Parameters<LateReaderSource>[0]): AnswerMeter | undefined {
    const answer = this.#openAnswer()
    if (cause === 'unsent') {
      if (answer.status === undefined) this.answer = new AnswerMeter({ promptTokens: 0 })
      return undefined
    }
    if (cause === 'end') answer.onEnd()
    if (cause !== 'timeout' && !answer.needsRest && answer.pendingId === undefined) return undefined
    // The provider may still report a background response as running.
    if (cause === 'timeout' && answer.pendingId === undefined) answer.onTimeout()
    this.#late = answer
    return answer
  }

  /** True if `lateReader` has returned the newest attempt. */
  get isLate(): boolean {
    return this.#late === this.answer
  }

  /** The service's `retries` can repeat a request without another `prepare`. */
  #openAnswer(): AnswerMeter {
    if (this.isLate) this.answer = new AnswerMeter(this.#expected)
    return this.answer
  }

  onHead(status: number, headers: PluginHeaders): void {
    this.#openAnswer().onHead(status, headers)
  }

  onData(chunk: Uint8Array): void {
    this.answer.onData(chunk)
  }

  onEnd(): void {
    this.answer.onEnd()
  }

  onClose(): void {
    if (!this.isLate) this.answer.onClose()
  }
}
