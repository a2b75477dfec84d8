// The route decides whether a request with a body is an upload, which has a minimum rate, or a conversation
// (a long-lived stream that may stay quiet).
import type { ClientHttp2Session } from 'node:http2'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { connectHttp2, readHttp2Response } from '../../../support/proxy/http2-client.ts'
import { api, route } from '../../../support/proxy/models.ts'
import { connect } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent } from '../../../support/wait.ts'

describe('long-lived request streams', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let session: ClientHttp2Session

  beforeEach(async () => {
    upstream = await new Upstream().start()
    upstream.answer = (request, response) => void request.on('end', () => response.end('all')).resume()
    gateway = await new TestGateway({ limits: { upload: { graceMs: 60, bytesPerSecond: 1e6 } } }).start()
    route.forward(gateway, { host: 'uploads', url: upstream.url })
    session = await connectHttp2(gateway.port, null)
  })
  afterEach(async () => {
    session.destroy()
    await gateway.stop()
    await upstream.stop()
  })

  function begin(host: string, headers = {}) {
    const stream = session.request({ ':authority': host, ':method': 'POST', ...headers })
    stream.write('x')
    return stream
  }

  /** Resolves when two uploads that began later were aborted, one after the other. */
  async function outlastUploads(): Promise<void> {
    for (let i = 0; i < 2; i++) expect(await readHttp2Response(begin('uploads'))).include({ status: 408 })
  }

  function addStreamingRoute(read_timeout: number): void {
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port, read_timeout })
    gateway.add('routes', { hosts: ['test'], service: service.id as string, request_buffering: false })
  }

  for (const model of [route, api])
    it(`keeps a quiet gRPC stream of ${model.isApi ? 'an API' : 'a route'}`, async () => {
      const server = await new GrpcServer().start()
      const client = new GrpcClient(gateway.tlsPort)
      try {
        model.forward(gateway, { host: 'test', url: `grpc://127.0.0.1:${server.port}` })
        const call = client.both().on('error', () => {})
        const ended = nextEvent(call, 'status')
        call.write(Buffer.from('one'))
        await nextEvent(call, 'data')
        await outlastUploads()
        call.end().resume()
        expect((await ended)[0]).include({ code: status.OK })
      } finally {
        client.close()
        server.stop()
      }
    })

  it('aborts a slow upload that claims to be gRPC on an ordinary route', async () => {
    await readHttp2Response(begin('uploads', { 'content-type': 'application/grpc' }))
    expect(new ProxyCounters(gateway.counters).rejections).include({ 'slow-upload': 1 })
  })

  it('keeps quiet requests of both protocols on a route without request_buffering', async () => {
    addStreamingRoute(60_000)
    const stream = begin('test')
    const answer = readHttp2Response(stream)
    const socket = await connect(gateway.port)
    const received = nextEvent(socket, 'data')
    socket.write('POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 2\r\n\r\nx')
    await outlastUploads()
    stream.end()
    socket.write('y')
    expect(await answer).include({ status: 200, body: 'all' })
    expect(String((await received)[0])).match(/^HTTP\/1\.1 200 /)
    socket.destroy()
  })

  it('aborts a quiet request when no data has moved for read_timeout', async () => {
    addStreamingRoute(100)
    const stream = begin('test', { 'content-length': '2' })
    expect(await readHttp2Response(stream)).include({ status: 408 })
    await eventually(() => expect(new ProxyCounters(gateway.counters).get('open')).equal(0))
  })
})
