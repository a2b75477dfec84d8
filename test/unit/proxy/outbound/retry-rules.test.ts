// The expected attempts are those of nginx's `proxy_next_upstream`, within the retry budget.
import { expect } from 'chai'
import { defaultRetryRules, retryRules } from '../../../../src/proxy/outbound/retry-rules.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { type Server, TimedService, type TimedServiceOptions } from '../../../support/proxy/timed-service.ts'

const healthy = { ms: 10 }
const unavailable = { ms: 10, status: 503 }
const on503 = ['error', 'timeout', 'http_503']

function run(
  servers: readonly Server[],
  options: TimedServiceOptions,
  { method = 'GET', requests = 1, clients = 1, hasTargets = true } = {},
) {
  const service = new TimedService(servers, {
    ...(hasTargets && { upstream: {} }),
    retryRules: retryRules(on503),
    ...options,
  })
  service.run(clients, requests, { method })
  service.monitor.stop()
  return { results: service.results, total: service.attempts.reduce((sum, count) => sum + count) }
}

describe('the rules for retries', () => {
  const many = { requests: 900, clients: 10 }

  it('send no request again after a status by default', () => {
    expect(run([unavailable, healthy, healthy], { retryRules: defaultRetryRules }, many)).deep.equal({
      results: { 200: 600, 503: 300 },
      total: 900,
    })
  })

  for (const [kind, hasTargets] of [
    ['target', true],
    ['address of a name', false],
  ] as const)
    it(`avoid one failing ${kind} among healthy ones, without being limited by the budget`, () => {
      expect(run([unavailable, healthy], {}, { ...many, hasTargets }).results).deep.equal({ 200: 900 })
    })

  it('keep to the budget if all targets fail, and give each client the last response', () => {
    const { results, total } = run([unavailable, unavailable, unavailable], {}, many)
    expect(results).deep.equal({ 503: 900 })
    expect(total).within(1000, 900 * 1.25)
  })

  for (const targets of [2, 3, 6])
    for (const [requests, clients] of [
      [50, 50],
      [200, 200],
      [1000, 50],
    ] as const)
      it(`keep to the budget if ${clients} clients send ${requests} requests to ${targets} failing targets`, () => {
        const servers = Array.from({ length: targets }, (_, i) => ({ ms: 10 + 40 * i, status: 503 }))
        expect(run(servers, {}, { requests, clients }).total).most(requests * 1.2)
      })

  for (const ms of [500, 30_000])
    it(`serve a burst if the only healthy target takes ${ms} ms @slow`, () => {
      const { results } = run([unavailable, unavailable, { ms }], {}, { requests: 400, clients: 200 })
      expect(results).deep.equal({ 200: 400 })
    })

  it('keep to the budget if the only address keeps returning 429', () => {
    const options = { retryRules: retryRules(['http_429']) }
    const { results, total } = run([{ ms: 10, status: 429 }], options, { ...many, hasTargets: false })
    expect(results).deep.equal({ 429: 900 })
    expect(total).within(1000, 900 * 1.2)
  })

  it('do not return to a target after its 429 if the next one is removed meanwhile', async () => {
    const throttled = { ms: 10, status: 429 }
    const options = { upstream: {}, retryRules: retryRules(['error', 'http_429']), workers: 1 }
    const service = new TimedService([throttled, throttled], options)
    service.send()
    const first = service.attempts.indexOf(1)
    service.servers[1 - first] = 'vanished'
    service.clock.advance(10)
    service.configure({}, [first])
    await service.pass(0)
    await service.pass(2000)
    expect([service.attempts, service.results]).deep.equal([[1, 1], { 'connect-timeout': 1 }])
    service.monitor.stop()
  })

  for (const algorithm of ['round-robin', 'least-connections', 'latency'])
    it(`avoid two failing targets of three with ${algorithm}`, () => {
      const servers = [unavailable, unavailable, healthy]
      expect(run(servers, { upstream: { algorithm } }, { requests: 900, clients: 50 }).results).deep.equal({
        200: 900,
      })
    })

  it('leave the local zone whose targets all fail', () => {
    const options = { upstream: { tags: ['prefer-same-zone'] }, near: 2 }
    const servers = [unavailable, unavailable, healthy, healthy]
    expect(run(servers, options, { requests: 900, clients: 50 }).results).deep.equal({ 200: 900 })
  })

  describe('when the servers change', () => {
    let service: TimedService
    const attempts = () => service.attempts.reduce((sum, count) => sum + count)

    beforeEach(() => {
      const options = { upstream: {}, retryRules: retryRules(on503) }
      service = new TimedService([unavailable, unavailable, healthy], options)
    })
    afterEach(() => service.monitor.stop())

    it('return to the budget as soon as the last healthy target fails @slow', () => {
      service.run(50, 1000)
      service.servers[2] = unavailable
      const before = attempts()
      service.run(50, 2000)
      // The budget is a fifth of all 3,000 requests.
      expect(attempts() - before).most(2000 + 600)
    })

    it('find a target that recovers while the budget is used up @slow', () => {
      service.servers[2] = unavailable
      service.run(50, 1000)
      service.servers[2] = healthy
      service.run(1, 50)
      const failures = service.results[503]
      service.run(50, 1000)
      expect(service.results[503]).equal(failures)
    })

    it('forget successes after ten seconds', () => {
      service.run(50, 1000)
      service.servers[2] = unavailable
      service.clock.advance(10_000)
      const before = attempts()
      service.run(50, 50)
      expect(attempts() - before).equal(60)
    })

    it('forget failures after ten seconds', () => {
      service.servers[2] = unavailable
      service.run(1, 10)
      service.servers[2] = healthy
      service.clock.advance(10_000)
      service.run(50, 1000)
      expect(service.results).deep.equal({ 200: 1000, 503: 10 })
    })

    it('keep to the budget if clients give up on the only target that does not return 503', () => {
      service.servers[2] = 'hangs'
      service.run(10, 1000, { patienceMs: 50 })
      expect(attempts()).most(1200)
    })

    it('serve other requests while one in twenty fails at every target', () => {
      service.servers[1] = service.servers[2] = (route) => (route === 'broken' ? unavailable : healthy)
      for (let i = 0; i < 30; i++) {
        service.run(1, 1, { route: 'broken' })
        service.run(1, 19)
      }
      expect(service.results).deep.equal({ 200: 570, 503: 30 })
    })
  })

  describe('with eight targets, and an endpoint that fails on all of them', () => {
    let service: TimedService
    const attempts = () => service.attempts.reduce((sum, count) => sum + count)

    beforeEach(() => {
      const server = (route: string) => (route === 'broken' ? { ms: 10, status: 500 } : healthy)
      const options = { upstream: {}, retryRules: retryRules([...on503, 'http_500']) }
      service = new TimedService(Array(8).fill(server), options)
    })
    afterEach(() => service.monitor.stop())

    /** Sends a fifth of 1,000 requests to the endpoint, and returns how many of the others have failed. */
    function countFailures(): number {
      const random = seededRandom(1)
      const routes = Array.from({ length: 1000 }, () => (random.fraction() < 0.2 ? 'broken' : 'working'))
      for (const route of routes) {
        service.send({ route })
        service.clock.advance(2)
      }
      service.clock.advance(1000)
      return routes.filter((route) => route === 'working').length - (service.results[200] ?? 0)
    }

    for (const count of [1, 2])
      it(`fail no other request if ${count} of the targets return 503`, () => {
        service.run(1, 32)
        service.servers.fill(unavailable, 0, count)
        service.run(1, 128)
        service.results[200] = 0
        const before = attempts()
        expect(countFailures()).equal(0)
        expect(attempts() - before).most(1000 * (1.3 + count / 6))
      })

    it('return to the budget if the other targets start failing too', () => {
      service.servers[0] = unavailable
      service.run(10, 500)
      service.servers.fill(unavailable)
      service.clock.advance(10_000)
      const before = attempts()
      service.run(10, 2000)
      // Each worker grants free retries until the other targets have a full failure streak too.
      expect(attempts() - before).most(2000 * 1.2 + 40)
    })
  })

  it('count one passive failure for a request that times out repeatedly at a target', () => {
    const upstream = { healthchecks: { passive: { unhealthy: { timeouts: 2 } } } }
    const service = new TimedService(['hangs'], { upstream })
    service.run(1, 1)
    expect([service.attempts, service.results]).deep.equal([[6], { 'read-timeout': 1 }])
    service.run(1, 1)
    expect(service.attempts).deep.equal([7])
    service.monitor.stop()
  })

  it('pass on a status that they do not list', () => {
    expect(run([{ ms: 10, status: 502 }], {})).deep.equal({ results: { 502: 1 }, total: 1 })
  })

  it('repeat a POST, PATCH or LOCK only with non_idempotent', () => {
    for (const method of ['POST', 'PATCH', 'LOCK']) {
      expect(run([unavailable], {}, { method }).total).equal(1)
      expect(
        run([unavailable], { retryRules: retryRules([...on503, 'non_idempotent']) }, { method }).total,
      ).equal(6)
    }
  })

  it("end with the service's retries, or with the limits on tries and time", () => {
    expect(run([unavailable], { service: { retries: 0 } }).total).equal(1)
    expect(run([unavailable], { service: { retries: 2 } }).total).equal(3)
    expect(run([unavailable], { retryRules: retryRules(on503, 2) }).total).equal(2)
    expect(run([unavailable], { retryRules: retryRules(on503, 0, 35) })).deep.equal({
      results: { 503: 1 },
      total: 4,
    })
  })

  it('send no request again after a failure that they do not list', () => {
    expect(run(['hangs'], { retryRules: retryRules(['error']) }).total).equal(1)
    expect(run(['refuses'], { retryRules: retryRules(['timeout']) }).total).equal(1)
    expect(run(['refuses'], { retryRules: retryRules(['error', 'off']) }).total).equal(1)
  })
})
