// Retries after a status, with the retry budget and passive health checks, on real sockets.
import { createServer, type Server } from 'node:http'
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Balancing } from '../../../../src/proxy/balancing/balancing.ts'
import { HealthMonitor } from '../../../../src/proxy/balancing/health-monitor.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { RetryBudget, retryBudgetBuffer } from '../../../../src/proxy/outbound/retry-budget.ts'
import { retryRules } from '../../../../src/proxy/outbound/retry-rules.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { addTo, passiveChecks, targetRows, upstreamRow } from '../../../support/proxy/balanced.ts'
import { collect, TestGateway } from '../../../support/proxy/gateway.ts'
import { ask, connect } from '../../../support/proxy/raw-http.ts'
import { nextEvent, until } from '../../../support/wait.ts'

/** A status, or a function that returns one for a path. */
type Behavior = number | ((path: string) => number | Promise<number>)

describe('retries after a status', function () {
  this.timeout(120_000)
  let gateway: TestGateway
  let monitor: HealthMonitor
  let dns: DnsServer
  let servers: Server[]
  let attempts: number[]
  let port: number
  /** Each server's response body. */
  let body: string

  beforeEach(async () => {
    const clock = fairClock
    ;[servers, attempts, body, port] = [[], [], '', await freePort()]
    dns = await new DnsServer().start()
    const resolver = new HostResolver({ clock, servers: [dns.address] })
    monitor = new HealthMonitor({ resolver, workers: 1, clock, logger: collect([]), tlsFor: () => ({}) })
    const outbound = {
      resolver,
      balancing: new Balancing({ end: monitor.connect(1), worker: 1, random: systemRandom, clock }),
      retryRules: retryRules(['error', 'timeout', 'http_404', 'http_429', 'http_503']),
      // The budget's clock is frozen, so the counts do not depend on the machine's speed.
      retryBudget: new RetryBudget(retryBudgetBuffer(), new ManualClock()),
    }
    gateway = await new TestGateway({ outbound }).start()
  })

  afterEach(async () => {
    await gateway.stop()
    monitor.stop()
    for (const server of servers) server.close().closeAllConnections()
    await dns.stop()
  })

  /** Starts the servers behind a service with five retries, and returns their addresses. */
  async function serve(host: string, behaviors: readonly Behavior[]): Promise<string[]> {
    const service = gateway.add('services', { host, port, retries: 5 })
    gateway.add('routes', { hosts: ['test'], service: service.id as string })
    attempts = behaviors.map(() => 0)
    const starts = behaviors.map(async (behavior, i) => {
      const address = `127.0.0.${i + 1}`
      const server = createServer(async ({ url = '' }, response) => {
        addTo(attempts, i)
        response.writeHead(typeof behavior === 'number' ? behavior : await behavior(url)).end(body)
      })
      servers.push(server)
      await nextEvent(server.listen(port, address), 'listening')
      return address
    })
    return Promise.all(starts)
  }

  async function serveTargets(behaviors: readonly Behavior[], row: Row = {}, standby = -1): Promise<void> {
    const addresses = await serve('up', behaviors)
    const rows = targetRows(Object.fromEntries(addresses.map((address) => [`${address}:${port}`, 100])))
    const targets = rows.map((target, i) => ({ ...target, failover: i === standby }))
    monitor.update([{ upstream: upstreamRow('up', row), targets, certificate: null }], [])
  }

  async function serveName(behaviors: readonly Behavior[]): Promise<void> {
    dns.names.set('orders.test', { addresses: await serve('orders.test', behaviors), ttlSeconds: 60 })
  }

  /** Requests `/0`, `/1` and so on, and counts the responses by status. */
  async function get(requests: number, clients = 1): Promise<Record<number, number>> {
    const statuses: Record<number, number> = {}
    let sent = 0
    const client = async () => {
      while (sent < requests) {
        const { status, body: received } = await ask(gateway.port, `/${sent++}`, {
          headers: ['Host', 'test'],
        })
        if (body) expect(received === body, 'the body is whole').equal(true)
        statuses[status] = (statuses[status] ?? 0) + 1
      }
    }
    await Promise.all(Array.from({ length: clients }, client))
    return statuses
  }

  const totalAttempts = () => attempts.reduce((sum, count) => sum + count)

  for (const clients of [1, 50])
    describe(`with ${clients} concurrent clients @slow`, () => {
      it('fails no GET if two of three targets return 503', async () => {
        await serveTargets([503, 503, 200])
        expect(await get(1000, clients)).deep.equal({ 200: 1000 })
      })

      it('fails no GET if only a standby is healthy', async () => {
        await serveTargets([503, 503, 200], {}, 2)
        expect(await get(1000, clients)).deep.equal({ 200: 1000 })
        expect(attempts).deep.equal([1000, 1000, 1000])
      })

      it('makes at most 20% more attempts than requests if all targets fail', async () => {
        await serveTargets([503, 503, 503])
        expect(await get(1000, clients)).deep.equal({ 503: 1000 })
        expect(totalAttempts()).within(1150, 1200)
      })
    })

  for (const bytes of [10, 300_000])
    it(`passes on a response of ${bytes} bytes that has waited in vain for a retry`, async () => {
      body = 'abcdefg'.repeat(bytes).slice(0, bytes)
      // No retry ends before each request has had its first response.
      const seen = new Set<string>()
      const behavior = async (path: string) => {
        if (seen.has(path)) await until(() => seen.size === 20)
        seen.add(path)
        return 503
      }
      await serveTargets([behavior, behavior, behavior])
      expect([await get(20, 20), totalAttempts()]).deep.equal([{ 503: 20 }, 30])
    })

  it('releases a waiting response once its client has disconnected', async () => {
    const closed = Promise.withResolvers<void>()
    let open = 0
    // The retries never end, so the requests beyond the budget keep waiting.
    const seen = new Set<string>()
    const behavior = (path: string) => (seen.size < seen.add(path).size ? 503 : new Promise<number>(() => {}))
    await serveTargets([behavior, behavior, behavior])
    for (const server of servers)
      server.on('connection', (socket) => {
        open++
        socket.once('close', () => --open === 0 && closed.resolve())
      })
    const clients = await Promise.all(Array.from({ length: 20 }, () => connect(gateway.port)))
    for (const [i, client] of clients.entries()) client.write(`GET /${i} HTTP/1.1\r\nHost: test\r\n\r\n`)
    await until(() => totalAttempts() === 25)
    for (const client of clients) client.resetAndDestroy()
    await closed.promise
    expect(totalAttempts()).equal(25)
  })

  it('does not return to an address after its 429 if the other one refuses connections', async () => {
    const addresses = await serve('orders.test', [429])
    dns.names.set('orders.test', { addresses: [...addresses, '127.0.0.2'], ttlSeconds: 60 })
    expect([await get(1), attempts]).deep.equal([{ 502: 1 }, [1]])
  })

  it('finds files that are each on one of three targets @slow', async () => {
    await serveTargets([0, 1, 2].map((i) => (path) => (Number(path.slice(1)) % 3 === i ? 200 : 404)))
    expect(await get(150, 50)).deep.equal({ 200: 150 })
  })

  it('fails no GET if two of three addresses of a name return 503 @slow', async () => {
    await serveName([503, 503, 200])
    expect(await get(150, 50)).deep.equal({ 200: 150 })
  })

  it('refunds successful retries at a single address that hides several servers @slow', async () => {
    await serve('127.0.0.1', [() => (totalAttempts() % 3 === 0 ? 503 : 200)])
    expect(await get(100)).deep.equal({ 200: 100 })
  })

  for (const [kind, start] of [
    ['target', serveTargets],
    ['address of a name', serveName],
  ] as const)
    for (const statuses of [
      [429, 429, 429],
      [429, 503],
    ])
      it(`tries each ${kind} once if they return ${statuses.join(', ')}`, async () => {
        await start(statuses)
        await get(1)
        expect(attempts).deep.equal(statuses.map(() => 1))
      })

  for (const [kind, start] of [
    ['target', serveTargets],
    ['address of a name', serveName],
    ['IP address', (behaviors: readonly Behavior[]) => serve('127.0.0.1', behaviors)],
  ] as const)
    it(`retries a 429 at the only ${kind}`, async () => {
      await start([() => (totalAttempts() < 3 ? 429 : 200)])
      expect([await get(1), attempts]).deep.equal([{ 200: 1 }, [3]])
    })

  for (const count of [1, 3])
    it(`counts a request as one passive failure at each of ${count} targets`, async () => {
      const healthchecks = { passive: passiveChecks(2) }
      await serveTargets(Array(count).fill(503), { healthchecks })
      await get(1)
      expect(totalAttempts()).equal(6)
      // The second request makes each target unhealthy, so the third reaches none.
      await get(2)
      expect(totalAttempts()).equal(6 + count)
    })
})
