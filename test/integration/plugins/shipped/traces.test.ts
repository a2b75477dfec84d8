import { once } from 'node:events'
import { createServer, type Http2Session, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import {
  encodeFailure,
  encodeResponse,
  OtlpReceiver,
  type ReceivedSpan,
} from '../../../support/plugins/otlp-receiver.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask, type RawRequest } from '../../../support/proxy/raw-http.ts'
import { eventually, until } from '../../../support/wait.ts'

const traceId = '0af7651916cd43dd8448eb211c80319c'
const callerId = 'b7ad6b7169203331'
const sampled = ['traceparent', `00-${traceId}-${callerId}-01`]

describe('traces', () => {
  let gateway: TestGateway
  let upstream: Upstream
  let otlp: OtlpReceiver
  /** Gets the JSON of zipkin and of http-log. */
  let collector: Upstream
  let accessLines: string[]
  let routeRow: Row

  beforeEach(async () => {
    accessLines = []
    upstream = await new Upstream().start()
    collector = await new Upstream().start()
    otlp = await new OtlpReceiver().start()
    const lines = { append: (line: string) => void accessLines.push(line), flush() {} }
    gateway = await new TestGateway({ accessLog: { format: 'json', lines } }).start()
    const service = gateway.add('services', {
      name: 'shop',
      host: '127.0.0.1',
      port: upstream.port,
      retries: 1,
    })
    const paths = ['/carts', '/orders']
    routeRow = gateway.add('routes', {
      name: 'orders',
      paths,
      strip_path: false,
      service: service.id as string,
    })
  })
  afterEach(async () => {
    await gateway.stop()
    await Promise.all([upstream, collector, otlp].map((server) => server.stop()))
  })

  async function add(name: string, config: JsonObject = {}): Promise<void> {
    gateway.add('plugins', { name, enabled: true, config: await route.complete(name, config) })
  }

  const patient = { http_response_header_for_traceid: 'X-Trace', read_timeout: 600_000 }

  const addOtel = (config: JsonObject = {}) =>
    add('opentelemetry', {
      ...patient,
      traces_endpoint: otlp.endpoint,
      queue: { max_batch_size: 200, max_coalescing_delay: 0 },
      ...config,
    })

  const addZipkin = (config: JsonObject = {}) =>
    add('zipkin', { ...patient, http_endpoint: `${collector.url}/api/v2/spans`, sample_ratio: 1, ...config })

  async function send(target: string, headers: readonly string[] = [], request: RawRequest = {}) {
    const response = await ask(gateway.port, target, { ...request, headers: ['Host', 'test:80', ...headers] })
    return { status: response.status, id: String(response.headers['x-trace']) }
  }

  const passed = () => upstream.seen.at(-1)?.headers ?? {}

  /** Waits for the first line about records that were not delivered, and returns its error. */
  async function loggedDrop(): Promise<string> {
    const line = () => gateway.lines.find(({ sentence }) => sentence.startsWith('log records'))
    await until(() => line() !== undefined)
    return String(line()?.fields.error)
  }

  for (const [status, type, ending] of [
    [400, 'text/plain; charset=utf-8', 'status 400: Malformed reading List<Span>'],
    [400, 'text/html', 'status 400'],
    [404, 'text/plain', 'status 404'],
  ] as const)
    it(`of zipkin are logged with "${ending}" after a ${status} in ${type}`, async () => {
      await addZipkin()
      collector.answer = (_request, response) =>
        void response.writeHead(status, { 'Content-Type': type }).end('Malformed reading List<Span>\n')
      await send('/orders')
      expect((await loggedDrop()).split('returned ')[1]).equal(ending)
    })

  const zipkinSpans = (): { kind: string; tags: Record<string, string> }[] =>
    collector.seen.flatMap(({ body }) => JSON.parse(body))

  /** The first attempt fails, on a new connection. */
  function failOnce(): void {
    upstream.answer = (request) => {
      upstream.answer = undefined
      request.socket.destroy()
    }
  }

  it('have the status of a gRPC call, and mark the request as failed only for server errors', async () => {
    const sessions: Http2Session[] = []
    const service = createServer().on('session', (session) => sessions.push(session))
    service.on('stream', (stream: ServerHttp2Stream, { ':path': path = '' }) => {
      const [head, status] = [{ 'content-type': 'application/grpc' }, { 'grpc-status': path.split('/')[2] }]
      if (path.endsWith('early')) return stream.respond({ ...head, ...status }, { endStream: true })
      stream.respond(head, { waitForTrailers: true })
      stream.on('wantTrailers', () => stream.sendTrailers(status)).end()
    })
    await once(service.listen(0, '127.0.0.1'), 'listening')
    try {
      const { port } = service.address() as AddressInfo
      const { id } = gateway.add('services', { host: '127.0.0.1', port, protocol: 'grpc' })
      gateway.add('routes', { paths: ['/calls'], strip_path: false, service: id as string })
      await addOtel()
      await addZipkin()
      const outcomes = []
      for (const call of ['0/late', '5/early', '13/late']) {
        const spans = await otlp.waitFor((await send(`/calls/${call}`)).id, 2)
        outcomes.push(
          spans.map(({ isError, attributes }) => `${attributes['rpc.grpc.status_code']} ${isError}`).join(),
        )
      }
      expect(outcomes).deep.equal(['0 false,0 false', '5 false,5 true', '13 true,13 true'])
      const failed = () => zipkinSpans().filter(({ tags }) => tags['grpc.status_code'] === '13' && tags.error)
      await until(() => failed().length === 2)
    } finally {
      for (const session of sessions) session.destroy()
      service.close()
    }
  })

  it('record the path of the route that has matched', async () => {
    gateway.add('routes', { ...routeRow, paths: ['~/a/[0-9]+', '~/b/[0-9]+', '/b'] })
    await addOtel()
    for (const [target, path] of [
      ['/b/1', '~/b/[0-9]+'],
      ['/b/x', '/b'],
    ] as const) {
      const [server] = await otlp.waitFor((await send(target)).id, 2)
      expect([server?.name, server?.attributes['http.route']]).deep.equal([`GET ${path}`, path])
    }
  })

  it('mark a request whose response is aborted after its headers', async () => {
    await addOtel()
    await addZipkin()
    const cut = Promise.withResolvers<() => void>()
    upstream.answer = (request, response) => {
      response.writeHead(200).write('half')
      cut.resolve(() => request.socket.destroy())
    }
    const headers = { traceparent: sampled[1] as string }
    const response = await fetch(`http://127.0.0.1:${gateway.port}/orders`, { headers })
    ;(await cut.promise)()
    await response.text().catch(() => undefined)
    const [server] = await otlp.waitFor(traceId, 2)
    expect(server?.attributes).include({
      'http.response.status_code': 200,
      'error.type': 'connection_failed',
    })
    await until(() => zipkinSpans().some(({ kind, tags }) => kind === 'SERVER' && tags.error))
  })

  describe('of opentelemetry', () => {
    const spansOf = async (id: string, count: number) =>
      (await otlp.waitFor(id, count)) as [ReceivedSpan, ReceivedSpan, ReceivedSpan]

    it("link the client's span to the service through the request and its attempt", async () => {
      await addOtel({ resource_attributes: { 'service.name': 'tür' }, headers: { 'X-Token': 't' } })
      await send('/orders/7?apikey=secret', [
        ...sampled,
        'tracestate',
        'a=1',
        'User-Agent',
        '\xff'.repeat(200),
      ])
      const [server, client] = await spansOf(traceId, 2)
      expect(server).include({
        name: 'GET /orders',
        kind: 2,
        parentId: callerId,
        traceState: 'a=1',
        isError: false,
      })
      expect(server.attributes).include({
        'http.request.method': 'GET',
        'http.response.status_code': 200,
        'url.path': '/orders/7',
        'server.address': 'test',
        'server.port': 80,
        'kong.route': 'orders',
      })
      expect(client).include({ name: 'GET', kind: 3, parentId: server.id })
      expect(client.attributes).include({
        'url.full': `${upstream.url}/orders/7`,
        'http.response.status_code': 200,
      })
      expect(passed()).include({ traceparent: `00-${traceId}-${client.id}-01`, tracestate: 'a=1' })
      expect(server.startNs <= client.startNs && client.startNs < client.endNs).equal(true)
      expect(client.endNs).equal(server.endNs)
      expect(server.resource).include({ 'service.name': 'tür' })
      expect(otlp.batches[0]?.headers).include({ 'x-token': 't', 'content-type': 'application/x-protobuf' })
      expect(String(otlp.batches[0]?.body)).not.include('secret')
    })

    it('have a span for each attempt, and the last one is the parent of the service', async () => {
      await addOtel()
      failOnce()
      const [server, first, second] = await spansOf((await send('/orders')).id, 3)
      expect([server, first, second].map(({ isError }) => isError)).deep.equal([false, true, false])
      expect(first.attributes).include({ 'error.type': 'connection_failed' })
      expect(first.attributes).not.have.property('http.response.status_code')
      expect(second.attributes).include({ 'http.request.resend_count': 1 })
      expect(first.endNs).equal(second.startNs)
      expect(passed().traceparent).include(second.id).and.not.include(first.id)
    })

    it('cover requests that an earlier plugin rejects, and requests without a route', async () => {
      await addOtel()
      await add('key-auth')
      const refused = await spansOf((await send('/orders', sampled)).id, 1)
      expect(refused).length(1)
      expect(refused[0]).include({ traceId, isError: false })
      expect(refused[0].attributes).include({ 'http.response.status_code': 401 })
      const [unrouted] = await spansOf((await send('/nowhere', [], { method: 'PURGE' })).id, 1)
      expect(unrouted).include({ name: 'HTTP', parentId: '' })
      expect(unrouted.attributes).include({ 'http.request.method': '_OTHER' })
    })

    it('are sampled by their id, unless the client does not sample', async () => {
      await addOtel({ sampling_rate: 0.5 })
      const [unwanted, high, low] = ['1', 'e', '2'].map((digit) => digit.repeat(32)) as [
        string,
        string,
        string,
      ]
      for (const [id, flags] of [
        [unwanted, '00'],
        [high, '01'],
        [low, '01'],
      ])
        await send('/orders', ['traceparent', `00-${id}-${callerId}-${flags}`])
      expect(upstream.seen.map(({ headers }) => headers.traceparent?.slice(-2))).deep.equal([
        '00',
        '00',
        '01',
      ])
      await spansOf(low, 2)
      expect([...otlp.spansOf(unwanted), ...otlp.spansOf(high)]).deep.equal([])
    })

    it("follow the caller's decision with parent_probability_fallback, and the rate without a decision", async () => {
      await addOtel({ sampling_rate: 0.5, sampling_strategy: 'parent_probability_fallback' })
      const [low, high] = ['1'.repeat(32), 'e'.repeat(32)]
      await send('/orders', ['traceparent', `00-${low}-${callerId}-00`])
      expect(passed().traceparent).match(/-00$/)
      await send('/orders', ['b3', `${high}-${callerId}`])
      expect(passed().b3).include('-0-')
      await send('/orders', ['traceparent', `00-${high}-${callerId}-01`])
      expect(passed().traceparent).match(/-01$/)
      expect(await spansOf(high, 2)).length(2)
    })

    it('get a line in the log if the receiver rejects a part of a batch, and are not sent again', async () => {
      await addOtel()
      otlp.partialSuccess = { rejectedSpans: 1, errorMessage: 'too old' }
      const first = await send('/orders')
      const lines = () => gateway.lines.filter(({ sentence }) => sentence.startsWith('log records'))
      await until(() => lines().length > 0)
      expect(lines()[0]?.fields).include({ dropped: 1 })
      expect(String(lines()[0]?.fields.error)).include('the receiver rejected 1 of the spans: too old')
      otlp.partialSuccess = undefined
      await spansOf((await send('/orders')).id, 2)
      expect(otlp.spansOf(first.id)).length(2)
    })

    it("get the receiver's reason for a failure in the log, without the credentials that it quotes", async () => {
      await addOtel({ headers: { Authorization: 'Bearer ingest-key' } })
      otlp.answer = ({ headers }, response) =>
        void response.writeHead(401).end(encodeFailure(`unknown token: ${headers.authorization}`))
      await send('/orders')
      expect(await loggedDrop()).match(/returned status 401: unknown token: Bearer REDACTED$/)
    })

    for (const [kind, rejectedSpans] of [
      ['failure', undefined],
      ['partial rejection', 1],
      ['warning', 0],
    ] as const)
      it(`get no credential into the log from a ${kind}, wherever it is configured`, async () => {
        const secrets = ['in-header', 'part-of-a-header', 'in-userinfo', 'in-query', 'somewhere-in-path']
        const url = new URL(`${otlp.endpoint}/somewhere-in-path?key=in-query`)
        url.password = 'in-userinfo'
        const headers = { 'X-Key': 'in-header', 'X-Auth': 'key=part-of-a-header, version=7' }
        await addOtel({ traces_endpoint: url.href, headers })
        const errorMessage = `over quota: ${secrets.join(' ')}`
        otlp.answer = (_request, response) =>
          void (rejectedSpans === undefined
            ? response.writeHead(403).end(encodeFailure(errorMessage))
            : response.end(encodeResponse({ rejectedSpans, errorMessage })))
        await send('/orders')
        const logged = () => gateway.lines.map(({ fields }) => `${fields.error} ${fields.warning}`).join()
        await until(() => logged().includes('over quota'))
        expect(secrets.filter((secret) => logged().includes(secret))).deep.equal([])
      })

    it("get one line in the log for the receiver's repeated warning, and count as sent", async () => {
      await addOtel()
      otlp.partialSuccess = { rejectedSpans: 0, errorMessage: 'use gzip' }
      for (let i = 0; i < 3; i++) await spansOf((await send('/orders')).id, 2)
      const lines = gateway.lines.filter(({ sentence }) => /warning|^log records/.test(sentence))
      expect(lines.map(({ fields }) => fields.warning)).deep.equal(['use gzip'])
    })

    it('wait in the queue while the receiver fails, without delaying requests', async () => {
      await addOtel({ queue: { max_batch_size: 200, max_coalescing_delay: 0, max_retry_delay: 0.05 } })
      otlp.status = 503
      const first = await send('/orders')
      await eventually(() => expect(otlp.requests).above(1))
      const second = await send('/orders')
      expect([first.status, second.status]).deep.equal([200, 200])
      otlp.status = 200
      for (const { id } of [first, second]) expect(await spansOf(id, 2)).length(2)
    })

    it('keep the parts of a header that the gateway does not decide', async () => {
      await addOtel()
      await send('/orders', ['traceparent', `00-${traceId}-${callerId}-03`])
      expect(passed().traceparent).match(/-03$/)
      for (const priority of ['2', '-1']) {
        await send('/orders', ['x-datadog-trace-id', '7', 'x-datadog-sampling-priority', priority])
        expect(passed()['x-datadog-sampling-priority']).equal(priority)
      }
      const root = `Root=1-${traceId.slice(0, 8)}-${traceId.slice(8)}`
      await send('/orders', ['X-Amzn-Trace-Id', `${root};Lineage=a:1;Parent=${callerId};Foo=bar`])
      expect(passed()['x-amzn-trace-id']).match(/^Root=[^;]+;Parent=\w+;Sampled=1;Lineage=a:1;Foo=bar$/)
      await send('/orders', ['uber-trace-id', `${traceId}:${callerId}:0:3`])
      expect(passed()['uber-trace-id']).match(/:03$/)
    })

    it("lose the caller's priority if the rate overrules it", async () => {
      await addOtel({ sampling_rate: 0 })
      await send('/orders', ['x-datadog-trace-id', '7', 'x-datadog-sampling-priority', '2'])
      expect(passed()['x-datadog-sampling-priority']).equal('0')
      await send('/orders', ['traceparent', `00-${traceId}-${callerId}-ff`])
      expect(passed().traceparent).match(/-02$/)
    })

    it('are not sent again after a status that OTLP defines as not retryable, so that later ones do not wait', async () => {
      await addOtel()
      otlp.status = 400
      const refused = await send('/orders')
      await until(() => gateway.lines.some(({ sentence }) => sentence.startsWith('log records')))
      otlp.status = 200
      await spansOf((await send('/orders')).id, 2)
      expect(otlp.spansOf(refused.id)).deep.equal([])
    })

    it("have only the beginning of a client's long strings, and no long tracestate", async () => {
      await addOtel()
      const long = 'a'.repeat(3000)
      await send(`/orders/${long}`, [...sampled, 'User-Agent', long, 'tracestate', `a=${long}`])
      const [server, client] = await spansOf(traceId, 2)
      expect(server.attributes['url.path']).length(1024)
      expect(server.attributes['user_agent.original']).length(1024)
      expect(client.attributes['url.full']).length(1024)
      expect([server.traceState, passed().tracestate]).deep.equal([undefined, `a=${long}`])
    })

    it('do not have a vault value that a snippet has put into the path', async () => {
      process.env.TRACES_TEST_TOKEN = 'token-of-the-shop'
      try {
        await addOtel()
        const setPath =
          'kong.service.request.set_path("/" .. kong.vault.get("{vault://env/traces-test-token}"))'
        await add('pre-function', { access: [setPath] })
        await send('/orders', sampled)
        const [, client] = await spansOf(traceId, 2)
        expect(upstream.seen[0]?.url).equal('/token-of-the-shop')
        expect(client.attributes['url.full']).equal(`${upstream.url}/REDACTED`)
      } finally {
        delete process.env.TRACES_TEST_TOKEN
      }
    })

    it("have the client's User-Agent, and not the one that a plugin gives the service", async () => {
      await addOtel()
      await add('request-transformer', { replace: { headers: ['user-agent:secret'] } })
      const { id } = await send('/orders', ['User-Agent', Buffer.from('tür').toString('latin1')])
      const [server] = await spansOf(id, 2)
      expect([server.attributes['user_agent.original'], passed()['user-agent']]).deep.equal(['tür', 'secret'])
    })

    it('do not inherit the tracestate of a malformed or missing traceparent', async () => {
      await addOtel()
      for (const parent of [['traceparent', 'malformed'], []]) {
        const { id } = await send('/orders', [...parent, 'tracestate', 'a=1'])
        expect(passed().traceparent).include(id)
        expect(passed()).not.have.property('tracestate')
      }
    })

    it("lose B3's debug flag if they are not sampled, since it would overrule the decision", async () => {
      await addOtel({ sampling_rate: 0 })
      await send('/orders', ['X-B3-TraceId', traceId, 'X-B3-SpanId', callerId, 'X-B3-Flags', '1'])
      expect(passed()).include({ 'x-b3-sampled': '0' }).and.not.have.property('x-b3-flags')
    })

    it('have their id in log records and in the access log, even if they are not sampled', async () => {
      await addOtel({ sampling_rate: 0, header_type: 'datadog' })
      await add('http-log', { http_endpoint: collector.url })
      await send('/orders', sampled)
      await until(() => collector.seen.length > 0)
      const datadog = BigInt(`0x${traceId.slice(16)}`).toString()
      expect(JSON.parse(collector.seen[0]?.body ?? '').trace_id).deep.equal({ w3c: traceId, datadog })
      expect(JSON.parse(accessLines[0] ?? '')).include({ trace_id: traceId })
    })

    it('are sent to the URL in the deprecated field `endpoint`', async () => {
      await add('opentelemetry', { ...patient, endpoint: otlp.endpoint, batch_span_count: 1 })
      await spansOf((await send('/orders')).id, 2)
      expect(otlp.batches).length(2)
    })

    it('have the same id as those of zipkin, and their own format', async () => {
      await addOtel()
      await addZipkin({ sample_ratio: 0 })
      const { id } = await send('/orders')
      expect(passed()).include({ 'x-b3-traceid': id, 'x-b3-sampled': '0' })
      expect(passed().traceparent).equal(`00-${id}-${(await spansOf(id, 2))[1].id}-01`)
    })
  })

  describe('of zipkin', () => {
    type ZipkinSpan = JsonObject & { readonly tags: JsonObject }

    async function spans(count: number) {
      await eventually(() => expect(collector.seen.length).at.least(count))
      const all = collector.seen.flatMap(({ body }) => JSON.parse(body))
      return all as [ZipkinSpan, ZipkinSpan, ZipkinSpan, ZipkinSpan]
    }

    it("share the span of a client that sends B3, and obey the client's decision", async () => {
      await addZipkin({ sample_ratio: 0 })
      await send('/orders', ['b3', `${traceId}-${callerId}-1`])
      const [attempt, proxy, server] = await spans(3)
      expect(server).include({ traceId, id: callerId, shared: true, kind: 'SERVER', name: 'GET' })
      expect([attempt.parentId, proxy.parentId]).deep.equal([callerId, callerId])
      expect(passed().b3).equal(`${traceId}-${proxy.id}-1-${callerId}`)
      expect(proxy.tags).include({ 'kong.route': routeRow.id, 'kong.service_name': 'shop' })
    })

    it("keep B3's debug flag, in both forms", async () => {
      await addZipkin({ header_type: 'b3' })
      await send('/orders', ['b3', `${traceId}-${callerId}-d`])
      expect(passed().b3).include(`-d-${callerId}`)
      expect(passed()).include({ 'x-b3-flags': '1' }).and.not.have.property('x-b3-sampled')
      expect((await spans(3)).map(({ debug }) => debug)).deep.equal([true, true, true])
    })

    it('have the same ids in both forms of B3 if the client sends both', async () => {
      await addZipkin()
      const multiple = ['X-B3-TraceId', traceId, 'X-B3-SpanId', callerId, 'X-B3-Sampled', '1']
      await send('/orders', ['b3', `${traceId}-${callerId}-1`, ...multiple])
      const [, proxy] = await spans(3)
      expect(passed()).include({ b3: `${traceId}-${proxy.id}-1-${callerId}`, 'x-b3-spanid': proxy.id })
    })

    it("are not overruled by the client's single header of B3, which services prefer", async () => {
      await addZipkin({ header_type: 'ignore', sample_ratio: 0 })
      const { id } = await send('/orders', ['b3', `${traceId}-${callerId}-d`])
      expect(passed()).include({ 'x-b3-traceid': id })
      expect(passed().b3).match(new RegExp(`^${id}-\\w+-0-`))
    })

    it('mark a failed attempt', async () => {
      await addZipkin()
      failOnce()
      await send('/orders')
      const [first, second] = await spans(4)
      expect(first.tags).include({ error: 'true', 'kong.balancer.try': '1', 'http.status_code': '502' })
      expect(second.tags).not.have.property('error')
    })

    it("accept the client's tags, except for those of the plugin and of its configuration", async () => {
      await addZipkin({ static_tags: [{ name: 'env', value: 'live' }] })
      await send('/orders', ['Zipkin-Tags', 'a=b=c; env=test; error=true; kong.consumer=ann; alone'])
      const [, , { tags }] = await spans(3)
      expect(tags).include({ a: 'b=c', env: 'live' }).and.not.have.any.keys('error', 'kong.consumer', 'alone')
    })

    it('read the tags of X-Tags under the name x_tags', async () => {
      await addZipkin({ tags_header: 'x_tags' })
      await send('/orders', ['X-Tags', 'a=b'])
      expect((await spans(3))[2].tags).include({ a: 'b' })
    })

    it('have no secret path parameter in their names', async () => {
      await addZipkin({ http_span_name: 'method_path' })
      await send('/orders;jsessionid=secret')
      expect((await spans(3))[2].name).equal('GET /orders;jsessionid=REDACTED')
    })

    it("have only the beginning of a client's long path and of its tags, which are UTF-8", async () => {
      await addZipkin({ http_span_name: 'method_path' })
      const long = 'a'.repeat(3000)
      const city = Buffer.from('Köln').toString('latin1')
      await send(`/orders/${long}`, ['Zipkin-Tags', `city=${city}; long=${long}`, 'Zipkin-Tags', 'late=1'])
      const [, , { name, tags }] = await spans(3)
      expect(tags['http.path']).length(1024)
      expect(name).equal(`GET ${tags['http.path']}`)
      expect(tags).include({ city: 'Köln' }).and.not.have.any.keys('long', 'late')
    })

    it('can have short ids, paths as names, and durations as tags', async () => {
      await addZipkin({ traceid_byte_count: 8, http_span_name: 'method_path', phase_duration_flavor: 'tags' })
      const { id } = await send('/orders/7?a=1')
      const [, proxy] = await spans(3)
      expect(id).length(16)
      expect(proxy).deep.include({ traceId: id, name: 'GET /orders/7 (proxy)', annotations: [] })
      expect(proxy.tags).have.property('kong.access.duration_ms')
    })
  })
})
