// These tests build calls to providers, and send none.
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { KeyFilter } from '../../../../src/plugins/kit/ai/key-filter.ts'
import type { Llm } from '../../../../src/plugins/kit/ai/llm-fields.ts'
import { providerCall, providerUrl } from '../../../../src/plugins/kit/ai/provider-call.ts'
import { aiProxy } from '../../../../src/plugins/shipped/ai-proxy/ai-proxy.ts'
import { pluginWarnings } from '../../../support/plugins/plugin-warnings.ts'
import { route } from '../../../support/proxy/models.ts'

const needed = {
  anthropic_version: '2023-06-01',
  azure_instance: 'i',
  azure_deployment_id: 'd',
  mistral_format: 'openai',
  bedrock: { aws_region: 'r' },
}

function llm(provider: string, options: JsonObject = {}, others: JsonObject = {}) {
  const auth = { header_name: 'Authorization', header_value: 'Bearer sk-sk-secret' }
  return {
    route_type: 'llm/v1/chat',
    auth,
    model: { provider, name: 'm', options: { ...needed, ...options } },
    ...others,
  }
}

const vertexAt = (api_endpoint: string) => ({ gemini: { api_endpoint, project_id: 'p', location_id: 'l' } })

const complete = async (config: JsonObject, name = 'ai-proxy') => (await route.complete(name, config)) as Llm

async function callOf(config: JsonObject, body: JsonObject = {}) {
  const valid = await complete(config)
  return providerCall(valid, { routeType: valid.route_type, body: { messages: [], ...body }, path: '/own' })
}

describe('the AI model providers', () => {
  it('are called at their default URLs', async () => {
    const preserve = { route_type: 'preserve' }
    const cases: [JsonObject, string][] = [
      [llm('openai'), 'api.openai.com/v1/chat/completions'],
      [llm('openai', {}, { route_type: 'llm/v1/completions' }), 'api.openai.com/v1/completions'],
      [llm('azure'), 'i.openai.azure.com/openai/deployments/d/chat/completions?api-version=2023-05-15'],
      [
        llm('azure', { upstream_path: 'e' }, preserve),
        'i.openai.azure.com/openai/deployments/d/e?api-version=2023-05-15',
      ],
      [llm('anthropic', {}, preserve), 'api.anthropic.com/own'],
      [llm('cohere'), 'api.cohere.ai/compatibility/v1/chat/completions'],
      [llm('gemini'), 'generativelanguage.googleapis.com/v1beta/openai/chat/completions'],
      [
        llm('gemini', vertexAt('v.test')),
        'v.test/v1/projects/p/locations/l/endpoints/openapi/chat/completions',
      ],
      [llm('anthropic'), 'api.anthropic.com/v1/chat/completions'],
      [llm('bedrock'), 'bedrock-runtime.r.amazonaws.com/openai/v1/chat/completions'],
      [
        llm('bedrock', { bedrock: { aws_region: 'eusc-de-east-1' } }),
        'bedrock-runtime.eusc-de-east-1.amazonaws.eu/openai/v1/chat/completions',
      ],
      [llm('huggingface', { upstream_url: 'https://h.test/' }), 'h.test/v1/chat/completions'],
    ]
    for (const [config, url] of cases) expect((await callOf(config)).url.href).equal(`https://${url}`)
  })

  it("get the key of Kong's configuration as a bearer token, where OpenAI's format requires one", async () => {
    const auth = { param_name: 'key', param_value: 'k', param_location: 'query' }
    expect(await callOf(llm('gemini', {}, { auth }))).nested.include({
      'headers.authorization': 'Bearer k',
      'url.search': '',
    })
    expect((await callOf(llm('gemini', {}, { auth, route_type: 'preserve' }))).url.search).equal('?key=k')
  })

  it("get a client's version of Azure's API only if it is newer than the configured one", async () => {
    const { model } = await complete(llm('azure'))
    const queryFor = (version: string) =>
      providerUrl(model, { routeType: 'preserve', query: [['api-version', version]] }).search
    expect(['2022-12-01', '2024-10-21'].map(queryFor)).deep.equal([
      '?api-version=2023-05-15',
      '?api-version=2024-10-21',
    ])
  })

  it('get no request fields that they would reject', async () => {
    const namesFor = async (config: JsonObject) =>
      Object.keys(
        JSON.parse(String((await callOf(config, { stream_options: {}, max_completion_tokens: 5 })).body)),
      )
    expect(await namesFor(llm('mistral'))).members(['messages', 'model', 'max_tokens'])
    expect(await namesFor(llm('azure'))).members(['messages', 'model', 'max_tokens'])
    expect(await namesFor(llm('azure', { azure_api_version: '2024-10-21' }))).include.members([
      'stream_options',
      'max_completion_tokens',
    ])
  })

  it("are stored with the OpenAI-compatible endpoint in place of Ollama's own", async () => {
    const ollama = (upstream_url: string, others: JsonObject = {}) =>
      llm('llama2', { llama2_format: 'ollama', upstream_url }, others)
    const withPath = { mistral_format: 'ollama', upstream_url: 'http://o.test', upstream_path: '/api/chat' }
    const cases: [JsonObject, string][] = [
      [ollama('http://o.test/api/chat'), '/v1/chat/completions'],
      [ollama('http://o.test/a/api/chat/?b=/api/chat'), '/a/v1/chat/completions?b=/api/chat'],
      [ollama('http://o.test/api/generate', { route_type: 'llm/v1/completions' }), '/v1/completions'],
      [llm('mistral', withPath), '/v1/chat/completions'],
    ]
    for (const [config, path] of cases) {
      const stored = await complete(config)
      expect((await callOf(config)).url.href).equal(`http://o.test${path}`)
      expect(pluginWarnings(aiProxy, config).join()).include('the path is stored as /v1/')
      expect(JSON.stringify(stored)).not.include('ollama')
      expect(await complete(stored)).deep.equal(stored)
    }
    const own = ollama('http://o.test/api/chat')
    const url = 'model.options.upstream_url'
    const moved = 'http://o.test/v1/chat/completions'
    expect(await complete({ ...own, route_type: 'preserve' })).nested.property(url, 'http://o.test/api/chat')
    const fallbacks = [{ model: own.model }]
    expect(await complete(llm('openai', {}, { fallbacks }))).nested.property(`fallbacks[0].${url}`, moved)
    for (const name of ['ai-request-transformer', 'ai-response-transformer'])
      expect(await complete({ prompt: 'a', llm: own }, name)).nested.property(`llm.${url}`, moved)
  })

  it('are rejected with a suggested workaround if Troop cannot call them', async () => {
    const { model } = llm('mistral', { mistral_format: 'ollama' })
    const cases: [JsonObject, RegExp, string?][] = [
      [llm('llama2', { llama2_format: 'raw', upstream_url: 'http://l.test' }), /raw format: set/],
      [llm('openai', {}, { fallbacks: [{ model }] }), /fallbacks\[0\]: .*ollama format/],
      [
        llm('openai', {}, { auth: { header_name: 'a', header_value: 'Bearer {vault://env/a}' } }),
        /whole value/,
      ],
      [llm('bedrock', {}, { auth: { aws_access_key_id: 'a' } }), /set both auth.aws_access_key_id and/],
      [llm('openai', {}, { auth: { gcp_use_service_account: true } }), /only to the gemini provider/],
      [llm('openai', {}, { auth: { aws_access_key_id: 'a' } }), /only to the bedrock provider/],
      [llm('gemini', vertexAt('$(headers.region)-aiplatform.googleapis.com')), /specify a fixed host/],
      [llm('bedrock', { upstream_url: 'http://b.test/model/m/invoke' }, { auth: null }), /remove the path/],
      [llm('gemini', vertexAt('https://aiplatform.googleapis.com')), /without a scheme/],
      [llm('gemini', {}, { llm_format: 'gemini' }), /use route_type preserve/],
      [llm('anthropic', { upstream_url: 'http://a.test/v1/complete' }), /use route_type preserve/],
      [
        llm('cohere', {}, { route_type: 'llm/v1/completions' }),
        /no OpenAI-compatible completions endpoint for cohere/,
      ],
      [llm('openai', { upstream_url: 'http://$(headers.a)/' }), /specify a fixed host/],
      [llm('azure', { azure_instance: null }), /must set 'model.options.azure_instance'/],
      [{ prompt: 'a', llm: llm('mistral', {}, { model }) }, /ollama format/, 'ai-request-transformer'],
      [
        { prompt: 'a', llm: llm('openai'), transformation_extract_pattern: '(?=a)' },
        /RE2/,
        'ai-response-transformer',
      ],
    ]
    for (const [config, reason, name] of cases)
      expect(await complete(config, name).catch(String)).match(reason)
  })

  it('get a warning that names the path to set where Kong would translate the request format', async () => {
    const warningsOf = async (config: JsonObject) => pluginWarnings(aiProxy, await complete(config)).join()
    expect(await warningsOf(llm('anthropic'))).match(
      /not recommend for production.*upstream_url to https:..api.anthropic.com.v1.messages/,
    )
    expect(await warningsOf(llm('bedrock'))).match(/not serve Claude, Nova.*upstream_path to .converse/)
    for (const config of [
      llm('openai'),
      llm('anthropic', { upstream_path: '/v1/messages' }),
      llm('bedrock', { upstream_path: '/converse' }),
      llm('bedrock', {}, { auth: null }),
    ])
      expect(await warningsOf(config)).equal('')
  })

  it('cannot leak an API key by splitting it across chunks', async () => {
    const filter = new KeyFilter([await complete(llm('openai'))])
    const bytes = Buffer.from('é sk-sk-sk-secret, sk-s')
    for (let size = 1; size <= bytes.length; size++) {
      const chunks = Array.from(bytes, (_, i) => bytes.subarray(i * size, (i + 1) * size))
      expect(await text(filter.cleanBody(Readable.from(chunks)))).equal('é sk-REDACTED, sk-s')
    }
  })

  it('have their API keys redacted in a successful response of an unknown format, unless a key is a plain word', async () => {
    const filter = new KeyFilter([await complete(llm('openai'))])
    filter.add(['anything'])
    const long = 'a'.repeat(17_000)
    const cases: [string, (key: string) => string][] = [
      ['application/json', (key) => `{"detail":"anything but ${key}"}`],
      ['application/json', (key) => `{"choices":null,"base_resp":{"status_msg":"${key}"}}`],
      ['application/json', (key) => `[{"error":{"message":"${key}"}}]`],
      ['application/json', (key) => `{"error":{"message":"${long}","content":"${key}"}}`],
      ['application/json', () => `{"content":"${long} sk-sk-secret"}`],
      ['application/json', () => '\n\n{"content":"sk-sk-secret"}'],
      ['text/html', (key) => `<p>anything but ${key}`],
      ['text/event-stream', (key) => `data: {"object":"error","message":"${key}"}\n\n`],
      [
        'text/event-stream',
        (key) => `event: error\ndata: ${long} ${key}\n\ndata: {"text":"sk-sk-secret"}\n\n`,
      ],
    ]
    for (const [type, bodyWith] of cases) {
      const bytes = Buffer.from(bodyWith('sk-sk-secret'))
      for (let cut = Math.max(0, bytes.length - 80); cut < bytes.length; cut++) {
        const chunks = [bytes.subarray(0, cut), bytes.subarray(cut)]
        expect(await text(filter.cleanCompletion(Readable.from(chunks), type))).equal(bodyWith('REDACTED'))
      }
    }
  })

  it('have their API keys redacted only in the error parts of a successful response, however it is split', async () => {
    const filter = new KeyFilter([await complete(llm('openai'))])
    const answer = '{"content":[{"text":"é sk-sk-secret","input":{"error":"sk-sk-secret"}}]}'
    const bodies: Record<string, (key: string) => string> = {
      'application/json': (key) => `{"message":"${key}","error":{"param":{}},"more":"${key}"}`,
      'application/x-ndjson': (key) => `${answer}\n{"error":"${key}"}\n${answer}\n`,
      'text/event-stream': (key) => `data: ${answer}\n\nevent: error\ndata: ${key}\n\ndata: ${answer}\n\n`,
    }
    for (const [type, bodyWith] of Object.entries(bodies)) {
      const bytes = Buffer.from(bodyWith('sk-sk-secret'))
      for (let size = 1; size <= bytes.length; size++) {
        const chunks = Array.from(bytes, (_, i) => bytes.subarray(i * size, (i + 1) * size))
        expect(await text(filter.cleanCompletion(Readable.from(chunks), type))).equal(bodyWith('REDACTED'))
      }
    }
  })
})
