// The outcomes of gRPC calls follow google/rpc/code.proto and OpenTelemetry's conventions.
import { type ClientHttp2Session, constants, createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { connectHttp2 } from '../../support/proxy/http2-client.ts'
import { frame, int32 } from '../../support/proxy/http2-frames.ts'
import { nextEvent, retryUntil } from '../../support/wait.ts'

describe('the outcome of a request', () => {
  const type = { 'content-type': 'application/grpc' }
  const server = createServer()
  let socket: Socket
  let gateway: TestGateway
  let session: ClientHttp2Session

  before(async () => {
    server.on('connection', (accepted) => {
      socket = accepted
    })
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
  })
  after(() => void server.close())
  beforeEach(async () => {
    gateway = await new TestGateway().start()
    const { port } = server.address() as AddressInfo
    const service = gateway.add('services', { protocol: 'grpc', host: '127.0.0.1', port })
    gateway.add('routes', { paths: ['/'], service: service.id as string })
    session = await connectHttp2(gateway.port, null)
  })
  afterEach(async () => {
    session.destroy()
    socket.destroy()
    await gateway.stop()
  })

  type End = (stream: ServerHttp2Stream) => void

  const code =
    (value: number | undefined): End =>
    (stream) => {
      const fields = value === undefined ? {} : { 'grpc-status': value }
      if (stream.headersSent) stream.on('wantTrailers', () => stream.sendTrailers(fields)).end()
      else stream.respond({ ...type, ...fields }, { endStream: true })
    }
  const cancel: End = ({ id }) =>
    socket.write(frame('reset', 0, id as number, int32(constants.NGHTTP2_CANCEL)))

  async function outcomesOf(end: End, hasMessage: boolean, headers = {}) {
    const call = session.request({ ':method': 'POST', ':path': '/a.B/c', ...type, ...headers })
    call
      .on('error', () => {})
      .resume()
      .end()
    const [stream] = await nextEvent(server, 'stream')
    stream.on('error', () => {}).resume()
    if (hasMessage) {
      stream.respond(type, { waitForTrailers: true })
      stream.write('\0\0\0\0\x01x')
      await nextEvent(call, 'data')
    }
    end(stream)
    return retryUntil(
      async () => [...new ProxyCounters(gateway.counters).responses.keys()],
      (outcomes) => outcomes.length > 0,
    )
  }

  const expired = { 'grpc-timeout': '1n' }
  const patient = { 'grpc-timeout': '1H' }
  const cases: [name: string, end: End, before: number, after: number, headers?: JsonObject][] = [
    ['OK', code(0), 200, 200],
    ['NOT_FOUND', code(5), 404, 404],
    ['UNIMPLEMENTED', code(12), 404, 404],
    ['INTERNAL', code(13), 500, 500],
    ['a call without a status', code(undefined), 500, 500],
    ['plain HTTP/2', code(undefined), 200, 200, { 'content-type': 'text/plain' }],
    ['DEADLINE_EXCEEDED before the deadline', code(4), 504, 504, patient],
    ['DEADLINE_EXCEEDED at the deadline', code(4), 499, 200, expired],
    ['a cancel before the deadline', cancel, 502, 502, patient],
    ['a cancel at the deadline', cancel, 499, 200, expired],
    ['a lost connection', () => socket.resetAndDestroy(), 502, 502],
    ['a client that leaves', () => session.destroy(), 499, 200],
  ]
  for (const [name, end, before, after, headers] of cases) {
    it(`is ${before} for ${name}, without a message`, async () => {
      expect(await outcomesOf(end, false, headers)).deep.equal([before])
    })
    it(`is ${after} for ${name}, after a message`, async () => {
      expect(await outcomesOf(end, true, headers)).deep.equal([after])
    })
  }

  it('follows the gRPC status code of a grpc-web call', async () => {
    gateway.add('plugins', { name: 'grpc-web', enabled: true, config: { allow_origin_header: '*' } })
    expect(await outcomesOf(code(14), true, { 'content-type': 'application/grpc-web' })).deep.equal([503])
  })
})
