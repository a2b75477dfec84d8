// Sends each request of hostile/ over its own socket, to a gateway in front of a strict upstream. Several run
// concurrently, each with its own gateway and upstream, so that whatever arrives can be attributed to one
// request.
import type { Socket } from 'node:net'
import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import type { Model } from '../../../support/proxy/models.ts'
import { forEachParserPathAndModel, type ParserPath } from '../../../support/proxy/parser-paths.ts'
import { connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { type Recorded, StrictUpstream, valuesOf } from '../../../support/proxy/strict-upstream.ts'
import { until } from '../../../support/wait.ts'
import { atRoute } from './hostile/at-route.ts'
import type { HostileRequest, Passed } from './hostile/hostile-request.ts'
import { hostileRequests } from './hostile/hostile-requests.ts'

class Pair {
  readonly recorder = new StrictUpstream()
  readonly gateway: TestGateway
  readonly #model: Model

  constructor(lane: ParserPath, model: Model) {
    this.#model = model
    this.gateway = new TestGateway({ lane })
  }

  async start(): Promise<this> {
    await Promise.all([this.recorder.start(), this.gateway.start()])
    const { gateway } = this
    const model = this.#model
    const url = this.recorder.url
    model.forward(gateway, { host: 'test', url })
    model.forward(gateway, { path: '/path', url })
    const keyed = model.forward(gateway, { host: 'keyed', url })
    keyed.addPlugin('key-auth', { key_names: ['apikey'], hide_credentials: true })
    model.addKeyHolder(gateway, 'bob', 'secret')
    return this
  }

  async stop(): Promise<void> {
    await this.gateway.stop()
    await this.recorder.stop()
  }

  /** Returns the differences between the expected and the actual outcome of the request. */
  async try(sent: HostileRequest, port: 'plain' | 'tls'): Promise<string[]> {
    const socket = await (port === 'tls' ? connectTls(this.gateway.tlsPort) : connect(this.gateway.port))
    const client = new RawClient(socket)
    socket.write(sent.bytes, 'latin1')
    const request = await chooseOutcome(sent, client)
    if (!request.closes) {
      await client.heard(({ statuses }) => statuses.length >= request.statuses.length)
      socket.write('GET /last HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n')
    }
    await client.heard(({ isEnded }) => isEnded)
    socket.destroy()
    return this.#judge(request, client, await this.recorder.take())
  }

  #judge(request: HostileRequest, { statuses, received }: RawClient, arrived: readonly Recorded[]): string[] {
    const more: Passed[] = request.closes ? [] : [{ line: 'GET /last' }]
    const expected = [...request.statuses, ...more.map(() => 200)]
    const faults = this.recorder.faults.splice(0)
    if (String(statuses) !== String(expected)) faults.push(`answered ${statuses} (${received.slice(0, 200)})`)
    if (/^HTTP\/1\.1 4(?!04|01)\d\d /.test(received) && !isOurPage(received, this.#model))
      faults.push(`not our page: ${received}`)
    const passed = [...request.passed, ...more]
    // An aborted request may have been aborted before anything arrived.
    const whole = arrived.filter((one) => one.whole)
    const wanted = passed.filter((one) => one.whole !== false)
    if (whole.length !== wanted.length) faults.push(`arrived: ${whole.map(({ line }) => line)}`)
    for (const [i, one] of wanted.entries()) faults.push(...differences(one, whole[i]))
    for (const { line } of arrived.filter((one) => !one.whole))
      if (!passed.some((one) => one.line === line && one.whole === false))
        faults.push(`arrived in part: ${line}`)
    return faults
  }
}

class RawClient {
  received = ''
  isEnded = false
  #changed = () => {}

  constructor(socket: Socket) {
    socket.on('data', (chunk: Buffer) => {
      this.received += chunk.toString('latin1')
      this.#changed()
    })
    for (const event of ['end', 'close'] as const) {
      socket.on(event, () => {
        this.isEnded = true
        this.#changed()
      })
    }
    socket.on('error', () => {})
  }

  /** The bodies of these responses contain no such line. */
  get statuses(): number[] {
    return [...this.received.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => Number(status))
  }

  async heard(what: (client: this) => boolean): Promise<void> {
    const pause = () =>
      new Promise<void>((resolve) => {
        this.#changed = resolve
      })
    await until(() => what(this) || this.isEnded, { claim: String(what), pause, seen: () => this.received })
  }
}

/** Returns the alternative of a request if the first response has its status, and else the request. */
async function chooseOutcome(request: HostileRequest, client: RawClient): Promise<HostileRequest> {
  const { alternative } = request
  if (!alternative) return request
  await client.heard(({ statuses }) => statuses.length > 0)
  return client.statuses[0] === alternative.statuses[0] ? alternative : request
}

function isOurPage(received: string, { isApi }: Model): boolean {
  if (!isApi) {
    // The router rejects these, in the format that the client accepts.
    if (received.includes('\r\n\r\n{"message":"The path is ambiguous')) return true
    const page = /^HTTP\/1\.1 \d+ .*\r\nServer: troop\/1\.2\.3\r\nContent-Type: text\/plain/s
    return page.test(received) && /\r\n\r\n[^\n]+\nrequest_id: \w+\n/.test(received)
  }
  const page = /^HTTP\/1\.1 \d+ .*\r\nServer: troop\/1\.2\.3\r\nContent-Type: application\/json/s
  return page.test(received) && /\r\n\r\n\{"message":"[^"]+"\}\n/.test(received)
}

function differences(wanted: Passed, got: Recorded | undefined): string[] {
  if (!got) return [`not arrived: ${wanted.line}`]
  const faults: string[] = []
  if (got.line !== wanted.line) faults.push(`arrived as ${got.line}`)
  if (wanted.body !== undefined && got.body !== wanted.body) faults.push(`with the body ${got.body}`)
  for (const field of wanted.has ?? []) if (!got.fields.includes(field)) faults.push(`without ${field}`)
  for (const field of wanted.lacks ?? []) {
    const [name = '', value] = field.split(': ')
    const values = valuesOf(got.fields, name).map((text) => text.toLowerCase())
    if (value === undefined ? values.length > 0 : values.includes(value)) faults.push(`with ${field}`)
  }
  return faults
}

forEachParserPathAndModel('hostile requests', (lane, model) => {
  let pairs: Pair[]

  before(async () => {
    pairs = await Promise.all(Array.from({ length: 6 }, () => new Pair(lane, model).start()))
  })
  after(() => Promise.all(pairs.map((pair) => pair.stop())))

  /** Sends all `requests`, and returns the problems of each by its name. */
  async function faultsOf(
    requests: readonly HostileRequest[],
    port: 'plain' | 'tls',
  ): Promise<Record<string, string[]>> {
    const faults: Record<string, string[]> = {}
    const left = [...requests]
    await Promise.all(
      pairs.map(async (pair) => {
        for (let request = left.shift(); request; request = left.shift()) {
          const found = await pair.try(model.isApi ? request : atRoute(request), port)
          if (found.length > 0) faults[request.name] = found
        }
      }),
    )
    return faults
  }

  for (const { title, requests } of hostileRequests) {
    it(`${title}: responds as expected, and forwards only unambiguous requests`, async () => {
      expect(await faultsOf(requests, 'plain')).deep.equal({})
    })
  }

  it('rejects hostile requests over TLS in the same way @slow', async () => {
    // The Connection headers differ.
    const others = hostileRequests.flatMap(({ requests }) => requests)
    const some = others.filter(
      ({ statuses, passed }, i) => i % 4 === 0 && statuses[0] !== 200 && passed.length === 0,
    )
    expect(some.length).greaterThan(50)
    expect(await faultsOf(some, 'tls')).deep.equal({})
  })

  it('closes the connection of a plain HTTP request to the TLS port silently', async () => {
    const { gateway } = pairs[0] as Pair
    expect(await exchange(gateway.tlsPort, 'GET / HTTP/1.1\r\nHost: test\r\n\r\n')).equal('')
  })

  it('closes the connection that pipelines endless requests behind a slow one @slow', async () => {
    const pair = pairs[0] as Pair
    const socket = await connect(pair.gateway.port)
    socket.on('error', () => {})
    const waiting = Promise.withResolvers<void>()
    const hold = pair.gateway.catalog.onLookup
    pair.gateway.catalog.onLookup = () => waiting.promise
    socket.write('GET / HTTP/1.1\r\nHost: keyed\r\napikey: secret\r\n\r\n'.repeat(5000))
    socket.resume()
    await new Promise<void>((resolve) => socket.once('close', () => resolve()))
    pair.gateway.catalog.onLookup = hold
    waiting.resolve()
    expect(new ProxyCounters(pair.gateway.counters).rejections.pipelined).equal(1)
    expect(await pair.recorder.take()).deep.equal([])
  })

  it('has a unique name for each hostile request within its class', () => {
    for (const { title, requests } of hostileRequests)
      expect(new Set(requests.map(({ name }) => name)).size, title).equal(requests.length)
    expect(hostileRequests.reduce((sum, { requests }) => sum + requests.length, 0)).greaterThan(200)
  })
})
