// The queue of log records in front of a receiver, with a scripted receiver and a manual clock.

import { expect } from 'chai'
import type { LogFields } from '../../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { unlimitedMemory } from '../../../../../src/base/threads/memory-budget.ts'
import { PluginCounters } from '../../../../../src/plugins/api/plugin-counters.ts'
import {
  NotSent,
  type QueuePolicy,
  RecordQueue,
  type RecordSender,
  Rejected,
} from '../../../../../src/plugins/kit/logging/record-queue.ts'
import { standaloneHost } from '../../../../../src/testing/standalone-host.ts'
import { ManualClock } from '../../../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../../../support/base/scripted-memory.ts'
import { collect } from '../../../../support/proxy/gateway.ts'

interface ScriptedOptions {
  readonly lanes?: number
  readonly recordsAtOnce?: number
  readonly charsAtOnce?: number
  readonly charsKept?: number
  readonly policy?: QueuePolicy
}

/** A sender whose sends stay pending until the test completes them. */
class ScriptedSender implements RecordSender {
  readonly receiver = { receiver: 'collector:514' }
  readonly concurrency: number
  readonly recordsPerSend: number
  readonly charsAtOnce: number
  readonly charsKept: number | undefined
  readonly policy: QueuePolicy | undefined
  readonly carried: string[][] = []
  closed = 0
  readonly #open: PromiseWithResolvers<void>[] = []

  constructor(options: ScriptedOptions = {}) {
    const { lanes = 1, recordsAtOnce = 1, charsAtOnce = 64 * 1024, charsKept, policy } = options
    this.concurrency = lanes
    this.recordsPerSend = recordsAtOnce
    this.charsAtOnce = charsAtOnce
    this.charsKept = charsKept
    this.policy = policy
  }

  send(records: readonly string[]): Promise<void> {
    this.carried.push([...records])
    const carriage = Promise.withResolvers<void>()
    if (this.closed > 0) carriage.reject(new NotSent(new Error('closed')))
    else this.#open.push(carriage)
    return carriage.promise
  }

  close(): void {
    this.closed++
    for (const { reject } of this.#open.splice(0)) reject(new Error('closed'))
  }

  get underWay(): number {
    return this.#open.length
  }

  /** Completes the oldest pending send, successfully or with `error`. */
  async settle(error?: Error): Promise<void> {
    const oldest = this.#open.shift()
    if (error) oldest?.reject(error)
    else oldest?.resolve()
    await settled()
  }
}

/** Waits until all callbacks of resolved promises have run. */
async function settled(): Promise<void> {
  for (let i = 0; i < 10; i++) await undefined
}

describe('RecordQueue', () => {
  let clock: ManualClock
  let lines: { sentence: string; fields: LogFields }[]
  let carrier: ScriptedSender
  let queue: RecordQueue
  let pluginCounters: PluginCounters

  beforeEach(() => start())

  function start(options: ScriptedOptions = {}, memory = unlimitedMemory): void {
    clock = new ManualClock()
    lines = []
    carrier = new ScriptedSender(options)
    pluginCounters = new PluginCounters()
    const host = standaloneHost({ clock, logger: collect(lines), random: systemRandom })
    queue = new RecordQueue(carrier, { ...host, pluginCounters, memory })
  }

  const append = (...records: string[]) => {
    for (const record of records) queue.append(record)
  }
  const away = new NotSent(new Error('refused'))
  const broken = new Error('broken')
  const dropped = () => lines.map(({ fields }) => fields.dropped).filter((count) => count !== undefined)
  /** The longest pause between two retries. */
  const rest = () => clock.advance(5000)

  for (const charsKept of [undefined, 20 * 2 ** 20])
    it(`${charsKept ? 'keeps queue.max_bytes' : 'drops its oldest records'} when memory is full`, async () => {
      const memory = new ScriptedMemory(new ManualClock(), { relieve: () => true })
      const policy = {
        recordsMax: 100,
        batch: 1,
        gatherMs: 0,
        pause: { initialMs: 1, maxMs: 1 },
        retryMs: 1000,
      }
      start({ policy, ...(charsKept && { charsKept }) }, memory)
      append(...[...'abcdefgh'].map((letter) => letter.repeat(2 ** 20)))
      memory.enter('high')
      while (carrier.underWay > 0) await carrier.settle()
      expect(carrier.carried.map(([record]) => record?.[0]).join('')).to.equal(
        charsKept ? 'abcdefgh' : 'afgh',
      )
      expect(pluginCounters.get('recordsDropped')).to.equal(charsKept ? 0 : 4)
    })

  it('sends a record at once, and the next one after it', async () => {
    append('a', 'b', 'c')
    expect(carrier.carried).deep.equal([['a']])
    await carrier.settle()
    expect(carrier.carried).deep.equal([['a'], ['b']])
    await carrier.settle()
    await carrier.settle()
    expect(carrier.carried).deep.equal([['a'], ['b'], ['c']])
    expect(lines).deep.equal([])
  })

  it('counts the records that wait, and those that are dropped or end with their worker', async () => {
    start({ charsKept: 3 })
    append('a', 'b', 'c', 'd')
    expect(pluginCounters.all()).include({ recordsQueued: 3, recordsDropped: 1 })
    await carrier.settle()
    await carrier.settle(new Rejected('refused'))
    expect(pluginCounters.all()).include({ recordsQueued: 1, recordsDropped: 2 })
    pluginCounters.resetGauges()
    expect(pluginCounters.all()).include({ recordsQueued: 0, recordsDropped: 3 })
  })

  it('sends concurrently only while the receiver accepts records', async () => {
    start({ lanes: 3 })
    append('a', 'b', 'c', 'd', 'e', 'f')
    expect(carrier.underWay).equal(1)
    await carrier.settle()
    expect(carrier.underWay).equal(3)
    await carrier.settle(broken)
    expect(carrier.underWay).equal(2)
    await carrier.settle(broken)
    await carrier.settle(broken)
    rest()
    expect(carrier.underWay).equal(1)
  })

  it('sends several records together up to the limits of the sender', async () => {
    start({ recordsAtOnce: 3 })
    const long = 'x'.repeat(40_000)
    append('a', 'b', 'c', 'd', 'e', long, long, long)
    for (let i = 0; i < 6; i++) await carrier.settle()
    expect(carrier.carried.map((records) => records.map(({ length }) => length))).deep.equal([
      [1],
      [1, 1, 1],
      [1, 40_000],
      [40_000],
      [40_000],
    ])
  })

  it('counts a separator for each record', async () => {
    start({ recordsAtOnce: 100, charsAtOnce: 10 })
    queue.append('aaaa', 'bbbbb', 'cccc', 'ddddd', 'e', 'x'.repeat(11), 'f')
    for (let i = 0; i < 5; i++) await carrier.settle()
    expect(carrier.carried).deep.equal([['aaaa', 'bbbbb'], ['cccc', 'ddddd'], ['e'], ['x'.repeat(11)], ['f']])
  })

  it('queues no more text than the sender allows', async () => {
    start({ charsKept: 5 })
    append('aa', 'bb', 'cc', 'd')
    for (let i = 0; i < 3; i++) await carrier.settle()
    expect(carrier.carried).deep.equal([['aa'], ['bb'], ['d']])
    expect(dropped()).deep.equal([1])
  })

  it('keeps unsent records in order and retries with growing pauses', async () => {
    start({ recordsAtOnce: 2 })
    append('a', 'b', 'c')
    const waits: number[] = []
    for (let i = 0; i < 12; i++) {
      const { length } = carrier.carried
      await carrier.settle(away)
      const from = clock.now()
      for (let ms = 0; ms < 10_000 && carrier.carried.length === length; ms++) clock.advance(1)
      waits.push(clock.now() - from)
    }
    expect(waits[0]).within(50, 100)
    expect(waits[3]).within(400, 800)
    for (const wait of waits.slice(6)) expect(wait).within(2500, 5000)
    await carrier.settle()
    await carrier.settle()
    expect(carrier.carried.slice(-2)).deep.equal([['a', 'b'], ['c']])
    expect(dropped()).deep.equal([])
  })

  it('logs a backlog once in ten seconds until it is sent', async () => {
    append('a', 'b', 'c')
    for (let i = 0; i < 20; i++) {
      await carrier.settle(away)
      rest()
    }
    const said = lines.filter(({ sentence }) => /records queued/.test(sentence))
    expect(said[0]?.fields).deep.include({ receiver: 'collector:514', waiting: 3, error: away })
    expect(said.length).within(8, 11)
    for (let i = 0; i < 3; i++) await carrier.settle()
    const { length } = lines
    clock.advance(60_000)
    expect(lines.length).equal(length)
  })

  it('drops and counts records that may have arrived', async () => {
    append('a', 'b')
    await carrier.settle(broken)
    expect(carrier.carried).deep.equal([['a']])
    rest()
    expect(carrier.carried).deep.equal([['a'], ['b']])
    expect(lines).deep.equal([
      {
        sentence: 'log records dropped: receiver does not accept them',
        fields: { receiver: 'collector:514', dropped: 1, error: broken },
      },
      ...lines.slice(1),
    ])
  })

  it('drops records above its limit, which includes those being sent, and logs that at a bounded rate', async () => {
    const mebibyte = 'x'.repeat(1024 * 1024)
    for (let i = 0; i < 16; i++) append(mebibyte)
    for (let i = 0; i < 100_000; i++) append('x')
    expect(dropped()).deep.equal([1])
    clock.advance(10_000)
    expect(dropped()).deep.equal([1, 99_999])
    await carrier.settle()
    append('x')
    expect(carrier.carried.length).equal(2)
    for (let i = 0; i < 16; i++) await carrier.settle()
    expect(carrier.carried.at(-1)).deep.equal(['x'])
    clock.advance(60_000)
    expect(dropped()).deep.equal([1, 99_999])
  })

  describe('with configured limits', () => {
    const policy: QueuePolicy = {
      recordsMax: 1000,
      batch: 1,
      gatherMs: 0,
      retryMs: 60_000,
      pause: { initialMs: 10, maxMs: 1000 },
    }
    /** Lets the receiver fail until the queue gives the batch up. Returns the time that took. */
    async function failUntilDropped(error: Error): Promise<number> {
      const from = clock.now()
      const before = dropped().length
      for (let i = 0; i < 10_000 && dropped().length === before; i++) {
        if (carrier.underWay > 0) await carrier.settle(error)
        clock.advance(10)
      }
      return clock.now() - from
    }

    it('keeps up with 2,000 records a second while each send takes 10 ms', async () => {
      start({ lanes: 32, policy: { ...policy, recordsMax: 10_000 } })
      let waitingMax = 0
      for (let ms = 0; ms < 10_000; ms += 10) {
        append(...Array<string>(20).fill('a'))
        clock.advance(10)
        await Promise.all(Array.from({ length: carrier.underWay }, () => carrier.settle()))
        waitingMax = Math.max(waitingMax, queue.waiting)
      }
      expect(waitingMax).below(1100)
      expect(dropped()).deep.equal([])
    })

    it('keeps up with a saturated worker that adds 500 records in each turn of its event loop', async () => {
      start({ lanes: 32, policy: { ...policy, recordsMax: 10_000 } })
      for (let turn = 0; turn < 60; turn++) {
        for (let count = 0; count < 500; count++) append('a')
        clock.advance(50)
        await Promise.all(Array.from({ length: carrier.underWay }, () => carrier.settle()))
      }
      expect(queue.waiting).below(1100)
      expect(dropped()).deep.equal([])
    })

    it('lets few sends wait at a receiver that handles one at a time', async () => {
      start({ lanes: 32, policy: { ...policy, recordsMax: 10_000 } })
      append(...Array<string>(200).fill('a'))
      let underWayMax = 0
      while (carrier.underWay > 0) {
        underWayMax = Math.max(underWayMax, carrier.underWay)
        clock.advance(100)
        await carrier.settle()
      }
      expect(underWayMax).within(2, 10)
    })

    it('survives a single failure late in the flush at its close', async () => {
      start({ policy: { ...policy, recordsMax: 10 } })
      append('a', 'b', 'c')
      const closed = queue.close()
      clock.advance(2000)
      await carrier.settle()
      await carrier.settle(new Rejected('503'))
      clock.advance(900)
      await carrier.settle()
      await carrier.settle()
      await closed
      expect(carrier.carried.flat()).deep.equal(['a', 'b', 'b', 'c'])
    })

    it('makes space for new records by dropping the oldest, and logs the name of the setting', async () => {
      start({ policy: { ...policy, recordsMax: 3 } })
      append('a', 'b', 'c', 'd', 'e')
      for (let i = 0; i < 4; i++) await carrier.settle()
      expect(carrier.carried).deep.equal([['a'], ['c'], ['d'], ['e']])
      expect(lines[0]?.fields).include({ dropped: 1 })
      expect(lines[0]?.fields.error).match(/^the queue is full: see queue.max_entries/)
    })

    it('also drops the oldest records at the byte limit, which includes records being sent', async () => {
      start({ policy, charsKept: 5 })
      append('aa', 'bb', 'cc', 'dddddd')
      for (let i = 0; i < 2; i++) await carrier.settle()
      expect(carrier.carried).deep.equal([['aa']])
      clock.advance(10_000)
      expect(dropped()).deep.equal([1, 2])
      expect(lines[0]?.fields).include({ error: 'the queue is full: see queue.max_bytes' })
    })

    it('sends a batch when it is full, or some time after its first record', async () => {
      start({ recordsAtOnce: 3, policy: { ...policy, batch: 3, gatherMs: 500 } })
      append('a', 'b')
      expect(carrier.carried).deep.equal([])
      append('c', 'd')
      expect(carrier.carried).deep.equal([['a', 'b', 'c']])
      await carrier.settle()
      clock.advance(499)
      expect(carrier.carried.length).equal(1)
      clock.advance(1)
      expect(carrier.carried[1]).deep.equal(['d'])
    })

    it('retries a batch after every kind of failure, before the records behind it', async () => {
      start({ recordsAtOnce: 2, policy: { ...policy, batch: 2 } })
      append('a', 'b', 'c', 'd')
      for (const error of [away, broken, new Rejected('503')]) {
        await carrier.settle(error)
        clock.advance(1000)
      }
      await carrier.settle()
      expect(carrier.carried).deep.equal([...Array(4).fill(['a', 'b']), ['c', 'd']])
      expect(dropped()).deep.equal([])
    })

    it('gives a batch up after the configured time, and tries the next one for the same time', async () => {
      start({ policy })
      append('a', 'b')
      expect(await failUntilDropped(broken)).within(60_000, 61_000)
      expect(lines.find(({ fields }) => fields.dropped)?.fields).include({ dropped: 1, error: broken })
      expect(await failUntilDropped(broken)).within(60_000, 61_000)
      expect(carrier.carried.at(-1)).deep.equal(['b'])
    })

    it('tries a batch once if no time is left for retries', async () => {
      start({ policy: { ...policy, retryMs: -1000 } })
      append('a', 'b')
      await carrier.settle(broken)
      clock.advance(1000)
      expect(carrier.carried).deep.equal([['a'], ['b']])
    })

    it('sends what it has when it closes, retries that for a second, and drops the rest', async () => {
      start({ recordsAtOnce: 5, policy: { ...policy, batch: 5, gatherMs: 3_600_000 } })
      append('a', 'b')
      const closed = queue.close()
      await carrier.settle(broken)
      clock.advance(10)
      expect(carrier.carried).deep.equal([
        ['a', 'b'],
        ['a', 'b'],
      ])
      expect(await failUntilDropped(broken)).within(900, 1100)
      await closed
      expect(dropped()).deep.equal([2])
    })
  })

  describe('on close', () => {
    it('sends queued records, then closes the sender', async () => {
      append('a', 'b')
      const closed = queue.close()
      await carrier.settle()
      expect(carrier.closed).equal(0)
      await carrier.settle()
      await closed
      expect(carrier.carried).deep.equal([['a'], ['b']])
      expect(carrier.closed).greaterThan(0)
    })

    it('tries a failed receiver once more, then drops the rest', async () => {
      append('a', 'b', 'c')
      await carrier.settle(away)
      const closed = queue.close()
      expect(carrier.carried).deep.equal([['a'], ['a']])
      await carrier.settle(away)
      await closed
      expect(dropped().at(-1)).equal(3)
    })

    it('waits five seconds for the receiver and counts the records lost', async () => {
      start({ lanes: 2 })
      append('a', 'b', 'c', 'd')
      await carrier.settle()
      const closed = queue.close()
      clock.advance(4999)
      await settled()
      expect(carrier.closed).equal(0)
      clock.advance(1)
      await closed
      expect((dropped() as number[]).reduce((sum, count) => sum + count, 0)).equal(3)
    })

    it('drops and counts further records', async () => {
      await queue.close()
      append('late')
      expect(carrier.carried).deep.equal([])
      expect(dropped()).deep.equal([1])
    })

    it('can be closed twice', async () => {
      await Promise.all([queue.close(), queue.close()])
      await queue.close()
    })
  })
})
