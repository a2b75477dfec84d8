// The counters of a node on real threads that share its memory.
import { Worker } from 'node:worker_threads'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import {
  LocalCounters,
  localCountersBuffer,
  releaseLocks,
} from '../../../src/limits/counters/local-counters.ts'
import type { Ask, Tally } from '../../../src/plugins/api/host.ts'
import { countRequestFor } from '../../support/limits/counting-suite.ts'
import { nextEvent } from '../../support/wait.ts'
import type { CountingTask } from './counting-worker.ts'

describe('local counters on several threads', () => {
  const buffer = localCountersBuffer(1000)
  const signals = new Int32Array(new SharedArrayBuffer(8))
  let threads: Worker[] = []

  function spawn(ask: Ask, times: number, more: Partial<CountingTask> = {}): Worker {
    const task: CountingTask = {
      buffer,
      owner: threads.length + 1,
      ask,
      times,
      shared: signals.buffer,
      hangs: false,
      ...more,
    }
    const thread = new Worker(new URL('./counting-worker.ts', import.meta.url), { workerData: task })
    threads.push(thread)
    return thread
  }

  /** Returns all results of `count` threads, which concurrently count `times` requests each. */
  async function race(count: number, ask: Ask, times: number): Promise<Tally[]> {
    const racing = Array.from({ length: count }, () => spawn(ask, times))
    await Promise.all(racing.map((thread) => nextEvent(thread, 'message')))
    const told = Promise.all(racing.map((thread) => nextEvent(thread, 'message')))
    Atomics.store(signals, 0, 1)
    Atomics.notify(signals, 0)
    return (await told).flatMap(([tallies]) => tallies as Tally[])
  }

  beforeEach(() => {
    threads = []
    signals.fill(0)
  })

  afterEach(() => Promise.all(threads.map((thread) => thread.terminate())))

  const placesOf = (tallies: readonly Tally[]) =>
    tallies.filter(({ counted }) => counted).sort((a, b) => a.used.year - b.used.year)

  it('grants exactly 100 of 1,000 concurrent requests on 4 threads', async () => {
    const tallies = await race(4, countRequestFor({ minute: 100 }), 250)
    expect(tallies).length(1000)
    const places = placesOf(tallies).map(({ used }) => used.year)
    expect(places).deep.equal(Array.from({ length: 100 }, (_, i) => i + 1))
  })

  it('counts every request once while windows change @slow', async () => {
    const ask = countRequestFor({ second: 500 }, { identifier: 'windows' })
    const passed = placesOf(await race(4, ask, 10_000))
    expect(passed.length).greaterThan(500)
    for (const [i, { used }] of passed.entries()) {
      const before = passed[i - 1]?.used.second ?? 0
      expect(used.year).equal(i + 1)
      if (used.second !== 1)
        expect(used.second)
          .equal(before + 1)
          .and.at.most(500)
    }
  })

  it('rejects a request while a hanging thread holds the lock, and recovers when that thread has ended @slow', async () => {
    const ask = countRequestFor({ year: 5 }, { identifier: 'hanging' })
    const own = new LocalCounters({ buffer, owner: 9, clock: systemClock, logger: silentLogger })
    expect(own.take(ask)).nested.property('used.year', 1)
    const hanging = spawn(ask, 1, { hangs: true })
    await nextEvent(hanging, 'message')
    const holds = nextEvent(hanging, 'message')
    Atomics.store(signals, 0, 1)
    Atomics.notify(signals, 0)
    expect(await holds).deep.equal(['holds'])
    const refused = own.take(ask)
    expect(refused).instanceOf(Promise)
    expect(await (refused as Promise<never>).catch(({ code }) => code)).equal('counters-away')
    await hanging.terminate()
    releaseLocks(buffer, 1)
    expect(own.take(ask)).deep.include({ counted: true }).and.nested.property('used.year', 2)
  })
})
