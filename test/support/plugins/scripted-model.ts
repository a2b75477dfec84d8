// A fake AI model with OpenAI's chat format. Each word of its completions is one token.
import type { ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Upstream } from '../../../src/testing/upstream.ts'

export const chat = { messages: [{ role: 'user', content: 'Hello' }] }

export function eventOf(data: JsonObject): string {
  return `data: ${JSON.stringify(data)}\n\n`
}

export class ScriptedModel {
  readonly prompts: JsonObject[] = []
  promptTokens = 10
  answerTokens = 5
  /** Each response waits for this promise. A stream sends its words first. */
  pause: Promise<unknown> | undefined

  constructor(upstream: Upstream) {
    upstream.answer = async (request, response) => this.#answer((await json(request)) as JsonObject, response)
  }

  async #answer(prompt: JsonObject, response: ServerResponse): Promise<void> {
    this.prompts.push(prompt)
    const usage = { prompt_tokens: this.promptTokens, completion_tokens: this.answerTokens }
    response.setHeader('Content-Type', prompt.stream ? 'text/event-stream' : 'application/json')
    if (prompt.stream)
      response.write(eventOf({ choices: [{ delta: { content: ' word' } }] }).repeat(this.answerTokens))
    await this.pause
    if ((prompt.stream_options as JsonObject | undefined)?.include_usage)
      response.write(eventOf({ choices: [], usage }))
    const message = { role: 'assistant', content: ' word'.repeat(this.answerTokens) }
    response.end(prompt.stream ? 'data: [DONE]\n\n' : JSON.stringify({ choices: [{ message }], usage }))
  }
}
