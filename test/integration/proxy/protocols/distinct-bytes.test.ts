// The gateway reuses and frees buffers. Many transfers at once, each with data of its own, must still arrive
// byte for byte, whatever their neighbours do.
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import https from 'node:https'
import net, { type AddressInfo, type Server, type Socket } from 'node:net'
import { mock } from 'node:test'
import tls from 'node:tls'
import { expect } from 'chai'
import { StreamInbound } from '../../../../src/proxy/inbound/stream-inbound.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { slowTag } from '../../../runner/jobs.ts'
import { pick, randomFor, randomInteger } from '../../../simulation/chance.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import {
  distinctBytes,
  type Received,
  readAndCompare,
  writePieces,
} from '../../../support/proxy/distinct-bytes.ts'
import { collect, TestGateway } from '../../../support/proxy/gateway.ts'
import { beginHttp2, openHttp2 } from '../../../support/proxy/http2-client.ts'
import { begin, trusting } from '../../../support/proxy/raw-http.ts'
import { nextEvent } from '../../../support/wait.ts'

const host = '127.0.0.1'
const pair = { cert: certificate, key: certificateKey }
const transfersAtOnce = 60
/** The largest size exceeds the system's socket buffers, so a stalled reader pauses the gateway. */
const sizes = [300, 1000, 1000, 20_000, 20_000, 70_000, 70_000, 300_000, 300_000, 1_000_000, 9_000_000]
const switching = 'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n'

function planTransfer(seed: number, index: number) {
  const name = `${seed}-${index}`
  const random = randomFor(seed, `transfer ${index}`)
  const kind = pick(random, ['http1', 'http1', 'http1', 'http2', 'websocket', 'tcp'] as const)
  const httpFaults = kind.startsWith('http') ? (['retry', 'service breaks off'] as const) : []
  const fault = pick(random, ['none', 'none', 'client aborts', ...httpFaults] as const)
  return {
    name,
    kind,
    fault,
    isClientTls: random.fraction() < 0.5,
    service: pick(random, ['http', 'https']),
    method: fault === 'retry' ? 'PUT' : pick(random, ['POST', 'POST', 'PUT']),
    isSized: random.fraction() < 0.7,
    upBytes: 1 + randomInteger(random, pick(random, sizes)),
    downBytes: 1 + randomInteger(random, pick(random, sizes)),
    // node:http drops the unread part of a response that is aborted.
    clientStall: fault === 'service breaks off' ? 0 : pick(random, [0, 0, 300]),
    serviceStall: pick(random, [0, 0, 300]),
  }
}

type Transfer = ReturnType<typeof planTransfer>

describe('distinct data on many connections at once', () => {
  const releases = new AsyncDisposableStack()
  const transfers = new Map<string, Transfer>()
  /** What the service has received in each attempt, by the name of the transfer. */
  const uploads = new Map<string, Promise<Received>[]>()
  let gateway: TestGateway
  let streamPorts: { plain: number; tls: number }

  before(async () => {
    const tlsContext = new UpstreamTlsContext({ authorities: certificate, verify: false })
    gateway = await new TestGateway({ outbound: { tlsContext } }).start()
    releases.defer(() => gateway.stop())
    // A POST is not repeated if its service closes an idle connection at the same moment.
    const patient = { keepAliveTimeout: 0 }
    await addHttpRoute('http', http.createServer(patient, respond))
    await addHttpRoute('https', https.createServer({ ...pair, ...patient }, respond))
    streamPorts = {
      plain: await addStreamRoute('tcp', net.createServer({ allowHalfOpen: true }, echo)),
      tls: await addStreamRoute('tls', tls.createServer({ ...pair, allowHalfOpen: true }, echo)),
    }
  })
  after(() => releases.disposeAsync())
  afterEach(() => mock.restoreAll())

  async function addService(protocol: string, server: Server): Promise<string> {
    server.on('connection', (socket: Socket) => releases.defer(() => void socket.destroy()))
    await nextEvent(server.listen(0, host), 'listening')
    releases.defer(() => void server.close())
    const { port } = server.address() as AddressInfo
    return gateway.add('services', { protocol, host, port, retries: 2 }).id as string
  }

  async function addHttpRoute(protocol: string, server: http.Server): Promise<void> {
    server.on('upgrade', (_request, socket: Socket) => {
      socket.allowHalfOpen = true
      socket.write(switching)
      echo(socket)
    })
    const service = await addService(protocol, server)
    gateway.add('routes', { protocols: ['http', 'https'], hosts: [protocol], service })
  }

  async function addStreamRoute(protocol: 'tcp' | 'tls', server: Server): Promise<number> {
    const { handleStream: handler, contextFor } = gateway.gateway
    const inbound = new StreamInbound({
      handler,
      clock: fairClock,
      logger: collect(gateway.lines),
      counters: gateway.counters,
      limits: {},
      ...(protocol === 'tls' && {
        tls: { pair: { certificate, key: certificateKey }, policy: undefined, contextFor },
      }),
    })
    const { port } = await inbound.start({ host, port: 0 })
    releases.defer(() => inbound.stop())
    const service = await addService(protocol, server)
    gateway.add('routes', { protocols: [protocol], destinations: [{ port }], service })
    return port
  }

  function echo(socket: Socket): void {
    socket.on('error', () => {}).pipe(socket)
  }

  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { name, fault, upBytes, downBytes, serviceStall } = transfers.get(request.url as string) as Transfer
    const attempts = uploads.get(name) as Promise<Received>[]
    const failing = fault === 'retry' && attempts.length === 0
    const received = readAndCompare(request, distinctBytes(`up ${name}`, upBytes), {
      stallTurns: serviceStall,
      closeAt: failing ? upBytes / 2 : undefined,
      close: () => request.socket.destroy(),
    })
    attempts.push(received)
    if (!(await received).isEnded || failing) return
    await writePieces(response, distinctBytes(`down ${name}`, downBytes), randomFor(0, name))
    if (fault === 'service breaks off') request.socket.end()
    else response.end()
  }

  /** Returns what went wrong. */
  async function exchange(transfer: Transfer): Promise<string[]> {
    const { name, kind, fault, method, service, isSized, upBytes, downBytes } = transfer
    const framing = isSized ? ['Content-Length', String(upBytes)] : []
    const asked = { method, headers: ['Host', service, ...framing], isOpen: true }
    const [port, secure] = transfer.isClientTls ? [gateway.tlsPort, { tls: {} }] : [gateway.port, {}]
    const session = kind === 'http2' ? openHttp2(gateway.tlsPort) : undefined
    transfers.set(`/${name}`, transfer)
    uploads.set(name, [])
    const pending = session
      ? beginHttp2(session, `/${name}`, asked)
      : begin(port, `/${name}`, { ...asked, ...secure })
    await writePieces(pending.body, distinctBytes(`up ${name}`, upBytes), randomFor(1, name))
    pending.body.end()
    const { status, body } = await pending.answer
    const got = await readAndCompare(body, distinctBytes(`down ${name}`, downBytes), {
      stallTurns: transfer.clientStall,
      closeAt: fault === 'client aborts' ? downBytes / 2 : undefined,
      close: pending.abandon,
    })
    session?.destroy()
    const attempts = await Promise.all(uploads.get(name) ?? [])
    // RST_STREAM does not wait for flow control, and node:http2 drops unread data when it arrives.
    const mayBeShort = fault === 'client aborts' || (fault === 'service breaks off' && kind === 'http2')
    return [
      status !== 200 && `the status is ${status}`,
      attempts.some(({ isCorrect }) => !isCorrect) && 'the service got wrong bytes',
      attempts.at(-1)?.bytes !== upBytes && `the service got ${attempts.at(-1)?.bytes} bytes`,
      attempts.length !== (fault === 'retry' ? 2 : 1) && `there were ${attempts.length} attempts`,
      !got.isCorrect && 'the client got wrong bytes',
      !mayBeShort && got.bytes !== downBytes && `the client got ${got.bytes} bytes`,
      fault === 'service breaks off' && kind === 'http1' && got.isEnded && 'the response looks complete',
    ].filter((problem) => problem !== false)
  }

  /** Returns what went wrong. */
  async function tunnel(transfer: Transfer): Promise<string[]> {
    const { name, kind, fault, upBytes, clientStall } = transfer
    const socket = await openTunnel(transfer)
    const bytes = distinctBytes(name, upBytes)
    const closing =
      fault === 'client aborts'
        ? { closeAt: upBytes / 2, close: () => socket.destroy() }
        : { closeAt: upBytes, close: () => socket.end() }
    const echoed = readAndCompare(socket, bytes, { stallTurns: clientStall, ...closing })
    await writePieces(socket, bytes, randomFor(1, name))
    // A WebSocket client waits for its replies before it closes its side.
    if (kind === 'tcp') socket.end()
    const got = await echoed
    return [
      !got.isCorrect && 'the client got wrong bytes',
      fault === 'none' && (got.bytes !== upBytes || !got.isEnded) && `the client got ${got.bytes} bytes`,
    ].filter((problem) => problem !== false)
  }

  async function openTunnel({ kind, isClientTls, service }: Transfer): Promise<Socket> {
    const ports = kind === 'tcp' ? streamPorts : { plain: gateway.port, tls: gateway.tlsPort }
    const address = { host, port: isClientTls ? ports.tls : ports.plain, allowHalfOpen: true }
    const socket = isClientTls ? tls.connect({ ...address, ...trusting }) : net.connect(address)
    if (kind === 'tcp') return socket
    socket.write(`GET / HTTP/1.1\r\nHost: ${service}\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n`)
    expect(String(await nextEvent(socket, 'data'))).to.match(/^HTTP\/1.1 101 .*\r\n\r\n$/s)
    return socket
  }

  async function runSeed(seed: number): Promise<void> {
    const plans = Array.from({ length: transfersAtOnce }, (_, index) => planTransfer(seed, index))
    const run = async (transfer: Transfer) => {
      const problems = await (transfer.kind.startsWith('http') ? exchange : tunnel)(transfer).catch(
        (error) => [String(error)],
      )
      return problems.map((problem) => `${problem}: ${JSON.stringify(transfer)}`)
    }
    expect((await Promise.all(plans.map(run))).flat()).to.deep.equal([])
  }

  for (const seed of [1, 2, 3, 4, 5, 6])
    it(`arrives unchanged with seed ${seed} ${seed > 1 ? slowTag : ''}`, () => runSeed(seed))

  it(`arrives event by event, wherever a read splits a burst of events ${slowTag}`, async () => {
    const eventsOf = (name: string) => ['a', 'bb', 'ccc'].map((id) => `data: ${name} ${id.repeat(7)}\n\n`)
    const framed = (event: string) => `${event.length.toString(16)}\r\n${event}\r\n`
    const sockets = new Map<string, Socket>()
    const onRequest = ({ url, socket }: IncomingMessage) => {
      sockets.set(url as string, socket)
      socket.write('HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n')
    }
    for (const [protocol, server] of [
      ['http', http.createServer(onRequest)],
      ['https', https.createServer(pair, onRequest)],
    ] as const) {
      const service = await addService(protocol, server)
      gateway.add('routes', { protocols: ['http', 'https'], hosts: [`events.${protocol}`], service })
    }

    async function stream(index: number): Promise<void> {
      const path = `/${index}`
      const request = { headers: ['Host', `events.${index % 2 === 0 ? 'http' : 'https'}`] }
      const session = index % 3 === 0 ? openHttp2(gateway.tlsPort) : undefined
      const [port, secure] = index % 3 === 1 ? [gateway.tlsPort, { tls: {} }] : [gateway.port, {}]
      const pending = session
        ? beginHttp2(session, path, request)
        : begin(port, path, { ...request, ...secure })
      const { body } = await pending.answer
      let [received, expected] = ['', '']
      body.on('data', (chunk: Buffer) => {
        received += chunk
      })
      // Each write ends a byte later in its burst. Its complete events must arrive before the next write.
      let rest = ''
      for (let cut = 1; cut <= eventsOf(`${path} 000`).map(framed).join('').length; cut++) {
        const [first = '', ...others] = eventsOf(`${path} ${String(cut).padStart(3, '0')}`)
        const burst = [first, ...others].map(framed).join('')
        sockets.get(path)?.write(rest + framed(first) + burst.slice(0, cut))
        rest = burst.slice(cut)
        expected += first
        while (received.length < expected.length) await nextEvent(body, 'data')
        expected += first + others.join('')
      }
      sockets.get(path)?.write(`${rest}0\r\n\r\n`)
      await nextEvent(body, 'end')
      session?.destroy()
      expect(received).to.equal(expected)
    }
    await Promise.all(Array.from({ length: transfersAtOnce }, (_, index) => stream(index)))
  })

  for (const seed of [7, 8])
    it(`arrives unchanged with seed ${seed} if sockets cannot be read into a shared buffer ${slowTag}`, async () => {
      const symbolsOf = Object.getOwnPropertySymbols
      const hidden = mock.method(Object, 'getOwnPropertySymbols', (value: object) =>
        symbolsOf(value).filter(({ description }) => description !== 'kBufferCb'),
      )
      await runSeed(seed)
      expect(hidden.mock.calls.some((call) => call.arguments[0] instanceof net.Socket)).to.equal(true)
    })
})
