// Seeded clients reserve tokens on three nodes, on simulated time. TEST_SEEDS sets the number of runs.
import { expect } from 'chai'
import { PolicyCounters } from '../../../../src/plugins/kit/limits/policy-counters.ts'
import { Account, redisKey } from '../../../../src/plugins/shipped/ai-budget/account.ts'
import { Reservation } from '../../../../src/plugins/shipped/ai-budget/reservation.ts'
import { WaitingRequests } from '../../../../src/plugins/shipped/ai-budget/waiting-requests.ts'
import {
  CountingCluster,
  type Fault,
  type Path,
  seededFractions,
} from '../../../support/limits/counting-cluster.ts'

const seeds = Array.from({ length: Number(process.env.TEST_SEEDS ?? 4) }, (_, i) => i + 1)
const paths: Path[] = ['postgres', 'redis', 'data plane']

/** A 30-second window of the reservation counters ends at this time. */
const windowEndsAt = 90_000

function simulate(seed: number, startsAt: number, settings: object, faults: Fault[] = [], syncMs?: number) {
  const chance = seededFractions(seed * 7919)
  const cluster = new CountingCluster(startsAt, faults, chance)
  const { clock } = cluster
  const config = { policy: 'cluster', sync_rate: -1, fault_tolerant: true, redis: {}, ...settings } as never
  const workers = [2, 1, 1]
    .flatMap((count) => cluster.addNode(syncMs ? 'redis' : (paths[seed % 3] as Path), count, syncMs))
    .map((host) => ({
      account: new Account(new PolicyCounters(host, 'ai-budget', 'ai-budget', redisKey), {}, config, 'team'),
      options: { clock, waiting: new WaitingRequests(), signal: new AbortController().signal },
    }))
  return {
    chance,
    clock,
    async reserve(tokens: number) {
      const { account, options } = workers[Math.floor(chance() * workers.length)] ?? expect.fail()
      const reservation = new Reservation(account, { minTokens: tokens, maxTokens: tokens }, options)
      return { reservation, outcome: (await reservation.result)?.outcome }
    },
    async run<T>(work: Promise<T>): Promise<T> {
      let isDone = false
      void work.finally(() => (isDone = true))
      await new Promise(setImmediate)
      while (!isDone) await cluster.runUntil(clock.now() + 100)
      return work
    },
  }
}

describe('the admission of requests by ai-budget', () => {
  /** Returns how many of 200 requests pass, of which 10 fit. Clients retry if the store fails. */
  async function burst({ chance, clock, reserve, run }: ReturnType<typeof simulate>): Promise<number> {
    const requests = Array.from({ length: 200 }, async () => {
      await clock.sleep(Math.floor(chance() * 30))
      for (;;) {
        const { outcome } = await reserve(100)
        if (outcome) return outcome
        await clock.sleep(200)
      }
    })
    return (await run(Promise.all(requests))).filter((outcome) => outcome === 'granted').length
  }

  for (const seed of seeds) {
    it(`admits exactly the simultaneous requests that fit the budget while a window ends, seed ${seed} @slow`, async () => {
      const startsAt = windowEndsAt - 20 - ((seed * 13) % 80)
      expect(await burst(simulate(seed, startsAt, { year: 1050 }))).equal(10)
    })

    it(`admits exactly the requests that fit the budget on a slow store without fault tolerance, seed ${seed} @slow`, async () => {
      const from = 1000 + ((seed * 13) % 120)
      const fault = { kind: seed % 4 ? 'hangs' : 'slow', from, to: from + 2500 } as const
      expect(await burst(simulate(seed, 1000, { year: 1050, fault_tolerant: false }, [fault]))).equal(10)
    })

    for (const sync_rate of [-1, 5])
      it(`admits a client that sends one request at a time, with sync_rate ${sync_rate}, seed ${seed}`, async () => {
        const syncMs = sync_rate > 0 ? sync_rate * 1000 : undefined
        const at = simulate(seed, windowEndsAt - 1000, { year: 60_000, sync_rate }, [], syncMs)
        const outcomes: unknown[] = []
        async function send(): Promise<void> {
          for (let i = 0; i < 10; i++) {
            const { reservation, outcome } = await at.reserve(32_000)
            outcomes.push(outcome)
            await at.clock.sleep(Math.floor(at.chance() * 200))
            reservation.charge(100)
            void reservation.end()
          }
        }
        await at.run(send())
        expect(outcomes).deep.equal(Array(10).fill('granted'))
      })
  }
})
