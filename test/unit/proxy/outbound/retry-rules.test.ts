// The expected attempts are those of nginx's `proxy_next_upstream`, within the budget for retries.
import { expect } from 'chai'
import { retryRules, usualRetryRules } from '../../../../src/proxy/outbound/retry-rules.ts'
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
    expect(run([unavailable, healthy, healthy], { retryRules: usualRetryRules }, many)).deep.equal({
      results: { 200: 600, 503: 300 },
      total: 900,
    })
  })

  for (const [kind, hasTargets] of [
    ['target', true],
    ['address of a name', false],
  ] as const)
    it(`avoid one failing ${kind} among healthy ones, beyond the budget`, () => {
      expect(run([unavailable, healthy], {}, { ...many, hasTargets }).results).deep.equal({ 200: 900 })
    })

  it('keep to the budget if all targets fail, and give each client the last response', () => {
    const { results, total } = run([unavailable, unavailable, unavailable], {}, many)
    expect(results).deep.equal({ 503: 900 })
    expect(total).within(1000, 900 * 1.25)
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

  it('send no request again after a failure that they leave out', () => {
    expect(run(['hangs'], { retryRules: retryRules(['error']) }).total).equal(1)
    expect(run(['refuses'], { retryRules: retryRules(['timeout']) }).total).equal(1)
    expect(run(['refuses'], { retryRules: retryRules(['error', 'off']) }).total).equal(1)
  })
})
