// Reservations on counters that outlive their holder, as Postgres and Redis do.
import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { LocalCounters, localCountersBuffer } from '../../../../src/limits/counters/local-counters.ts'
import { PolicyCounters } from '../../../../src/plugins/kit/limits/policy-counters.ts'
import { Account, redisKey } from '../../../../src/plugins/shipped/ai-budget/account.ts'
import { budgetRejection } from '../../../../src/plugins/shipped/ai-budget/budget-responses.ts'
import { Reservation } from '../../../../src/plugins/shipped/ai-budget/reservation.ts'
import { WaitingRequests } from '../../../../src/plugins/shipped/ai-budget/waiting-requests.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('the reservations of ai-budget', () => {
  let clock: ManualClock
  let counters: PolicyCounters
  const configOf = (limits: object) => ({ policy: 'local', sync_rate: -1, redis: {}, ...limits }) as never

  beforeEach(() => {
    clock = new ManualClock()
    const local = new LocalCounters({
      buffer: localCountersBuffer(64),
      owner: 1,
      clock,
      logger: silentLogger,
    })
    counters = new PolicyCounters(
      { counters: { local }, windowCounters: { local }, clock } as never,
      'ai-budget',
      'ai-budget',
      redisKey,
    )
  })

  async function reserve(
    minTokens: number,
    { most: maxTokens = minTokens, limits = { year: 1000 } as object, holder = clock } = {},
  ) {
    const config = configOf(limits)
    // A request whose client has disconnected does not wait.
    const options = { clock: holder, waiting: new WaitingRequests(), signal: AbortSignal.abort() }
    const reservation = new Reservation(
      new Account(counters, {}, config, 'team'),
      { minTokens, maxTokens },
      options,
    )
    const verdict = (await reservation.result) ?? expect.fail('no verdict')
    const refusal = () => budgetRejection(verdict, reservation, config).answer
    return { reservation, outcome: verdict.outcome, reserved: verdict.balances[0]?.reserved, refusal }
  }

  it('block others only for a short time, whereas spent tokens reject them until the budget resets', async () => {
    const { reservation } = await reserve(900)
    const blocked = await reserve(200)
    expect(blocked.refusal()).deep.include({
      status: 429,
      headers: { 'X-Should-Retry': 'true', 'Retry-After': '2' },
    })
    reservation.charge(801)
    await reservation.end()
    expect((await reserve(200)).refusal().headers).include({ 'X-Should-Retry': 'false' })
    expect((await reserve(199)).outcome).equal('granted')
  })

  it('let a limited number of requests wait, and leave capacity for other callers', async () => {
    const options = { clock, waiting: new WaitingRequests(), signal: new AbortController().signal }
    const outcomes: unknown[] = []
    async function send(caller: string, requests: number): Promise<void> {
      const account = new Account(counters, {}, configOf({ year: 1000 }), caller)
      for (let i = 0; i < requests; i++)
        void new Reservation(account, { minTokens: 900, maxTokens: 900 }, options).result.then((verdict) =>
          outcomes.push(verdict?.outcome),
        )
      await new Promise(setImmediate)
    }
    await send('flood', 1 + 400 + 2)
    await send('other', 1 + 1)
    expect(outcomes.splice(0)).deep.equal(['granted', 'reserved', 'reserved', 'granted'])
    while (clock.now() < 500) {
      clock.advance(clock.idleMs)
      await new Promise(setImmediate)
    }
    expect(outcomes.splice(0)).deep.equal(Array(401).fill('reserved'))
    await send('flood', 1)
    expect(outcomes).deep.equal([])
  })

  it('take only the remaining budget for a request without a token limit', async () => {
    expect(await reserve(10, { most: 600 })).include({ outcome: 'granted', reserved: 600 })
    const { reservation, reserved } = await reserve(10, { most: 600 })
    expect([reserved, (await reserve(10, { most: 600 })).outcome]).deep.equal([1000, 'reserved'])
    await reservation.end()
    expect(await reserve(400)).include({ outcome: 'granted', reserved: 1000 })
  })

  it('last while they are renewed, and end with their settlement', async () => {
    const { reservation } = await reserve(900)
    for (let seconds = 0; seconds < 200; seconds += 7) {
      clock.advance(7000)
      expect(await reserve(101), `after ${seconds} s`).include({ outcome: 'reserved', reserved: 900 })
    }
    await reservation.end()
    expect((await reserve(1000)).outcome).equal('granted')
  })

  for (const offsetMs of [0, 12_000, 29_999])
    it(`expire within a minute of their holder's death, ${offsetMs} ms into a window`, async () => {
      clock.advance(offsetMs)
      // The timers of this clock never fire.
      const holder = new ManualClock()
      holder.advance(offsetMs)
      await reserve(900, { holder })
      clock.advance(30_000)
      expect((await reserve(1000)).outcome).equal('reserved')
      clock.advance(30_000)
      expect((await reserve(1000)).outcome).equal('granted')
    })

  it('do not block the next window of a short period, for which SDKs may wait', async () => {
    const limits = { minute: 1000 }
    const { reservation } = await reserve(500, { limits })
    reservation.charge(500)
    await reservation.end()
    await reserve(500, { limits })
    expect((await reserve(501, { limits })).refusal().headers).deep.equal({
      'X-Should-Retry': 'true',
      'Retry-After': '60',
    })
    clock.advance(60_000)
    expect((await reserve(1000, { limits })).outcome).equal('granted')
  })
})
