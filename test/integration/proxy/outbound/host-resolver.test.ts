// Resolves the names of upstreams with a real name server over UDP.

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import http from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { Clock } from '../../../../src/base/clock.ts'
import { canBind } from '../../../../src/base/os/port.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { SrvHosts } from '../../../../src/proxy/balancing/srv-hosts.ts'
import { resolveRecords } from '../../../../src/proxy/balancing/srv-records.ts'
import { canConnect } from '../../../../src/proxy/outbound/can-connect.ts'
import {
  briefWaitMs,
  HostResolver,
  type HostResolverOptions,
} from '../../../../src/proxy/outbound/host-resolver.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

describe('host resolver', () => {
  let dns: DnsServer
  let dir: string
  let clock: ManualClock
  let names: HostResolver

  beforeEach(async () => {
    dns = await new DnsServer().start()
    dir = await mkdtemp(join(tmpdir(), 'troop-names-'))
    clock = new ManualClock()
    names = namesOn(clock)
  })
  afterEach(async () => {
    await dns.stop()
    await rm(dir, { recursive: true })
  })

  function namesOn(clock: Clock, timeoutMs = 5000, options: Partial<HostResolverOptions> = {}): HostResolver {
    const files = { hostsFile: join(dir, 'hosts'), resolvFile: join(dir, 'resolv.conf') }
    return new HostResolver({ clock, servers: [dns.address], timeoutMs, ...files, ...options })
  }

  /** Returns the IPv4 queries. Each is accompanied by an IPv6 query. */
  const questions = () => dns.asked.filter((question) => question.startsWith('A '))
  const addresses = async (name: string) => (await names.resolve(name)).map(({ address }) => address)
  const codeFor = (name: string) => names.resolve(name).catch((error: NodeJS.ErrnoException) => error.code)

  const record = { name: 'node.test', priority: 1, weight: 1, port: 8001 }

  it('adds no search domain to the name in an SRV record', async () => {
    await writeFile(join(dir, 'resolv.conf'), 'search corp.test\noptions ndots:5\n')
    dns.names.set('node.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    dns.names.set('node.test.corp.test', { addresses: ['10.0.0.2'], ttlSeconds: 60 })
    const [found] = await resolveRecords(names, [record], fairClock, 'first')
    expect([found?.address, questions()]).to.deep.equal(['10.0.0.1', ['A node.test']])
  })

  it('gives a service with an address no SRV records of another search domain', async () => {
    await writeFile(join(dir, 'resolv.conf'), 'search staging.test live.test\n')
    dns.names.set('node.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    dns.names.set('web.staging.test', { addresses: ['10.0.0.2'], ttlSeconds: 60 })
    for (const name of ['web.live.test', 'shop.live.test'])
      dns.names.set(name, { addresses: ['10.0.0.1'], ttlSeconds: 60, services: [record] })
    const hosts = new SrvHosts({
      resolver: names,
      canConnect: async () => false,
      clock,
      random: systemRandom,
    })
    const services = ['web', 'shop'].map((host) => ({ host, port: 80, encrypted: false }))
    for (const service of services) await hosts.lookUp(service, true)
    expect(services.map((service) => hosts.find(service)?.addresses[0]?.port)).to.deep.equal([
      undefined,
      8001,
    ])
  })

  it('reports whether a name accepts connections', async () => {
    dns.names.set('web.test', { addresses: ['127.0.0.1'], ttlSeconds: 60 })
    const server = createServer().listen(await freePort(), '127.0.0.1')
    await nextEvent(server, 'listening')
    const address = { host: 'web.test', port: (server.address() as AddressInfo).port }
    const whileListening = await canConnect(address, names.lookup)
    await nextEvent(server.close(), 'close')
    expect([whileListening, await canConnect(address, names.lookup)]).to.deep.equal([true, false])
  })

  it('finds the SRV records of a new name as soon as its address', async () => {
    dns.names.set('plain.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    for (const name of ['web.test', 'plain.test']) expect(await names.resolveServices(name)).to.deep.equal([])
    dns.names.set('web.test', { addresses: ['10.0.0.1'], ttlSeconds: 60, services: [record] })
    clock.advance(5000)
    expect(await names.resolveServices('web.test')).to.have.length(1)
    await names.resolveServices('plain.test')
    expect(dns.asked).to.deep.equal(['SRV web.test', 'SRV plain.test', 'SRV web.test'])
  })

  it('ignores an SRV record that says that there is no service', async () => {
    dns.names.set('web.test', { addresses: [], ttlSeconds: 60, services: [{ ...record, name: '' }] })
    expect(await names.resolveServices('web.test')).to.deep.equal([])
  })

  it('resolves localhost to this machine without DNS, IPv4 first', async () => {
    for (const name of ['localhost', 'LocalHost', 'a.localhost', 'localhost.']) {
      expect(await addresses(name)).deep.equal(['127.0.0.1', '::1'])
    }
    expect(dns.asked).deep.equal([])
  })

  it('prefers the hosts file to DNS, and notices changes to it', async () => {
    dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    await writeFile(join(dir, 'hosts'), '10.0.0.7 a.test\n10.0.0.8 A.test')
    for (const name of ['A.Test', 'a.test', 'a.test.'])
      expect(await addresses(name)).deep.equal(['10.0.0.7', '10.0.0.8'])
    expect(dns.asked).deep.equal([])
    await writeFile(join(dir, 'hosts'), '10.0.0.9 b.test')
    clock.advance(5001)
    expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
    expect(await addresses('b.test')).deep.equal(['10.0.0.9'])
  })

  it('caches a response for its TTL, also one without addresses', async () => {
    dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 20 })
    expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
    dns.names.set('a.test', { addresses: ['10.0.0.2'], ttlSeconds: 0 })
    clock.advance(19_999)
    expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
    expect(questions()).deep.equal(['A a.test'])
    clock.advance(2)
    expect(await addresses('a.test')).deep.equal(['10.0.0.2'])
    dns.names.set('a.test', { addresses: ['10.0.0.3'], ttlSeconds: 60 })
    expect(await addresses('a.test')).deep.equal(['10.0.0.3'])
    expect(questions()).length(3)
  })

  for (const [server, validMs, keptMs] of [
    ['127.0.0.1', undefined, 30_000],
    ['127.0.0.11', undefined, 5000],
    ['127.0.0.11', 90_000, 90_000],
  ] as const)
    it(`keeps an answer of ${server} with a TTL of 600 s for ${keptMs} ms`, async function () {
      if (!(await canBind({ host: server, port: 0 }))) this.skip()
      await dns.stop()
      dns = await new DnsServer().start(server)
      names = namesOn(clock, 5000, { validMs })
      dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 600 })
      await addresses('a.test')
      dns.names.set('a.test', { addresses: ['10.0.0.2'], ttlSeconds: 600 })
      clock.advance(keptMs - 1)
      expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
      clock.advance(2)
      expect(await addresses('a.test')).deep.equal(['10.0.0.2'])
    })

  it('sends one query for concurrent lookups of a name', async () => {
    dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    const all = await Promise.all(Array.from({ length: 100 }, () => addresses('a.test')))
    expect(new Set(all.flat())).deep.equal(new Set(['10.0.0.1']))
    expect(questions()).deep.equal(['A a.test'])
  })

  it('lists IPv6 addresses after those of IPv4', async () => {
    const both = ['fd00::1', 'fd00::2', '10.0.0.1', '10.0.0.2']
    dns.names.set('both.test', { addresses: both, ttlSeconds: 60 })
    dns.names.set('six.test', { addresses: ['fd00::1'], ttlSeconds: 60 })
    expect(await addresses('both.test')).deep.equal(['10.0.0.1', '10.0.0.2', 'fd00::1', 'fd00::2'])
    expect(await addresses('both.test')).deep.equal(['10.0.0.2', '10.0.0.1', 'fd00::2', 'fd00::1'])
    expect(await names.resolve('six.test')).deep.equal([{ address: 'fd00::1', family: 6 }])
  })

  it('does not wait for a late IPv6 response, and adds its addresses when it arrives', async () => {
    dns.names.set('both.test', { addresses: ['fd00::1', '10.0.0.1'], ttlSeconds: 60 })
    const answer = Promise.withResolvers<void>()
    dns.late = { type: 28, until: answer.promise }
    const first = addresses('both.test')
    await until(() => clock.pending > 0)
    clock.advance(50)
    expect(await first).deep.equal(['10.0.0.1'])
    answer.resolve()
    await until(async () => (await addresses('both.test')).length === 2)
  })

  it('rotates the addresses of each name separately', async () => {
    dns.names.set('a.test', { addresses: ['10.0.0.1', '10.0.0.2', '10.0.0.3'], ttlSeconds: 60 })
    dns.names.set('b.test', { addresses: ['10.0.1.1', '10.0.1.2'], ttlSeconds: 60 })
    const firsts: (string | undefined)[] = []
    for (let i = 0; i < 4; i++)
      for (const name of ['a.test', 'b.test']) firsts.push((await addresses(name))[0])
    const [a, b] = [0, 1].map((odd) => firsts.filter((_, i) => i % 2 === odd))
    expect(a).deep.equal(['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.1'])
    expect(b).deep.equal(['10.0.1.1', '10.0.1.2', '10.0.1.1', '10.0.1.2'])
    expect(await addresses('a.test')).deep.equal(['10.0.0.2', '10.0.0.3', '10.0.0.1'])
  })

  it('queries a name without addresses again after a short time', async () => {
    dns.names.set('empty.test', { addresses: [], ttlSeconds: 60 })
    for (const name of ['none.test', 'empty.test', 'no..name']) {
      expect(await codeFor(name), name).equal('ENOTFOUND')
      expect(await codeFor(name), name).equal('ENOTFOUND')
    }
    expect(questions()).deep.equal(['A none.test', 'A empty.test'])
    dns.names.set('none.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    clock.advance(5001)
    expect(await addresses('none.test')).deep.equal(['10.0.0.1'])
  })

  for (const away of ['silence', 'server failure', 'refused'] as const) {
    it(`uses expired addresses while the DNS server is unavailable (${away}), and waits for it only once`, async () => {
      names = namesOn(clock, 100)
      dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 1 })
      await addresses('a.test')
      dns.names.set('a.test', away)
      clock.advance(1001)
      expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
      const { length } = dns.asked
      expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
      expect(dns.asked).length(length)
      // The name is queried again after a while. Meanwhile, the old result is returned immediately.
      clock.advance(5001)
      dns.names.set('a.test', { addresses: ['10.0.0.2'], ttlSeconds: 60 })
      expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
      await until(async () => {
        clock.advance(1000)
        return (await addresses('a.test'))[0] === '10.0.0.2'
      })
    })
  }

  it('waits briefly once for an expired name, however many search domains are silent', async () => {
    const all = ['svc.a.test', 'svc.b.test', 'svc.c.test', 'svc']
    await writeFile(join(dir, 'resolv.conf'), 'search a.test b.test c.test')
    dns.names.set('svc.c.test', { addresses: ['10.0.0.1'], ttlSeconds: 1 })
    await addresses('svc')
    for (const name of all) dns.names.set(name, 'silence')
    dns.asked.length = 0
    clock.advance(1000)
    const first = addresses('svc')
    await until(() => questions().length > 0)
    clock.advance(briefWaitMs)
    expect([await first, await addresses('svc')]).deep.equal([['10.0.0.1'], ['10.0.0.1']])
    await eventually(() => expect(new Set(questions()).size).to.equal(all.length))
    expect(names.counters.get('dnsStale')).equal(2)
  })

  it('takes the TTLs from its options', async () => {
    names = namesOn(clock, 5000, { validMs: 2000, staleMs: 3000, errorMs: 4000, notFoundMs: 30_000 })
    const later = async (ms: number, answer?: string) => {
      if (answer) dns.names.set('a.test', { addresses: [answer], ttlSeconds: 600 })
      clock.advance(ms)
      return addresses('a.test').then(String, (error) => error.code)
    }
    expect([await later(0), await later(29_999, '10.0.0.1')]).deep.equal(['ENOTFOUND', 'ENOTFOUND'])
    expect([await later(1), await later(1999, '10.0.0.2')]).deep.equal(['10.0.0.1', '10.0.0.1'])
    expect(await later(1)).equal('10.0.0.2')
    dns.names.set('a.test', 'server failure')
    expect([await later(4999), await later(1)]).deep.equal(['10.0.0.2', 'ESERVFAIL'])
    expect([await later(3999, '10.0.0.3'), await later(1)]).deep.equal(['ESERVFAIL', '10.0.0.3'])
    expect([names.counters.get('dnsFailed'), names.counters.get('dnsStale')]).deep.equal([2, 1])
  })

  it('queries once a second for a name that has disappeared before its TTL, as that of a restarting container does', async () => {
    const record = { addresses: ['10.0.0.1'], ttlSeconds: 600 }
    dns.names.set('a.test', record)
    await addresses('a.test')
    dns.names.delete('a.test')
    names.reresolve('a.test')
    for (let i = 0; i < 3; i++) {
      expect(await codeFor('a.test')).equal('ENOTFOUND')
      clock.advance(1000)
    }
    dns.names.set('a.test', record)
    expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
  })

  it('queries again after `expireAll`, and keeps the known address if the name server fails', async () => {
    for (const address of ['10.0.0.1', '10.0.0.2']) {
      dns.names.set('a.test', { addresses: [address], ttlSeconds: 600 })
      expect(await addresses('a.test')).deep.equal([address])
      names.expireAll()
    }
    dns.names.set('a.test', 'server failure')
    expect(await addresses('a.test')).deep.equal(['10.0.0.2'])
  })

  it('rejects an unknown name while the DNS server is unavailable, and queries it again each time', async () => {
    dns.names.set('a.test', 'server failure')
    expect(await codeFor('a.test')).equal('ESERVFAIL')
    dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
    expect(await addresses('a.test')).deep.equal(['10.0.0.1'])
  })

  for (const [failure, code] of [
    ['server failure', 'ESERVFAIL'],
    ['refused', 'EREFUSED'],
  ] as const)
    it(`queries the next name server only after an error of the first (${failure})`, async () => {
      await using releases = new AsyncDisposableStack()
      const second = releases.adopt(await new DnsServer().start(), (server) => server.stop())
      names = namesOn(clock, 5000, { servers: [dns.address, second.address] })
      for (const name of ['web.test', 'gone.test', 'broken.test']) dns.names.set(name, failure)
      for (const name of ['web.test', 'other.test'])
        second.names.set(name, { addresses: ['10.0.0.2'], ttlSeconds: 60, services: [record] })
      second.names.set('broken.test', failure)
      expect(await addresses('web.test')).to.deep.equal(['10.0.0.2'])
      expect(await names.resolveServices('web.test')).to.have.nested.property('0.port', 8001)
      const codes = await Promise.all(['gone.test', 'other.test', 'broken.test'].map(codeFor))
      expect(codes).to.deep.equal(['ENOTFOUND', 'ENOTFOUND', code])
    })

  it('drops known addresses when the DNS server reports that the name does not exist', async () => {
    dns.names.set('a.test', { addresses: ['10.0.0.1'], ttlSeconds: 1 })
    await addresses('a.test')
    dns.names.delete('a.test')
    clock.advance(1001)
    expect(await codeFor('a.test')).equal('ENOTFOUND')
  })

  it('completes short names by resolv.conf, also after it has changed', async () => {
    dns.names.set('svc.ns.test', { addresses: ['10.0.0.1'], ttlSeconds: 1 })
    dns.names.set('svc.other.test', { addresses: ['10.0.0.2'], ttlSeconds: 1 })
    await writeFile(join(dir, 'resolv.conf'), 'search none.test ns.test')
    expect(await addresses('svc')).deep.equal(['10.0.0.1'])
    expect(questions()).deep.equal(['A svc.none.test', 'A svc.ns.test'])
    await writeFile(join(dir, 'resolv.conf'), 'search other.test')
    clock.advance(5001)
    expect(await addresses('svc')).deep.equal(['10.0.0.2'])
  })

  for (const failure of ['server failure', 'refused', 'silence'] as const) {
    it(`finds a name behind a search domain whose server fails (${failure})`, async () => {
      names = namesOn(clock, 100)
      dns.names.set('api.example.test.corp.test', failure)
      dns.names.set('api.example.test', { addresses: ['10.0.0.1'], ttlSeconds: 60 })
      await writeFile(join(dir, 'resolv.conf'), 'search ns.test corp.test\noptions ndots:5')
      expect(await addresses('api.example.test')).deep.equal(['10.0.0.1'])
      // The name may exist in the unreachable domain, so it does not count as nonexistent.
      dns.names.set('other.test.corp.test', failure)
      expect(await codeFor('other.test')).not.equal('ENOTFOUND')
    })
  }

  describe('host resolver of the proxy', () => {
    let gateway: TestGateway
    let servers: http.Server[]

    beforeEach(async () => {
      servers = []
      gateway = await new TestGateway({
        outbound: { resolver: namesOn(fairClock, 100), timeouts: { connectMs: 5000 } },
      }).start()
    })
    afterEach(async () => {
      await gateway.stop()
      for (const server of servers) server.close()
    })

    /**
     * An upstream on one address of this machine that responds with that address, and closes each connection.
     */
    async function serve(address: string, port = 0): Promise<number> {
      const server = http.createServer((_request, response) => {
        response.writeHead(200, { Connection: 'close' }).end(address)
      })
      servers.push(server)
      await new Promise<void>((resolve) => server.listen(port, address, resolve))
      return (server.address() as AddressInfo).port
    }

    const answer = async () => {
      const { status, body } = await ask(gateway.port, '/')
      return status === 200 ? body : status
    }

    const reason = () => (gateway.lines[0]?.fields.error as Error | undefined)?.message

    it('sends requests to the new address when the DNS response changes', async function () {
      const port = await serve('127.0.0.1')
      if (!(await hasAddress('127.0.0.2'))) this.skip()
      await serve('127.0.0.2', port)
      route.forward(gateway, { host: 'test', url: `http://up.test:${port}` })
      dns.names.set('up.test', { addresses: ['127.0.0.1'], ttlSeconds: 0 })
      expect(await answer()).equal('127.0.0.1')
      dns.names.set('up.test', { addresses: ['127.0.0.2'], ttlSeconds: 0 })
      expect(await answer()).equal('127.0.0.2')
      dns.names.delete('up.test')
      expect(await answer()).equal(503)
      expect(reason()).equal('the upstream failed: up.test has no address')
    })

    it('tries all addresses in turn, and balances requests between reachable ones', async function () {
      const port = await serve('127.0.0.1')
      if (!(await hasAddress('127.0.0.2'))) this.skip()
      await serve('127.0.0.2', port)
      route.forward(gateway, { host: 'test', url: `http://up.test:${port}` })
      dns.names.set('up.test', { addresses: ['127.0.0.3', '127.0.0.1', '127.0.0.2'], ttlSeconds: 60 })
      const answers: unknown[] = []
      for (let i = 0; i < 6; i++) answers.push(await answer())
      expect(answers.filter((one) => one === '127.0.0.1')).length(3)
      expect(answers.filter((one) => one === '127.0.0.2')).length(3)
    })

    it('responds with 503 and a reason if the DNS server never responds @slow', async () => {
      route.forward(gateway, { host: 'test', url: 'http://up.test' })
      dns.names.set('up.test', 'silence')
      expect(await answer()).equal(503)
      expect(reason()).match(/ETIMEOUT up\.test/)
    })
  })
})

/** Linux has all of 127.0.0.0/8. Other systems have only their configured addresses. */
async function hasAddress(host: string): Promise<boolean> {
  const isOwn = await canBind({ host, port: await freePort() })
  if (!isOwn) console.warn(`      ${host} is no address of this machine: not tried`)
  return isOwn
}
