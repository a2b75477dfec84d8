import { expect } from 'chai'
import { nextTurn } from '../../../../src/base/event-loop.ts'
import { DatastoreAway } from '../../../../src/datastore/postgres/errors.ts'
import { commitMax } from '../../../../src/datastore/rows/shared-commits.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { heldMsMax, lingerMsMax, WriteQueue } from '../../../../src/node/agent/write-queue.ts'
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
    queue = new WriteQueue(async (writes) => {
      const names = writes.map(({ after }) => String(after?.username))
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
          .add({ entity: gatewayTables.consumers, after: { username }, actor: null })
          .catch((error) => error.constructor.name),
      ),
    )

  async function batchesAfter(step: () => unknown): Promise<string> {
    step()
    await nextTurn()
    return batches.join(' ')
  }

  /** Leaves the queue after the commit of two writes. */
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

  it('goes on as soon as the writers of the last batch are back', async () => {
    await commitTwo()
    expect(await batchesAfter(() => add('d'))).to.equal('a bc')
    expect(await batchesAfter(() => add('e'))).to.equal('a bc de')
  })

  it('waits only briefly for a delivery that hangs, and for writers that stay away', async () => {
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

  it('lets a write that was not made run alone', async () => {
    await commitTwo()
    const results = add('!', 'd')
    await nextTurn()
    commit.resolve()
    expect(await results).to.deep.equal(['RunAlone', 'd'])
  })

  it('gives an error to the writes of its batch, and lets those behind it run alone', async () => {
    const results = add('a', 'b')
    commit.reject(new DatastoreAway(undefined))
    expect([await results, queue.isBusy]).to.deep.equal([['DatastoreAway', 'RunAlone'], false])
  })
})
