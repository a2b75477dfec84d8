import { expect } from 'chai'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import { DatastoreAway } from '../../../../src/datastore/postgres/errors.ts'
import { commitMax } from '../../../../src/datastore/rows/shared-commits.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { heldMsMax, lingerMsMax, queuedMsMax, WriteQueue } from '../../../../src/node/agent/write-queue.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('the queue of writes', () => {
  let clock: ManualClock
  let queue: WriteQueue<string>
  /** The names of each batch. */
  let batches: string[]
  let commit: PromiseWithResolvers<void>
  let delivery: PromiseWithResolvers<void>

  beforeEach(() => {
    clock = new ManualClock()
    batches = []
    queue = new WriteQueue(async (writes, onLocked) => {
      const names = writes.map(({ after }) => String(after?.username))
      onLocked(names.flatMap((name, i) => (name === 'taken' ? [i] : [])))
      batches.push(names.map((name) => name[0]).join(''))
      commit = Promise.withResolvers()
      await commit.promise
      delivery = Promise.withResolvers()
      return { results: names.map((name) => (name === '!' ? undefined : name)), delivered: delivery.promise }
    }, clock)
  })

  const add = (...names: string[]) =>
    Promise.all(
      names.map((username) =>
        queue
          .add({ entity: gatewayTables.consumers, after: { username }, actor: null, subjects: [] })
          .catch((error) => [error.constructor.name, error.lockedMs].join(' ').trim()),
      ),
    )

  async function batchesAfter(step: () => unknown): Promise<string> {
    step()
    await yieldToEventLoop()
    return batches.join(' ')
  }

  /** Brings the queue to the state after a commit of two writes. */
  async function commitTwo(): Promise<void> {
    void add('a', 'b', 'c')
    await batchesAfter(() => commit.resolve())
    await batchesAfter(() => delivery.resolve())
    await batchesAfter(() => clock.advance(lingerMsMax))
    expect(await batchesAfter(() => commit.resolve())).to.equal('a bc')
  }

  it('commits a single write at once, and keeps no timer after it', async () => {
    const results = add('a')
    expect(await batchesAfter(() => commit.resolve())).to.equal('a')
    expect([await results, queue.isBusy, clock.pending]).to.deep.equal([['a'], false, 0])
  })

  it('commits the next batch as soon as the writers of the last batch have written again', async () => {
    await commitTwo()
    expect(await batchesAfter(() => add('d'))).to.equal('a bc')
    expect(await batchesAfter(() => add('e'))).to.equal('a bc de')
  })

  it('waits only briefly for a delivery that hangs, and for writers that do not write again', async () => {
    await commitTwo()
    void add('d')
    expect(await batchesAfter(() => clock.advance(heldMsMax))).to.equal('a bc')
    expect(await batchesAfter(() => clock.advance(lingerMsMax))).to.equal('a bc d')
  })

  it('bounds a batch by its writes and its bytes, and does not wait while a full one is ready', async () => {
    const large = (letter: string) => letter.repeat(commitMax.bytes * 0.3)
    void add('a', large('b'), large('c'), large('d'), ...'x'.repeat(200))
    await batchesAfter(() => commit.resolve())
    await batchesAfter(() => commit.resolve())
    await batchesAfter(() => commit.resolve())
    expect(batches.map((names) => names.replaceAll('x', ''))).to.deep.equal(['a', 'bc', 'd', ''])
    expect(batches[3]).to.have.length(commitMax.writes)
    expect(await add('y'.repeat(commitMax.bytes))).to.deep.equal(['RunAlone'])
  })

  it('reports how long a commit has locked the rows of a write that it leaves out', async () => {
    await commitTwo()
    const results = add('!', 'd')
    await yieldToEventLoop()
    await batchesAfter(() => clock.advance(700))
    commit.resolve()
    expect(await results).to.deep.equal(['LeftOut 700', 'd'])
  })

  it('lets a write whose row is locked run in its own transaction before its batch has committed', async () => {
    expect(await add('taken')).to.deep.equal(['RunAlone'])
  })

  it('sends all waiting writes in time while earlier commits stall', async () => {
    void add('a', 'b')
    expect(await batchesAfter(() => clock.advance(queuedMsMax - 1))).to.equal('a')
    void add(...'x'.repeat(commitMax.writes))
    expect(await batchesAfter(() => clock.advance(1))).to.match(/^a bx+ x$/)
    void add('c')
    expect(await batchesAfter(() => clock.advance(queuedMsMax))).to.match(/ x c$/)
  })

  it('gives an error only to the writes of its batch', async () => {
    const results = add('a', 'b')
    await batchesAfter(() => commit.reject(new DatastoreAway(undefined)))
    await batchesAfter(() => commit.resolve())
    expect([await results, queue.isBusy]).to.deep.equal([['DatastoreAway', 'b'], false])
  })
})
