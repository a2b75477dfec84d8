// Nodes that count calendar periods in a model of Redis, on simulated time. All but the connection and the
// script is real.
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { LocalCounters, localCountersBuffer } from '../../../src/limits/counters/local-counters.ts'
import type { Counting } from '../../../src/plugins/api/host.ts'
import { KnownCounting } from '../../../src/plugins/kit/limits/known-counting.ts'
import { KnownCounts } from '../../../src/plugins/kit/limits/known-counts.ts'
import { ScriptNotRun } from '../../../src/plugins/kit/limits/redis-connection.ts'
import { type Connection, countersOn } from '../../../src/plugins/kit/limits/redis-counters.ts'
import { countPeriodsInRedis } from '../../../src/plugins/kit/limits/redis-periods.ts'
import { ManualClock } from '../base/manual-clock.ts'

/** Long enough for all debts to be paid, and for cached results to expire. */
const settleMs = 3000

export class ModelRedis {
  /** A server that is `away` refuses connections. A `lossy` network loses each script or its reply. */
  fault: 'away' | 'lossy' | undefined
  readonly #clock = new ManualClock()
  readonly #keys = new Map<string, number>()
  #serverId = 1
  #state: number

  constructor(startsAt: number, seed: number) {
    this.#clock.advance(startsAt)
    this.#state = seed
  }

  /** Returns the counters of the node's workers. */
  addNode(workers: number): Counting[] {
    const host = { clock: this.#clock, logger: silentLogger }
    const buffer = localCountersBuffer(64)
    return Array.from({ length: workers }, (_, i) => {
      const known = new KnownCounts(new LocalCounters({ ...host, buffer, owner: i + 1 }), 'redis', host.clock)
      const count = countPeriodsInRedis(
        ({ identifier }, at, period) => `${identifier}:${at}:${period}`,
        host.clock,
      )
      return new KnownCounting(
        host,
        countersOn(this.#connect(), host, { count, known, syncSeconds: 0 }),
        known,
        true,
      )
    })
  }

  deleteKeys(): void {
    this.#keys.clear()
  }

  restart(): void {
    this.#keys.clear()
    this.#serverId++
  }

  pick<T>(choices: readonly T[]): T {
    this.#state = (this.#state * 48_271) % 2_147_483_647
    return choices[this.#state % choices.length] as T
  }

  async settle<T>(calls: readonly (T | Promise<T>)[]): Promise<T[]> {
    const clock = this.#clock
    const endsAt = clock.now() + settleMs
    while (clock.now() < endsAt) {
      await new Promise(setImmediate)
      clock.advance(Math.min(clock.idleMs, endsAt - clock.now()))
    }
    return Promise.all(calls)
  }

  #connect(): Connection {
    const clock = this.#clock
    let lostAt = Number.NEGATIVE_INFINITY
    // A connection keeps the order of its scripts, and that of its replies.
    const lane = () => {
      let freeAt = 0
      return () => {
        freeAt = Math.max(freeAt, clock.now()) + this.pick([1, 5, 20])
        return clock.sleep(freeAt - clock.now())
      }
    }
    const [there, back] = [lane(), lane()]
    return {
      startTimeout: (onTimeout) => clock.after(1000, () => onTimeout('timeout')),
      session: async () => {
        if (this.fault !== 'away') return { serverId: this.#serverId, lostAt, isOpen: () => true }
        lostAt = clock.now()
        throw new ScriptNotRun('away')
      },
      run: async (_script, keys, values) => {
        await there()
        const isLost = this.fault === 'lossy'
        const reply = !isLost || this.pick([true, false]) ? this.#count(keys, values) : []
        await back()
        if (!isLost) return reply
        lostAt = clock.now()
        throw new Error('lost')
      },
    }
  }

  #count(keys: readonly string[], [wanted = 0, forced = 0, ...values]: readonly number[]): number[] {
    const counts = keys.map((key, i) => {
      const [limit = 0, _lifetime, floor = 0] = values.slice(3 * i)
      return { key, limit, used: Math.max(0, Math.max(this.#keys.get(key) ?? 0, floor) + forced) }
    })
    const granted = Math.max(0, Math.min(wanted, ...counts.map(({ limit, used }) => limit - used)))
    for (const { key, used } of counts) this.#keys.set(key, used + granted)
    return [granted, ...counts.map(({ used }) => used + granted)]
  }
}
