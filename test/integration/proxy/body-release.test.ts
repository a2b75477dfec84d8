// How long the gateway holds a request's body that plugins have read, while the response is still open.
import type { ServerResponse } from 'node:http'
import { mock } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../../src/plugins/api/shipped.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { luaOptions } from '../../support/plugins/lua-gateway.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { MemoryFile } from '../../support/proxy/memory-file.ts'
import { route } from '../../support/proxy/models.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { readFullResponse } from '../../support/proxy/raw-http.ts'
import { eventually } from '../../support/wait.ts'

const body = JSON.stringify({ text: 'x'.repeat(200_000) })
const headers = ['Host', 'test', 'Content-Type', 'application/json']

const readers: Record<string, JsonObject> = {
  'request-transformer': { add: { body: ['a:1'] } },
  'pre-function': { access: ['kong.request.get_raw_body()'] },
  cors: {},
}

forEachProtocol('the release of held bodies', (way) => {
  let upstream: Upstream
  let gateway: TestGateway
  let memory: WeakRef<object>
  let logged: Promise<Buffer> | undefined
  let readAgain: () => Promise<Buffer>
  const plugins = [
    defineShippedPlugin({
      name: 'reads',
      phases: {
        async access(request) {
          memory = new WeakRef((await request.readBody()).buffer)
        },
      },
    }),
    definePlugin({
      name: 'audits',
      phases: {
        async access(request) {
          await request.readBody()
          readAgain = () => request.readBody()
          request.cleanups = [
            () => {
              logged = readAgain()
            },
          ]
        },
      },
    }),
    definePlugin({
      name: 'logs',
      phases: {
        log(_record, _config, request) {
          logged = request?.readBody()
        },
      },
    }),
  ]

  beforeEach(async () => {
    logged = undefined
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane: way.lane, plugins, lua: luaOptions({}) }).start()
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const heldBytes = () => new ProxyCounters(gateway.counters).get('heldBodyBytes')

  /** Resolves when the service has read the body. */
  async function send(method: string, name: string, config?: JsonObject) {
    const subject = route.forward(gateway, { host: 'test', url: upstream.url })
    subject.addPlugin('reads')
    subject.addPlugin(name, config && (await route.complete(name, config)))
    const { promise, resolve } = Promise.withResolvers<ServerResponse>()
    upstream.answer = (request, response) => request.resume().on('end', () => resolve(response))
    return { exchange: way.begin(gateway, '/', { method, headers, body }), response: await promise }
  }

  for (const [name, config] of Object.entries(readers))
    it(`frees the memory of a POST once it is sent, with ${name} @slow`, async () => {
      const { exchange, response } = await send('POST', name, config)
      await eventually(() => expect(heldBytes()).equal(0))
      setFlagsFromString('--expose-gc')
      await eventually(() => {
        runInNewContext('gc')()
        expect(memory.deref() === undefined).equal(true)
      })
      response.end()
      await readFullResponse(exchange)
    })

  it('holds a PUT for a retry until the response begins', async () => {
    const { exchange, response } = await send('PUT', 'cors', {})
    expect(heldBytes()).equal(body.length)
    response.write('event')
    await eventually(() => expect(heldBytes()).equal(0))
    response.end()
    await readFullResponse(exchange)
  })

  it('holds the body for the log phase of a custom plugin', async () => {
    const { exchange, response } = await send('POST', 'logs')
    response.end()
    await readFullResponse(exchange)
    await eventually(() => expect(logged).not.equal(undefined))
    expect(String(await logged) === body).equal(true)
  })

  it('holds the body for the timers and cleanups of a custom plugin that has only the access phase', async () => {
    const { exchange, response } = await send('POST', 'audits')
    expect(String(await readAgain()) === body).equal(true)
    response.end()
    await readFullResponse(exchange)
    await eventually(() => expect(logged).not.equal(undefined))
    expect(String(await logged) === body).equal(true)
    expect(String(await readAgain()) === body).equal(true)
    expect(heldBytes()).equal(0)
  })

  it('holds a body for the cleanups of a custom plugin after it went through a file', async () => {
    await gateway.stop()
    const bodyFile = new MemoryFile(8)
    const room = { bodyFile, budgetBytes: 1000 }
    gateway = await new TestGateway({ lane: way.lane, plugins, ...room }).start()
    const read = mock.method(bodyFile, 'read')
    const { exchange, response } = await send('POST', 'audits')
    response.end()
    await readFullResponse(exchange)
    await eventually(() => expect(logged).not.equal(undefined))
    expect([String(await logged) === body, read.mock.callCount() > 0]).deep.equal([true, true])
  })

  it('holds the body for a later phase of Lua', async () => {
    const { exchange, response } = await send('POST', 'pre-function', {
      access: ['ngx.req.read_body()'],
      header_filter: ['kong.response.set_header("X-Bytes", #ngx.var.request_body)'],
    })
    response.end()
    expect((await readFullResponse(exchange)).headers).include({ 'x-bytes': String(body.length) })
  })
})
