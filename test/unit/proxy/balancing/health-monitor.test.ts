import type { LookupAddress } from 'node:dns'
import net, { type AddressInfo, type Server } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import type { Balancer } from '../../../../src/proxy/balancing/balancer.ts'
import { Balancing } from '../../../../src/proxy/balancing/balancing.ts'
import { HealthMonitor } from '../../../../src/proxy/balancing/health-monitor.ts'
import type { MonitoredAddress } from '../../../../src/proxy/balancing/monitored-address.ts'
import type { TargetAddress } from '../../../../src/proxy/balancing/target-address.ts'
import type { AddressState } from '../../../../src/proxy/balancing/upstream-state.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { passiveChecks, targetRows, upstreamRow } from '../../../support/proxy/balanced.ts'
import { collect } from '../../../support/proxy/gateway.ts'
import { nextEvent, until } from '../../../support/wait.ts'

describe('HealthMonitor', () => {
  let clock: ManualClock
  let monitor: HealthMonitor
  let addresses: LookupAddress[]
  let lines: { sentence: string; fields: LogFields }[]

  beforeEach(() => {
    clock = new ManualClock()
    lines = []
    addresses = []
    const resolver = { resolve: async () => addresses, resolveServices: async () => [] }
    monitor = new HealthMonitor({ resolver, workers: 2, clock, logger: collect(lines), tlsFor: () => ({}) })
  })
  afterEach(() => monitor.stop())

  const connect = (worker: number) =>
    new Balancing({ end: monitor.connect(worker), worker, random: seededRandom(worker), clock })

  function update(
    name: string,
    weights: Record<string, number>,
    row: Parameters<typeof upstreamRow>[1] = {},
  ) {
    const upstream = { ...upstreamRow(name, row), id: String(row.id ?? name) }
    monitor.update([{ upstream, targets: targetRows(weights), certificate: null }], [])
  }

  const choose = (balancing: Balancing, name: string) => {
    const balancer = balancing.find(name) as Balancer
    return { balancer, target: balancer.choose([]) as TargetAddress }
  }

  it('gives workers each change before they look for an upstream, also those that start later', () => {
    const early = connect(1)
    update('a', { '10.0.0.1:80': 1 })
    const late = connect(2)
    for (const balancing of [early, late]) {
      expect(choose(balancing, 'a').target.address).to.equal('10.0.0.1')
      expect(balancing.find('b')).to.equal(undefined)
    }
    monitor.update([], ['a'])
    for (const balancing of [early, late]) expect(balancing.find('a')).to.equal(undefined)
  })

  it('sends workers the new addresses before it closes the old ones', () => {
    update('a', { '10.0.0.1:80': 1 })
    const balancing = connect(1)
    const address = monitor.find('a')?.findAddress(1)
    const { shared } = address as MonitoredAddress
    const setPresence = shared.setPresence.bind(shared)
    let chosen: string | undefined
    shared.setPresence = (isPresent) => {
      setPresence(isPresent)
      chosen = choose(balancing, 'a').target?.address
    }
    update('a', { '10.0.0.2:80': 1 })
    expect([chosen, shared.isRemoved]).to.deep.equal(['10.0.0.2', true])
  })

  it('keeps a removed upstream for requests that were matched before, until the grace period for requests in flight has ended', async () => {
    const balancing = connect(1)
    update('a', { '10.0.0.1:80': 1 })
    monitor.update([], ['a'], true)
    const settled = monitor.settle()
    const { target } = choose(balancing, 'a')
    expect(target.state.isAvailable).to.equal(true)
    clock.advance(100)
    await settled
    expect([balancing.find('a'), target.state.isRemoved]).to.deep.equal([undefined, true])
  })

  it('keeps the previous name of an upstream that is renamed with its service, until the grace period for requests in flight has ended', async () => {
    const balancing = connect(1)
    update('a', { '10.0.0.1:80': 1 })
    const upstream = upstreamRow('b', { id: 'a' })
    monitor.update([{ upstream, targets: targetRows({ '10.0.0.2:80': 1 }), certificate: null }], [], true)
    const settled = monitor.settle()
    expect(choose(balancing, 'a').target.address).to.equal('10.0.0.2')
    clock.advance(100)
    await settled
    expect([balancing.find('a'), balancing.find('b')?.name]).to.deep.equal([undefined, 'b'])
  })

  it('gives a previous name to the upstream that has it now', async () => {
    const balancing = connect(1)
    for (const name of ['a', 'b']) update(name, {})
    const swapped = [upstreamRow('b', { id: 'a' }), upstreamRow('a', { id: 'b' })]
    const changed = swapped.map((upstream) => ({ upstream, targets: [], certificate: null }))
    monitor.update(changed, [], true)
    const settled = monitor.settle()
    const found = () => ['a', 'b'].map((name) => balancing.find(name)?.name)
    expect(found()).to.deep.equal(['a', 'b'])
    clock.advance(100)
    await settled
    expect(found()).to.deep.equal(['a', 'b'])
  })

  it('keeps an upstream that comes back while its removal settles', async () => {
    const balancing = connect(1)
    update('a', { '10.0.0.1:80': 1 })
    monitor.update([], ['a'], true)
    update('a', { '10.0.0.2:80': 1 })
    const settled = monitor.settle()
    clock.advance(100)
    await settled
    expect(choose(balancing, 'a').target.address).to.equal('10.0.0.2')
  })

  it('keeps the health state of an address that a name resolves to twice', async () => {
    addresses = [1, 2].map(() => ({ address: '10.0.0.1', family: 4 }))
    update('a', { 'a.test:80': 1 })
    await nextTurn()
    monitor.find('a')?.setHealth('a.test:80', undefined, false)
    update('a', { 'a.test:80': 2 })
    expect(monitor.find('a')?.isServing).to.equal(false)
  })

  it('follows upstreams that swap their names in one transaction', () => {
    const balancing = connect(1)
    update('a', { '10.0.0.1:80': 1 })
    update('b', { '10.0.0.2:80': 1 })
    const rows = (id: string, name: string, target: string) => ({
      upstream: { ...upstreamRow(name), id },
      targets: targetRows({ [target]: 1 }),
      certificate: null,
    })
    monitor.update([rows('a', 'b', '10.0.0.1:80'), rows('b', 'a', '10.0.0.2:80')], [])
    expect(choose(balancing, 'a').target.address).to.equal('10.0.0.2')
    expect(choose(balancing, 'b').target.address).to.equal('10.0.0.1')
  })

  it('receives the reasons of failed requests without health checks, from a worker once a second', async () => {
    update('a', { '10.0.0.1:80': 1 })
    const { balancer, target } = choose(connect(1), 'a')
    const reason = () => monitor.find('a')?.addressReports[0]?.lastFailure?.reason
    for (const status of [404, 502, 504]) balancer.onStatus(target, status)
    await until(() => reason() !== undefined, { pause: nextTurn })
    expect(reason()).to.equal('status 502')
    clock.advance(1000)
    balancer.onStatus(target, 500)
    await until(() => reason() !== 'status 502', { pause: nextTurn })
    expect(reason()).to.equal('status 500')
  })

  it('forgets the open requests of a worker that has exited', () => {
    update('a', { '10.0.0.1:80': 1 })
    const { balancer, target } = choose(connect(1), 'a')
    balancer.begin(target)
    expect(target.state.open).to.equal(1)
    monitor.disconnect(1)
    expect(target.state.open).to.equal(0)
  })

  it('waits for open requests to a removed target, and no longer than 100 ms', async () => {
    update('a', { '10.0.0.1:80': 1, '10.0.0.2:80': 1 })
    const { balancer, target } = choose(connect(1), 'a')
    balancer.begin(target)
    const left = target.address === '10.0.0.1' ? '10.0.0.2:80' : '10.0.0.1:80'
    update('a', { [left]: 1 })
    let isSettled = false
    void monitor.settle()?.then(() => {
      isSettled = true
    })
    for (const [ms, expected] of [
      [99, false],
      [2, true],
    ] as const) {
      for (let i = 0; i < ms; i++) {
        clock.advance(1)
        await nextTurn()
      }
      expect(isSettled).to.equal(expected)
    }
    expect(monitor.settle()).to.equal(undefined)
  })

  it('waits for the targets of a write even if an earlier write stops waiting', async () => {
    const balancing = connect(1)
    const settled: string[] = []
    const pass = async (ms: number) => {
      for (let i = 0; i < ms; i++) {
        clock.advance(1)
        await nextTurn()
      }
    }
    const remove = (name: string) => {
      update(name, { '10.0.0.1:80': 1 })
      const { balancer, target } = choose(balancing, name)
      balancer.begin(target)
      update(name, {})
      void monitor.settle()?.then(() => settled.push(name))
      return () => balancer.end(target)
    }
    remove('slow')
    await pass(90)
    const end = remove('quick')
    await pass(20)
    expect(settled).to.deep.equal(['slow'])
    end()
    await pass(2)
    expect(settled).to.deep.equal(['slow', 'quick'])
  })

  it('waits only once for a name whose DNS query gets no response', () => {
    monitor.stop()
    const never = () => new Promise<never>(() => {})
    monitor = new HealthMonitor({
      resolver: { resolve: never, resolveServices: never },
      workers: 2,
      clock,
      logger: collect(lines),
      tlsFor: () => ({}),
    })
    update('a', { 'a.test:80': 1 })
    expect(monitor.settle()).to.be.a('promise')
    clock.advance(101)
    expect(monitor.settle()).to.equal(undefined)
    update('b', { 'b.test:80': 1 })
    expect(monitor.settle()).to.be.a('promise')
  })

  it('keeps no address that a name had before @slow', async () => {
    setFlagsFromString('--expose-gc')
    const collectGarbage = runInNewContext('gc') as () => void
    update('a', { 'a.test:80': 1 })
    await nextTurn()
    const seen: WeakRef<SharedArrayBuffer>[] = []
    for (let i = 1; i <= 5; i++) {
      addresses = [{ address: `10.0.0.${i}`, family: 4 }]
      clock.advance(1000)
      await nextTurn()
      const [address] = monitor.find('a')?.state.addresses ?? []
      expect(address?.address).to.equal(`10.0.0.${i}`)
      seen.push(new WeakRef((address as AddressState).memory))
    }
    await nextTurn()
    collectGarbage()
    // The most recently removed address may still have open requests.
    expect(seen.map((memory) => memory.deref() !== undefined)).to.deep.equal([
      false,
      false,
      false,
      true,
      true,
    ])
  })

  /** Responds to each probe with the status, and resolves when the monitor has read it. */
  async function startServer(statuses: readonly number[]) {
    const left = [...statuses]
    const server = net.createServer((socket) => {
      socket.on('error', () => {})
      socket.once('data', () => socket.write(`HTTP/1.1 ${left.shift()} x\r\n\r\n`))
    })
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    const probe = async () => {
      clock.advance(1000)
      const [socket] = await nextEvent(server, 'connection')
      await nextEvent(socket, 'close')
    }
    return { server, probe, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }
  }

  for (const successes of [1, 0])
    it(`takes out a server that responds to probes but fails all requests, with successes ${successes}`, async () => {
      const { server, probe, address } = await startServer([200, 200])
      const active = {
        healthy: { interval: 1, successes: 1, http_statuses: [200] },
        unhealthy: { interval: 1, http_failures: 3, http_statuses: [503] },
      }
      update('a', { [address]: 1 }, { healthchecks: { active, passive: passiveChecks(3, successes) } })
      const { balancer, target } = choose(connect(1), 'a')
      balancer.report(target, { report: 'http', reason: 'a test' })
      await probe()
      balancer.report(target, { report: 'http', reason: 'a test' })
      await probe()
      balancer.report(target, { report: 'http', reason: 'a test' })
      expect(target.state.isDown).to.equal(true)
      server.close()
    })

  it('keeps a server whose requests fail now and then, until it fails its probes', async () => {
    const { server, probe, address } = await startServer([503, 503])
    const active = { healthy: { interval: 1 }, unhealthy: { http_failures: 2, http_statuses: [503] } }
    update('a', { [address]: 1 }, { healthchecks: { active, passive: passiveChecks(2, 0) } })
    const { balancer, target } = choose(connect(1), 'a')
    for (let i = 0; i < 2; i++) {
      balancer.report(target, { report: 'http', reason: 'a test' })
      balancer.report(target, { report: 'success' })
      expect(target.state.isDown).to.equal(false)
      await probe()
    }
    expect(target.state.isDown).to.equal(true)
    server.close()
  })

  it('marks no server unhealthy whose probes fail now and then, without requests', async () => {
    const { server, probe, address } = await startServer([503, 200, 503, 200, 503, 503])
    const active = {
      healthy: { interval: 1, successes: 1, http_statuses: [200] },
      unhealthy: { interval: 1, http_failures: 2, http_statuses: [503] },
    }
    update('a', { [address]: 1 }, { healthchecks: { active, passive: passiveChecks(3, 1) } })
    const isServing = () => monitor.find('a')?.isServing
    for (let i = 0; i < 5; i++) await probe()
    expect(isServing()).to.equal(true)
    await probe()
    expect(isServing()).to.equal(false)
    server.close()
  })

  it('logs a probe status that is in neither the healthy nor the unhealthy list, once', async () => {
    const { server, probe, address } = await startServer([426, 426, 404])
    update(
      'a',
      { [address]: 1 },
      { healthchecks: { active: { healthy: { interval: 1, http_statuses: [200] } } } },
    )
    for (let i = 0; i < 3; i++) await probe()
    server.close()
    expect(lines.map(({ fields }) => fields.status)).to.deep.equal([426, 404])
  })

  it('brings targets back when health checks are switched off, unless they were marked unhealthy by hand', async () => {
    const weights = { '10.0.0.1:80': 1, '10.0.0.2:80': 1 }
    update('a', weights, { healthchecks: { passive: passiveChecks(1) } })
    monitor.find('a')?.setHealth('10.0.0.2:80', undefined, false)
    const { balancer, target } = choose(connect(1), 'a')
    const healths = () => monitor.find('a')?.addressReports.map(({ isHealthy }) => isHealthy)
    balancer.report(target, { report: 'tcp', reason: 'a test' })
    expect(healths()).to.deep.equal([false, false])
    update('a', weights)
    expect(healths()).to.deep.equal([true, false])
    // This worker has not yet been notified of the change.
    balancer.report(target, { report: 'tcp', reason: 'a test' })
    await until(() => Boolean(healths()?.[0]), { pause: nextTurn })
  })

  it('waits a full interval before the next probe after passive checks have marked a target unhealthy', async () => {
    let probes = 0
    const server: Server = net.createServer((socket) => {
      probes++
      socket.destroy()
    })
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    const active = { healthy: { interval: 10, successes: 1 }, unhealthy: { interval: 10 } }
    update('a', { [`127.0.0.1:${port}`]: 1 }, { healthchecks: { active, passive: passiveChecks(1) } })
    const { balancer, target } = choose(connect(1), 'a')
    clock.advance(9000)
    balancer.report(target, { report: 'tcp', reason: 'a test' })
    // Delivers the worker's message.
    await until(() => lines.length > 0, { pause: nextTurn })
    clock.advance(9000)
    for (let i = 0; i < 20; i++) await nextTurn()
    expect(probes).to.equal(0)
    clock.advance(1000)
    await nextEvent(server, 'connection')
    expect(probes).to.equal(1)
    server.close()
  })
})
