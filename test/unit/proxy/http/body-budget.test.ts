import { expect } from 'chai'
import fc from 'fast-check'
import { appendChunk, type BodyHold, smallBodyBytes } from '../../../../src/plugins/api/body-hold.ts'
import { BodyAccount, memoryWaitMs } from '../../../../src/proxy/http/body-account.ts'
import { BodyBudget, type Urgency } from '../../../../src/proxy/http/body-budget.ts'
import { standstillMs } from '../../../../src/proxy/http/body-queue.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { defaultBodyBudget } from '../../../../src/settings/memory-plan.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../support/base/scripted-memory.ts'

const mb = 2 ** 20

/** A budget of 64 MiB. */
class Worker {
  readonly clock = new ManualClock()
  readonly counters = new ProxyCounters()
  bursts = 0
  readonly budget = new BodyBudget({
    onBurstEnd: () => this.bursts++,
    bytesMax: 64 * mb,
    clock: this.clock,
    counters: this.counters,
  })

  account(route = 'a'): BodyAccount {
    return new BodyAccount(this.budget, route)
  }

  /** Adds requests of 1 MiB until one gets no memory, and returns the reservations of the others. */
  fill(route: string, how: 'keepSpare' | 'needNow' = 'needNow'): BodyHold[] {
    const holds: BodyHold[] = []
    for (let hold = this.account(route).hold(); hold[how](mb); hold = this.account(route).hold())
      holds.push(hold)
    return holds
  }
}

const outcomeOf = (room: Promise<void> | undefined) =>
  room?.then(
    () => 'waited',
    ({ code }) => code,
  ) ?? 'at once'

describe('the memory budget for bodies', () => {
  let worker: Worker
  beforeEach(() => {
    worker = new Worker()
  })

  /** Returns whether a body of 30 MB fits in a budget of 900 MB, for each memory limit in MB. */
  function fitsUnder(isDefault: boolean, ...bodies: [number, Urgency][]): boolean[] {
    const { clock, counters } = worker
    const memory = new ScriptedMemory(clock)
    const currentDefault = isDefault ? () => defaultBodyBudget(1, memory.use.limitBytes) : undefined
    const budget = new BodyBudget({ bytesMax: 900 * mb, currentDefault, memory, clock, counters })
    return bodies.map(([limitMb, urgency]) => {
      const balance = urgency === 'optional' ? budget.streamable : { destination: 'a', bytes: 0 }
      memory.next.limitBytes = limitMb * mb
      memory.measure()
      const fits = budget.tryAdd(balance, 30 * mb, urgency)
      budget.add(balance, -balance.bytes)
      return fits
    })
  }

  for (const urgency of ['movable', 'optional'] as const) {
    it(`keeps fewer ${urgency} bodies in memory while the memory limit is lower than at startup`, () => {
      const fits = fitsUnder(true, [4096, urgency], [256, urgency], [256, 'needed'], [4096, urgency])
      expect(fits).to.deep.equal([true, false, true, true])
    })

    it(`gives ${urgency} bodies their share of a budget that is set, whatever the memory limit`, () => {
      expect(fitsUnder(false, [4096, urgency], [256, urgency])).to.deep.equal([true, true])
    })
  }

  it('lets a large body wait while traffic has made the node low on memory', async () => {
    const { clock, counters } = worker
    const memory = new ScriptedMemory(clock)
    const budget = new BodyBudget({ bytesMax: 64 * mb, memory, clock, counters })
    const need = (bytes: number) => outcomeOf(new BodyAccount(budget, 'a').hold().need(bytes))
    memory.enter('severe')
    expect(await need(mb)).to.equal('at once')
    counters.add('open', 100)
    const [small, large] = [need(mb / 4), need(mb)]
    memory.enter('moderate')
    clock.advance(1000)
    expect([await small, await large]).to.deep.equal(['at once', 'waited'])
  })

  it('lets a body wait until the node has enough memory for a plugin to process it', async () => {
    const { clock, counters } = worker
    const memory = new ScriptedMemory(clock)
    const budget = new BodyBudget({ bytesMax: 64 * mb, memory, clock, counters })
    const need = (bytes: number) => outcomeOf(new BodyAccount(budget, 'a').hold().need(bytes))
    counters.add('open', 100)
    memory.enter('high')
    const [medium, large] = [need(2 * mb), need(6 * mb)]
    memory.enter('moderate')
    clock.advance(1000)
    expect([await medium, await large]).to.deep.equal(['at once', 'waited'])
  })

  it('needs no extra memory to process a response that the gateway has already built', () => {
    const { clock, counters } = worker
    const memory = new ScriptedMemory(clock)
    const budget = new BodyBudget({ bytesMax: 64 * mb, memory, clock, counters })
    memory.enter('moderate', 1)
    expect(new BodyAccount(budget, 'a').hold().needNow(17 * mb)).to.equal(true)
  })

  it('rejects a body in a moving queue after 5 s if traffic has filled the memory', async () => {
    const { clock, counters } = worker
    const memory = new ScriptedMemory(clock)
    const budget = new BodyBudget({ bytesMax: 64 * mb, memory, clock, counters })
    const need = (bytes: number) => outcomeOf(new BodyAccount(budget, 'a').hold().need(bytes))
    counters.add('open', 100)
    memory.enter('severe')
    const [medium, large] = [need(2 * mb), need(6 * mb)]
    clock.advance(standstillMs - 1000)
    memory.enter('high')
    clock.advance(500)
    expect(await medium).to.equal('waited')
    clock.advance(750)
    expect(counters.get('bodiesWaiting')).to.equal(0)
    expect(await large).to.equal('body-budget')
  })

  it('adds up the waits of a body that grows while the memory is full', async () => {
    const { clock, counters } = worker
    const memory = new ScriptedMemory(clock)
    const hold = new BodyAccount(new BodyBudget({ bytesMax: 64 * mb, memory, clock, counters }), 'a').hold()
    counters.add('open', 100)
    memory.enter('severe')
    const first = outcomeOf(hold.need(mb))
    clock.advance(standstillMs - 1000)
    memory.enter('high')
    clock.advance(250)
    expect(await first).to.equal('waited')
    const second = outcomeOf(hold.need(6 * mb))
    clock.advance(1500)
    expect(counters.get('bodiesWaiting')).to.equal(0)
    expect(await second).to.equal('body-budget')
  })

  it('gives the first route all of the budget, further routes a part of the reserve, and one request an overdraft', () => {
    expect(['a', 'b', 'c'].map((route) => worker.fill(route).length)).deep.equal([64 + 1, 8, 3])
  })

  it('keeps memory for the bodies that plugins need, however many uploads could go to disk', () => {
    expect(worker.fill('a', 'keepSpare')).length(32)
    expect(worker.fill('a')).length(32 + 1)
  })

  it('does not let the body copies of one route take the memory of other routes', () => {
    for (const hold of worker.fill('a')) hold.count(3 * mb)
    expect(worker.fill('b')).length(8)
  })

  it('still admits a small body when it is exhausted', () => {
    for (const route of 'abcdefgh') worker.fill(route)
    const hold = worker.account().hold()
    expect([hold.keep(smallBodyBytes), hold.keep(mb)]).deep.equal([true, false])
  })

  it('lets a single body exceed it, whether or not a plugin needs that body', () => {
    for (const how of ['keep', 'needNow'] as const) {
      const account = worker.account()
      const hold = account.hold()
      expect([10, 60, 5000].map((size) => hold[how](size * mb))).deep.equal([true, true, true])
      account.close()
    }
  })

  it('takes the overdraft from a request that no longer needs it', () => {
    const stream = worker.account().hold()
    stream.needNow(100 * mb)
    expect(
      worker
        .account()
        .hold()
        .needNow(100 * mb),
    ).equal(false)
    stream.count(mb)
    expect(
      worker
        .account()
        .hold()
        .needNow(100 * mb),
    ).equal(true)
  })

  it('gives freed memory to the oldest waiter, and rejects the next when its time is over', async () => {
    const [first] = worker.fill('a')
    const outcomes = [1, 2].map(() => outcomeOf(worker.account().hold().need(mb)))
    first?.release()
    expect(await outcomes[0]).equal('waited')
    worker.clock.advance(standstillMs)
    expect(await outcomes[1]).equal('body-budget')
  })

  it('lets bodies wait while the queue of their route moves, up to a bound', async () => {
    const holds = worker.fill('a').slice(0, 10)
    const outcomes = holds.map(() => outcomeOf(worker.account().hold().need(mb)))
    for (const hold of holds) {
      worker.clock.advance(standstillMs - 1)
      hold.release()
      await undefined
    }
    const served = memoryWaitMs / standstillMs
    expect(await Promise.all(outcomes)).deep.equal([
      ...Array(served).fill('waited'),
      ...Array(10 - served).fill('body-budget'),
    ])
  })

  it('rejects the bodies of a stalled route while the queue of another route moves', async () => {
    worker.fill('a')
    const [first] = worker.fill('b')
    const outcomes = [...'ab'].map((route) => outcomeOf(worker.account(route).hold().need(mb)))
    worker.clock.advance(standstillMs - 1)
    first?.release()
    expect(await outcomes[1]).equal('waited')
    worker.clock.advance(1)
    expect(await outcomes[0]).equal('body-budget')
  })

  it('bounds the sum of the waits of one body', async () => {
    const hold = worker.account().hold()
    const outcomes: unknown[] = []
    for (const other of worker.fill('a').slice(0, memoryWaitMs / standstillMs + 1)) {
      const outcome = outcomeOf(hold.need((outcomes.length + 1) * mb))
      worker.clock.advance(standstillMs - 1)
      other.release()
      outcomes.push(await outcome)
    }
    expect(outcomes.slice(-2)).deep.equal(['waited', 'body-budget'])
  })

  it('rejects a body at once if too many of its route wait', () => {
    for (const route of 'ab') worker.fill(route)
    for (const route of `${'a'.repeat(513)}b`) outcomeOf(worker.account(route).hold().need(mb))
    expect([worker.counters.get('bodiesWaiting'), worker.counters.get('bodiesRefused')]).deep.equal([
      512 + 1,
      2 + 1,
    ])
  })

  it('aborts half-read bodies that together exceed it, without a time-out', async () => {
    const read = async (account: BodyAccount) => {
      const hold = account.hold()
      for (let bytes = mb; bytes <= 8 * mb; bytes += mb) await hold.need(bytes)
      account.close()
    }
    await Promise.all(Array.from({ length: 100 }, () => read(worker.account())))
    expect(worker.counters.get('heldBodyBytes')).equal(0)
  })

  it('stays within its bound and gets every byte back, whatever requests do @slow', async () => {
    const step = fc.record({
      act: fc.constantFrom('keep', 'need', 'need', 'needNow', 'release', 'close', 'wait'),
      hold: fc.nat(15),
      bytes: fc.oneof(
        fc.nat(2 * smallBodyBytes),
        fc.nat(40).map((size) => size * mb),
      ),
    } as const)
    const property = fc.asyncProperty(fc.array(step, { size: 'large' }), async (steps) => {
      const worker = new Worker()
      const accounts = [...'aaaabbcd'].map((route) => worker.account(route))
      const holds = accounts.flatMap((account) => [account.hold(), account.hold()])
      const outcomes: unknown[] = []
      for (const { act, hold: i, bytes } of steps) {
        const hold = holds[i] as BodyHold
        if (act === 'close') accounts[i >> 1]?.close()
        else if (act === 'wait') worker.clock.advance(standstillMs / 2)
        else if (act === 'need') outcomes.push(outcomeOf(hold.need(bytes)))
        else hold[act](bytes)
        await undefined
        const sizes = accounts.map(({ bytes }) => bytes)
        const held = worker.counters.get('heldBodyBytes')
        expect(held).equal(sizes.reduce((sum, size) => sum + size))
        expect(held - Math.max(...sizes)).at.most(80 * mb)
      }
      for (const account of accounts) account.close()
      await Promise.all(outcomes)
      const { counters, clock } = worker
      expect([counters.get('heldBodyBytes'), counters.get('bodiesWaiting'), clock.pending]).deep.equal([
        0, 0, 0,
      ])
      expect(worker.fill('a')).length(64 + 1)
    })
    await fc.assert(property, { numRuns: 100 })
  })

  it('reports the end of a burst once, and not the end of single bodies', () => {
    const single = worker.account()
    single.hold().count(mb)
    single.close()
    const holds = worker.fill('a')
    expect(worker.bursts).equal(0)
    for (const hold of holds) hold.release()
    expect(worker.bursts).equal(1)
  })

  it('is derived by default from the memory limit and the number of workers', () => {
    const budgets = [
      [1, 512],
      [2, 512],
      [4, 300],
      [8, 32_768],
    ] as const
    expect(budgets.map(([workers, size]) => defaultBodyBudget(workers, size * mb) / mb)).deep.equal([
      32, 16, 16, 1012,
    ])
  })
})

describe('appendChunk', () => {
  it('keeps few chunks of a body that comes byte by byte', () => {
    const body = Buffer.from('0123456789'.repeat(2000))
    const chunks: Buffer[] = []
    for (let at = 0; at < body.length; at++) appendChunk(chunks, body.subarray(at, at + 1), at + 1)
    expect(chunks.length).below(200)
    expect(Buffer.concat(chunks).equals(body)).equal(true)
  })
})
