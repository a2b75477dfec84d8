// Routes for udp, with real sockets on both sides.
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { Deadline, deadlineBuffer } from '../../../../src/base/threads/deadline.ts'
import { unlimitedMemory } from '../../../../src/base/threads/memory-budget.ts'
import { Pressure } from '../../../../src/base/threads/memory-pressure.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { Balancer } from '../../../../src/proxy/balancing/balancer.ts'
import type { UpstreamState } from '../../../../src/proxy/balancing/upstream-state.ts'
import { UdpInbound } from '../../../../src/proxy/inbound/udp-inbound.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import {
  createSourcePortTable,
  lateReplyMs,
  reservationFields,
  type SourcePortTable,
} from '../../../../src/proxy/outbound/source-ports.ts'
import { silentSuccessMs } from '../../../../src/proxy/outbound/udp-attempt.ts'
import { waitingMax } from '../../../../src/proxy/pipeline/udp-session.ts'
import { UdpSessions } from '../../../../src/proxy/pipeline/udp-sessions.ts'
import { type Counter, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { UdpPeer } from '../../../support/network/udp-peer.ts'
import { passiveChecks, SharedUpstream } from '../../../support/proxy/balanced.ts'
import { collect, TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { until } from '../../../support/wait.ts'

const host = '127.0.0.1'

interface Options extends TestGatewayOptions {
  readonly sessionsMax?: number
  readonly listenHost?: string
}

describe('a route for udp', () => {
  let resources: DisposableStack
  let clock: ManualClock
  let gateway: TestGateway
  let inbound: UdpInbound
  let port: number
  let table: SourcePortTable
  let client: UdpPeer
  let service: UdpPeer

  async function start({ sessionsMax = 100, listenHost = host, ...options }: Options = {}) {
    gateway = await new TestGateway({
      clock,
      createUdpSessions: (deps) =>
        new UdpSessions(deps, { sessionsMax, bufferBytes: 2 ** 16, sourcePorts: table }),
      ...options,
    }).start()
    inbound = new UdpInbound({ handler: gateway.gateway.handleDatagram, logger: collect(gateway.lines) })
    port = (await inbound.start({ host: listenHost, port: 0 })).port
    gateway.add('plugins', { name: 'recorder', protocols: ['udp'], config: {} })
  }
  beforeEach(async () => {
    resources = new DisposableStack()
    clock = new ManualClock()
    table = createSourcePortTable()
    client = await openClient()
    service = await echo('a')
  })
  afterEach(async () => {
    await inbound.stop()
    await gateway.stop()
    resources.dispose()
    expect(count('udpSessions')).to.equal(0)
  })

  const openClient = async (from?: string) => resources.use(await UdpPeer.open(from))
  const echo = async (name: string) => resources.use(await UdpPeer.echo(name))
  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)
  const dropped = (datagrams: number) => until(() => count('udpDropped') === datagrams)
  const statusOf = async (n: number) => ((await gateway.record(n)).session as JsonObject).status
  const sentences = () => gateway.lines.map(({ sentence }) => sentence)
  const sourcePorts = ({ senders } = service) => [...new Set(senders.map((sender) => sender.port))]
  const freeAt = (sourcePort: number) => table.reservations[sourcePort * reservationFields.count]
  /** Copies the reservation of the first session to all ports. */
  function reserveAll(): void {
    const { count } = reservationFields
    const slot = (sourcePorts()[0] as number) * count
    for (let to = 0; to < 2 ** 16 * count; to += count) table.reservations.copyWithin(to, slot, slot + count)
  }
  const addPlugin = (name: string, { id }: Row, config: JsonObject = {}) =>
    gateway.add('plugins', { name, protocols: ['http'], config, route: id as string })
  const addService = (fields: Row = {}) =>
    gateway.add('services', { protocol: 'udp', host, port: service.port, ...fields })

  function addRoute(fields: Row = {}, route: Row = {}): Row {
    const { id } = addService(fields)
    return gateway.add('routes', {
      protocols: ['udp'],
      destinations: [{ port }],
      service: id as string,
      ...route,
    })
  }

  it('forwards datagrams of any size whole, and any number of replies', async () => {
    await start()
    addRoute()
    const large = 'x'.repeat(60_000)
    for (const text of ['', 'one', large]) expect(await client.ask(text, port)).to.equal(`a ${text}`)
    const [sourcePort, ...others] = sourcePorts()
    for (const text of ['two', 'three']) await service.send(text, sourcePort as number)
    expect([(await client.first(5)).slice(3), others]).to.deep.equal([['two', 'three'], []])
  })

  it('gives each client its own replies, and none from a third party', async () => {
    await start()
    addRoute()
    const clients = await Promise.all(Array.from({ length: 20 }, () => openClient()))
    const replies = await Promise.all(clients.map((one, i) => one.ask(`${i}`, port)))
    expect(replies).to.deep.equal(clients.map((_, i) => `a ${i}`))
    for (const sourcePort of sourcePorts()) await client.send('forged', sourcePort)
    await Promise.all(clients.map((one) => one.ask('again', port)))
    expect(clients.map(({ received }) => received)).to.deep.equal(replies.map((one) => [one, 'a again']))
  })

  it('serves IPv4 clients of a dual-stack listener under their plain address, and resolves names', async () => {
    await start({ listenHost: '::' })
    const route = addRoute({ host: 'localhost' }, { sources: [{ ip: host }] })
    addPlugin('ip-restriction', route, { allow: [host] })
    expect(await client.ask('x', port)).to.equal('a x')
  })

  it('ends and logs a session that is idle for the longer timeout of its service', async () => {
    await start()
    const route = addRoute({ read_timeout: 1000, write_timeout: 2000 })
    await client.ask('abc', port)
    clock.advance(1999)
    await service.send('late', sourcePorts()[0] as number)
    await client.first(2)
    clock.advance(1999)
    expect(count('udpSessions')).to.equal(1)
    clock.advance(1)
    const record = await gateway.record(1)
    expect(record).to.deep.include({
      session: { received: 3, sent: 9, status: 200, server_port: port },
      upstream: { received: 9, sent: 3 },
      latencies: { kong: 0, session: 3999 },
      client_ip: host,
    })
    expect(record).to.nested.include({ 'route.id': route.id, 'tries[0].port': service.port })
    expect(await client.ask('next', port)).to.equal('a next')
    expect(sourcePorts()).to.have.length(2)
  })

  for (const [cause, status, prepare] of [
    ['without a route', 500, () => addRoute({}, { protocols: ['tcp'] })],
    ['from a denied address', 403, () => addPlugin('ip-restriction', addRoute(), { deny: [host] })],
    ['under a plugin that cannot check it', 503, () => addPlugin('key-auth', addRoute())],
    ['for a service that expects TLS', 503, () => addRoute({ protocol: 'tls' })],
    ['for a route without a service', 503, () => addRoute({}, { service: null })],
  ] as const)
    it(`drops a datagram ${cause}, and sends no error`, async () => {
      await start()
      prepare()
      await client.send('x', port)
      expect(await statusOf(1)).to.equal(status)
      expect([count('udpDropped'), service.received, client.received]).to.deep.equal([1, [], []])
    })

  it('drops a datagram that a route for one of the addresses of its listener may match', async () => {
    await start({ listenHost: '0.0.0.0' })
    addRoute()
    addRoute({}, { destinations: [{ ip: '127.0.0.2', port }] })
    await client.send('x', port, '127.0.0.2')
    expect([await statusOf(1), service.received]).to.deep.equal([503, []])
    expect(String(gateway.lines.at(-1)?.fields.error)).to.include('cannot compare the destination')
  })

  describe('after a change', () => {
    let route: Row

    beforeEach(async () => {
      await start()
      route = addRoute()
      await client.ask('before', port)
    })
    const changeService = (fields: Row) => addService({ id: route.service as string, ...fields })

    it('keeps a session that the change does not concern', async () => {
      addPlugin('ip-restriction', route, { deny: ['10.0.0.0/8'] })
      addRoute({}, { destinations: [{ port: 1 }] })
      changeService({ read_timeout: 5000, write_timeout: 5000 })
      expect(await client.ask('after', port)).to.equal('a after')
      expect(sourcePorts()).to.have.length(1)
      clock.advance(5000)
      expect(await statusOf(1)).to.equal(200)
    })

    for (const [name, change, statuses] of [
      ['denies its client', () => addPlugin('ip-restriction', route, { deny: [host] }), [403]],
      ['adds a plugin that cannot check it', () => addPlugin('key-auth', route), [503]],
      ['deletes its route', () => gateway.catalog.remove('gateway_routes', () => true), [200, 500]],
      ['disables its service', () => changeService({ enabled: false }), [200, 500]],
    ] as const) {
      it(`forwards no further datagram if it ${name}`, async () => {
        change()
        await client.send('after', port)
        expect(await Promise.all(statuses.map((_, i) => statusOf(i + 1)))).to.deep.equal(statuses)
        expect([service.received, count('udpDropped')]).to.deep.equal([['before'], 1])
      })

      it(`forwards no further reply if it ${name}`, async () => {
        change()
        await service.send('after', sourcePorts()[0] as number)
        await dropped(1)
        expect([client.received, count('udpSessions')]).to.deep.equal([['a before'], 0])
      })
    }

    it('moves the client to a route that now wins, or to the new address of its service, without loss', async () => {
      changeService({ port: (await echo('b')).port })
      expect(await client.ask('moved', port)).to.equal('b moved')
      addRoute({ port: (await echo('c')).port }, { expression: 'net.protocol == "udp"', destinations: null })
      expect(await client.ask('moved', port)).to.equal('c moved')
      expect((await gateway.record(1)).session).to.include({ received: 6, status: 200 })
    })

    it('ends the sessions of a route at the request of an administrator', async () => {
      const end = (id: string) => gateway.gateway.endRequests({ kind: 'route', ids: [id] })
      expect(await end('another')).to.include({ connections: 0 })
      expect(await end(route.id as string)).to.include({ connections: 1 })
      expect(await statusOf(1)).to.equal(200)
    })
  })

  describe('while a plugin decides', () => {
    let verdicts: PromiseWithResolvers<undefined>[]
    let route: Row

    beforeEach(async () => {
      verdicts = []
      const preread = () => verdicts[verdicts.push(Promise.withResolvers()) - 1]?.promise
      await start({
        sessionsMax: 4,
        plugins: [definePlugin({ name: 'slow', streams: 'guards', phases: { preread } })],
      })
      route = addRoute()
      addPlugin('slow', route)
    })

    it('queues a few datagrams in their order, and drops the rest', async () => {
      const texts = Array.from({ length: waitingMax.datagrams + 3 }, (_, i) => `${i}`)
      for (const text of texts) await client.send(text, port)
      await dropped(3)
      verdicts[0]?.resolve(undefined)
      expect(await service.first(waitingMax.datagrams)).to.deep.equal(texts.slice(0, -3))
    })

    it('bounds the queued bytes', async () => {
      for (let i = 0; i < 3; i++) await client.send('x'.repeat(waitingMax.bytes / 2), port)
      await dropped(1)
    })

    it('decides again if the configuration has changed meanwhile', async () => {
      await client.send('x', port)
      await until(() => verdicts.length === 1)
      addPlugin('ip-restriction', route, { deny: [host] })
      verdicts[0]?.resolve(undefined)
      expect([await statusOf(1), service.received]).to.deep.equal([403, []])
    })

    it('ends the session at its timeout, and ignores the late verdict', async () => {
      await client.send('x', port)
      await until(() => verdicts.length === 1)
      clock.advance(60_000)
      verdicts[0]?.resolve(undefined)
      expect([await statusOf(1), count('udpDropped')]).to.deep.equal([504, 1])
      expect(sentences()).to.include('datagrams dropped: their session timed out waiting for DNS or a plugin')
    })

    it('bounds the waiting sessions, without evicting an admitted one', async () => {
      await client.send('x', port)
      await until(() => verdicts.length === 1)
      verdicts[0]?.resolve(undefined)
      await client.first(1)
      for (let i = 0; i < 6; i++) await (await openClient()).send('x', port)
      await until(() => count('udpEvicted') === 5)
      expect([await client.ask('y', port), count('udpSessions')]).to.deep.equal(['a y', 2])
    })
  })

  it('evicts the longest idle session when the worker is full', async () => {
    await start({ sessionsMax: 2 })
    addRoute()
    const [second, third] = [await openClient(), await openClient()]
    for (const one of [client, second, client, third, client]) await one.ask('x', port)
    expect([sourcePorts().length, count('udpEvicted'), count('udpSessions')]).to.deep.equal([3, 1, 2])
    await second.ask('x', port)
    expect(sourcePorts()).to.have.length(4)
  })

  it('evicts idle sessions and those with replies while they fill the memory', async () => {
    const memory = {
      ...unlimitedMemory,
      pressure: Pressure.none as Pressure,
      isFilledBy: (open: number) => open > 2,
    }
    await start({ memory })
    addRoute()
    for (let i = 0; i < 5; i++) await (await openClient()).ask('x', port)
    memory.pressure = Pressure.high
    await service.send('flood', sourcePorts()[4] as number)
    await until(() => count('udpSessions') === 4)
    expect((await gateway.record(1)).upstream).to.include({ received: 'a xflood'.length })
    for (let i = 0; i < 3; i++) await client.ask('x', port)
    expect(count('udpSessions')).to.equal(2)
  })

  it("keeps an ended session's source port from other clients while a reply may come", async () => {
    await start({ sessionsMax: 1 })
    addRoute({ read_timeout: 1000, write_timeout: 1000 })
    const clients = [client, await openClient()]
    // The kernel picks among some 28,000 ports, so without a reservation these would repeat one.
    for (let i = 0; i < 1000; i++) await clients[i % 2]?.ask('x', port)
    expect(sourcePorts()).to.have.length(1000)
    expect(freeAt(sourcePorts()[0] as number)).to.equal(clock.monotonic() + 1000 + lateReplyMs)
  })

  it('drops datagrams of new clients while all source ports are reserved, and keeps its sessions', async () => {
    await start({ sessionsMax: 1 })
    addRoute({ read_timeout: 1000, write_timeout: 1000 })
    await client.ask('x', port)
    reserveAll()
    const other = await openClient()
    await other.send('x', port)
    expect(await statusOf(1)).to.equal(503)
    expect(String(gateway.lines.at(-1)?.fields.error)).to.include('lower read_timeout and write_timeout')
    expect(await client.ask('y', port)).to.equal('a y')
    clock.advance(1000 + lateReplyMs)
    expect(await other.ask('z', port)).to.equal('a z')
  })

  it("moves a busy session when its service's name gets another address, but not when DNS fails", async () => {
    const dns = await new DnsServer().start()
    resources.defer(() => void dns.stop())
    const resolveTo = (address: string) => dns.names.set('a.test', { addresses: [address], ttlSeconds: 1 })
    const moved = resources.use(await UdpPeer.open('127.0.0.2', () => 'moved', service.port))
    const resolver = new HostResolver({ clock, servers: [dns.address], resolvFile: '/dev/null', staleMs: 0 })
    await start({ outbound: { resolver } })
    addRoute({ host: 'a.test' })
    resolveTo(host)
    await client.ask('x', port)
    dns.names.set('a.test', 'server failure')
    clock.advance(5000)
    await until(async () => (await client.ask('x', port)) === 'a x' && resolver.counters.get('dnsFailed') > 0)
    expect([await client.ask('x', port), sourcePorts().length]).to.deep.equal(['a x', 1])
    resolveTo('127.0.0.2')
    clock.advance(5000)
    await until(async () => (await client.ask('x', port)) === 'moved')
    expect([moved.received.length, count('udpDropped')]).to.deep.equal([1, 0])
  })

  describe('whose address DNS has dropped since the request', () => {
    let slow: UdpPeer
    beforeEach(async () => {
      const dns = await new DnsServer().start()
      resources.defer(() => void dns.stop())
      const resolveTo = (address: string) => dns.names.set('a.test', { addresses: [address], ttlSeconds: 1 })
      slow = await openClient()
      resources.use(await UdpPeer.open('127.0.0.2', () => 'moved', slow.port))
      const resolver = new HostResolver({
        clock,
        servers: [dns.address],
        resolvFile: '/dev/null',
        staleMs: 0,
      })
      await start({ outbound: { resolver } })
      addRoute({ host: 'a.test', port: slow.port, read_timeout: 8000, write_timeout: 8000 })
      resolveTo(host)
      await client.send('x', port)
      await slow.first(1)
      resolveTo('127.0.0.2')
      clock.advance(5000)
      expect(await (await openClient()).ask('x', port)).to.equal('moved')
    })

    async function expectReply(): Promise<void> {
      await slow.send('late', sourcePorts(slow)[0] as number)
      await until(() => client.received.length + count('udpDropped') > 0)
      expect(client.received).to.deep.equal(['late'])
    }

    it("forwards the reply, and moves the session at the client's next datagram", async () => {
      await expectReply()
      expect([await client.ask('x', port), slow.received]).to.deep.equal(['moved', ['x']])
    })

    it('forwards the reply after a change that does not concern the session', async () => {
      addRoute({}, { destinations: [{ port: 1 }] })
      await expectReply()
    })

    it('does not let replies keep the session from its timeout', async () => {
      await expectReply()
      expect(count('udpSessions')).to.equal(2)
      clock.advance(3000)
      expect(count('udpSessions')).to.equal(1)
    })
  })

  it('ends a session whose service has no open port, without a retry or a reserved source port', async () => {
    await start()
    addRoute({ port: await freePort(), retries: 5 })
    await client.send('x', port)
    expect([await statusOf(1), count('retries'), count('udpDropped')]).to.deep.equal([502, 0, 1])
    expect((await gateway.record(1)).tries).to.have.length(1)
    expect([
      table.reservations.some((at, i) => at > 0 && i % reservationFields.count === 0),
      client.received,
    ]).to.deep.equal([false, []])
    expect(gateway.lines.at(-1)?.fields.upstream).to.match(/^udp:\/\/127/)
  })

  it('ends sessions while the node may be missing changes', async () => {
    const freshness = new Deadline(deadlineBuffer(), clock)
    freshness.set({ monotonic: clock.monotonic() + 1000, wall: clock.now() + 1000 })
    await start({ freshness })
    addRoute()
    await client.ask('before', port)
    clock.advance(1001)
    await client.send('after', port)
    expect([await statusOf(1), service.received]).to.deep.equal([503, ['before']])
    expect(sentences()).to.include('datagrams dropped: this node cannot decide about them')
  })

  describe('to an upstream', () => {
    let balancer: Balancer | undefined
    let state: UpstreamState

    async function balance(
      ports: readonly number[],
      row: Row = {},
      name = 'u',
    ): Promise<SharedUpstream['memories']> {
      const shared = new SharedUpstream(
        ports.map(() => 100),
        row,
      )
      const addresses = shared
        .state()
        .addresses.map((one, i) => ({ ...one, host, address: host, port: ports[i] as number }))
      const options = { worker: 1, random: seededRandom(1), clock, onHealthEvent() {} }
      state = { ...shared.state(), addresses }
      balancer = new Balancer(state, options)
      await start({ outbound: { balancing: { find: (given) => (given === name ? balancer : undefined) } } })
      addRoute({ host: name })
      return shared.memories
    }

    it('balances sessions, keeps each on its target, and counts it there until it ends', async () => {
      const memories = await balance([service.port, (await echo('b')).port])
      const clients = [client, await openClient()]
      for (const one of [...clients, ...clients]) await one.ask('x', port)
      expect(clients.map(({ received }) => received.join()).sort()).to.deep.equal(['a x,a x', 'b x,b x'])
      expect(memories.map(({ open }) => open)).to.deep.equal([1, 1])
      clock.advance(60_000)
      expect(memories.map(({ open }) => open)).to.deep.equal([0, 0])
    })

    it('moves a session whose target is removed, without loss', async () => {
      const memories = await balance([service.port, (await echo('b')).port])
      const [kept, removed] = (await client.ask('x', port)) === 'a x' ? ['b', 0] : ['a', 1]
      memories[removed]?.setPresence(false)
      balancer?.update({ ...state, addresses: state.addresses.filter(({ id }) => id !== removed) })
      expect(await client.ask('y', port)).to.equal(`${kept} y`)
    })

    it('moves a session when an upstream takes the name of its host', async () => {
      await balance([(await echo('b')).port], {}, 'localhost')
      const created = balancer
      balancer = undefined
      expect(await client.ask('x', port)).to.equal('a x')
      balancer = created
      expect(await client.ask('y', port)).to.equal('b y')
    })

    it('lets a target that never replies pass its trial while the session goes on', async () => {
      const silent = await openClient()
      const [memory] = await balance([silent.port], { healthchecks: { passive: passiveChecks(1) } })
      memory?.setHealthy(false)
      memory?.setTrials(true)
      memory?.trials.start(clock.monotonic())
      clock.advance(60_000)
      await client.send('x', port)
      await silent.first(1)
      clock.advance(silentSuccessMs - 1)
      expect(memory?.isAvailable).to.equal(false)
      clock.advance(1)
      expect([memory?.isAvailable, count('udpSessions')]).to.deep.equal([true, 1])
    })

    it('marks a target without an open port unhealthy', async () => {
      const memories = await balance([await freePort(), service.port], {
        healthchecks: { passive: passiveChecks(1) },
      })
      for (const one of [client, await openClient()]) await one.send('x', port)
      await until(() => memories[0]?.isAvailable === false)
      for (let i = 0; i < 3; i++) expect(await (await openClient()).ask('y', port)).to.equal('a y')
    })
  })
})
