// No caller can make a gRPC service close a connection that carries the calls of others.
import {
  type ClientHttp2Session,
  constants,
  createServer,
  type Http2Server,
  type Http2Session,
  type Settings,
} from 'node:http2'
import type { AddressInfo } from 'node:net'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { connectHttp2, readHttp2Response } from '../../../support/proxy/http2-client.ts'
import { forRoutesAndApis, type Subject } from '../../../support/proxy/models.ts'
import { eventually, nextEvent } from '../../../support/wait.ts'

forRoutesAndApis('a shared connection to a gRPC service', (model) => {
  let gateway: TestGateway
  let client: GrpcClient
  let session: ClientHttp2Session

  beforeEach(async () => {
    gateway = await new TestGateway().start()
    client = new GrpcClient(gateway.tlsPort)
    session = await connectHttp2(gateway.port, null)
  })
  afterEach(async () => {
    client.close()
    session.destroy()
    await gateway.stop()
  })

  const callHead = { ':method': 'POST', ':authority': 'test', 'content-type': 'application/grpc' }

  /** Opens a stream of another client. The result ends it, and resolves with its status. */
  async function openStream(): Promise<() => Promise<status>> {
    const call = client.both().on('error', () => {})
    const ended = nextEvent(call, 'status')
    call.write(Buffer.from('x'))
    await nextEvent(call, 'data')
    return async () => {
      call.end().resume()
      return (await ended)[0].code
    }
  }

  describe('with cancelled calls', () => {
    let server: GrpcServer

    beforeEach(async () => {
      server = await new GrpcServer().start()
      model.forward(gateway, { host: 'test', url: `grpc://127.0.0.1:${server.port}` })
    })
    afterEach(() => server.stop())

    /** Opens 100 streams for each client, and disconnects all clients at once. */
    async function openAndDisconnect(clients: number): Promise<void> {
      const expected = server.calls.length + 100 * clients
      const all = await Promise.all(Array.from({ length: clients }, () => connectHttp2(gateway.port, null)))
      for (const one of all)
        for (let i = 0; i < 100; i++)
          one.request({ ...callHead, ':path': '/test.Echo/both' }).on('error', () => {})
      await eventually(() => expect(server.calls.length).equal(expected))
      for (const one of all) one.destroy()
      await eventually(() => expect(new ProxyCounters(gateway.counters).get('open')).most(1))
    }

    for (const [rounds, clients] of [
      [1, 13],
      [13, 1],
    ] as const)
      it(`keeps other streams when ${100 * clients} are cancelled ${rounds} times @slow`, async () => {
        const end = await openStream()
        for (let i = 0; i < rounds; i++) await openAndDisconnect(clients)
        expect(await end()).equal(status.OK)
        // The service's own flood protection depends on the speed of the machine.
        expect(new ProxyCounters(gateway.counters).get('upstreamOpened')).least(1300 / 200)
      })
  })

  describe('with large metadata', () => {
    let server: Http2Server
    let connections: Http2Session[]

    /** Like grpc-java and nginx, this echo server closes the connection that brings too large a field. */
    async function startServer(fieldBytesMax: number, settings: Settings = {}): Promise<Subject> {
      connections = []
      server = createServer({ settings }).on('session', (one) => connections.push(one))
      server.on('stream', (stream, headers) => {
        const check = (fields: object) => {
          if (Object.values(fields).some((value) => String(value).length > fieldBytesMax))
            stream.session?.destroy(new Error('too large'), constants.NGHTTP2_ENHANCE_YOUR_CALM)
        }
        stream.on('error', () => {}).on('trailers', check)
        check(headers)
        if (stream.destroyed) return
        stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
        stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).pipe(stream)
      })
      await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
      const { port } = server.address() as AddressInfo
      return model.forward(gateway, { host: 'test', url: `grpc://127.0.0.1:${port}` })
    }

    afterEach(() => {
      for (const connection of connections) connection.destroy()
      server.close()
    })

    const callWith = async (bytes: number) => (await client.one('one', 'x', { a: 'a'.repeat(bytes) })).code

    it('rejects only the call that exceeds the announced limit, and does not count that against the upstream', async () => {
      await startServer(12_000, { maxHeaderListSize: 12_000 })
      const end = await openStream()
      expect(await callWith(14_000)).equal(status.RESOURCE_EXHAUSTED)
      expect(await callWith(10_000)).equal(status.OK)
      expect([await end(), connections.length]).deep.equal([status.OK, 1])
      expect(gateway.lines.map(({ sentence }) => sentence)).deep.equal([
        'requests refused: they exceed a limit of their service',
      ])
    })

    it('sends large metadata on a separate connection if no limit is announced', async () => {
      await startServer(12_000)
      const end = await openStream()
      expect([await callWith(10_000), await callWith(10_000)]).deep.equal([status.OK, status.OK])
      expect(connections).length(2)
      const codes = await Promise.all([14_000, 10_000, 10, 14_000, 10].map(callWith))
      expect(codes.map((code) => code === status.OK)).deep.equal([false, true, true, false, true])
      expect(await end()).equal(status.OK)
    })

    it('passes on trailers only if they are announced, and then on a separate connection', async () => {
      await startServer(9000)
      const end = await openStream()
      const received: unknown[] = []
      server.on('stream', (stream) => stream.on('trailers', ({ a }) => received.push(a)))
      for (const [a, headers] of Object.entries({ sudden: {}, announced: { trailer: 'a' } })) {
        const call = session.request({ ...callHead, ...headers }, { waitForTrailers: true })
        call.on('wantTrailers', () => call.sendTrailers({ a }))
        expect((await readHttp2Response(call.end())).trailers).include({ 'grpc-status': '0' })
      }
      expect([received, connections.length, await end()]).deep.equal([['announced'], 2, status.OK])
    })
  })
})
