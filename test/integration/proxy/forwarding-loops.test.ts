// Services and APIs whose upstream is the gateway itself.
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { forRoutesAndApis } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'

forRoutesAndApis('a request that comes back to the gateway', (model) => {
  let one: TestGateway
  let other: TestGateway
  beforeEach(async () => {
    one = await new TestGateway().start()
    other = await new TestGateway().start()
  })
  afterEach(() => Promise.all([one.stop(), other.stop()]))

  const forward = (from: TestGateway, port: number, protocol = 'http') =>
    model.forward(from, { path: '/loop', url: `${protocol}://127.0.0.1:${port}` })
  const { subject } = model

  it(`gets 508, and the log identifies its ${subject}`, async () => {
    const { id } = forward(one, one.port)
    const { status, body } = await ask(one.port, '/loop')
    expect([status, JSON.parse(body).message]).deep.equal([
      508,
      'The request has passed the gateway too often: its upstream leads back to it',
    ])
    const line = one.lines.find(({ sentence }) => sentence.startsWith('requests answered 508'))
    expect(line?.fields[subject]).equal(id)
  })

  it(`gets 508 between two nodes, also as a WebSocket handshake: ${subject}`, async () => {
    forward(one, other.port)
    forward(other, one.port)
    expect((await ask(one.port, '/loop')).status).equal(508)
    const headers = ['Host', 'test', 'Connection', 'Upgrade', 'Upgrade', 'websocket']
    expect((await ask(one.port, '/loop', { headers })).status).equal(508)
  })

  it(`ends as a gRPC call with INTERNAL: ${subject}`, async () => {
    forward(one, one.port, 'grpc')
    const session = await connectHttp2(one.port, null)
    const call = { ':method': 'POST', ':path': '/loop/Call', 'content-type': 'application/grpc' }
    const { headers } = await requestHttp2(session, call, '').finally(() => session.destroy())
    expect(headers['grpc-status']).equal('13')
    expect(one.lines.some(({ sentence }) => sentence.startsWith('requests answered 508'))).equal(true)
  })

  it('gets 508 through an API if the gateway trusts its own address', async () => {
    await one.stop()
    one = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
    forward(one, one.port)
    const headers = ['Host', 'test', 'X-Forwarded-For', '192.0.2.7']
    expect((await ask(one.port, '/loop', { headers })).status).equal(508)
  })

  it('is recognized as a loop by its Via header if a proxy in between has replaced X-Forwarded-For', async () => {
    forward(one, other.port)
    const via = Array.from({ length: 10 }, () => '1.1 troop/0.2.0, 1.1 nginx').join(', ')
    expect((await ask(one.port, '/loop', { headers: ['Host', 'test', 'Via', via] })).status).equal(508)
  })

  it('passes a chain of routes, also behind many other proxies', async () => {
    const upstream = await new Upstream().start()
    for (const [host, port] of [
      ['a', one.port],
      ['b', upstream.port],
    ] as const) {
      model.forward(one, { path: `/${host}`, stripsPath: true, url: `http://127.0.0.1:${port}` })
    }
    const proxies = Array.from({ length: 30 }, (_, i) => `10.0.0.${i}`).join(', ')
    const headers = ['Host', 'test', 'X-Forwarded-For', proxies]
    const { status } = await ask(one.port, '/a/a/a/b', { headers }).finally(() => upstream.stop())
    expect(status).equal(200)
  })
})
