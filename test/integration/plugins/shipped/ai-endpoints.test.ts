// Tests what ai-budget and ai-proxy write into a request, and what they reserve for it, by its endpoint.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { type BudgetRoute, startBudgetRoute } from '../../../support/plugins/budget-route.ts'
import { chat } from '../../../support/plugins/scripted-model.ts'
import { eventually } from '../../../support/wait.ts'

const stream = { ...chat, stream: true }
const statistics = { logging: { log_statistics: true } }

describe('a request to a model', () => {
  let at: BudgetRoute
  beforeEach(async () => {
    at = await startBudgetRoute()
  })
  afterEach(() => at.stop())

  /** Returns the members that the first provider gets in addition to those of the client and the model. */
  async function addedTo(body: JsonObject, path?: string): Promise<JsonObject> {
    expect((await at.post(body, path)).status).equal(200)
    const members = Object.entries(at.first.asked.at(-1)?.body ?? {})
    return Object.fromEntries(members.filter(([name]) => name !== 'model' && !(name in body)))
  }

  async function reservedFor(body: JsonObject, path?: string): Promise<number> {
    await at.expectUsed(0)
    at.first.reply = (response) => response.writeHead(500).end()
    return 100_000 - Number((await at.post(body, path)).headers['x-ai-budget-remaining-year'])
  }

  function providerOf(provider: string, options: JsonObject): JsonObject {
    const { model, auth } = at.first.fieldsFor('team-chat', options)
    return { auth, model: { ...model, provider } }
  }

  it('gets no token limit unless the budget has one, and reserves an estimate', async () => {
    await at.addBudget()
    expect(await reservedFor(chat)).equal(16 + 1024)
    expect(at.first.asked[0]?.body).deep.equal(chat)
  })

  it('passes without a token limit if only its prompt fits the budget', async () => {
    await at.addBudget({ year: 100 })
    expect((await at.post({ ...chat, max_tokens: 200 })).status).equal(429)
    expect((await at.post(chat)).status).equal(200)
  })

  it('reaches an unknown endpoint unchanged, and costs the usage that it reports', async () => {
    await at.addBudget({ max_tokens: 100 })
    const text = ' { "messages": [], "stream": true } '
    await at.post(text, '/v9/talk')
    expect(at.first.asked[0]?.text).equal(text)
    await at.expectUsed(37)
  })

  it('gets only the fields that its endpoint accepts', async () => {
    await at.addBudget({ max_tokens: 100 })
    const asking = { stream_options: { include_usage: true } }
    const azure = '/openai/deployments/team-chat/chat/completions?api-version='
    const cases: [string, JsonObject, JsonObject][] = [
      ['/v1/chat/completions', stream, { max_tokens: 100, ...asking }],
      [`${azure}2024-10-21`, stream, { max_completion_tokens: 100, ...asking }],
      [`${azure}2024-10-21`, { ...stream, data_sources: [] }, { max_tokens: 100 }],
      [`${azure}2023-05-15`, stream, { max_tokens: 100 }],
      ['/v2/chat', stream, { max_tokens: 100 }],
      ['/v1/publishers/anthropic/models/m:streamRawPredict', { ...stream, max_tokens: 5 }, {}],
      ['/v1/messages', { ...chat, max_tokens: 0 }, {}],
      ['/v1/threads', chat, {}],
      ['/v1/videos', { prompt: 'A cat' }, {}],
    ]
    for (const [path, body, added] of cases) expect(await addedTo(body, path), path).deep.equal(added)
  })

  it("gets the budget's limit under the name that each provider accepts", async () => {
    await at.addBudget({ max_tokens: 100 })
    const azure = { azure_instance: 'i', azure_deployment_id: 'd', azure_api_version: '2024-10-21' }
    const fallbacks = [providerOf('azure', azure), at.second.fieldsFor('mistral-small')]
    await at.addProxy({ ...at.first.fieldsFor('gpt-5'), fallbacks })
    at.first.reply = (response) => response.writeHead(503).end()
    await at.post(chat)
    expect([...at.first.asked, ...at.second.asked].map(({ body }) => body)).deep.equal([
      { ...chat, model: 'gpt-5', max_completion_tokens: 100 },
      { ...chat, model: 'team-chat', max_completion_tokens: 100 },
      { ...chat, model: 'mistral-small', max_tokens: 100 },
    ])
  })

  const withoutOption: Record<string, () => Promise<unknown>> = {
    'nothing counts its usage': () => at.addProxy(),
    'the provider is Mistral': () =>
      at.addProxy({ ...statistics, ...providerOf('mistral', { mistral_format: 'openai' }) }),
    'ai-proxy turns it off': () => Promise.all([at.addProxy({ include_usage: false }), at.addBudget()]),
    'ai-budget turns it off': () =>
      Promise.all([at.addProxy(statistics), at.addBudget({ include_usage: false })]),
  }
  for (const [reason, configure] of Object.entries(withoutOption))
    it(`gets no stream_options if ${reason}`, async () => {
      await configure()
      expect(await addedTo(stream)).deep.equal({})
    })

  it("gets stream_options with preserve only in OpenAI's format", async () => {
    await at.addProxy({ ...statistics, ...providerOf('cohere', {}), route_type: 'preserve' })
    expect(await addedTo(stream, '/v2/chat')).deep.equal({})
    expect(await addedTo(stream, '/compatibility/v1/chat/completions')).keys('stream_options')
  })

  it('is free if it only counts or moderates', async () => {
    await at.addBudget()
    const long = { input: 'word '.repeat(90_000) }
    await at.post({}, '/v1/responses/resp_1/cancel')
    at.first.reply = (response) => response.end('{"input_tokens":9,"usage":{"prompt_tokens":9}}')
    for (const path of ['/v1/messages/count_tokens', '/v1/moderations', '/v1/responses/input_tokens'])
      expect((await at.post(long, path)).status, path).equal(200)
    await at.expectUsed(0)
  })

  it('is not free if its path only ends like a free one', async () => {
    await at.addBudget()
    for (const prefix of ['/v1/responses;', '/v1/chat/completions', '/generate'])
      await at.post(chat, `${prefix}/moderations`)
    await at.expectUsed(3 * 37)
  })

  it('is rejected at a free path once responses from that path have exceeded the budget', async () => {
    await at.addBudget({ year: 30 })
    expect((await at.post(chat, '/generate/moderations')).status).equal(200)
    await eventually(async () => expect((await at.post(chat, '/generate/moderations')).status).equal(429))
  })

  it('gets its token limit and reports its usage under any spelling of the path', async () => {
    await at.addBudget({ max_tokens: 100 })
    const added = { max_tokens: 100, stream_options: { include_usage: true } }
    for (const end of ['chat%2Fcompletions', 'Chat/Completions', 'chat/completions;a', 'chat/completions//'])
      expect(await addedTo(stream, `/v1/${end}`), end).deep.equal(added)
    expect(await addedTo({ ...stream, data_sources: [] })).deep.equal(added)
    expect(await addedTo({ contents: [] }, '/m%3AgenerateContent')).keys('generationConfig')
  })

  it('reserves a fixed price for an image, and the configured one for a file @slow', async () => {
    await at.addBudget({ file_tokens: 60_000 })
    const data = 'A'.repeat(450_000)
    const parts: [JsonObject, number][] = [
      [{ type: 'computer_call_output', output: { type: 'computer_screenshot', image_url: data } }, 1000],
      [{ type: 'image_generation_call', result: data }, 1000],
      [{ type: 'image', source: { type: 'base64', data } }, 1000],
      [{ inlineData: { mimeType: 'image/png', data } }, 1000],
      [{ type: 'video_url', video_url: { url: data } }, 60_000],
      [{ type: 'input_file', file_id: 'file-1' }, 60_000],
      [{ type: 'document', source: { type: 'url', url: 'https://a.test/' } }, 60_000],
      [{ fileData: { mimeType: 'application/pdf', fileUri: 'files/1' } }, 60_000],
    ]
    for (const [part, tokens] of parts)
      expect(await reservedFor({ input: [part], max_output_tokens: 1 }, '/v1/responses')).within(
        tokens,
        tokens + 40,
      )
  })
})
