// Bodies whose parsing takes many times their size in memory must not kill a node, and ordinary ones must
// still pass.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { frame } from '../../../src/plugins/kit/grpc/frames.ts'
import { type Body, formBodies, jsonBodies, protobufMessages } from '../../support/base/large-bodies.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { lambdaAt } from '../../support/plugins/aws-environment.ts'
import { root } from '../../support/sources.ts'
import { Bystander } from './bystander.ts'
import { describeSize, LimitedNode, programUnderTest, sizes } from './limited-node.ts'
import { post } from './post.ts'
import { Services } from './services.ts'
import { tally } from './transfer.ts'

const bodyBytes = 8_000_000
/** At the smaller body size, many costly bodies are just small enough to be admitted. */
const costlySizes = [bodyBytes, 2_400_000]
/** Lua decodes at most 500,000 values, or 5 MB of records. Encoding that many again barely fits in 256 MB. */
const luaRecordsBytes = 4_000_000

const small: Body = { type: 'application/json', bytes: Buffer.from('{}') }
const proto = join(root, 'test/support/plugins/records.proto')
const lua = (access: string) => ({ name: 'pre-function', config: { access: [access] } })

/** The plugin of each route that parses requests. */
function requestParsers(port: number): Record<string, JsonObject> {
  const model = { provider: 'openai', name: 'small', options: { upstream_url: `http://127.0.0.1:${port}/` } }
  const auth = { header_name: 'authorization', header_value: 'Bearer provider-key' }
  const plugins = {
    'key-auth': { key_in_body: true },
    'request-transformer': { add: { body: ['added:1'] } },
    'request-termination': { status_code: 200, echo: true },
    'ai-prompt-guard': { deny_patterns: ['forbidden'] },
    'ai-prompt-decorator': { prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] } },
    'ai-proxy': { route_type: 'llm/v1/chat', model, auth },
    'aws-lambda': lambdaAt(port),
    'grpc-gateway': { proto },
  }
  return {
    ...Object.fromEntries(Object.entries(plugins).map(([name, config]) => [name, { name, config }])),
    'lua-get-body': lua('kong.request.get_body()'),
    'lua-cjson': lua(
      'local json = require "cjson.safe" json.encode(json.decode(kong.request.get_raw_body()))',
    ),
  }
}

/** Beside the embedded Postgres, 256 MB are too little for the list of records on these routes. */
const costliest = ['request-termination', 'grpc-gateway', 'lua-get-body', 'lua-cjson']

const formRoutes = ['key-auth', 'request-transformer', 'request-termination', 'aws-lambda', 'lua-get-body']

for (const size of sizes)
  describe(`the parsers of a node in ${describeSize(size)}`, () => {
    const suiteReleases = new AsyncDisposableStack()
    let releases: AsyncDisposableStack
    let program: Launch
    let node: LimitedNode
    let bystander: Bystander
    /** The body with which the HTTP service and the gRPC service respond. */
    let response: Buffer
    const routes = Object.keys(requestParsers(0))

    before(async function () {
      requireMemoryLimits(this)
      program = await programUnderTest(this, suiteReleases)
    })
    beforeEach(async () => {
      releases = new AsyncDisposableStack()
      response = Buffer.alloc(0)
      const [port, grpcPort] = [await listen(httpService()), await listen(grpcService())]
      // On a busy machine, Lua would otherwise end at its time limit before it has used much memory.
      node = await LimitedNode.start(program, size, releases, { 'lua.cpu_time_max': '20s' })
      const transformer = { name: 'response-transformer', config: { remove: { json: ['secret'] } } }
      for (const [name, plugin] of Object.entries({ ...requestParsers(port), responses: transformer })) {
        if (name !== 'grpc-gateway') await node.addRoute(name, `http://127.0.0.1:${port}`)
        else await node.addRoute(name, `grpc://127.0.0.1:${grpcPort}`)
        await node.add(`/routes/${name}/plugins`, plugin)
      }
      await node.add('/consumers', { username: 'ada' })
      await node.add('/consumers/ada/key-auth', { key: 'key-of-ada' })
      bystander = await Bystander.start(node, (await Services.start(releases)).url, ['keep-alive'])
      releases.defer(() => bystander.stop())
    })
    afterEach(() => releases?.disposeAsync())
    after(() => suiteReleases.disposeAsync())

    const httpService = () =>
      createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) =>
        incoming
          .resume()
          .on('end', () => outgoing.setHeader('Content-Type', 'application/json').end(response)),
      )

    const grpcService = () =>
      createHttp2Server().on('stream', (stream) =>
        stream
          .resume()
          .on('error', () => stream.destroy())
          .on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
          .on('end', () => {
            if (stream.destroyed) return
            stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
            stream.end(frame(response))
          }),
      )

    async function listen(server: Server): Promise<number> {
      await once(server.listen(0, '127.0.0.1'), 'listening')
      releases.defer(() => void server.close())
      return (server.address() as AddressInfo).port
    }

    const call = (route: string, body: Body) => post(`${node.process.proxy}/${route}/call`, body)

    /**
     * Each outcome is a status. A 500 is Lua's own limit, or a body that is nested too deeply to be
     * serialized.
     */
    async function expectSurvived(outcomes: readonly string[]): Promise<void> {
      await bystander.stop()
      console.log(`      ${await node.peak()}; ${bystander.summary}; ${JSON.stringify(tally(outcomes))}`)
      await node.expectUnharmed()
      expect(outcomes.filter((outcome) => !/^(?:200|40[01]|413|50[023])$/.test(outcome))).to.deep.equal([])
      expect(tally(bystander.failures), 'failures of the bystander').to.deep.equal({})
    }

    /** Sends each body in each size, and stops at the one that kills the node. */
    async function sendEach<Sent>(
      bodies: Record<string, (size: number) => Sent>,
      targets: readonly string[],
      send: (target: string, body: Sent) => Promise<string>,
    ): Promise<string[]> {
      const outcomes: string[] = []
      for (const [name, bodyOf] of Object.entries(bodies))
        for (const bytes of costlySizes) {
          const body = bodyOf(bytes)
          for (const target of targets) {
            outcomes.push(await send(target, body))
            expect(node.isKilled, `killed by ${bytes} bytes of ${name} for ${target}`).to.equal(false)
          }
        }
      return outcomes
    }

    it('pass a list of ordinary records through each plugin', async () => {
      const records = jsonBodies.records(bodyBytes)
      const outcomes: Record<string, string> = {}
      const withKey = Buffer.concat([Buffer.from('{"apikey":"key-of-ada",'), records.bytes.subarray(1)])
      for (const route of routes) {
        const body = route.startsWith('lua') ? jsonBodies.records(luaRecordsBytes) : records
        outcomes[route] = await call(route, route === 'key-auth' ? { ...records, bytes: withKey } : body)
      }
      response = records.bytes
      outcomes.responses = await call('responses', small)
      await expectSurvived(Object.values(outcomes))
      const isExcused = (route: string) => size.limitMb === 256 && size.isDbless && costliest.includes(route)
      const failures = Object.entries(outcomes).filter(
        ([route, outcome]) => outcome !== '200' && !(outcome === '503' && isExcused(route)),
      )
      expect(failures).to.deep.equal([])
    })

    it('survive memory-intensive bodies that arrive at once', async () => {
      const { emptyObjects, nestedArrays, records } = jsonBodies
      const bodies = [
        emptyObjects(bodyBytes),
        nestedArrays(bodyBytes),
        emptyObjects(2_500_000),
        records(bodyBytes),
      ]
      const calls = bodies.flatMap((body) => routes.map((route) => call(route, body)))
      await expectSurvived(await Promise.all(calls))
    })

    if (size.limitMb > 256 || size.isDbless) return

    for (const group of [routes.slice(0, 3), routes.slice(3, 6), routes.slice(6, 8), routes.slice(8)])
      it(`survive wide and deep JSON for ${group.join(', ')}`, async () =>
        expectSurvived(await sendEach(jsonBodies, group, call)))

    it('survive forms and multipart bodies with many fields', async () =>
      expectSurvived(await sendEach(formBodies, formRoutes, call)))

    it('survive memory-intensive responses in JSON and Protocol Buffers', async () => {
      const respondWith = (route: string, bytes: Buffer) => {
        response = bytes
        return call(route, small)
      }
      const ofJson = await sendEach(jsonBodies, ['responses'], (route, { bytes }) =>
        respondWith(route, bytes),
      )
      await expectSurvived([...ofJson, ...(await sendEach(protobufMessages, ['grpc-gateway'], respondWith))])
    })

    it('survive memory-intensive bodies for both Admin APIs', async () => {
      const { admin, gatewayAdmin } = node.process
      const urls = [`${gatewayAdmin}/consumers`, `${gatewayAdmin}/config/plan`, `${admin}/consumers`]
      await expectSurvived(await sendEach({ ...jsonBodies, ...formBodies }, urls, post))
    })
  })
