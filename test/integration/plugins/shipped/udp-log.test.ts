// udp-log against receivers that are reachable, unreachable or too small, on real sockets.

import { expect } from 'chai'
import { isObject, type JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { UdpSink } from '../../../support/network/udp-sink.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route, type Subject } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

describe('udp-log', () => {
  let upstream: Upstream
  let receiver: UdpSink
  let gateway: TestGateway
  let subject: Subject

  beforeEach(async () => {
    upstream = await new Upstream().start()
    receiver = await new UdpSink().start()
    gateway = await new TestGateway().start()
    subject = route.forward(gateway, { host: 'test', url: upstream.url })
  })

  afterEach(async () => {
    await gateway.stop()
    await receiver.stop()
    await upstream.stop()
  })

  const add = async (config: JsonObject = {}, to = subject) =>
    to.addPlugin(
      'udp-log',
      await route.complete('udp-log', { host: '127.0.0.1', port: receiver.port, ...config }),
    )
  const call = (path = '/') => ask(gateway.port, path)
  const pathsOf = (texts: readonly string[]) =>
    texts.map((text) => JSON.parse(text).request).map((of) => (isObject(of) ? of.uri : undefined))
  const dropped = () => gateway.lines.flatMap(({ fields }) => (fields.dropped as number | undefined) ?? [])

  it('sends each record as a datagram of JSON, also of rejected requests', async () => {
    await add()
    await call('/get?x=1')
    subject.addPlugin('key-auth', await route.complete('key-auth', {}))
    await call('/refused')
    const texts = await receiver.first(2)
    expect(texts[0]).match(/^\{.*\}$/)
    expect(JSON.parse(texts[0] as string)).deep.include({ client_ip: '127.0.0.1' })
    expect(JSON.parse(texts[1] as string).response).deep.include({ status: 401 })
    expect(pathsOf(texts)).deep.equal(['/get?x=1', '/refused'])
  })

  it("resolves the receiver's name", async () => {
    await add({ host: 'localhost' })
    await call()
    expect(await receiver.first(1)).have.length(1)
  })

  it('keeps records for an unreachable receiver, and sends them in order later', async () => {
    const { port } = receiver
    await add()
    await receiver.stop()
    // The first record is lost, since only the error that it triggers reveals that nobody listens.
    await call('/lost')
    for (let i = 0; !gateway.lines.some(({ sentence }) => /records queued/.test(sentence)); i++)
      await call(`/${i}`)
    expect(gateway.lines[0]?.fields).include({ receiver: `127.0.0.1:${port}` })
    expect(String(gateway.lines[0]?.fields.error)).match(/ECONNREFUSED/)
    await call('/last')
    receiver = await new UdpSink().start(port)
    await until(() => pathsOf(receiver.all).includes('/last'))
    const numbers = pathsOf(receiver.all)
      .slice(0, -1)
      .map((path) => Number(String(path).slice(1)))
    expect(numbers).deep.equal(numbers.toSorted((a, b) => a - b))
    expect(dropped()).deep.equal([])
  })

  it('delays no request for an unresolvable host name, and logs that', async () => {
    await add({ host: 'no-such-host.invalid' })
    expect((await call()).status).equal(200)
    await until(() => gateway.lines.length > 0)
    expect(gateway.lines[0]?.sentence).match(/records queued/)
  })

  it('drops and counts a record that is too long for a datagram, and sends the others', async () => {
    const row = await add()
    await call('/first')
    await receiver.first(1)
    // The record contains the route.
    const long = gateway.add('routes', { hosts: ['long'], name: 'x'.repeat(70_000) })
    gateway.add('plugins', { ...row, id: 'long', route: long.id as string })
    await ask(gateway.port, '/long', { headers: ['Host', 'long'] })
    await call('/after')
    expect(pathsOf(await receiver.first(2))).deep.equal(['/first', '/after'])
    await until(() => dropped().length > 0)
    expect(dropped()).deep.equal([1])
    expect(String(gateway.lines[0]?.fields.error)).match(/EMSGSIZE/)
  })

  it('sends the remaining records before it stops @slow', async () => {
    await add()
    await Promise.all(Array.from({ length: 40 }, (_, i) => call(`/${i}`)))
    await gateway.stop()
    expect(new Set(pathsOf(await receiver.first(40))).size).equal(40)
    await gateway.start()
  })
})
