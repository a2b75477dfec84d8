// HTTP/2 and gRPC through a real node: the effect of its settings, and its shutdown.

import { readFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import type { ClientHttp2Session } from 'node:http2'
import { join } from 'node:path'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import type { Upstream } from '../../../src/testing/upstream.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { GrpcClient, GrpcServer } from '../../support/proxy/grpc-server.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { connectTls, exchange } from '../../support/proxy/raw-http.ts'

describe('HTTP/2 on a node', () => {
  let group: NodeGroup
  let upstream: Upstream
  let node: NodeProcess
  let ca: string

  before(async () => {
    group = await NodeGroup.make()
    upstream = group.upstream
    node = await group.start({ proxy: { http2_streams_max: 7 } })
    ca = await readFile(join(node.dir, 'work', 'ssl', 'troop-default.crt'), 'utf8')
    await addRoute(node, 'x', upstream.url)
  })
  after(() => group?.remove())

  /** Some tests stop the node. */
  beforeEach(async () => {
    upstream.answer = undefined
    await node.revive()
  })

  const portOf = ({ proxy }: NodeProcess) => Number(new URL(proxy).port)

  /** Requests that the upstream has, and has not responded to yet. */
  function held(session: ClientHttp2Session, count: number) {
    const responses: ServerResponse[] = []
    const arrived = Promise.withResolvers<void>()
    upstream.answer = (_request, response) => {
      if (responses.push(response) === count) arrived.resolve()
    }
    const answers = Array.from({ length: count }, () => requestHttp2(session, { ':path': '/x' }))
    return { responses, answers, arrived: arrived.promise }
  }

  it('applies the limits of HTTP/2 from the settings, and counts requests', async () => {
    const counted = async () =>
      Number(
        /^troop_requests_multiplexed_total (\d+)$/m.exec(
          (await node.askGateway('GET', '/metrics')).text,
        )?.[1],
      )
    const before = await counted()
    const sessions = [await connectHttp2(node.tlsPort, ca), await connectHttp2(portOf(node), null)]
    for (const session of sessions) {
      expect(session.remoteSettings.maxConcurrentStreams).equal(7)
      expect(await requestHttp2(session, { ':path': '/x' })).include({ status: 200 })
      session.destroy()
    }
    expect(await counted()).equal(before + 2)
  })

  it('forwards gRPC calls to a configured server, with key-auth', async () => {
    const server = await new GrpcServer().start()
    const client = new GrpcClient(node.tlsPort, ca)
    const url = `grpc://127.0.0.1:${server.port}`
    const route = { paths: ['/test.Echo'], protocols: ['grpc', 'grpcs'] }
    expect((await addRoute(node, 'grpc', url, route)).status).equal(201)
    expect(await client.one('one', 'hello')).include({ message: 'hello', code: status.OK })
    await node.askGateway('POST', '/routes/grpc/plugins', { name: 'key-auth' })
    expect(await client.one('one', 'hello')).include({ code: status.UNAUTHENTICATED })
    await node.askGateway('POST', '/consumers', { username: 'jan' })
    await node.askGateway('POST', '/consumers/jan/key-auth', { key: 'right' })
    expect(await client.one('one', 'hello', { apikey: 'right' })).include({ message: 'hello' })
    client.close()
    server.stop()
  })

  it('accepts no HTTP/2 if it is turned off', async () => {
    const plain = await group.start({ proxy: { http2: false } })
    const ca = await readFile(join(plain.dir, 'work', 'ssl', 'troop-default.crt'), 'utf8')
    const socket = await connectTls(plain.tlsPort, { ALPNProtocols: ['h2', 'http/1.1'], ca })
    expect(socket.alpnProtocol).equal('http/1.1')
    socket.destroy()
    expect(await exchange(portOf(plain), 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')).match(/^HTTP\/1\.1 505 /)
  })

  it('keeps HTTP/2 connections over a reload, and completes their requests on quit', async () => {
    const session = await connectHttp2(node.tlsPort, ca)
    const { responses, answers, arrived } = held(session, 3)
    await arrived
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    const goodbye = new Promise<void>((resolve) => session.once('goaway', () => resolve()))
    node.signal('SIGQUIT')
    await goodbye
    for (const response of responses) response.end('after all')
    for (const answer of await Promise.all(answers))
      expect(answer).include({ status: 200, body: 'after all' })
    expect(await node.ended()).equal(0)
  })

  it('aborts HTTP/2 connections on stop', async () => {
    const session = await connectHttp2(node.tlsPort, ca)
    const { answers, arrived } = held(session, 1)
    await arrived
    node.signal('SIGTERM')
    expect((await Promise.all(answers))[0]).include({ status: 0 })
    expect(await node.ended()).equal(0)
  })
})
