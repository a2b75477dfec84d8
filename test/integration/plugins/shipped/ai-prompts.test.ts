import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { UdpSink } from '../../../support/network/udp-sink.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { until } from '../../../support/wait.ts'

describe('the prompt plugins', () => {
  let plugin: RoutePlugin
  afterEach(() => plugin.stop())

  async function start(name: string, config: JsonObject): Promise<void> {
    plugin = await RoutePlugin.start(name)
    await plugin.configure(config)
  }
  const send = (body: string | Buffer, ...headers: string[]) =>
    plugin.send('/', ['Content-Type', 'application/json', ...headers], { method: 'POST', body })
  /** Returns the prompt that the service has got, or the text of the rejection. */
  async function outcomeOf(prompt: Json): Promise<Json> {
    const { status, body } = await send(JSON.stringify(prompt))
    return status === 400 ? JSON.parse(body).error.message : JSON.parse(JSON.parse(body).body)
  }
  const user = (content: Json) => ({ role: 'user', content })
  const system = (content: string) => ({ role: 'system', content })

  describe('ai-prompt-guard', () => {
    const deny_patterns = ['(?i)salary']
    const passes = async (...messages: Json[]) => (await outcomeOf({ messages })) !== 'bad request'
    beforeEach(() => start('ai-prompt-guard', { deny_patterns }))

    it('requires a match of an allow pattern, and gives deny patterns precedence', async () => {
      await plugin.configure({ deny_patterns, allow_patterns: ['order'] })
      expect(await passes(user('my order'), user('when?'))).equal(true)
      expect(await passes(user('when?'))).equal(false)
      expect(await outcomeOf({ prompt: 'order a Salary' })).equal('bad request')
    })

    it('reads the history and other roles as configured', async () => {
      const verdicts = async () => [
        await passes(user('salary'), user('hi')),
        await passes(system('salary'), user('hi')),
      ]
      expect(await verdicts()).deep.equal([false, true])
      await plugin.configure({ deny_patterns, match_all_roles: true })
      expect(await verdicts()).deep.equal([false, false])
      await plugin.configure({ deny_patterns, allow_all_conversation_history: true })
      expect(await verdicts()).deep.equal([true, true])
      expect(await passes(user('salary'), system('hi'))).equal(false)
    })

    it('reads the descriptions of tools if it reads all roles', async () => {
      const prompt = { messages: [user('hi')], tools: [{ function: { description: 'salary' } }] }
      expect(await outcomeOf(prompt)).deep.equal(prompt)
      await plugin.configure({ deny_patterns, match_all_roles: true })
      expect(await outcomeOf(prompt)).equal('bad request')
    })

    it('reads lists of parts in each format, also across part boundaries', async () => {
      for (const llm_format of ['openai', 'bedrock', 'gemini']) {
        await plugin.configure({ deny_patterns, llm_format })
        for (const text of ['ary', 'ad']) {
          const parts = [{ text: 'sal' }, { type: 'text', text }]
          const prompt: Json =
            llm_format === 'gemini' ? { contents: [{ parts }] } : { messages: [user(parts)] }
          expect(await outcomeOf(prompt)).deep.equal(text === 'ad' ? prompt : 'bad request')
        }
      }
    })

    it('applies deny patterns to text that a model reads outside the message content', async () => {
      await plugin.configure({ deny_patterns, match_all_roles: true })
      const promptsWith = (text: string): Json[] => [
        { prompt: 'hi', suffix: text },
        { prompt: 'hi', system: text },
        { prompt: 'hi', input_extra: [{ text }] },
        { messages: [{ ...user('hi'), name: text }] },
        { messages: [{ role: 'assistant', content: '', tool_calls: [{ function: { arguments: text } }] }] },
      ]
      for (const prompt of promptsWith('salary')) expect(await outcomeOf(prompt)).equal('bad request')
      for (const prompt of promptsWith('salad')) expect(await outcomeOf(prompt)).deep.equal(prompt)
    })

    it('reads tool calls and their results in each API', async () => {
      await plugin.configure({ deny_patterns, match_all_roles: true })
      const assistant = (content: Json, others = {}) => ({ role: 'assistant', content, ...others })
      const promptsWith = (text: string): Json[] => {
        const escaped = `{"a":"${text.replace('s', '\\u0073')}"}`
        const messages = [
          assistant(null, { tool_calls: [{ function: { arguments: escaped } }] }),
          { role: 'assistant', function_call: { name: text } },
          { role: 'tool', content: text },
          assistant([{ type: 'tool_use', input: { [text]: 1 } }]),
          assistant([{ type: 'thinking', thinking: text }]),
          user([{ type: 'tool_result', content: text }]),
          user([{ type: 'tool_result', content: 'hi', text }]),
          user([{ type: 'tool_result', content: [{ type: 'text', text }] }, { type: 'tool_result' }]),
        ]
        const items = [
          user([{ type: 'input_text', text }]),
          assistant([{ type: 'output_text', text }], { type: 'message' }),
          { type: 'function_call', arguments: escaped },
          { type: 'function_call_output', output: text },
        ]
        return [
          ...messages.map((message) => ({ messages: [user('hi'), message] })),
          ...items.map((item) => ({ input: [user('hi'), item] })),
          { input: text },
          { input: 'hi', instructions: text },
        ] as Json[]
      }
      for (const prompt of promptsWith('salary'))
        expect(await outcomeOf(prompt), JSON.stringify(prompt)).equal('bad request')
      for (const prompt of promptsWith('salad')) expect(await outcomeOf(prompt)).deep.equal(prompt)
      expect(await passes(assistant(null, { audio: { id: 'a' } }))).equal(false)
      expect(await outcomeOf({ input: [{ type: 'reasoning', encrypted_content: 'a' }] })).equal('bad request')

      await plugin.configure({ allow_patterns: ['order'], match_all_roles: true })
      expect(await passes(user('hi'), assistant([{ type: 'tool_use', name: 'order' }]))).equal(false)
    })

    it("can limit a prompt's length with a regex repetition count above 1,000 @slow", async () => {
      await plugin.configure({ deny_patterns: ['.{1200,}'] })
      expect(await outcomeOf({ prompt: 'x'.repeat(1199) })).not.equal('bad request')
      expect(await outcomeOf({ prompt: 'x'.repeat(1200) })).equal('bad request')
      expect(await plugin.refusalOf({ deny_patterns: ['.{4000,}'] })).include('has too many repetitions')
    })

    it('reads line breaks and tabs inside strings, and sends valid JSON', async () => {
      expect((await send('{"prompt":"a\nsalary"}')).status).equal(400)
      await send('{\n"prompt":"a\n\tb"}')
      expect(plugin.upstream.seen[0]?.body).equal('{"prompt":"a\\n\\tb"}')
    })

    it('rejects a request that it cannot parse', async () => {
      const prompts: Json[] = [
        [],
        {},
        { messages: [user('hi')], chat_template_kwargs: { messages: [user('other')] } },
        { input: ['hi'] },
        { input: 'hi', previous_response_id: 'a' },
        { input: [{ type: 'item_reference', id: 'a' }] },
        { input: [{ type: 'function_call', ...user('hi') }] },
        { input: [user([{ type: 'input_image', text: 'hi' }])] },
        { messages: [user([{ type: 'tool_result', content: [{ type: 'image' }] }])] },
        { messages: [user([{ text: 'sal' }, { type: 'thinking', thinking: 'ary' }])] },
        { messages: [user([{ type: 'tool_result', content: [{ type: 'thinking', thinking: 'hi' }] }])] },
        { prompt: [1, 2] },
        { messages: 'hi' },
        { messages: [null] },
        { messages: [user(null)] },
        { messages: [user([{ type: 'image_url', text: 'hi' }])] },
        { messages: [{ role: 'User', content: 'hi' }] },
        { messages: [{ ...user('hi'), Content: 'hi' }] },
        { messages: [user('hi')], prompt: 'hi' },
      ]
      const broken = ['', '{"prompt":', 'prompt=hi', Buffer.from('{"prompt":"\xff"}', 'latin1')]
      for (const body of [...broken, ...prompts.map((prompt) => JSON.stringify(prompt))])
        expect((await send(body)).status, String(body)).equal(400)
      expect((await send(gzipSync('{"prompt":"hi"}'), 'Content-Encoding', 'gzip')).status).equal(400)
      expect(await passes(user(`${'x'.repeat(20_000)} salary`))).equal(false)
      expect(plugin.upstream.requests).equal(0)
    })

    it('passes on only the value that it has checked, and rounds no number', async () => {
      await send('{"prompt":"salary","prompt":"hi","seed":9223372036854775807}')
      expect(plugin.upstream.seen[0]?.body).equal('{"prompt":"hi","seed":9223372036854775807}')
    })

    it('rejects a configuration that it cannot run when that is written', async () => {
      expect(await plugin.refusalOf({ deny_patterns: ['(?!a)'] })).include('is not supported')
      expect(await plugin.refusalOf({ deny_patterns: [] })).include('at least one of')
    })
  })

  describe('ai-prompt-decorator', () => {
    const prompts = { prepend: [{ content: 'a' }], append: [{ role: 'assistant', content: 'z' }] }
    beforeEach(() => start('ai-prompt-decorator', { prompts }))

    it('adds messages before and after those of a chat, and rejects other prompts', async () => {
      expect(await outcomeOf({ n: 2, messages: [user('hi')] })).deep.equal({
        n: 2,
        messages: [system('a'), user('hi'), ...prompts.append],
      })
      expect(await outcomeOf({ prompt: 'hi' })).include('only supports llm/chat')
      expect(await plugin.refusalOf({})).include('at least one of')
    })

    it('writes the formats of Bedrock and Gemini', async () => {
      const [a, own, z] = [{ text: 'a' }, { text: 'own' }, { text: 'z' }]
      await plugin.configure({ prompts, llm_format: 'bedrock' })
      expect(await outcomeOf({ messages: [user([own])] })).deep.equal({
        system: [a],
        messages: [user([own]), { role: 'assistant', content: [z] }],
      })
      await plugin.configure({ prompts, llm_format: 'gemini' })
      expect(
        await outcomeOf({ system_instruction: { parts: [own] }, contents: [{ parts: [own] }] }),
      ).deep.equal({
        systemInstruction: { parts: [a, own] },
        contents: [{ parts: [own] }, { role: 'model', parts: [z] }],
      })
    })
  })

  describe('ai-prompt-template', () => {
    const templates = [{ name: 'say', template: JSON.stringify({ messages: [user('{{a}} {{b}}')] }) }]
    const say = (properties: Json) => ({ messages: '{template://say}', properties })
    beforeEach(() => start('ai-prompt-template', { templates }))

    it('keeps each value inside its string', async () => {
      expect(await outcomeOf(say({ a: '"},{"\\\n$&', b: '{{a}}' }))).deep.equal({
        messages: [user('"},{"\\\n$& {{a}}')],
      })
    })

    it('makes valid JSON of a template with line breaks in its strings', async () => {
      await plugin.configure({ templates: [{ name: 'say', template: '{\n"prompt": "\\"a\n\t{{a}}"}\n' }] })
      expect(await outcomeOf(say({ a: 'x' }))).deep.equal({ prompt: '"a\n\tx' })
    })

    it('reports what is wrong with a request', async () => {
      expect(await outcomeOf(say({}))).equal('missing template parameters: [a], [b]')
      expect(await outcomeOf(say({ a: 1 }))).equal('property values must be a string, got number')
      expect(await outcomeOf(say('a'))).equal('properties must be an object')
      expect(await outcomeOf({ prompt: '{template://x}' })).equal('could not find template name [x]')
      expect(await outcomeOf({ ...say({}), prompt: '' })).include('at the same time')
      expect(await outcomeOf({})).include('formats are supported')
      expect(await outcomeOf({ prompt: 'hi' })).deep.equal({ prompt: 'hi' })
      await plugin.configure({ templates, allow_untemplated_requests: false })
      expect(await outcomeOf({ prompt: 'hi' })).include('only supports templated')
    })

    it('hands the new body to ai-prompt-decorator and ai-prompt-guard', async () => {
      await plugin.setup.add('ai-prompt-decorator', { prompts: { prepend: [system('s')] } })
      await plugin.setup.add('ai-prompt-guard', { deny_patterns: ['x y'] })
      expect(await outcomeOf(say({ a: 'x', b: 'y' }))).equal('bad request')
      expect(await outcomeOf(say({ a: 'x', b: 'z' }))).deep.equal({ messages: [system('s'), user('x z')] })
    })

    it('logs the original request', async () => {
      await using resources = new AsyncDisposableStack()
      const sink = resources.adopt(await new UdpSink().start(), (made) => made.stop())
      await plugin.configure({ templates, log_original_request: true })
      await plugin.setup.add('udp-log', { host: '127.0.0.1', port: sink.port })
      const body = JSON.stringify(say({ a: 'x', b: 'y' }))
      await send(body)
      await until(() => sink.all.length > 0)
      expect(JSON.parse(String(sink.all[0])).ai.payload.original_request).equal(body)
    })
  })
})
