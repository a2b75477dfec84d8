// The SDKs of OpenAI and Anthropic call a real llama.cpp through key-auth, ai-proxy and ai-budget. TEST_MODEL
// names the file that programs/small-model.py writes.
import { join } from 'node:path'
import { expect } from 'chai'
import { readPage } from '../support/manual/reader.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { requireProgram } from '../support/programs/program.ts'
import { requirePython } from '../support/programs/python.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { eventually, until } from '../support/wait.ts'

describe('real SDKs and llama.cpp, with the file of the guide', function () {
  this.timeout(120_000)
  const resources = new AsyncDisposableStack()
  let python: string
  let node: NodeProcess

  before(async function () {
    const program = requireProgram(this, 'llama-server')
    python = process.env.TEST_OPENAI_PYTHON ?? requirePython(this, 'openai, anthropic')
    const model = process.env.TEST_MODEL ?? expect.fail('TEST_MODEL must name a model')
    const llama = await ServerProcess.start(program, (port) => [
      '--model',
      model,
      '--ctx-size',
      '4096',
      '--n-predict',
      '12',
      '--temp',
      '0',
      '--threads',
      '1',
      '--offline',
      '--host',
      '127.0.0.1',
      '--port',
      `${port}`,
      '--api-key',
      'provider-key',
    ])
    resources.defer(() => llama.stop())
    node = await resources.adopt(await NodeGroup.make(), (made) => made.remove()).start({})
    const text =
      /```yaml\n([^`]*)```/.exec(readPage('token-budgets.md'))?.[1]?.replaceAll('8080', `${llama.port}`) ?? ''
    const applied = await node.askGateway('POST', '/config/apply', { files: [{ name: 'model.yml', text }] })
    expect(applied.status, applied.text).equal(200)
    await until(async () => (await fetch(`http://127.0.0.1:${llama.port}/health`)).ok)
  })
  after(() => resources.disposeAsync())

  async function ask(kind: string, calls: number): Promise<{ text: string; tokens: number }[]> {
    const client = join(import.meta.dirname, 'programs/model-clients.py')
    const variables = [
      `OPENAI_BASE_URL=${node.proxy}/v1`,
      'OPENAI_API_KEY=support-key',
      `ANTHROPIC_BASE_URL=${node.proxy}`,
      'ANTHROPIC_API_KEY=support-key',
    ]
    return JSON.parse(await runProgram('env', ...variables, python, client, kind, `${calls}`))
  }

  const usagePath = '/plugins/teams/usage/support'
  beforeEach(() => node.askGateway('PATCH', usagePath, { spent: 0 }))

  const expectSpent = (spent: number) =>
    eventually(async () =>
      expect((await node.askGateway('GET', usagePath)).body.periods.month).include({ spent, reserved: 0 }),
    )

  const kinds = [
    'chat',
    'chat stream with usage',
    'chat with tools',
    'responses',
    'messages',
    'messages stream',
    'messages with tools',
  ]
  for (const kind of kinds)
    it(`counts the tokens of ten calls at once: ${kind}`, async () => {
      const answers = await ask(kind, 10)
      for (const { text, tokens } of answers)
        expect([text.length, tokens]).satisfy((counts: number[]) => counts.every((count) => count > 0))
      await expectSpent(answers.reduce((sum, { tokens }) => sum + tokens, 0))
    })

  it('counts a stream whose client does not request usage data', async () => {
    const [{ text, tokens } = expect.fail()] = await ask('chat stream with usage', 1)
    expect(text).include('Paris')
    expect(await ask('chat stream', 1)).deep.equal([{ text, tokens: null }])
    await expectSpent(2 * tokens)
  })

  it('charges nothing for listing models, counting tokens and rejected requests, and the SDK shows the rejection reasons', async () => {
    for (const kind of ['models', 'count_tokens']) expect(await ask(kind, 1)).length(1)
    expect((await ask('too long', 1))[0]?.text).include('insufficient_quota: Token budget exceeded: ')
    expect((await ask('wrong key', 1))[0]?.text).include('Unauthorized')
    await expectSpent(0)
  })
})
