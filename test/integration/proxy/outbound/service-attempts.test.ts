// How often, where and how long a request to a service is tried (Kong 3's `retries` and time-outs), on real
// sockets.
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import https from 'node:https'
import net, { type AddressInfo, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { retryRules } from '../../../../src/proxy/outbound/retry-rules.ts'
import { recorderName } from '../../../../src/testing/in-process-proxy.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { deafServer } from '../../../support/network/deaf-server.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { ask, type RawRequest } from '../../../support/proxy/raw-http.ts'

const fine = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nfine'

type OnRequest = (socket: Socket, count: number) => void

/** Reads each request to its end, then leaves the response to a function. */
class ScriptedServer {
  /** The bodies of the received requests. */
  readonly requests: string[] = []
  readonly #server: Server

  constructor(onRequest: OnRequest) {
    this.#server = createServer(async (request) => {
      let body = ''
      for await (const chunk of request) body += chunk
      this.requests.push(body)
      onRequest(request.socket, this.requests.length)
    })
  }

  async start(host = '127.0.0.1', port = 0): Promise<this> {
    await once(this.#server.listen(port, host), 'listening')
    return this
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  stop(): void {
    this.#server.closeAllConnections()
    this.#server.close()
  }
}

describe('attempts to reach a service', () => {
  let gateway: TestGateway
  let servers: { stop(): unknown }[]
  let dir: string

  beforeEach(async () => {
    servers = []
    dir = await mkdtemp(join(tmpdir(), 'troop-hosts-'))
    await writeFile(join(dir, 'hosts'), '127.0.0.1 two.test\n127.0.0.2 two.test\n')
    const resolver = new HostResolver({ clock: fairClock, hostsFile: join(dir, 'hosts') })
    gateway = await new TestGateway({ outbound: { resolver, timeouts: { readMs: 400 } } }).start()
  })

  afterEach(async () => {
    await gateway.stop()
    for (const server of servers) await server.stop()
    await rm(dir, { recursive: true })
  })

  async function serve(onRequest: OnRequest, host?: string, port?: number): Promise<ScriptedServer> {
    const server = await new ScriptedServer(onRequest).start(host, port)
    servers.push(server)
    return server
  }

  function addService(row: Row, route: Row = {}): void {
    const service = gateway.add('services', { host: '127.0.0.1', ...row })
    gateway.add('routes', { hosts: ['test'], service: service.id as string, ...route })
  }

  const statusOf = async (request: RawRequest = {}) => (await ask(gateway.port, '/', request)).status

  const drop = (socket: Socket) => void socket.destroy()

  it('tries a request again after a closed connection, `retries` times', async () => {
    const { port, requests } = await serve(drop)
    addService({ port, retries: 3 })
    expect(await statusOf()).equal(502)
    expect(requests).length(4)
  })

  it('sends a body again, but neither a large one that streams nor a POST', async () => {
    const server = await serve((socket, count) => (count === 1 ? socket.destroy() : socket.write(fine)))
    addService({ port: server.port })
    const arrived = async (method: string, body: string | string[]) => {
      server.requests.length = 0
      const status = await statusOf({ method, body })
      return [status, ...server.requests.map((text) => text.slice(0, 5))]
    }
    expect(await arrived('PUT', 'hello')).deep.equal([200, 'hello', 'hello'])
    expect(await arrived('PUT', ['hel', 'lo'])).deep.equal([200, 'hello', 'hello'])
    expect(await arrived('POST', 'hello')).deep.equal([502, 'hello'])
    expect(await arrived('PUT', 'x'.repeat(600_000))).deep.equal([200, 'xxxxx', 'xxxxx'])
    gateway.catalog.remove('gateway_routes', () => true)
    addService({ port: server.port }, { request_buffering: false })
    expect(await arrived('PUT', 'x'.repeat(100_000))).deep.equal([502, 'xxxxx'])
  })

  it('does not try again after an invalid response, an error status, or a part of the response', async () => {
    for (const [response, status] of [
      ['nonsense\r\n\r\n', 502],
      ['HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n', 503],
      ['HTTP/1.1 200 O', 502],
    ] as const) {
      const { port, requests } = await serve((socket) => socket.end(response))
      gateway.catalog.remove('gateway_routes', () => true)
      addService({ port })
      expect(await statusOf()).equal(status)
      expect(requests).length(1)
    }
  })

  it('tries once more than `retries` if a keep-alive connection closes', async () => {
    const server = await serve((socket, count) => (count === 2 ? socket.destroy() : socket.write(fine)))
    addService({ port: server.port, retries: 0 })
    expect([await statusOf(), await statusOf()]).deep.equal([200, 200])
    expect(server.requests).length(3)
  })

  it('counts an invalid response on a keep-alive connection against `retries`, if it causes a retry', async () => {
    await gateway.stop()
    gateway = await new TestGateway({ outbound: { retryRules: retryRules(['invalid_header']) } }).start()
    const invalid = 'HTTP/1.1 200 OK\r\nbad name: x\r\n\r\n'
    for (const [retries, status] of [
      [0, 502],
      [1, 200],
    ] as const) {
      const server = await serve((socket, count) => socket.write(count === 2 ? invalid : fine))
      gateway.catalog.remove('gateway_routes', () => true)
      addService({ port: server.port, retries })
      expect([await statusOf(), await statusOf()]).deep.equal([200, status])
      expect(server.requests).length(2 + retries)
    }
  })

  it('goes to the next address of the name', async () => {
    const bad = await serve(drop)
    const good = await serve((socket) => socket.write(fine), '127.0.0.2', bad.port)
    addService({ host: 'two.test', port: bad.port, retries: 1 })
    for (let i = 0; i < 3; i++) expect(await statusOf({ headers: ['Host', 'test'] })).equal(200)
    expect(good.requests.length).greaterThan(0)
    expect(bad.requests.length).lessThan(3)
  })

  it('records all attempts, and logs that one failed', async () => {
    const bad = await serve(drop)
    await serve((socket) => socket.write(fine), '127.0.0.2', bad.port)
    addService({ host: 'two.test', port: bad.port, retries: 1 })
    gateway.add('plugins', { name: recorderName, enabled: true, config: {} })
    const since = Date.now()
    expect([await statusOf(), await statusOf({ method: 'POST' })]).deep.equal([200, 200])
    const { tries, upstream_status } = (await gateway.record(1)) as unknown as {
      readonly tries: readonly { readonly balancer_start: number; readonly balancer_start_ns: number }[]
      readonly upstream_status: string
    }
    const common = { port: bad.port, balancer_latency: 0, balancer_latency_ns: 0 }
    expect(tries.map(({ balancer_start, balancer_start_ns, ...rest }) => rest)).deep.equal([
      { ip: '127.0.0.1', ...common, state: 'failed', code: 502 },
      { ip: '127.0.0.2', ...common },
    ])
    for (const { balancer_start, balancer_start_ns } of tries) {
      expect(balancer_start).within(since - 1, Date.now())
      expect(Math.round(balancer_start_ns / 1e6)).within(balancer_start, balancer_start + 1)
    }
    expect(upstream_status).equal('502, 200')
    expect(await gateway.record(2)).include({ upstream_status: '200' })
    expect(gateway.lines[0]).deep.include({ sentence: 'an upstream fails' })
  })

  it('records the status of a response that is aborted', async () => {
    const { port } = await serve((socket) =>
      socket.end('HTTP/1.1 201 Created\r\nContent-Length: 9\r\n\r\nhalf'),
    )
    addService({ port })
    gateway.add('plugins', { name: recorderName, enabled: true, config: {} })
    await statusOf().catch(() => undefined)
    expect(await gateway.record()).include({ upstream_status: '201' })
  })

  it('applies the time-outs of the service, to each attempt', async () => {
    const silent = await serve(() => {})
    const late = await serve((socket) => fairClock.after(700, () => socket.write(fine)))
    addService({ port: silent.port, read_timeout: 60, retries: 2 })
    const since = fairClock.monotonic()
    expect(await statusOf()).equal(504)
    expect(fairClock.monotonic() - since).within(170, 1190)
    expect(silent.requests).length(3)
    gateway.catalog.remove('gateway_routes', () => true)
    addService({ port: late.port, read_timeout: 60_000, retries: 0 })
    expect(await statusOf()).equal(200)
  })

  it('tries any request again if no connection opens @slow', async () => {
    const deaf = await deafServer()
    servers.push(deaf)
    const good = await serve((socket) => socket.write(fine), '127.0.0.2', deaf.port)
    addService({ host: 'two.test', port: deaf.port, connect_timeout: 100, retries: 1 })
    expect(await statusOf({ method: 'POST', body: 'hello' })).equal(200)
    expect(good.requests).deep.equal(['hello'])
  })

  /** Closes the first connections before any handshake, and passes the others on. */
  async function serveAfter(closed: number, port: number): Promise<{ port: number; count: () => number }> {
    let connections = 0
    const proxy = net.createServer((socket) => {
      socket.on('error', () => {})
      if (++connections <= closed) socket.destroy()
      else socket.pipe(net.connect(port, '127.0.0.1').on('error', () => {})).pipe(socket)
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    servers.push({ stop: () => proxy.close() })
    return { port: (proxy.address() as AddressInfo).port, count: () => connections }
  }

  it('tries any request again if the TLS handshake fails', async () => {
    const server = https.createServer({ cert: certificate, key: certificateKey }, (_request, response) =>
      response.end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    servers.push({ stop: () => server.close().closeAllConnections() })
    const proxy = await serveAfter(2, (server.address() as AddressInfo).port)
    addService({ protocol: 'https', port: proxy.port, retries: 2, tls_verify: false })
    expect(await statusOf({ method: 'POST', body: 'hello' })).equal(200)
    expect(proxy.count()).equal(3)
  })

  it('tries a gRPC call again if no connection opens, and not after it was sent', async () => {
    const server = await new GrpcServer().start()
    servers.push(server)
    const proxy = await serveAfter(2, server.port)
    addService({ protocol: 'grpc', port: proxy.port, retries: 2, read_timeout: 100 })
    const client = new GrpcClient(gateway.tlsPort)
    expect(await client.one('one', 'hello')).include({ code: status.OK, message: 'hello' })
    expect(proxy.count()).equal(3)
    expect(await client.one('wait', '')).include({ code: status.DEADLINE_EXCEEDED })
    expect(server.calls).length(2)
    client.close()
  })
  it('fails a gRPC call after the connect time-out of its service @slow', async () => {
    const deaf = await deafServer()
    servers.push(deaf)
    addService({ protocol: 'grpc', port: deaf.port, connect_timeout: 100, retries: 1 })
    const client = new GrpcClient(gateway.tlsPort)
    const since = fairClock.monotonic()
    expect(await client.one('one', 'hello')).include({ code: status.DEADLINE_EXCEEDED })
    expect(fairClock.monotonic() - since).within(190, 3000)
    client.close()
  })
})
