// Estimates the tokens that a request can use, before it is sent.

import type { JsonObject } from '../../../base/json.ts'
import type { TypedRequest } from '../../api/shipped.ts'
import { answerLimitOf } from '../../kit/ai/answer-limit.ts'
import { type Endpoint, endpointOf, type ProviderAddress } from '../../kit/ai/endpoints.ts'
import { requirePrompt, reserveForPrompt, writePrompt } from '../../kit/ai/prompt-body.ts'
import { meterOf } from '../../kit/ai/usage-meter.ts'
import type { BudgetConfig } from './budget-fields.ts'

export interface Demand {
  /** The tokens that must fit into the budget. */
  readonly least: number
  /** The tokens to reserve, as far as they fit. */
  readonly most: number
}

/** The answer that is reserved for a request without a limit. The real one can be longer. */
const usualAnswerTokens = 1024

/**
 * Prepares the prompt for counting. Returns undefined for a request that costs nothing.
 * @throws {Refusal} with 400
 */
export async function demandOf(request: TypedRequest, config: BudgetConfig): Promise<Demand | undefined> {
  // A request for the list of models has no prompt. A WebSocket would carry uncounted prompts.
  const isWebSocket = /websocket/i.test(request.incoming.headers.get('upgrade') ?? '')
  if ((await request.readBody()).length === 0 && !isWebSocket) return undefined
  const meter = meterOf(request)
  const prompt = await requirePrompt(request)
  const endpoint = endpointOf(meter.providers?.address ?? addressOf(request), prompt)
  const isFree = endpoint?.bills === 'nothing'
  // The response to a cancellation repeats a usage that was charged before.
  if (isFree && Object.keys(prompt).length === 0) return undefined

  const { tokens: asked, choices } = answerLimitOf(prompt, endpoint)
  const { tokensMax = Infinity } = meter.providers ?? {}
  const configured = tokensMax < Infinity ? tokensMax : config.max_tokens
  const limitsAnswer = configured !== null && endpoint?.limitNames !== undefined
  const tokens = asked ?? configured ?? usualAnswerTokens
  meter.budget = { tokens, choices, limitsAnswer, fileTokens: config.file_tokens }
  meter.mayAskForUsage &&= config.include_usage
  const prepared = prepare(request, prompt, endpoint)
  // ai-proxy prepares each attempt for its own provider. Otherwise the prompt is encoded anew even if it is
  // unchanged, so that a provider cannot read another value of a member that the client has sent twice.
  if (!meter.providers && endpoint) writePrompt(request, prepared)
  if (isFree) return { least: 0, most: 0 }

  const { promptTokens } = meter.answer.usage
  const most = promptTokens + tokens * choices
  const needed = asked !== undefined || limitsAnswer ? most : promptTokens
  return { least: needed - meter.opaqueTokens, most }
}

/** Estimating the tokens writes the whole prompt. */
function prepare(request: TypedRequest, prompt: JsonObject, endpoint: Endpoint | undefined): JsonObject {
  using _reservation = reserveForPrompt(request)
  return meterOf(request).prepare(prompt, endpoint)
}

function addressOf({ service, path, query }: TypedRequest): ProviderAddress {
  return { host: service?.host ?? '', path, apiVersion: new URLSearchParams(query).get('api-version') }
}
