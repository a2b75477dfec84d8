// Searches all output of a real node for the API keys of AI providers.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { adminClientOf, filesOf } from '../../support/admin/users.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { failsWith, MockProvider } from '../../support/plugins/mock-provider.ts'

describe('the API keys of AI providers', () => {
  it('are in no response, plan, explanation, history, metric or log of a node', async () => {
    await using releases = new AsyncDisposableStack()
    const provider = releases.adopt(await new MockProvider().start(), (made) => made.stop())
    const database = releases.adopt(await testDatabase(), (made) => made.drop())
    const env = { MODEL_KEY: 'Bearer sk-secret/vault' }
    const node = releases.adopt(await NodeProcess.prepare(database, {}, { env }), (made) => made.remove())
    await node.launch()
    const ask = adminClientOf(node, '')
    const auth = { header_name: 'Authorization', header_value: '{vault://env/model-key}' }
    const config = {
      route_type: 'llm/v1/chat',
      logging: { log_statistics: true },
      ...provider.fieldsFor('one'),
      fallbacks: [provider.fieldsFor('two'), { ...provider.fieldsFor('three'), auth }],
    }
    const fileWith = (config: JsonObject) => {
      const plugins = [
        { name: 'ai-proxy', config },
        { name: 'prometheus', config: { ai_metrics: true } },
      ]
      return filesOf({ routes: [{ name: 'chat', paths: ['/chat'], plugins }] })
    }
    const apply = async (config: JsonObject) => {
      const { text, body } = await ask('POST /config/apply', fileWith(config))
      expect(body.outcome, text).equal('saved')
      return text
    }

    const shown = [await apply(config)]
    const explained = await ask('POST /explain', { url: 'http://test/chat' })
    expect(explained.body).include({ outcome: 'served', target: 'the server of ai-proxy' })
    let isPlanned = false
    const planning = ask('POST /config/plan', {
      ...fileWith({ ...config, ...provider.fieldsFor('new') }),
      shadow_ms: 1000,
    }).finally(() => {
      isPlanned = true
    })
    while (!isPlanned) await node.call('/chat')
    const plan = await planning
    expect(JSON.stringify((plan.body.shadow as JsonObject).unjudged)).include('ai-proxy')
    shown.push(explained.text, plan.text)

    provider.reply = failsWith(500)
    const response = await fetch(`${node.proxy}/chat`, { method: 'POST', body: '{"messages":[{}]}' })
    shown.push(await response.text(), await apply({ ...config, auth: null, fallbacks: null }))
    for (const path of ['/metrics', '/history', '/cluster/events']) {
      const { status, text } = await ask(`GET ${path}`)
      expect(status, path).equal(200)
      shown.push(text)
    }

    const keys = provider.asked.map(({ headers }) => headers.authorization)
    expect(keys).deep.equal(['one', 'two', 'vault'].map((name) => `Bearer sk-secret/${name}`))
    expect(shown.join())
      .include('REDACTED')
      .and.include('kong_ai_llm_requests_total{ai_provider="openai",ai_model="three"')
    expect(shown.join() + node.output).not.include('sk-secret')
  })
})
