// Whatever ends a call, its client reads the status that gRPC's documents give for it
// (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md, "Errors").
import { constants, createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { GrpcClient } from '../../../support/proxy/grpc-server.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { frame, int32 } from '../../../support/proxy/http2-frames.ts'
import { forRoutesAndApis, type Subject } from '../../../support/proxy/models.ts'
import { nextEvent } from '../../../support/wait.ts'

forRoutesAndApis('the status of a gRPC call', (model) => {
  let server: Http2Server
  let sockets: Socket[]
  let gateway: TestGateway
  let client: GrpcClient

  async function start(options: TestGatewayOptions = {}): Promise<Subject> {
    sockets = []
    server = createServer().on('connection', (socket) => sockets.push(socket))
    server.on('stream', (stream) => stream.on('error', () => {}))
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    gateway = await new TestGateway(options).start()
    client = new GrpcClient(gateway.tlsPort)
    const { port } = server.address() as AddressInfo
    return model.forward(gateway, { host: 'test', url: `grpc://127.0.0.1:${port}` })
  }

  afterEach(async () => {
    client.close()
    for (const socket of sockets) socket.destroy()
    server.close()
    await gateway.stop()
  })

  /** Opens a two-way call, and resolves with its status after `end`. */
  async function statusAfter(end: (stream: ServerHttp2Stream) => void, hasMessage: boolean): Promise<status> {
    const arrived = nextEvent(server, 'stream')
    const call = client.both()
    const ended = nextEvent(call, 'error')
    const [stream] = await arrived
    if (hasMessage) {
      stream.respond({ 'content-type': 'application/grpc' })
      stream.write('\0\0\0\0\x01x')
      await nextEvent(call, 'data')
    }
    call.resume()
    end(stream)
    return (await ended)[0].code
  }

  async function askPlainly(headers = {}) {
    const session = await connectHttp2(gateway.port, null)
    return requestHttp2(session, { ':method': 'POST', ...headers }, '').finally(() => session.destroy())
  }

  /** `stream.close` would end the response first. */
  const resetWith = (code: number) => (stream: ServerHttp2Stream) =>
    void sockets[0]?.write(frame('reset', 0, stream.id as number, int32(code)))

  for (const hasMessage of [false, true])
    describe(hasMessage ? 'after a message' : 'before the head', () => {
      it('is UNAVAILABLE if the connection of the service drops', async () => {
        await start()
        expect(await statusAfter(() => sockets[0]?.resetAndDestroy(), hasMessage)).equal(status.UNAVAILABLE)
      })

      it('is UNAVAILABLE with a reason if the gateway stops', async () => {
        await start({ graceMs: 1 })
        const arrived = nextEvent(server, 'stream')
        const ended = client.one('one', 'x', {}, {}, (call) =>
          call.on('metadata', () => gateway.tlsInbound.stop()),
        )
        const [stream] = await arrived
        if (hasMessage) stream.respond({ 'content-type': 'application/grpc' })
        else await gateway.tlsInbound.stop()
        expect(await ended).include({ code: status.UNAVAILABLE, details: 'The gateway is stopping' })
      })

      it('is DEADLINE_EXCEEDED after read_timeout', async () => {
        await start({ outbound: { timeouts: { readMs: 200 } } })
        expect(await statusAfter(() => {}, hasMessage)).equal(status.DEADLINE_EXCEEDED)
      })

      it('is CANCELLED if the service cancels, which is a failure before the deadline', async () => {
        ;(await start()).addPlugin('recorder')
        expect(await statusAfter(resetWith(constants.NGHTTP2_CANCEL), hasMessage)).equal(status.CANCELLED)
        expect((await gateway.record()).response).include({ status: hasMessage ? 200 : 502 })
        expect(gateway.lines[0]).include({ sentence: 'an upstream fails' })
      })

      it('corresponds to the error code of any other reset, which is logged', async () => {
        await start()
        const calm = resetWith(constants.NGHTTP2_ENHANCE_YOUR_CALM)
        expect(await statusAfter(calm, hasMessage)).equal(status.RESOURCE_EXHAUSTED)
        const internal = resetWith(constants.NGHTTP2_INTERNAL_ERROR)
        expect(await statusAfter(internal, hasMessage)).equal(status.INTERNAL)
        expect(gateway.lines[0]).include({ sentence: 'an upstream fails' })
      })
    })

  describe('of a call that the gateway rejects', () => {
    const call = { 'content-type': 'application/grpc' }

    it("comes with the HTTP status 200 and gRPC's content type, while the log has the original HTTP status", async () => {
      ;(await start()).addPlugin('recorder')
      server.on('stream', () => sockets[0]?.resetAndDestroy())
      const { status, headers } = await askPlainly(call)
      expect({ status, ...headers }).include({ status: 200, ...call, 'grpc-status': '14' })
      expect((await gateway.record()).response).include({ status: 502 })
    })

    it('is RESOURCE_EXHAUSTED for a header that is too large', async () => {
      await start()
      const { code, details } = await client.one('one', 'x', { a: 'a'.repeat(17_000) })
      expect(code).equal(status.RESOURCE_EXHAUSTED)
      expect(details).match(/^The header has too many lines/)
    })

    if (!model.isApi)
      it('has no HTML page as its message', async () => {
        ;(await start()).addPlugin('request-termination', { status_code: 429 })
        const { status, headers } = await askPlainly(call)
        expect({ status, ...headers }).include({
          status: 200,
          'grpc-status': '8',
          'grpc-message': 'Too Many Requests',
        })
      })
  })

  it('is 502 for a client of plain HTTP whose request the service cancels', async () => {
    await start()
    server.on('stream', resetWith(constants.NGHTTP2_CANCEL))
    expect(await askPlainly()).include({ status: 502 })
  })
})
