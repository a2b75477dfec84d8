// Requests to upstreams with several targets, on real sockets: the main thread's monitor and a worker's
// balancers in one process.
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import {
  constants,
  createServer as createHttp2Server,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import https from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Deadline, deadlineBuffer } from '../../../../src/base/threads/deadline.ts'
import type { TargetRow } from '../../../../src/model/entity-rows.ts'
import type { Balancer } from '../../../../src/proxy/balancing/balancer.ts'
import { Balancing } from '../../../../src/proxy/balancing/balancing.ts'
import { HealthMonitor } from '../../../../src/proxy/balancing/health-monitor.ts'
import type { TargetAddress } from '../../../../src/proxy/balancing/target-address.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { requestToExplain } from '../../../../src/reports/request-explanation.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { deafServer } from '../../../support/network/deaf-server.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freeAddress, freePort } from '../../../support/network/free-port.ts'
import { addTo, passiveChecks, targetRows, upstreamRow } from '../../../support/proxy/balanced.ts'
import { collect, TestGateway } from '../../../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { ask, begin, type RawRequest } from '../../../support/proxy/raw-http.ts'
import { nextEvent, retryUntil, until } from '../../../support/wait.ts'

/** A server that responds with its own name. */
class Target {
  readonly requests: { readonly method: string; readonly host: string; readonly body: string }[] = []
  readonly probes: IncomingMessage[] = []
  status = 200
  port = 0
  respond = (response: ServerResponse) => void response.end(`${this.port}`)
  readonly #server: Server = createServer(async (request, response) => {
    response.statusCode = this.status
    if (request.headers.via === undefined) {
      this.probes.push(request)
      response.end()
      return
    }
    let body = ''
    for await (const chunk of request) body += chunk
    this.requests.push({ method: request.method ?? '', host: request.headers.host ?? '', body })
    this.respond(response)
  })

  async start(port?: number, host = '127.0.0.1'): Promise<this> {
    await nextEvent(this.#server.listen(port ?? (await freePort()), host), 'listening')
    this.port = (this.#server.address() as AddressInfo).port
    return this
  }

  get isStopped(): boolean {
    return !this.#server.listening
  }

  async stop(): Promise<void> {
    if (this.isStopped) return
    this.#server.closeAllConnections()
    this.#server.close()
    await nextEvent(this.#server, 'close')
  }
}

describe('balancing', () => {
  let gateway: TestGateway
  let monitor: HealthMonitor
  let balancing: Balancing
  let resolver: HostResolver
  let dns: DnsServer
  let targets: Target[]
  let freshness: Deadline
  let memory: ScriptedMemory
  const lines: { sentence: string; fields: LogFields }[] = []

  beforeEach(async () => {
    lines.length = 0
    dns = await new DnsServer().start()
    resolver = new HostResolver({ clock: fairClock, servers: [dns.address] })
    monitor = new HealthMonitor({
      resolver,
      workers: 1,
      clock: fairClock,
      logger: collect(lines),
      tlsFor: () => ({}),
    })
    balancing = new Balancing({
      end: monitor.connect(1),
      worker: 1,
      random: systemRandom,
      clock: fairClock,
    })
    const tlsContext = new UpstreamTlsContext({ authorities: certificate, verify: true })
    freshness = new Deadline(deadlineBuffer(), fairClock)
    freshness.set({ monotonic: Number.POSITIVE_INFINITY, wall: Number.POSITIVE_INFINITY })
    memory = new ScriptedMemory(new ManualClock())
    const outbound = { balancing, freshness, tlsContext, resolver, memory }
    gateway = await new TestGateway({ outbound }).start()
    const service = gateway.add('services', {
      host: 'up',
      retries: 2,
      connect_timeout: 500,
      read_timeout: 500,
    })
    gateway.add('routes', { hosts: ['test'], service: service.id as string })
    targets = await Promise.all([1, 2, 3].map(() => new Target().start()))
  })

  afterEach(async () => {
    await gateway.stop()
    monitor.stop()
    await Promise.all([dns, ...targets].map((server) => server.stop()))
  })

  /** @param weights  of the targets; a missing one is removed */
  function configure(
    weights: readonly (number | undefined)[] = [100, 100, 100],
    row: Parameters<typeof upstreamRow>[1] = {},
  ) {
    const present = targets.flatMap((target, i) => {
      const weight = weights[i]
      return weight === undefined ? [] : [[`127.0.0.1:${target.port}`, weight] as const]
    })
    update(targetRows(Object.fromEntries(present)), row)
  }

  function update(rows: readonly TargetRow[], row: Parameters<typeof upstreamRow>[1] = {}): void {
    monitor.update([{ upstream: upstreamRow('up', row), targets: rows, certificate: null }], [])
  }

  /** Waits longer for DNS names than a write would. */
  async function settle(): Promise<void> {
    for (let wait = monitor.settle(); wait; wait = monitor.settle()) await wait
  }

  const send = (request: RawRequest = {}) => ask(gateway.port, '/', { headers: ['Host', 'test'], ...request })
  const post: RawRequest = { method: 'POST', body: 'order' }
  const healths = () => [...monitor.upstreams].flatMap((one) => one.targets.map(({ health }) => health))
  const counts = () => targets.map(({ requests }) => requests.length)

  it('shares requests by weight, and sends the target as Host', async () => {
    configure([100, 200, 0])
    for (let i = 0; i < 30; i++) expect((await send()).status).to.equal(200)
    expect(counts()).to.deep.equal([10, 20, 0])
    const [first] = targets as [Target]
    expect(first.requests[0]?.host).to.equal(`127.0.0.1:${first.port}`)
  })

  describe('with a standby', () => {
    const textOf = (i: number) => `127.0.0.1:${targets[i]?.port}`
    const standby = () => ({ ...targetRows({ [textOf(2)]: 100 })[0], failover: true }) as TargetRow
    const setUp = (row: Parameters<typeof update>[1] = {}, weight = 100) =>
      update([...targetRows({ [textOf(0)]: weight, [textOf(1)]: weight }), standby()], row)
    const mark = (i: number, isHealthy: boolean) =>
      monitor.find('id of up')?.setHealth(textOf(i), undefined, isHealthy)
    const use = () => monitor.find('id of up')?.addressReports.flatMap((report) => report.standby ?? [])
    /** Returns the indices of the targets that respond to some requests, and -1 for an error. */
    const servers = async (request?: RawRequest) => {
      const bodies = new Set<string>()
      for (let i = 0; i < 4; i++) bodies.add((await send(request)).body)
      return [
        ...new Set([...bodies].map((body) => targets.findIndex(({ port }) => body === `${port}`))),
      ].sort()
    }
    const makeTrialDue = async (i: number) => {
      const { state } = (balancing.find('up') as Balancer).addresses[i] as TargetAddress
      await until(() => state.isOnTrial)
      state.trials.start(fairClock.monotonic() - 60_000)
    }
    const hashing = { algorithm: 'consistent-hashing', hash_on: 'ip' }

    for (const row of [{}, { algorithm: 'least-connections' }, { algorithm: 'latency' }, hashing]) {
      const algorithm = row.algorithm ?? 'round-robin'

      it(`uses the standby only while no primary is healthy, with ${algorithm}`, async () => {
        setUp(row)
        mark(0, false)
        expect([await servers(), use()]).to.deep.equal([[1], ['waiting']])
        mark(1, false)
        expect([await servers(), use()]).to.deep.equal([[2], ['serving']])
        mark(0, true)
        expect(await servers()).to.deep.equal([0])
      })

      it(`retries at the standby after all primaries, without health checks, with ${algorithm}`, async () => {
        setUp(row)
        await targets[0]?.stop()
        expect(await servers(post)).to.deep.equal([1])
        await targets[1]?.stop()
        expect(await servers()).to.deep.equal([2])
      })

      it(`restores a primary through a trial request, and hides a failed trial from the client, with ${algorithm}`, async () => {
        setUp({ ...row, healthchecks: { passive: passiveChecks(1) } })
        const [first] = targets as [Target]
        mark(1, false)
        first.status = 503
        await send()
        await makeTrialDue(0)
        expect([await servers(), first.requests.length]).to.deep.equal([[2], 2])
        first.status = 200
        await makeTrialDue(0)
        expect(await servers()).to.deep.equal([0])
      })
    }

    it('keeps the retries at a primary that accepts them, until that primary is unhealthy', async () => {
      const [first, second] = targets as [Target, Target]
      first.respond = (response) => void response.destroy()
      await second.stop()
      setUp()
      expect(await servers()).to.deep.equal([-1])
      setUp({ healthchecks: { passive: passiveChecks(1) } })
      expect(await servers()).to.deep.equal([2])
    })

    it('sends the standby the retry of a request during which the primary has stopped', async () => {
      const [first] = targets as [Target]
      update([...targetRows({ [textOf(0)]: 100 }), standby()])
      first.respond = () => void first.stop()
      expect(await servers()).to.deep.equal([2])
    })

    it('sends the standby a trial request only while the primaries are unhealthy', async () => {
      const row = { healthchecks: { passive: passiveChecks(1) } }
      const third = targets[2] as Target
      setUp(row, 0)
      third.status = 503
      await send()
      third.status = 200
      setUp(row)
      await makeTrialDue(2)
      expect(await servers()).to.deep.equal([0, 1])
      setUp(row, 0)
      expect(await servers()).to.deep.equal([2])
    })

    it('applies the threshold to the primaries and to the standbys separately', async () => {
      setUp({ healthchecks: { threshold: 70 } })
      const state = async () => [await servers(), monitor.find('id of up')?.isServing]
      mark(2, false)
      expect(await state()).to.deep.equal([[0, 1], true])
      mark(0, false)
      expect(await state()).to.deep.equal([[-1], false])
      mark(2, true)
      expect(await state()).to.deep.equal([[2], true])
    })

    it("follows a change of the standby's role, and excludes a standby with weight 0", async () => {
      setUp()
      expect(await servers()).to.deep.equal([0, 1])
      configure()
      expect(await servers()).to.deep.equal([0, 1, 2])
      update([{ ...standby(), weight: 0 }])
      expect(await servers()).to.deep.equal([-1])
    })

    it('moves no hashed client when the standby is added', () => {
      const owners = () =>
        Array.from({ length: 200 }, (_, i) => balancing.find('up')?.choose([], `${i}`)?.port)
      configure([100, 100], hashing)
      const before = owners()
      setUp(hashing)
      expect(owners()).to.deep.equal(before)
    })

    it('uses the standby only while DNS fails for a new primary @slow', async () => {
      dns.names.set('a.test', 'server failure')
      update([...targetRows({ [`a.test:${targets[0]?.port}`]: 100 }), standby()])
      await until(() => use()?.[0] === 'serving')
      expect(await servers()).to.deep.equal([2])
      dns.names.set('a.test', { addresses: ['127.0.0.1'], ttlSeconds: 60 })
      await until(() => use()?.[0] === 'waiting')
      expect(await servers()).to.deep.equal([0])
    })

    it('waits for the first DNS lookup of a primary, and uses the standby if that finds no address', async () => {
      update([...targetRows({ 'absent.test:80': 100 }), standby()])
      expect(balancing.find('up')?.choose([])).to.equal(undefined)
      await settle()
      expect(await servers()).to.deep.equal([2])
    })
  })

  it('hides a failed trial request from its client, and marks the target healthy after a successful one', async () => {
    configure([100, 100], { healthchecks: { passive: passiveChecks(1) } })
    const [first, second] = targets as [Target, Target]
    first.status = 503
    await retryUntil(send, () => first.requests.length > 0)
    const { state } = (balancing.find('up') as Balancer).addresses[0] as TargetAddress
    await until(() => state.isOnTrial)
    const makeDue = () => state.trials.start(fairClock.monotonic() - 60_000)

    makeDue()
    expect(await send({ method: 'PUT', body: 'order' })).to.include({ status: 200, body: `${second.port}` })
    for (const { requests } of [first, second]) expect(requests.at(-1)?.body).to.equal('order')
    expect(healths()).to.deep.equal(['UNHEALTHY', 'HEALTHY'])

    first.status = 200
    makeDue()
    expect((await send()).body).to.equal(`${first.port}`)
    expect(healths()).to.deep.equal(['HEALTHY', 'HEALTHY'])
  })

  it('keeps a target unhealthy if its trial request is aborted, and restores it for a stream that stays open @slow', async () => {
    configure([100], { healthchecks: { passive: passiveChecks(1) } })
    const service = gateway.add('services', { host: 'up' })
    gateway.add('routes', { hosts: ['patient'], service: service.id as string })
    const [first] = targets as [Target]
    first.status = 503
    await send()
    const { state } = (balancing.find('up') as Balancer).addresses[0] as TargetAddress
    await until(() => state.isOnTrial)
    first.status = 200
    const sendTrial = () => {
      state.trials.start(fairClock.monotonic() - 60_000)
      const client = connect(gateway.port, '127.0.0.1').on('error', () => {})
      client.write('GET / HTTP/1.1\r\nHost: patient\r\n\r\n')
      return client.resume()
    }
    first.respond = ({ socket }) => void socket?.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nx')
    const broken = sendTrial()
    await until(() => broken.destroyed)
    expect(healths()).to.deep.equal(['UNHEALTHY'])

    first.respond = (response) => void response.write('x')
    const stream = sendTrial()
    await until(() => state.isAvailable).finally(() => stream.destroy())
  })

  for (const [end, isDoubted, health] of [
    [5, false, 'HEALTHY'],
    [12, false, 'HEALTHY'],
    [13, true, 'HEALTHY'],
    ['a cancel', true, 'UNHEALTHY'],
  ] as const)
    it(`${isDoubted ? 'doubts' : 'trusts'} a target whose gRPC calls end with ${end}, and finds it ${health}`, async () => {
      addGrpcRoute()
      const server = createHttp2Server().on('stream', (stream: ServerHttp2Stream) => {
        if (end === 'a cancel') stream.close(constants.NGHTTP2_CANCEL)
        else stream.respond({ 'content-type': 'application/grpc', 'grpc-status': end }, { endStream: true })
      })
      await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
      update(targetRows({ [`127.0.0.1:${(server.address() as AddressInfo).port}`]: 100 }), {
        healthchecks: { passive: passiveChecks(3) },
      })
      const client = new GrpcClient(gateway.tlsPort)
      try {
        for (let i = 0; i < 3; i++) await client.one('one', 'x')
        expect(balancing.find('up')?.addresses[0]?.state.isFailingOften).to.equal(isDoubted)
        expect(healths()).to.deep.equal([health])
      } finally {
        client.close()
        server.close()
      }
    })

  it('marks a target healthy when it upgrades the connection of a trial request', async () => {
    configure([100], { healthchecks: { passive: passiveChecks(1) } })
    const [first] = targets as [Target]
    first.status = 503
    await send()
    const { state } = (balancing.find('up') as Balancer).addresses[0] as TargetAddress
    await until(() => state.isOnTrial)
    state.trials.start(fairClock.monotonic() - 60_000)
    const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
    first.respond = ({ socket }) => void socket?.end(`HTTP/1.1 101 Switching Protocols\r\n${upgrade}`)

    const client = connect(gateway.port, '127.0.0.1')
    client.write(`GET / HTTP/1.1\r\nHost: test\r\n${upgrade}`)
    const [head] = await nextEvent(client, 'data')
    client.destroy()
    expect(String(head)).to.include(' 101 ')
    expect(healths()).to.deep.equal(['HEALTHY'])
  })

  it("sends nothing to targets that may have been removed without this node's knowledge", async () => {
    configure([100, 100, 100], { healthchecks: { passive: passiveChecks(1) } })
    expect((await send()).status).to.equal(200)
    freshness.clear()
    expect((await send()).status).to.equal(503)
    expect((await send(post)).status).to.equal(503)
    expect(counts().reduce((sum, count) => sum + count)).to.equal(1)
    expect(healths()).to.deep.equal(['HEALTHY', 'HEALTHY', 'HEALTHY'])
  })

  it('resolves hosts that are not upstream names through DNS, and reports when no target is left', async () => {
    const answer = await send()
    expect([answer.status, answer.body]).to.deep.equal([503, answer.body])
    expect(answer.body).to.contain('name resolution failed')
    configure([0])
    expect((await send()).body).to.contain('failure to get a peer from the ring-balancer')
    monitor.update([], ['id of up'])
    expect((await send()).body).to.contain('name resolution failed')
  })

  it('retries requests of any method at another target if one refuses the connection, and marks that target unhealthy', async () => {
    configure([100, 100], { healthchecks: { passive: passiveChecks(2) } })
    await targets[0]?.stop()
    for (let i = 0; i < 10; i++) expect((await send(post)).status).to.equal(200)
    expect(targets[1]?.requests.map(({ body }) => body)).to.deep.equal(Array(10).fill('order'))
    expect(healths()).to.deep.equal(['UNHEALTHY', 'HEALTHY'])
    await until(() => lines.some(({ sentence }) => sentence === 'a target is unhealthy'))
    expect(lines[0]?.fields.reason).to.equal(`connect ECONNREFUSED 127.0.0.1:${targets[0]?.port}`)
    const logged = gateway.lines.map(({ sentence, fields }) => `${sentence}: ${fields.upstream}`)
    expect(logged).to.deep.equal([`an upstream fails: http://127.0.0.1:${targets[0]?.port}`])
  })

  it('retries only requests that are safe to repeat after they were sent', async () => {
    configure([100, 100])
    ;(targets[0] as Target).respond = (response) => void response.destroy()
    for (let i = 0; i < 6; i++) expect((await send()).status).to.equal(200)
    const statuses = await Promise.all([1, 2, 3, 4].map(async () => (await send(post)).status))
    expect(statuses.sort()).to.deep.equal([200, 200, 502, 502])
  })

  it('marks a target unhealthy based on its response statuses', async () => {
    configure([100, 100], { healthchecks: { passive: passiveChecks(3) } })
    ;(targets[0] as Target).status = 503
    for (let i = 0; i < 20; i++) await send()
    expect(counts()).to.deep.equal([3, 17, 0])
  })

  it('sends a removed target no new requests, and waits for its open requests', async () => {
    configure()
    const responses: ServerResponse[] = []
    for (const target of targets) target.respond = (response) => void responses.push(response)
    const open = [send(), send(), send()]
    await until(() => responses.length === 3)
    configure([undefined, 100, 100])
    let isSettled = false
    const settled = monitor.settle()?.then(() => {
      isSettled = true
    })
    expect(settled).to.not.equal(undefined)
    await fairClock.sleep(5)
    expect(isSettled).to.equal(false)
    for (const response of responses) response.end()
    await settled
    expect((await Promise.all(open)).map(({ status }) => status)).to.deep.equal([200, 200, 200])
    expect(monitor.settle()).to.equal(undefined)
    for (const target of targets) target.respond = (response) => void response.end()
    await Promise.all(Array.from({ length: 10 }, () => send()))
    expect(counts()[0]).to.equal(1)
  })

  it('chooses another target if the chosen one is removed before the request is sent to it', async () => {
    configure([100])
    // The upload has no length, so it is read for a while after the choice of a target.
    const service = gateway.add('services', { host: 'up' }).id as string
    gateway.add('routes', { hosts: ['test'], paths: ['/'], service, request_buffering: false })
    const upload = begin(gateway.port, '/', {
      method: 'POST',
      headers: ['Host', 'test'],
      body: ['half'],
      isOpen: true,
    })
    await until(() => monitor.find('id of up')?.findAddress(1)?.shared.open === 1)
    configure([undefined, 100])
    upload.body.end('half')
    const { status } = await upload.answer
    expect([status, counts(), targets[1]?.requests[0]?.body]).to.deep.equal([200, [0, 1, 0], 'halfhalf'])
  })

  it('sends a large upload to the new target if the chosen one is replaced while the upload is read', async () => {
    configure([100])
    const half = 'x'.repeat(100_000)
    const upload = begin(gateway.port, '/', {
      ...post,
      headers: ['Host', 'test'],
      body: [half],
      isOpen: true,
    })
    await until(() => new ProxyCounters(gateway.counters).get('heldBodyBytes') > 0)
    expect(monitor.find('id of up')?.findAddress(1)?.shared.open).to.equal(0)
    configure([undefined, 100])
    upload.body.end(half)
    const { status } = await upload.answer
    expect([status, counts(), targets[1]?.requests[0]?.body.length]).to.deep.equal([200, [0, 1, 0], 200_000])
  })

  it('finds the new targets if all targets are replaced while one is being chosen', async () => {
    const find = balancing.find.bind(balancing)
    // The main thread runs concurrently with the worker, so it can act after any lookup of the upstream.
    for (const looks of [1, 2]) {
      configure([100])
      let left = looks
      balancing.find = (host) => {
        const balancer = find(host)
        if (--left === 0) configure(looks === 1 ? [undefined, 100] : [undefined, undefined, 100])
        return balancer
      }
      expect((await send(post)).body).to.equal(`${targets[looks]?.port}`)
    }
  })

  it('holds requests until the names of new targets are resolved', async () => {
    const answered = Promise.withResolvers<void>()
    dns.names.set('a.test', { addresses: ['127.0.0.1'], ttlSeconds: 0 })
    dns.late = { type: 1, until: answered.promise }
    update(targetRows({ [`a.test:${targets[0]?.port}`]: 1 }))
    const balancer = balancing.find('up') as Balancer
    const nextChange = balancer.nextChange.bind(balancer)
    balancer.nextChange = () => {
      answered.resolve()
      return nextChange()
    }
    expect((await send(post)).status).to.equal(200)
    expect(targets[0]?.requests[0]?.body).to.equal('order')
  })

  it('waits for the names of targets no longer than the connect time-out', async () => {
    dns.names.set('a.test', 'silence')
    update(targetRows({ [`a.test:${targets[0]?.port}`]: 1 }))
    expect((await send()).body).to.contain('failure to get a peer from the ring-balancer')
    expect(balancing.find('up')?.isResolving).to.equal(true)
  })

  it('keeps the health status of existing targets when others are added', async () => {
    const checks = { healthchecks: { passive: passiveChecks(1) } }
    configure([100, 100], checks)
    await targets[0]?.stop()
    for (let i = 0; i < 4; i++) await send()
    configure([100, 100, 100], checks)
    expect(healths()).to.deep.equal(['UNHEALTHY', 'HEALTHY', 'HEALTHY'])
    for (let i = 0; i < 8; i++) await send()
    expect(counts()[2]).to.equal(4)
  })

  it('does not count a timeout against a target while memory is exhausted', async () => {
    const [first] = targets as [Target]
    configure([100], { healthchecks: { passive: passiveChecks(1) } })
    first.respond = () => {}
    memory.enter('critical')
    expect((await send(post)).status).to.equal(504)
    expect(healths()).to.deep.equal(['HEALTHY'])
    memory.enter('none')
    expect((await send(post)).status).to.equal(504)
    await until(() => healths()[0] === 'UNHEALTHY')
  })

  it('marks a target unhealthy when its probes fail, and healthy when it responds', async () => {
    const healthy = { interval: 0.02, successes: 2, http_statuses: [200] }
    const unhealthy = { interval: 0.02, http_failures: 2, tcp_failures: 2, timeouts: 2, http_statuses: [503] }
    const headers = { 'X-Probe': ['yes'] }
    configure([100, 100], { healthchecks: { active: { http_path: '/up', headers, healthy, unhealthy } } })
    const [first] = targets as [Target]
    first.status = 503
    await until(() => healths()[0] === 'UNHEALTHY')
    expect(lines[0]?.fields).to.include({ by: 'probe', reason: 'status 503' })
    const probe = first.probes[0]
    expect([probe?.url, probe?.headers['x-probe'], probe?.headers.host]).to.deep.equal([
      '/up',
      'yes',
      '127.0.0.1',
    ])
    for (let i = 0; i < 4; i++) expect((await send()).body).to.equal(`${targets[1]?.port}`)
    first.status = 200
    await until(() => healths()[0] === 'HEALTHY')
    expect(lines.map(({ sentence }) => sentence)).to.deep.equal([
      'a target is unhealthy',
      'a target is healthy again',
    ])
    const { port } = first
    await first.stop()
    await until(() => healths()[0] === 'UNHEALTHY')
    targets.push(await new Target().start(port))
    await until(() => healths()[0] === 'HEALTHY')
  })

  it("accepts a manual health override, until a request's result contradicts it", async () => {
    configure([100, 100], { healthchecks: { passive: passiveChecks(5, 1) } })
    const [upstream] = monitor.upstreams
    const first = `127.0.0.1:${targets[0]?.port}`
    expect(upstream?.setHealth('no.such:80', undefined, false)).to.equal(false)
    expect(upstream?.setHealth(first, undefined, false)).to.equal(true)
    for (let i = 0; i < 4; i++) await send()
    expect(counts()).to.deep.equal([0, 4, 0])
    upstream?.setHealth(first, first, true)
    for (let i = 0; i < 4; i++) await send()
    expect(counts()).to.deep.equal([2, 6, 0])
  })

  it('applies a health override for a host name to its addresses with the same port', async () => {
    const services = targets.map(({ port }) => ({ name: 'a.test', port, priority: 1, weight: 1 }))
    dns.names.set('a.test', { addresses: ['127.0.0.1'], ttlSeconds: 60 })
    dns.names.set('srv.test', { addresses: [], ttlSeconds: 60, services })
    update(targetRows({ 'srv.test:80': 100 }))
    await settle()
    const upstream = monitor.find('id of up')
    upstream?.setHealth('srv.test:80', `srv.test:${targets[0]?.port}`, false)
    upstream?.setHealth('srv.test:80', `127.0.0.2:${targets[1]?.port}`, false)
    expect(upstream?.marked).to.deep.equal([['srv.test:80', `127.0.0.1:${targets[0]?.port}`]])
  })

  it('follows names in DNS, with ports of SRV records', async () => {
    const [first, second] = targets as [Target, Target]
    const service = { name: 'a.test', priority: 1, weight: 1, port: second.port }
    const services = [service, { ...service, priority: 2, port: 1 }]
    dns.names.set('a.test', { addresses: ['127.0.0.1'], ttlSeconds: 0 })
    dns.names.set('srv.test', { addresses: ['127.0.0.8'], ttlSeconds: 0, services })
    update(targetRows({ [`a.test:${first.port}`]: 1, 'srv.test:1': 50, 'none.test:1': 1 }))
    await settle()
    for (let i = 0; i < 2; i++) expect((await send()).status).to.equal(200)
    expect(targets.map(({ requests }) => requests[0]?.host)).to.deep.equal([
      `a.test:${first.port}`,
      `srv.test:${second.port}`,
      undefined,
    ])
    expect(healths()).to.deep.equal(['HEALTHCHECKS_OFF', 'HEALTHCHECKS_OFF', 'DNS_ERROR'])

    const addressesOfFirst = () => [...monitor.upstreams][0]?.targets[0]?.addresses.length
    dns.names.set('a.test', { addresses: ['127.0.0.1', '127.0.0.9'], ttlSeconds: 0 })
    await until(() => addressesOfFirst() === 2)
  })

  /**
   * Gives the upstream a target whose name has moved from a dead address to the first server, long before its
   * expiry.
   */
  async function moveTarget(row: Parameters<typeof upstreamRow>[1] = {}): Promise<void> {
    dns.names.set('a.test', { addresses: ['127.0.0.9'], ttlSeconds: 600 })
    update(targetRows({ [`a.test:${targets[0]?.port}`]: 1 }), row)
    await until(() => [...monitor.upstreams][0]?.targets[0]?.addresses.length === 1)
    dns.names.set('a.test', { addresses: ['127.0.0.1'], ttlSeconds: 600 })
  }

  it('retries at the new address of a target that has refused the connection', async () => {
    await moveTarget()
    expect((await send()).status).to.equal(200)
  })

  for (const protocol of ['http', 'grpc']) {
    it(`stops connecting over ${protocol} to a target that drops packets and is removed @slow`, async () => {
      const [deaf, grpc] = await Promise.all([deafServer(), new GrpcServer().start()])
      const service = gateway.add('services', { host: 'up', protocol, retries: 0, connect_timeout: 600_000 })
      const protocols = protocol === 'http' ? ['http'] : ['grpcs']
      gateway.add('routes', {
        protocols,
        hosts: ['test'],
        paths: ['/test.Echo'],
        strip_path: false,
        service: service.id as string,
      })
      update(targetRows({ [`127.0.0.1:${deaf.port}`]: 1 }))
      const client = new GrpcClient(gateway.tlsPort)
      try {
        const status =
          protocol === 'http'
            ? ask(gateway.port, '/test.Echo', { headers: ['Host', 'test'] }).then(({ status }) => status)
            : client.one('one', 'x').then(({ code }) => code)
        await until(() => balancing.find('up')?.addresses[0]?.state.open === 1)
        update(targetRows({ [`127.0.0.1:${protocol === 'http' ? targets[0]?.port : grpc.port}`]: 1 }))
        expect(await status).to.equal(protocol === 'http' ? 200 : 0)
      } finally {
        client.close()
        await Promise.all([deaf.stop(), grpc.stop()])
      }
    })
  }

  it('finds the new address of a target whose probes fail', async () => {
    await moveTarget({ healthchecks: { active: { healthy: { interval: 0.02 } } } })
    await until(() => targets[0]?.probes.length !== 0)
  })

  /** Gives `web.test` a record for each target, and no address unless one is given. */
  function addRecords(addresses: readonly string[] = []): void {
    const services = targets.map(({ port }) => ({ name: 'node.test', priority: 1, weight: 1, port }))
    dns.names.set('node.test', { addresses: ['127.0.0.1'], ttlSeconds: 60 })
    dns.names.set('web.test', { addresses, ttlSeconds: 60, services })
  }

  function addWebService(fields: Row = {}) {
    const service = gateway.add('services', { host: 'web.test', retries: 0, ...fields })
    gateway.add('routes', { hosts: ['web'], service: service.id as string })
    return (request: RawRequest = {}) => send({ ...request, headers: ['Host', 'web'] })
  }

  describe('with SRV priorities (RFC 2782)', () => {
    beforeEach(() => {
      addRecords()
      const records = targets.map(({ port }, i) => ({
        name: 'node.test',
        priority: 10 * (i + 1),
        weight: 1,
        port,
      }))
      const again = records.map((record) => ({ ...record, priority: 100 }))
      const withoutAddress = { name: 'gone.test', priority: 5, weight: 1, port: 1 }
      dns.names.set('web.test', {
        addresses: [],
        ttlSeconds: 60,
        services: [...again, ...records, withoutAddress],
      })
    })

    for (const kind of ['target', 'standby', 'service'])
      it(`reaches the lowest priority that accepts a connection, for a ${kind}`, async () => {
        update(targetRows({ 'web.test:80': 1 }).map((row) => ({ ...row, failover: kind === 'standby' })))
        const request = kind === 'service' ? addWebService({ retries: 2 }) : send
        for (const target of targets) {
          for (let i = 0; i < 3; i++) expect((await request()).body).to.equal(`${target.port}`)
          await target.stop()
        }
      })

    for (const isKnown of [true, false])
      it(`keeps the retries at a standby that accepts them, if the primary ${isKnown ? 'is out' : 'refuses'}`, async () => {
        const [first, second, third] = targets as [Target, Target, Target]
        update(targetRows({ 'web.test:80': 1 }))
        await settle()
        await first.stop()
        if (isKnown) monitor.find('id of up')?.setHealth('web.test:80', `127.0.0.1:${first.port}`, false)
        second.respond = (response) => void response.destroy()
        expect([(await send()).status, third.requests.length]).to.deep.equal([502, 0])
      })

    it('moves on to the next priority if a standby stops during the request', async () => {
      const [first, second, third] = targets as [Target, Target, Target]
      await first.stop()
      second.respond = () => void second.stop()
      expect((await addWebService({ retries: 5 })()).body).to.equal(`${third.port}`)
    })

    it('uses the lowest healthy priority, and returns to a lower one when that recovers', async () => {
      update(targetRows({ 'web.test:80': 1 }))
      await settle()
      const upstream = monitor.find('id of up')
      for (const [isHealthy, serving, uses] of [
        [false, 1, 'serving,waiting'],
        [true, 0, 'waiting,waiting'],
      ] as const) {
        upstream?.setHealth('web.test:80', `127.0.0.1:${targets[0]?.port}`, isHealthy)
        for (let i = 0; i < 3; i++) expect((await send()).body).to.equal(`${targets[serving]?.port}`)
        expect(upstream?.addressReports.flatMap(({ standby }) => standby ?? []).join()).to.equal(uses)
      }
    })
  })

  it('uses only the SRV records with the port of a target, if there are any', async () => {
    addRecords()
    update(targetRows({ [`web.test:${targets[1]?.port}`]: 1 }))
    for (let i = 0; i < 3; i++) await send()
    expect(counts()).to.deep.equal([0, 3, 0])
  })

  it("sends the SRV record's server name as Host as soon as the upstream has `use_srv_name`", async () => {
    addRecords()
    const [{ port, requests }] = targets as [Target]
    for (const use_srv_name of [false, true]) {
      update(targetRows({ [`web.test:${port}`]: 1 }), { use_srv_name })
      await send()
    }
    expect(requests.map(({ host }) => host)).to.deep.equal([`web.test:${port}`, `node.test:${port}`])
  })

  it('finds the host of a service by SRV records if it has no address', async () => {
    addRecords()
    const sendToWeb = addWebService()
    for (let i = 0; i < 3; i++) expect((await sendToWeb(post)).status).to.equal(200)
    const request = targets.flatMap(({ requests }) => requests)[0]
    expect(request?.body).to.equal('order')
    expect(targets.map(({ port }) => `web.test:${port}`)).to.include(request?.host)
  })

  /**
   * A test has no port 80 of its own, so the connection is refused before any connection. Returns the hosts
   * that have refused.
   */
  function refuseAllNames(): readonly string[] {
    const refused: string[] = []
    const refusal = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
    const resolve = resolver.resolve.bind(resolver)
    resolver.resolve = async (host) => {
      if (host !== 'web.test') return resolve(host)
      refused.push(host)
      throw refusal
    }
    return refused
  }

  it('finds a service without a port by SRV records after its address has refused a connection once', async () => {
    addRecords(['127.0.0.1'])
    const refused = refuseAllNames()
    expect((await addWebService({ retries: 5 })(post)).status).to.equal(200)
    // A slow machine can add one attempt to return to the address.
    expect(refused).to.have.length.within(1, 2)
  })

  it('gives a service without a port and without SRV records just its retries', async () => {
    dns.names.set('web.test', { addresses: ['127.0.0.1'], ttlSeconds: 60 })
    const refused = refuseAllNames()
    expect((await addWebService({ retries: 2 })(post)).status).to.equal(502)
    expect(refused).to.have.length(3)
  })

  it('queries no SRV record of a service with a port and an address, even if it fails', async () => {
    addRecords(['127.0.0.1'])
    const sendToWeb = addWebService({ port: targets[0]?.port as number })
    expect((await sendToWeb()).body).to.equal(`${targets[0]?.port}`)
    await targets[0]?.stop()
    expect((await sendToWeb()).status).to.equal(502)
    expect(dns.asked.filter((question) => question.startsWith('SRV'))).to.deep.equal([])
  })

  it('fails no request while a server moves to another address @slow', async () => {
    const [first, second] = targets as [Target, Target]
    dns.names.set('a.test', { addresses: ['127.0.0.1'], ttlSeconds: 0 })
    update(targetRows({ [`a.test:${first.port}`]: 1, [`127.0.0.1:${second.port}`]: 1 }))
    await settle()
    const sendBoth = async () => {
      for (const request of [{}, post]) expect((await send(request)).status).to.equal(200)
    }
    for (let i = 0; i < 4; i++) await sendBoth()
    expect(counts()).to.deep.equal([4, 4, 0])
    const moved = await new Target().start(first.port, '127.0.0.2')
    targets.push(moved)
    await first.stop()
    dns.names.set('a.test', { addresses: ['127.0.0.2'], ttlSeconds: 0 })
    await retryUntil(sendBoth, () => moved.requests.length >= 4)
  })

  it("verifies a target's certificate against its own name, or against the host that the upstream configures", async () => {
    const server = https.createServer({ cert: certificate, key: certificateKey }, (_, response) =>
      response.end(),
    )
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    const service = gateway.add('services', { protocol: 'https', host: 'up', retries: 0 })
    gateway.add('routes', { hosts: ['tls'], service: service.id as string })
    const statusFor = async (target: string, row = {}) => {
      update(targetRows({ [`${target}:${port}`]: 1 }), row)
      await settle()
      return (await send({ headers: ['Host', 'tls'] })).status
    }
    expect(await statusFor('localhost')).to.equal(200)
    expect(await statusFor('127.0.0.1')).to.equal(502)
    expect(await statusFor('127.0.0.1', { host_header: 'localhost' })).to.equal(200)
    expect(await statusFor('localhost', { host_header: 'other.test' })).to.equal(502)
    server.closeAllConnections()
    server.close()
  })

  it("does not count a client's disconnect against a target", async () => {
    configure([100], { healthchecks: { passive: passiveChecks(1) } })
    const [target] = targets as [Target]
    target.respond = () => undefined
    const request = begin(gateway.port, '/', { headers: ['Host', 'test'] })
    request.answer.catch(() => undefined)
    const memory = monitor.find('id of up')?.findAddress(1)?.shared
    await until(() => target.requests.length === 1)
    request.abandon()
    await until(() => memory?.open === 0)
    expect(healths()).to.deep.equal(['HEALTHY'])
  })

  for (const [source, prefix] of [
    ['path', '/'],
    ['query_arg', '/?x='],
    ['uri_capture', '/of/'],
  ] as const) {
    it(`sends requests with the same ${source} to the same target`, async () => {
      const service = gateway.add('services', { host: 'up' })
      gateway.add('routes', {
        hosts: ['hashed'],
        paths: ['~/of/(?<x>\\w+)', '/'],
        service: service.id as string,
      })
      configure([100, 100, 100], {
        hash_on: source,
        [`hash_on_${source}`]: 'x',
        algorithm: 'consistent-hashing',
      })
      // Enough for more than one target, whatever their ports.
      const requests = Array.from({ length: 30 }, (_, i) => `${prefix}${i}`)
      const targetsOf = () =>
        Promise.all(
          requests.map(async (path) => (await ask(gateway.port, path, { headers: ['Host', 'hashed'] })).body),
        )
      const first = await targetsOf()
      expect(new Set(first).size).to.be.above(1)
      expect(await targetsOf()).to.deep.equal(first)
    })
  }

  it('explains which target a request would get, and which ones are unhealthy', async () => {
    configure([100, 100])
    const [first, second] = targets.map(({ port }) => `127.0.0.1:${port}`) as [string, string]
    const explain = () =>
      gateway.gateway.explain({
        ...requestToExplain.parse({ url: 'http://test/' }),
        consumers: undefined,
        ports: { plain: 80, tls: 443 },
      })
    monitor.find('id of up')?.setHealth(first, undefined, false)
    const { outcome, target, url, targets: told } = await explain()
    expect([outcome, target, url]).to.deep.equal(['served', second, `http://${second}/`])
    expect(told).to.deep.equal([
      { address: first, isHealthy: false },
      { address: second, isHealthy: true },
    ])
    monitor.find('id of up')?.setHealth(second, undefined, false)
    const refused = await explain()
    expect([refused.outcome, refused.status]).to.deep.equal(['refused', 503])
  })

  it('gives clients a cookie that leads them to the same target', async () => {
    configure([100, 100, 100], { algorithm: 'consistent-hashing', hash_on: 'cookie', hash_on_cookie: 'sid' })
    for (let i = 0; i < 5; i++) {
      const { headers, body } = await send()
      const cookie = String(headers['set-cookie']?.[0])
      expect(cookie).to.match(/^sid=[\da-f-]{36}; Path=\/; SameSite=Lax; HttpOnly$/)
      const again = await send({ headers: ['Host', 'test', 'Cookie', cookie.split(';')[0] as string] })
      expect([again.body, again.headers['set-cookie']]).to.deep.equal([body, undefined])
    }
  })

  function addGrpcRoute(): void {
    const service = gateway.add('services', { protocol: 'grpc', host: 'up', retries: 1 })
    gateway.add('routes', {
      protocols: ['grpc', 'grpcs'],
      hosts: ['test'],
      paths: ['/test.Echo'],
      service: service.id as string,
    })
  }

  it('retries gRPC calls that a server did not process before GOAWAY, at another server if that one has stopped @slow', async () => {
    addGrpcRoute()
    const calls = [0, 0]
    const sessions: ServerHttp2Session[] = []
    const servers = calls.map((_, i) => {
      const server = createHttp2Server().on('session', (session) => sessions.push(session))
      return server.on('stream', (stream) => {
        stream.on('error', () => {})
        // The first server accepts one call on each connection.
        if (i === 0 && Number(stream.id) > 1) {
          stream.session?.goaway(constants.NGHTTP2_NO_ERROR, 1)
          return
        }
        addTo(calls, i)
        stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true })
        stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
        stream.end(Buffer.alloc(5))
      })
    })
    for (const server of servers) await nextEvent(server.listen(await freePort(), '127.0.0.1'), 'listening')
    const hosts = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`)
    update(targetRows(Object.fromEntries(hosts.map((host) => [host, 100]))), {
      healthchecks: { passive: passiveChecks(1) },
    })
    const client = new GrpcClient(gateway.tlsPort)
    const call = async () => (await client.one('one', 'x')).code
    try {
      for (let i = 0; i < 8; i++) expect(await call()).to.equal(0)
      expect([calls, healths()]).to.deep.equal([
        [4, 4],
        ['HEALTHY', 'HEALTHY'],
      ])
      servers[0]?.close()
      for (let i = 0; i < 4; i++) expect(await call()).to.equal(0)
      expect([calls, healths()]).to.deep.equal([
        [4, 8],
        ['UNHEALTHY', 'HEALTHY'],
      ])
    } finally {
      client.close()
      for (const session of sessions) session.destroy()
      for (const server of servers) server.close()
    }
  })

  it('balances gRPC calls, and probes gRPC servers @slow', async () => {
    const addresses = [await freeAddress(), await freeAddress()]
    const servers = await Promise.all(addresses.map((at) => new GrpcServer().start(undefined, at)))
    addGrpcRoute()
    const active = {
      type: 'grpc',
      healthy: { interval: 0.02, successes: 1 },
      unhealthy: { interval: 0.02, tcp_failures: 1, http_failures: 1 },
    }
    update(targetRows(Object.fromEntries(servers.map(({ port }) => [`127.0.0.1:${port}`, 100]))), {
      healthchecks: { active },
    })
    const client = new GrpcClient(gateway.tlsPort)
    try {
      for (let i = 0; i < 4; i++) await client.one('one', 'x')
      expect(servers.map(({ calls }) => calls.length)).to.deep.equal([2, 2])
      await servers[0]?.stop()
      await until(() => healths()[0] === 'UNHEALTHY')
      expect(healths()[1]).to.equal('HEALTHY')
      for (let i = 0; i < 4; i++) await client.one('one', 'x')
      expect(servers[1]?.calls.length).to.equal(6)
      freshness.clear()
      expect(await client.one('one', 'x')).to.include({ code: 14 })
      expect(servers[1]?.calls.length).to.equal(6)
    } finally {
      client.close()
      await servers[1]?.stop()
    }
  })
})
