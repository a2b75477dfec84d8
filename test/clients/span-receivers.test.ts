// The manual's examples of opentelemetry and zipkin, with the OTLP receiver of the OpenTelemetry Collector
// and with Zipkin.
//
// Zipkin requires Java 17 or newer, and its jar:
//   mvn -q dependency:copy -Dartifact=io.zipkin:zipkin-server:3.5.1:jar:exec -DoutputDirectory="$HOME/zipkin"
//   export TEST_ZIPKIN_JAR=~/zipkin/zipkin-server-3.5.1-exec.jar
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { OtlpCollector } from '../support/programs/otlp-collector.ts'
import { requireProgram, skipWithout } from '../support/programs/program.ts'
import { Zipkin } from '../support/programs/zipkin.ts'
import { GrpcClient, GrpcServer } from '../support/proxy/grpc-server.ts'
import { root } from '../support/sources.ts'

const callerId = '00f067aa0ba902b7'

describe('receivers of spans', () => {
  const resources = new CleanupStack()
  let dir: string
  let group: NodeGroup
  let node: NodeProcess
  let grpcServer: GrpcServer
  let grpcClient: GrpcClient

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-spans-'))
    resources.defer('directory', () => rm(dir, { recursive: true }))
    const tls = { ssl_cert_path: join(dir, 'node.crt'), ssl_key_path: join(dir, 'node.key') }
    await writeFile(tls.ssl_cert_path, certificate)
    await writeFile(tls.ssl_key_path, certificateKey)
    group = await NodeGroup.make()
    resources.defer('nodes', () => group.remove())
    node = await group.start(tls)
    await writeFile(join(dir, '.curlrc'), `connect-to = "127.0.0.1:8000:${new URL(node.proxy).host}"\n`)
    grpcServer = await new GrpcServer().start()
    resources.defer('gRPC server', () => grpcServer.stop())
    grpcClient = new GrpcClient(node.tlsPort)
    resources.defer('gRPC client', () => grpcClient.close())
  })
  after(() => resources.release())

  /**
   * Applies the plugin's example with the real ports, beside a route for gRPC and one whose first attempt
   * fails.
   */
  async function applyExample(plugin: string, receiverPort: number): Promise<void> {
    const flaky = resources.use(`flaky service of ${plugin}`, await new Upstream().start())
    flaky.answer = (request) => {
      flaky.answer = undefined
      request.socket.destroy()
    }
    const calls = { name: 'calls', protocols: ['grpcs'], paths: ['/test.Echo'], strip_path: false }
    const services = [
      { name: 'flaky', url: flaky.url, routes: [{ name: 'flaky', paths: ['/flaky'] }] },
      { name: 'calls', url: `grpc://127.0.0.1:${grpcServer.port}`, routes: [calls] },
    ]
    const texts = [
      (await exampleOf('plugins')).file.replace('8009', String(group.upstream.port)),
      (await exampleOf(`plugins/${plugin}`)).file.replace(/4318|9411/, String(receiverPort)),
      JSON.stringify({ services }),
    ]
    const files = texts.map((text, i) => ({ name: `${i}.yml`, text }))
    const { body } = await node.askGateway('POST', '/config/apply', { files, prune: true })
    expect(body.outcome, JSON.stringify(body.errors)).equal('saved')
  }

  /** Runs the commands of the plugin's page, and returns the id of the trace that the page shows. */
  async function runExample(context: Mocha.Context, plugin: string): Promise<string> {
    requireProgram(context, 'curl')
    const { commands } = await exampleOf(`plugins/${plugin}`)
    const env = { PATH: process.env.PATH, CURL_HOME: dir }
    const { stdout } = await promisify(execFile)('bash', ['-euc', commands], { env })
    const [, shown = '', traceId = ''] = /^# (X-Trace-Id: (\w+))$/m.exec(commands) as string[]
    expect(stdout).include('HTTP/1.1 200').and.include(shown)
    return traceId
  }

  /** Returns the id of the trace. */
  async function send(path: string, headers: Record<string, string> = {}): Promise<string> {
    const response = await node.call(path, { headers })
    expect(response.status).equal(200)
    return response.headers.get('x-trace-id') as string
  }

  /** Makes a call that fails with `status`, and returns the id of its trace. */
  async function failCall(method: 'fail' | 'nobody', status: number): Promise<string> {
    const traceId = String(status).padStart(32, 'c')
    const { code } = await grpcClient.one(method, '', { traceparent: `00-${traceId}-${callerId}-01` })
    expect(code).equal(status)
    return traceId
  }

  const passed = () => group.upstream.seen.at(-1)?.headers ?? {}

  describe("the OpenTelemetry Collector's receiver", () => {
    let collector: OtlpCollector

    before(async function () {
      const program = await buildGoProgram(requireProgram(this, 'go'), 'otlp-receiver', dir)
      collector = resources.use('collector', await OtlpCollector.start(program))
      await applyExample('opentelemetry', collector.port)
    })

    it("gets the trace of the manual's example, which leads from the client to the service", async function () {
      const traceId = await runExample(this, 'opentelemetry')
      const [server, attempt] = await collector.waitFor(traceId, 2)
      expect(server).include({ name: 'GET /orders', kind: 2, parentSpanId: 'b7ad6b7169203331' })
      expect(server?.resource).include({ 'service.name': 'gateway' })
      expect(attempt).include({ name: 'GET', kind: 3, parentSpanId: server?.spanId })
      expect(passed().traceparent).equal(`00-${traceId}-${attempt?.spanId}-01`)
    })

    it('gets a new trace for a plain request, also if a header is not UTF-8', async () => {
      const [server] = await collector.waitFor(await send('/orders/7?key=1', { 'User-Agent': 'a\xff' }), 2)
      expect(server).include({ isError: false }).and.not.have.property('parentSpanId')
      expect(server?.attributes).include({
        'url.path': '/orders/7',
        'http.response.status_code': 200,
        'user_agent.original': 'a\ufffd',
      })
    })

    it("gets a route's log lines with their trace, and none of another route", async () => {
      const add = async (path: string, fields: JsonObject) => {
        const { status, text } = await node.askGateway('POST', path, fields)
        expect(status, text).equal(201)
      }
      await add('/services', { name: 'down', url: 'http://127.0.0.1:1', retries: 0 })
      for (const name of ['loud', 'other']) {
        await add('/services/down/routes', { name, paths: [`/${name}`] })
        const access = [
          `kong.log.debug("hidden") kong.log.warn("Grüße from ${name} ", kong.request.get_path())`,
        ]
        await add(`/routes/${name}/plugins`, { name: 'pre-function', config: { access } })
      }
      const config = {
        logs_endpoint: `http://127.0.0.1:${collector.port}/v1/logs`,
        resource_attributes: { team: 'a' },
      }
      await add('/routes/loud/plugins', { name: 'opentelemetry', config })
      const traceId = 'd'.repeat(32)
      const first = await node.call('/loud/1', { headers: { traceparent: `00-${traceId}-${callerId}-00` } })
      for (const path of ['/other/1', '/other/2', '/loud/2']) await node.call(path)
      await collector.waitForLog('Grüße from loud /loud/2')
      const records = await collector.waitForLog('Grüße from loud /loud/1')
      expect(records.find(({ body }) => body.endsWith('/1')))
        .include({ severityNumber: 13, severityText: 'WARN', traceId })
        .nested.include({
          'attributes.request\\.id': first.headers.get('x-kong-request-id'),
          'resource.team': 'a',
        })
      expect(records.find(({ body }) => body.endsWith('/2'))).include({ flags: 1 })
      expect(records.map(({ body }) => body)).include('an upstream fails')
      expect(JSON.stringify(records)).not.match(/other|hidden/)
    })

    it('gets a span for each attempt', async () => {
      const spans = await collector.waitFor(await send('/flaky'), 3)
      expect(spans.map(({ isError }) => isError)).deep.equal([false, true, false])
      expect(spans[1]?.attributes).include({ 'error.type': 'connection_failed' })
      expect(spans[2]?.attributes).include({ 'http.request.resend_count': 1 })
    })

    it('gets the status of a failed gRPC call', async () => {
      const outcomes = []
      for (const traceId of [await failCall('fail', 9), await failCall('nobody', 12)])
        for (const { isError, attributes } of await collector.waitFor(traceId, 2))
          outcomes.push(`${attributes['rpc.grpc.status_code']} ${isError}`)
      expect(outcomes).deep.equal(['9 false', '9 true', '12 true', '12 true'])
    })

    it('gets a trace with a short B3 trace id and the debug flag', async () => {
      const traceId = await send('/orders', { b3: `${'d'.repeat(16)}-${callerId}-d` })
      const [server, attempt] = await collector.waitFor(traceId.padStart(32, '0'), 2)
      expect(server).include({ parentSpanId: callerId })
      expect(passed().b3).equal(`${traceId}-${attempt?.spanId}-d-${server?.spanId}`)
    })
  })

  describe('Zipkin', () => {
    let zipkin: Zipkin

    before(async function () {
      const jar = process.env.TEST_ZIPKIN_JAR ?? ''
      if (!existsSync(jar)) {
        console.warn('      no Zipkin on this machine: TEST_ZIPKIN_JAR names no file')
        skipWithout(this, 'Zipkin')
      }
      zipkin = resources.use('Zipkin', await Zipkin.start(requireProgram(this, 'java'), jar, dir))
      await applyExample('zipkin', zipkin.port)
    })

    it("stores the trace of the manual's example, which leads from the client to the service", async function () {
      const traceId = await runExample(this, 'zipkin')
      const [server, attempt, proxy] = await zipkin.waitFor(traceId, 3)
      expect(server).include({ name: 'get', kind: 'SERVER', id: 'e457b5a2e4d86bd1', shared: true })
      expect(attempt).include({ name: 'get (balancer try 1)', kind: 'CLIENT', parentId: server?.id })
      expect(proxy?.remoteEndpoint).include({ serviceName: 'orders', ipv4: '127.0.0.1' })
      expect(passed().b3).equal(`${traceId}-${proxy?.id}-1-${server?.id}`)
    })

    it('stores a new trace for a plain request', async () => {
      const [server, , proxy] = await zipkin.waitFor(await send('/orders/7?key=1'), 3)
      expect(server).not.have.any.keys('parentId', 'shared', 'debug')
      expect(server?.tags).include({ 'http.path': '/orders/7', 'http.status_code': '200' })
      expect(passed()).include({ 'x-b3-spanid': proxy?.id, 'x-b3-sampled': '1' })
    })

    it('stores a span for each attempt', async () => {
      const spans = await zipkin.waitFor(await send('/flaky'), 4)
      expect(spans.filter(({ tags }) => tags.error).map(({ name }) => name)).deep.equal([
        'get (balancer try 1)',
      ])
      expect(spans[2]).include({ name: 'get (balancer try 2)' })
    })

    it('stores the status of a failed gRPC call, below the span of a client that sends traceparent', async () => {
      const outcomes = []
      for (const traceId of [await failCall('fail', 9), await failCall('nobody', 12)]) {
        const spans = await zipkin.waitFor(traceId, 3)
        expect(spans[0]).include({ parentId: callerId }).and.not.have.property('shared')
        for (const { tags } of spans.slice(0, 2))
          outcomes.push(`${tags['grpc.status_code']} ${'error' in tags}`)
      }
      expect(outcomes).deep.equal(['9 false', '9 true', '12 true', '12 true'])
    })

    it('stores the debug flag of a client that sends no ids', async () => {
      const spans = await zipkin.waitFor(await send('/orders', { 'X-B3-Flags': '1' }), 3)
      expect(spans.map(({ debug }) => debug)).deep.equal([true, true, true])
    })
  })
})

/** Returns the first example of a page of the manual. */
async function exampleOf(page: string): Promise<{ file: string; commands: string }> {
  const text = await readFile(join(root, 'docs/reference', `${page}.md`), 'utf8')
  const [, file = '', commands = ''] = /```yaml\n([^`]*)```\n\n```sh\n([^`]*)```/.exec(text) as string[]
  return { file, commands }
}
