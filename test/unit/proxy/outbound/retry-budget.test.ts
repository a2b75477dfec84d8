import { expect } from 'chai'
import type { ServiceRow } from '../../../../src/model/entity-rows.ts'
import { RetryBudget, retryBudgetBuffer } from '../../../../src/proxy/outbound/retry-budget.ts'
import { serviceUpstream } from '../../../../src/proxy/routing/plans/service-upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { type Server, TimedService, type TimedServiceOptions } from '../../../support/proxy/timed-service.ts'

describe('RetryBudget', () => {
  let clock: ManualClock
  let budget: RetryBudget

  beforeEach(() => {
    clock = new ManualClock()
    budget = new RetryBudget(retryBudgetBuffer(), clock)
  })

  it('leaves a service its retries when its canary has used up the budget', () => {
    const keyOf = (host: string) =>
      serviceUpstream({ id: 'orders', host, port: 80 } as ServiceRow, null).service?.key as number
    for (let i = 0; i < 10; i++) budget.take(keyOf('canary'))
    expect([budget.take(keyOf('canary')), budget.take(keyOf('original'))]).to.deep.equal([false, true])
  })

  /** Returns how many of 1,000 retries are allowed. */
  const takeAll = (key: number) => Array.from({ length: 1000 }, () => budget.take(key)).filter(Boolean).length

  it('allows a fifth of the requests of the last 10 s, and always 10', () => {
    for (let i = 0; i < 500; i++) budget.countRequest(1)
    clock.advance(9000)
    expect(takeAll(1)).to.equal(100)
    clock.advance(7000)
    expect(takeAll(1)).to.equal(0)
    clock.advance(3000)
    expect(takeAll(1)).to.equal(10)
  })

  it('keeps services apart whose keys hash to the same slot, and reuses the entries of idle ones', () => {
    const keys = Array.from({ length: 32 }, (_, i) => (i - 20) << 20 || 1 << 30)
    expect(keys.slice(0, 16).map(takeAll)).to.deep.equal(Array(16).fill(10))
    expect(takeAll(keys[16] as number)).to.equal(1000)
    clock.advance(10_000)
    expect(keys.slice(16).map(takeAll)).to.deep.equal(Array(16).fill(10))
  })

  it('can refund a retry in a later period', () => {
    takeAll(1)
    clock.advance(4000)
    budget.refund(1)
    expect(takeAll(1)).to.equal(1)
  })
})

describe('retries of a service', () => {
  const healthy = { ms: 40 }

  async function burst(requests: number, servers: readonly Server[], options?: TimedServiceOptions) {
    const service = new TimedService(servers, options)
    await service.burst(requests, 7000)
    service.monitor.stop()
    const { attempts, counters, results } = service
    const total = attempts.reduce((sum, count) => sum + count)
    return { total, results, made: counters.get('retries'), denied: counters.get('retriesDenied') }
  }

  it('turn 50 requests of two workers to a slow service into 60, or into 300 without the budget', async () => {
    expect(await burst(50, ['hangs'])).to.include({ total: 60, made: 10, denied: 50 })
    expect(await burst(50, ['hangs'], { hasBudget: false })).to.include({ total: 300, made: 250, denied: 0 })
  })

  it('are bounded if all targets hang', async () => {
    expect(await burst(100, ['hangs', 'hangs', 'hangs'], { upstream: {} })).to.include({ total: 120 })
  })

  it('are bounded if the targets time out on some requests and serve others', async () => {
    const service = new TimedService(['hangs', 'hangs'], { upstream: {} })
    await service.burst(50, 100)
    service.servers.fill(healthy)
    await service.burst(4, 7000)
    service.monitor.stop()
    expect(service.results).to.deep.equal({ 200: 14, 'read-timeout': 40 })
  })

  it('are bounded after connect time-outs once no other server is left', async () => {
    expect(await burst(50, ['vanished'], { service: { host: '10.0.0.0' } })).to.include({ total: 60 })
    expect(await burst(50, ['vanished'])).to.include({ total: 110 })
    expect(await burst(50, ['vanished', 'vanished'], { upstream: {} })).to.include({ total: 110 })
  })

  it('do not use the budget after refused connections', async () => {
    expect(await burst(50, ['refuses'])).to.include({ total: 300, denied: 0 })
  })

  for (const fault of ['refuses', 'vanished', 'hangs'] as const)
    it(`lose no request if two of three targets are dead: ${fault}`, async () => {
      const { results } = await burst(300, [fault, healthy, fault], { upstream: {} })
      expect(results).to.deep.equal({ 200: 300 })
    })

  it('lose no request if an address of a name has vanished', async () => {
    expect((await burst(300, ['vanished', healthy])).results).to.deep.equal({ 200: 300 })
  })

  it('lose no request of a steady stream if an address of a name hangs', async () => {
    const service = new TimedService(['hangs', healthy])
    service.run(6, 300)
    service.monitor.stop()
    expect(service.results).to.deep.equal({ 200: 300 })
  })
})
