// Each kind of parser rejects a body that does not fit, rather than skip its check or its edit.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { frame } from '../../../../src/plugins/kit/grpc/frames.ts'
import { loadServerPlugins } from '../../../../src/plugins/servers/servers.ts'
import { type FixedMemory, fixedMemory } from '../../../support/base/fixed-memory.ts'
import {
  type Body,
  formBodies,
  jsonBodies,
  jsonList,
  protobufMessages,
} from '../../../support/base/large-bodies.ts'
import { lambdaAt } from '../../../support/plugins/aws-environment.ts'
import { LuaGateway, luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { ScriptedServer } from '../../../support/plugins/scripted-server.ts'
import { validatorConfigs } from '../../../support/plugins/validator-configs.ts'
import { ScriptedGrpcService } from '../../../support/proxy/scripted-grpc-service.ts'
import { root } from '../../../support/sources.ts'

const proto = join(root, 'test/support/plugins/records.proto')
const bodyBytes = 200_000
const wide = jsonBodies.emptyObjects(bodyBytes)
const members = jsonBodies.manyMembers(bodyBytes)
const form = formBodies.distinctFields(bodyBytes)
const parts = formBodies.emptyFiles(bodyBytes)
const small = jsonBodies.records(100)

describe('a body that does not fit into memory', () => {
  let releases: AsyncDisposableStack
  let memory: FixedMemory
  let lua: LuaGateway
  let server: ScriptedServer

  beforeEach(async () => {
    releases = new AsyncDisposableStack()
    memory = fixedMemory(1e9)
    const dir = releases.adopt(await mkdtemp(join(tmpdir(), 'troop-server-')), (made) =>
      rm(made, { recursive: true }),
    )
    server = releases.adopt(await new ScriptedServer(join(dir, 'socket')).start(), (made) => made.stop())
    const plugins = loadServerPlugins('mock', JSON.stringify(server.description))
    const options = { memory, plugins, lua: luaOptions({ heldBytesMax: 2 * bodyBytes }) }
    lua = releases.adopt(await LuaGateway.start(options), (made) => made.stop())
    respondWith(Buffer.from('{}'))
  })
  afterEach(() => releases.disposeAsync())

  function respondWith(body: Buffer): void {
    lua.upstream.answer = (_request, response) =>
      response.setHeader('Content-Type', 'application/json').end(body)
  }

  /** Returns the statuses if the body can never fit, if it does not fit now, and if it fits. */
  async function statusesOf({ type, bytes }: Body, target = '/'): Promise<number[]> {
    const statuses: number[] = []
    for (const [reservableBytes, freeBytes] of [
      [1, 1],
      [1e9, 1],
      [1e9, 1e9],
    ]) {
      Object.assign(memory, { reservableBytes, freeBytes })
      statuses.push((await lua.send(target, ['Content-Type', type], { method: 'POST', body: bytes })).status)
      expect(memory.reservedBytes, 'reserved after the request').to.equal(0)
    }
    return statuses
  }

  async function expectRejected(body: Body, target?: string): Promise<void> {
    expect(await statusesOf(body, target), String(lua.errors)).to.deep.equal([413, 503, 200])
    expect(lua.upstream.requests, 'requests that reached the service').to.equal(1)
  }

  for (const [kind, body] of Object.entries({ JSON: members, 'a form': form, multipart: parts })) {
    it(`is rejected as ${kind} by key-auth, although anonymous callers may pass`, async () => {
      const anonymous = lua.gateway.add('consumers', { username: 'guest' }).id as string
      await lua.add('key-auth', { key_in_body: true, anonymous })
      await expectRejected(body)
    })

    it(`is rejected as ${kind} by request-transformer`, async () => {
      // Under `remove`, a form with this many fields is always rejected.
      await lua.add(
        'request-transformer',
        kind === 'a form' ? { add: { body: ['a:1'] } } : { remove: { body: ['k1'] } },
      )
      await expectRejected(body)
    })

    it(`is rejected as ${kind} by aws-lambda @slow`, async () => {
      await lua.add('aws-lambda', lambdaAt(lua.upstream.port))
      await expectRejected(body)
    })

    it(`is rejected as ${kind} by get_body in Lua, even under pcall @slow`, async () => {
      await lua.add('pre-function', { access: ['pcall(kong.request.get_body)'] })
      await expectRejected(body)
    })
  }

  const luaCalls: Record<string, [string, Body]> = {
    'cjson.safe': ['require("cjson.safe").decode(kong.request.get_raw_body())', wide],
    get_post_args: ['ngx.req.read_body() pcall(ngx.req.get_post_args)', form],
    decode_args: ['pcall(ngx.decode_args, kong.request.get_raw_body())', form],
    'an encoder': ['local t = {} for i = 1, 30000 do t[i] = i end require("cjson.safe").encode(t)', small],
  }
  for (const [name, [code, body]] of Object.entries(luaCalls))
    it(`is rejected by ${name} in Lua @slow`, async () => {
      await lua.add('pre-function', { access: [code] })
      await expectRejected(body)
    })

  /** No copy of these arguments is large enough for a memory check, but each result is. */
  const growingCalls = {
    'cjson.encode': 'require("cjson").encode, text',
    'kong.service.request.set_body in JSON':
      'kong.service.request.set_body, { a = text }, "application/json"',
    'kong.service.request.set_body in a form':
      'kong.service.request.set_body, { a = text }, "application/x-www-form-urlencoded"',
    'ngx.encode_args': 'ngx.encode_args, { a = { text } }',
    'ngx.escape_uri': 'ngx.escape_uri, text',
    'ngx.escape_uri for a whole URI': 'ngx.escape_uri, text, 0',
    'socket.url.escape': 'require("socket.url").escape, text',
    'socket.url.unescape': 'require("socket.url").unescape, ("%01"):rep(100000)',
    'string.gsub': 'string.gsub, text:rep(3), "^.", "a"',
  }
  for (const [name, call] of Object.entries(growingCalls))
    it(`is rejected while the result of ${name} grows @slow`, async () => {
      await lua.add('pre-function', { access: [`local text = ("\\1"):rep(1000000) pcall(${call})`] })
      await expectRejected(small)
    })

  for (const call of ['exit', 'error'])
    it(`is rejected while the body of kong.response.${call} grows @slow`, async () => {
      const access = [`kong.response.${call}(400, { a = ("\\1"):rep(1000000) })`]
      await lua.add('pre-function', { access })
      expect(await statusesOf(small)).to.deep.equal([413, 503, 400])
    })

  const copies = {
    'a long string leaves': 'pcall(ngx.md5, ("a"):rep(3000000))',
    'many strings in a table leave': 'local s = ("a"):rep(500000) pcall(kong.log.debug, { s, s, s, s, s })',
    'a long string enters': 'pcall(ngx.encode_base64, ("a"):rep(2000000))',
  }
  for (const [name, code] of Object.entries(copies))
    it(`is rejected before ${name} Lua @slow`, async () => {
      await lua.add('pre-function', { access: [code] })
      await expectRejected(small)
    })

  const promptPlugins: Record<string, (url: string) => JsonObject> = {
    'ai-prompt-guard': () => ({ deny_patterns: ['forbidden'] }),
    'ai-prompt-decorator': () => ({ prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] } }),
    'ai-proxy': (upstream_url) => ({
      route_type: 'llm/v1/chat',
      model: { provider: 'openai', name: 'small', options: { upstream_url } },
      auth: { header_name: 'authorization', header_value: 'Bearer provider-key' },
    }),
  }
  for (const [name, configOf] of Object.entries(promptPlugins))
    it(`is rejected by ${name}`, async () => {
      await lua.add(name, configOf(lua.upstream.url))
      await expectRejected(wide)
    })

  for (const [name, config] of Object.entries(validatorConfigs({ type: 'object' })))
    it(`is rejected by ${name}`, async () => {
      await lua.add(name, config)
      await expectRejected(wide)
    })

  it("is rejected by request-termination's echo", async () => {
    await lua.add('request-termination', { status_code: 200, echo: true })
    expect(await statusesOf(wide)).to.deep.equal([413, 503, 200])
  })

  it('is rejected if only its encoding for a plugin server does not fit @slow', async () => {
    server.script = function* () {
      yield ['kong.request.get_body']
    }
    lua.use('scripted')
    await expectRejected(jsonList(15_000, () => '0'))
  })

  it('is not sent on as a response that response-transformer must edit', async () => {
    await lua.add('response-transformer', { remove: { json: ['k1'] } })
    respondWith(members.bytes)
    expect(await statusesOf(small)).to.deep.equal([502, 503, 200])
  })

  it('is not sent on as a response that Lua reads', async () => {
    await lua.add('pre-function', {
      access: ['kong.service.request.enable_buffering()'],
      header_filter: [
        'if kong.response.get_source() == "service" then pcall(kong.service.response.get_body) end',
      ],
    })
    respondWith(wide.bytes)
    expect(await statusesOf(small)).to.deep.equal([502, 503, 200])
  })

  it('is not sent on as the result of a function', async () => {
    await lua.add('aws-lambda', { ...lambdaAt(lua.upstream.port), is_proxy_integration: true })
    respondWith(Buffer.concat([Buffer.from('{"statusCode":200,'), wide.bytes.subarray(1)]))
    expect(await statusesOf(small)).to.deep.equal([502, 503, 200])
  })

  it('is edited at any depth by request-transformer, which builds no values', async () => {
    await lua.add('request-transformer', { remove: { body: ['messages'] } })
    lua.upstream.answer = undefined
    memory.freeBytes = 1
    const { type, bytes } = jsonBodies.nestedArrays(bodyBytes)
    const { body } = await lua.forwarded('/', ['Content-Type', type], { method: 'POST', body: bytes })
    expect(body).to.match(/^\{"items":\[+\]+\}$/)
  })

  describe('for a gRPC service', () => {
    let message: Buffer

    beforeEach(async () => {
      message = Buffer.alloc(0)
      const grpc = new ScriptedGrpcService((call) =>
        call.head().data(frame(message).toString('latin1')).end(['grpc-status', '0']),
      )
      const { port } = releases.adopt(await grpc.start(), (made) => made.stop())
      const service = lua.gateway.add('services', { host: '127.0.0.1', port, protocol: 'grpc' }).id
      lua.gateway.add('routes', { id: lua.route.id, hosts: ['test'], service } as Row)
    })

    const targets = { 'grpc-gateway': '/grpc-gateway/call', 'grpc-web': '/records.Records/call' }
    for (const [name, target] of Object.entries(targets)) {
      it(`is rejected as a request by ${name}`, async () => {
        await lua.add(name, { proto })
        expect(await statusesOf(jsonBodies.emptyObjects(60_000), target)).to.deep.equal([413, 503, 200])
      })

      it(`is not sent on as a response by ${name} @slow`, async () => {
        await lua.add(name, { proto })
        message = protobufMessages.emptyRecords(16_000)
        expect(await statusesOf(small, target)).to.deep.equal([502, 503, 200])
      })
    }
  })
})
