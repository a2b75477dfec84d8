// Estimates the tokens that a request can use, before it is sent.
import type { TypedRequest } from '../../api/shipped.ts'
import { answerLimitOf } from '../../kit/ai/answer-limit.ts'
import { requirePrompt, writePrompt } from '../../kit/ai/prompt-body.ts'
import { meterOf } from '../../kit/ai/usage-meter.ts'
import type { BudgetConfig } from './budget-fields.ts'

export interface Demand {
  /** The tokens that must fit into the budget. At least 1. */
  readonly least: number
  /** The tokens to reserve, as far as they fit. */
  readonly most: number
}

/**
 * Writes the limit of the answer into the prompt. Returns undefined for a request that costs nothing.
 * @throws {Refusal} with 400
 */
export async function demandOf(request: TypedRequest, config: BudgetConfig): Promise<Demand | undefined> {
  // A request for the list of models has no prompt. A WebSocket would carry uncounted prompts.
  const isWebSocket = /websocket/i.test(request.incoming.headers.get('upgrade') ?? '')
  if ((await request.readBody()).length === 0 && !isWebSocket) return undefined
  const meter = meterOf(request)
  const prompt = await requirePrompt(request)
  const limit = answerLimitOf(prompt, request.path, config.max_tokens)
  meter.answerLimit = limit
  writePrompt(request, meter.prepare(prompt, request.path))
  const tokens = meter.promptEstimate + limit.tokens * limit.choices
  return { least: tokens, most: tokens }
}
