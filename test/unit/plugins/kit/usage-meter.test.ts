import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { completionLimitOf, withCompletionLimit } from '../../../../src/plugins/kit/ai/completion-limit.ts'
import { CompletionMeter } from '../../../../src/plugins/kit/ai/completion-meter.ts'
import { endpointOf } from '../../../../src/plugins/kit/ai/endpoints.ts'
import { estimatePrompt } from '../../../../src/plugins/kit/ai/token-estimates.ts'
import { dropUsageEvent } from '../../../../src/plugins/kit/ai/usage-event.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import { chat, eventOf } from '../../../support/plugins/scripted-model.ts'

function chunksOf(body: string, size: number): Buffer[] {
  const bytes = Buffer.from(body)
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
    bytes.subarray(i * size, (i + 1) * size),
  )
}

/** @param response  a list represents the events of a stream */
function measure(
  response: JsonObject | JsonObject[],
  chunkBytes = 1,
  prompt: JsonObject = chat,
): CompletionMeter {
  const runsInBackground = prompt.background === true
  const meter = new CompletionMeter({
    promptTokens: estimatePrompt(prompt).tokens,
    completionTokens: 100,
    choices: 2,
    runsInBackground,
  })
  const isStream = Array.isArray(response)
  meter.onHead(200, Headers.read(['Content-Type', isStream ? 'text/event-stream' : 'application/json']))
  const body = isStream ? response.map(eventOf).join('') : JSON.stringify(response, null, 1)
  for (const chunk of chunksOf(body, chunkBytes)) meter.onData(chunk)
  meter.onEnd()
  meter.onClose()
  return meter
}

describe('the AI token meter', () => {
  const model = 'modèle'
  const exact = { promptTokens: 30, completionTokens: 7, totalTokens: 37, isEstimated: false }
  const ofChat = { model, usage: { prompt_tokens: 30, completion_tokens: 7, details: { cached_tokens: 9 } } }
  const response = { model, usage: { input_tokens: 30, output_tokens: 7, total_tokens: 37 } }
  const cached = { input_tokens: 5, cache_read_input_tokens: 20, cache_creation_input_tokens: 5 }
  const begun = [{ message: { model, usage: { ...cached, output_tokens: 1 } } }, { delta: { text: 'Hi' } }]
  const lastStep = { input_tokens: 2, output_tokens: 3 }
  const compaction = { ...cached, input_tokens: 3, output_tokens: 4, cache_creation: { short: 5 } }
  const compacted = { ...lastStep, iterations: [compaction, lastStep] }
  const billed = { billed_units: { input_tokens: 30, output_tokens: 7 }, tokens: { input_tokens: 99 } }
  const ofGemini = {
    modelVersion: model,
    usageMetadata: { promptTokenCount: 30, candidatesTokenCount: 4, thoughtsTokenCount: 3 },
  }
  const shapes: Record<string, (JsonObject | JsonObject[])[]> = {
    "OpenAI's chat": [ofChat, [{ choices: [{ delta: { content: 'Hi' } }], usage: null }, ofChat]],
    "OpenAI's responses": [response, [{ delta: 'Hi' }, { response }]],
    Anthropic: [
      { model, usage: { ...cached, output_tokens: 7 } },
      [...begun, { usage: { output_tokens: 7 } }],
    ],
    'Anthropic with a compaction': [{ model, usage: compacted }, [...begun, { usage: compacted }]],
    Cohere: [{ model, usage: billed }, [{ model }, { type: 'message-end', delta: { usage: billed } }]],
    Gemini: [ofGemini, [{ usageMetadata: { promptTokenCount: 30, candidatesTokenCount: 1 } }, ofGemini]],
  }

  for (const [name, responses] of Object.entries(shapes))
    it(`reads the usage of ${name}, buffered and streamed, wherever chunks end`, () => {
      for (const size of [1, 7, 1000])
        for (const one of responses) expect(measure(one, size)).deep.include({ usage: exact, model })
    })

  it('finds the usage at the end of a body or line that is too long to hold', () => {
    const long = { text: 'x'.repeat(2 ** 20), ...ofChat, echo: '"usage":{"prompt_tokens":1}' }
    for (const one of [long, [long], { ...long, usage: compacted }])
      expect(measure(one, 50_000).usage).deep.equal(exact)
  })

  it('adds an estimate for the text since the last usage report if a stream is truncated', () => {
    expect(measure(begun).usage).include({ totalTokens: 32, isEstimated: true })
  })

  it('charges the whole reservation for a completion with neither text nor valid usage', () => {
    expect(measure({ usage: { prompt_tokens: -1, completion_tokens: '2' } }).usage).include({
      promptTokens: 16,
      completionTokens: 100,
      isEstimated: true,
    })
  })

  it('reads an event of several lines, after a byte order mark and with any line end', () => {
    const lines = JSON.stringify(ofChat, null, 1).replace(/^/gm, 'data:')
    for (const end of ['\n', '\r\n', '\r']) {
      const meter = new CompletionMeter({ promptTokens: 0 })
      meter.onHead(200, Headers.read(['Content-Type', 'text/event-stream']))
      for (const chunk of chunksOf(`\ufeff${lines}\n: ping\n\n`.replaceAll('\n', end), 1)) meter.onData(chunk)
      expect(meter.usage).deep.equal(exact)
    }
  })

  it('estimates all choices if llama.cpp reports only one', () => {
    const answerOf = (words: number) => ({
      choices: Array(2).fill({ text: ' the'.repeat(words) }),
      ...ofChat,
      timings: { predicted_n: 7 },
    })
    for (const one of [answerOf(7), [answerOf(7)]])
      expect(measure(one).usage).include({ totalTokens: 30 + 14, isEstimated: true })
    expect(measure(answerOf(99_000), 50_000).usage).include({ completionTokens: 100 })
  })

  it('charges the token limit of a completion that is generated in the background', () => {
    const queued = { status: 'queued', usage: null, metadata: { text: 'a' } }
    expect(measure(queued, 9, { input: 'a', background: true }).usage).include({ completionTokens: 100 })
  })

  it('charges no completion tokens for a stream that has only an error', () => {
    expect(measure([{ error: { message: 'busy' } }]).usage).include({ completionTokens: 0 })
  })

  it('estimates a prompt that is reported as 0 tokens', () => {
    const usage = { prompt_tokens: 0, completion_tokens: 0 }
    expect(measure({ text: 'word', usage }).usage).include({ totalTokens: 17, isEstimated: true })
  })

  it('charges a reported total, and no estimate on top of it', () => {
    const results = [{ document: { text: 'word'.repeat(9000) } }]
    const total = { total_tokens: 2500 }
    const responses: (JsonObject | JsonObject[])[] = [
      { usage: total },
      { usage: { ...total, prompt_tokens: 0 } },
      { usage: { ...total, completion_tokens: 7 } },
      { results, usage: total },
      { results, usage: { ...total, prompt_tokens: 2500 } },
      [{ delta: 'word' }, { usage: total }],
    ]
    for (const one of responses)
      expect(measure(one, 9000).usage).include({ totalTokens: 2500, isEstimated: false })
    expect(measure({ usage: total }).usage).include({ promptTokens: 2500, completionTokens: 0 })
  })

  it('adds the text of a stream whose total covers only the prompt', () => {
    const piece = { delta: 'word', usage: { prompt_tokens: 30, total_tokens: 30 } }
    expect(measure([piece, piece]).usage).include({ totalTokens: 32, isEstimated: true })
  })

  it('treats a usage of zeros as not reported', () => {
    const usage = { prompt_tokens: 0, completion_tokens: 0, total_tokens: 0 }
    const piece = { choices: [{ delta: { content: 'Hi' } }], usage }
    expect(measure([piece, ofChat, { usage }]).usage).deep.equal(exact)
    expect(measure([piece, piece]).usage).include({ totalTokens: 16 + 2, isEstimated: true })
    const queued = measure({ status: 'queued', usage }, 9, { input: 'a', background: true })
    expect(queued.usage).include({ completionTokens: 100 })
  })

  it('does not mistake a tool definition for an image', () => {
    expect(estimatePrompt({ tools: [{ type: 'file', description: 'x'.repeat(9000) }] }).tokens).above(3000)
  })

  it('gives an image a fixed price', () => {
    const content = [{ type: 'image_url', image_url: { url: 'x'.repeat(99_000) } }]
    expect(estimatePrompt({ messages: [{ role: 'user', content }] }).tokens).within(1000, 1020)
  })

  it('counts a prompt of token ids by its length', () => {
    const ids = Array(3000).fill(12_345)
    for (const prompt of [{ input: [...ids, ...ids] }, { input: [ids, ids] }, { prompt: [ids, ids] }])
      expect(estimatePrompt(prompt).tokens).within(6000, 6005)
    expect(estimatePrompt({ prompt: [1, 'x'.repeat(9000)] }).tokens).above(3000)
  })

  it('distinguishes encrypted reasoning from the rest of a prompt', () => {
    const opaque = 'x'.repeat(300)
    const content: JsonObject[] = [
      { type: 'thinking', thinking: opaque, signature: opaque },
      { type: 'redacted_thinking', data: opaque },
      { type: 'reasoning', encrypted_content: opaque },
      { text: opaque, thoughtSignature: opaque },
      { type: 'text', signature: opaque },
      { type: 'tool_use', input: { thoughtSignature: 'Read this. '.repeat(30) } },
    ]
    expect(estimatePrompt({ messages: [{ content }] }).opaqueTokens).equal(400)
  })

  it('drops the event with the usage, and no other byte', async () => {
    const kept = eventOf({ choices: [] }) + eventOf({ ...ofChat, choices: [{}] })
    for (const end of ['\n', '\r\n', '\r'])
      for (const size of [1, 9, 1000]) {
        const sent = `${kept}${eventOf({ ...ofChat, choices: [] })}data: [DONE]`.replaceAll('\n', end)
        expect(await text(dropUsageEvent(Readable.from(chunksOf(sent, size))))).equal(
          `${kept}data: [DONE]`.replaceAll('\n', end),
        )
      }
  })

  it("sets the completion limit in the field that the request's format uses", () => {
    const cases: [string, JsonObject, JsonObject][] = [
      ['/v1/chat/completions', { ...chat, n_predict: 99 }, { max_tokens: 9, n_predict: 9 }],
      ['/v1/chat/completions', { ...chat, model: 'o3' }, { max_completion_tokens: 9 }],
      ['/v1/responses', { input: 'a', max_tokens: 1 }, { max_output_tokens: 9 }],
      ['/m:generateContent', { contents: [] }, { generationConfig: { maxOutputTokens: 9 } }],
      ['/infill', { input_prefix: 'a' }, { max_tokens: 9 }],
      ['/v1/completions', { prompt: null }, { max_tokens: 9 }],
      ['/openai/deployments/d/chat/completions', chat, { max_completion_tokens: 9 }],
      ['/openai/deployments/d/chat/completions', { ...chat, data_sources: [] }, { max_tokens: 9 }],
      ['/v1/embeddings', { input: 'a' }, {}],
      ['/v1/threads/t/messages', { content: 'a' }, {}],
    ]
    for (const [path, prompt, added] of cases)
      expect(
        withCompletionLimit(prompt, endpointOf({ host: '', path, apiVersion: null }, prompt), 9),
      ).deep.equal({ ...prompt, ...added })
    expect(completionLimitOf({ prompt: ['a', 'b'], n: 2, best_of: 3 }, undefined)).deep.equal({
      tokens: undefined,
      choices: 6,
    })
  })
})
