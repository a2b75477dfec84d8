// A provider with OpenAI's chat format that keeps its own bill. The prompt scripts each completion.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { eventOf } from '../../support/plugins/scripted-model.ts'

export interface Script {
  readonly team: string
  /** Tokens that no event shows. */
  readonly reasoning: number
  readonly words: number
  /** The tokens by which the prompt exceeds a third of its bytes, which is Troop's estimate. */
  readonly error: number
  /** The delay before a non-streamed response, and before the usage event of a stream. */
  readonly delayMs: number
  /** True for a stream that goes on until it is cancelled. */
  readonly isEndless: boolean
  /** The first attempt with this number gets no response until `recover`. */
  readonly hangId?: number
}

export function promptTokensOf(body: string, { error }: Script): number {
  return Math.ceil(Buffer.byteLength(body) / 3) + error
}

export class BillingProvider {
  /** The responses that have not ended. */
  open = 0
  readonly #calls: (Script & { readonly tokens: number })[] = []
  readonly #hangIds = new Set<number>()
  readonly #recovery = Promise.withResolvers<void>()

  recover(): void {
    this.#recovery.resolve()
  }

  /** A call is billed in full when it arrives. */
  billOf(team: string, costOf = (call: Script & { readonly tokens: number }) => call.tokens): number {
    return this.#calls.reduce((sum, call) => sum + (call.team === team ? costOf(call) : 0), 0)
  }

  readonly answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = await text(request).catch(() => undefined)
    if (body === undefined) return
    this.open++
    response.once('close', () => this.open--)
    const prompt = JSON.parse(body)
    const script: Script = JSON.parse(prompt.messages[0].content)
    const limit = prompt.max_tokens ?? Number.POSITIVE_INFINITY
    const words = Math.min(script.words, limit)
    const usage = {
      prompt_tokens: promptTokensOf(body, script),
      completion_tokens: Math.min(words + script.reasoning, limit),
    }
    this.#calls.push({ ...script, tokens: usage.prompt_tokens + usage.completion_tokens })

    if (script.hangId !== undefined && !this.#hangIds.has(script.hangId)) {
      this.#hangIds.add(script.hangId)
      await this.#recovery.promise
    }
    if (!prompt.stream) {
      await setTimeout(script.delayMs)
      const choices = [{ message: { content: ' word'.repeat(words) }, finish_reason: 'stop' }]
      response.setHeader('Content-Type', 'application/json').end(JSON.stringify({ choices, usage }))
      return
    }
    response.setHeader('Content-Type', 'text/event-stream')
    response.write(eventOf({ choices: [{ index: 0, delta: { content: ' word' } }] }).repeat(words))
    if (script.isEndless) return
    response.write(eventOf({ choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] }))
    await setTimeout(script.delayMs)
    if (prompt.stream_options?.include_usage) response.write(eventOf({ choices: [], usage }))
    response.end('data: [DONE]\n\n')
  }
}
