// Counts the tokens of one request, for all AI plugins. A plugin takes `meterOf(request)` in `access`, and
// sends each prompt as `prepare` returns it. It calls `hideUsageEvent` in `headers`, and reads `usage`
// in `log`.
import type { JsonObject } from '../../../base/json.ts'
import type { PluginHeaders, PluginRequest, ResponseObserver } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { PerRequest } from '../per-request.ts'
import { type AnswerLimit, withAnswerLimit } from './answer-limit.ts'
import { estimatePrompt } from './token-estimates.ts'
import { dropUsageEvent, withUsageEvent } from './usage-event.ts'
import { UsageReader } from './usage-reader.ts'

export interface Usage {
  readonly promptTokens: number
  readonly completionTokens: number
  readonly totalTokens: number
  /** True if the provider has not reported all of it. */
  readonly isEstimated: boolean
}

export const noUsage: Usage = { promptTokens: 0, completionTokens: 0, totalTokens: 0, isEstimated: false }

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
  /** The answer that ai-budget has reserved. That plugin runs after ai-proxy. */
  answerLimit: AnswerLimit | undefined
  /** The estimate of the prompt that was prepared last. */
  promptEstimate = 0
  /** The provider's status; undefined until it responds. */
  status: number | undefined
  /** True if the response consists of server-sent events. */
  isStream = false
  #reader = new UsageReader(false)
  #hidesUsageEvent = false
  #runsInBackground = false
  #isComplete = false

  /**
   * Returns the prompt as it must go to a provider: it asks for usage, and keeps within `answerLimit`. Call
   * it last, and for a fallback only when its turn has come, since the limit is not known earlier.
   * @param path  the path at the provider, which tells the format
   */
  prepare(prompt: JsonObject, path: string): JsonObject {
    this.promptEstimate = estimatePrompt(prompt)
    this.#runsInBackground = prompt.background === true
    const asking = withUsageEvent(prompt, path)
    this.#hidesUsageEvent ||= asking !== prompt
    return this.answerLimit?.choices ? withAnswerLimit(asking, path, this.answerLimit.tokens) : asking
  }

  /** Keeps from the client the event that only `prepare` has asked for. Further calls change nothing. */
  hideUsageEvent(response: PluginResponse): void {
    if (this.#hidesUsageEvent && this.isStream) response.pipeBody(dropUsageEvent)
    this.#hidesUsageEvent = false
  }

  /** The model that the response names. */
  get model(): string | undefined {
    return this.#reader.model
  }

  /** An error of the provider has no usage. Before any response, the usage is the prompt's estimate. */
  get usage(): Usage {
    const { promptTokens: prompt, answerTokens: answer, unreportedTokens } = this.#reader
    if ((this.status ?? 0) >= 300 && prompt === undefined) return noUsage
    const isPartial = this.#reader.coversOneChoice && (this.answerLimit?.choices ?? 1) > 1
    const promptTokens = prompt && !isPartial ? prompt : Math.max(prompt ?? 0, this.promptEstimate)
    const completionTokens = isPartial
      ? Math.max(answer ?? 0, this.#reader.textTokens || this.#reservedTokens)
      : (answer ?? this.#unseenTokens) + unreportedTokens
    const isEstimated = isPartial || !prompt || answer === undefined || unreportedTokens > 0
    return { promptTokens, completionTokens, totalTokens: promptTokens + completionTokens, isEstimated }
  }

  /** An answer that the meter cannot see, such as a compressed one, costs its limit. */
  get #unseenTokens(): number {
    const { promptTokens, textTokens, hasError } = this.#reader
    if (this.#runsInBackground) return Math.max(0, this.#reservedTokens - textTokens)
    const isFinished = this.isStream ? this.#isComplete : this.status !== undefined
    return !isFinished || hasError || textTokens > 0 || promptTokens !== undefined ? 0 : this.#reservedTokens
  }

  get #reservedTokens(): number {
    return this.answerLimit ? this.answerLimit.tokens * this.answerLimit.choices : 0
  }

  onHead(status: number, headers: PluginHeaders): void {
    this.status = status
    this.isStream = /^\s*text\/event-stream/i.test(headers.get('content-type') ?? '')
    this.#reader = new UsageReader(this.isStream)
  }

  onData(chunk: Uint8Array): void {
    this.#reader.write(chunk)
  }

  onEnd(): void {
    this.#isComplete = true
    this.#reader.flush()
  }

  onClose(): void {
    this.#reader.flush()
  }
}
