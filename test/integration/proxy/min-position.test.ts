// Requests that require a minimum log position, on real sockets at both ends.

import { expect } from 'chai'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { route, type Subject } from '../../support/proxy/models.ts'
import { ask, connect, type RawResponse } from '../../support/proxy/raw-http.ts'
import { eventually } from '../../support/wait.ts'

describe('request with X-Troop-Min-Position', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let subject: Subject

  beforeEach(async () => {
    upstream = await new Upstream().start()
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  async function start(options: TestGatewayOptions = {}): Promise<void> {
    gateway = await new TestGateway(options).start()
    subject = route.forward(gateway, { host: 'test', url: `${upstream.url}/old` })
    subject.addPlugin('recorder')
  }

  const change = () => subject.pointTo(`${upstream.url}/new`)
  const asking = (position: number | string, ...more: string[]) =>
    ask(gateway.port, '/', {
      headers: ['Host', 'test', 'X-Troop-Min-Position', String(position), ...more],
    })
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen

  it('delays a request until the node has applied its minimum position', async () => {
    await start()
    const asked = asking(gateway.catalog.position() + 1)
    await eventually(() => expect(gateway.catalog.waitedFor.length).equal(1))
    change()
    expect(seen(await asked).url).equal('/new')
  })

  it('responds with 503 as JSON with Retry-After if the node does not reach the position in time', async () => {
    await start({ minPositionWaitMs: 150 })
    const began = fairClock.monotonic()
    const answered = await asking(99)
    const tookMs = fairClock.monotonic() - began
    expect(answered).include({ status: 503 })
    expect(answered.headers).include({
      'retry-after': '1',
      server: 'troop/1.2.3',
      'content-type': 'application/json; charset=utf-8',
    })
    expect(JSON.parse(answered.body).message).match(/X-Troop-Min-Position: position 99 /)
    expect(tookMs).within(140, 2000)
    expect(upstream.requests).equal(0)
  })

  it('counts and logs a rejected position without a route, and runs no plugins', async () => {
    await start({ minPositionWaitMs: 1 })
    expect((await asking(99)).status).equal(503)
    expect((await asking('soon')).status).equal(400)
    expect((await asking(1)).status).equal(200)
    await gateway.record()
    const counters = new ProxyCounters(gateway.counters)
    expect([counters.get('requests'), counters.get('routed')]).deep.equal([3, 1])
    expect(gateway.records).have.length(1)
  })

  it('removes X-Troop-Min-Position from the request, whether it was applied or not', async () => {
    await start()
    expect(seen(await asking(1)).headers).not.have.property('x-troop-min-position')
    await gateway.stop()
    await start({ trustedIps: ['10.0.0.0/8'] })
    const ignored = seen(await asking('99, soon', 'X-Kept', '1'))
    expect(ignored.headers).include({ 'x-kept': '1' }).and.not.have.property('x-troop-min-position')
    expect(ignored.url).equal('/old')
  })

  it('stops waiting when the client disconnects', async () => {
    await start({ minPositionWaitMs: 60_000 })
    const socket = await connect(gateway.port)
    socket.write('GET / HTTP/1.1\r\nHost: test\r\nX-Troop-Min-Position: 99\r\n\r\n')
    await eventually(() => expect(gateway.catalog.waitedFor.length).equal(1))
    socket.destroy()
    await eventually(() => expect(gateway.catalog.waitedFor.length).equal(0))
    await gateway.stop()
  })

  it('aborts a waiting request when the node stops', async () => {
    await start({ minPositionWaitMs: 60_000, graceMs: 10 })
    const asked = asking(99).catch((error) => error.code)
    await eventually(() => expect(gateway.catalog.waitedFor.length).equal(1))
    await gateway.stop()
    expect(await asked).equal('ECONNRESET')
  })
})
