// A mock AI provider that responds in OpenAI's format, or as a test scripts it.
import type { ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { type JsonObject, tryParseObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'

export interface ProviderRequest {
  readonly url: string
  readonly headers: Readonly<Record<string, unknown>>
  readonly text: string
  readonly body: JsonObject | undefined
}

type Reply = (response: ServerResponse, request: ProviderRequest) => unknown

export const mockUsage = { prompt_tokens: 25, completion_tokens: 12, total_tokens: 37 }

export function completionWith(content: string, finish_reason = 'stop'): Reply {
  const body = { model: 'exact-model', choices: [{ message: { content }, finish_reason }], usage: mockUsage }
  return (response) => response.setHeader('Content-Type', 'application/json').end(JSON.stringify(body))
}

/** The error quotes the whole request, as providers quote keys. */
export function failsWith(status: number): Reply {
  return (response, request) => response.writeHead(status).end(JSON.stringify({ error: request }))
}

export class MockProvider extends Upstream {
  readonly asked: ProviderRequest[] = []
  reply = completionWith('Bonjour')

  override answer: Upstream['answer'] = async (request, response) => {
    const body = await text(request).catch(() => '')
    const seen = { url: request.url ?? '', headers: request.headers, text: body, body: tryParseObject(body) }
    this.asked.push(seen)
    this.reply(response, seen)
  }

  /** Returns `model` and `auth` for this server. The key is `sk-secret/<name>`. */
  fieldsFor(name: string, options: JsonObject = {}) {
    return {
      model: {
        provider: 'openai',
        name,
        options: { upstream_url: `${this.url}/v1/chat/completions`, ...options },
      },
      auth: { header_name: 'Authorization', header_value: `Bearer sk-secret/${name}` },
    }
  }
}
