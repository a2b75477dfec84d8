import { expect } from 'chai'
import { batchedLookupsMax, LookupBatcher } from '../../../src/catalog/lookup-batcher.ts'
import { DatastoreAway, DatastoreError, NoFreeConnection } from '../../../src/datastore/postgres/errors.ts'
import type { ReadSource } from '../../../src/datastore/rows/store.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { byId, byKey, consumer, credential, Datastore, type PendingRead, settle } from './world.ts'

describe('LookupBatcher', () => {
  let datastore: Datastore
  let clock: ManualClock
  let batcher: LookupBatcher

  beforeEach(() => {
    datastore = new Datastore()
    datastore.answers = undefined
    clock = new ManualClock()
    batcher = new LookupBatcher(datastore, clock)
  })

  const find = (key: string, source: ReadSource = 'primary') =>
    batcher.find({ entity: credential, lookup: byKey, values: [key] }, source, [])
  const findAll = (keys: string) => [...keys].map((key) => find(key))
  const add = (key: string) => datastore.commit({ entity: credential, id: key, row: { id: key, key } })
  const take = (index: number) => datastore.questions.splice(index, 1)[0] as PendingRead
  /** Returns the keys of each statement that awaits its result. */
  const running = () => datastore.questions.map(({ key }) => key.replaceAll(/\w+:|,/g, ''))
  async function pass(ms: number): Promise<void> {
    clock.advance(ms)
    await settle()
  }

  it('sends a lone lookup in the same tick, without a timer', () => {
    void find('a')
    expect([running(), clock.pending]).to.deep.equal([['a'], 0])
  })

  it('sends the lookups that come during two statements together when one ends', async () => {
    for (const key of 'ce') add(key)
    const [, , ...batched] = findAll('abcdec')
    await settle()
    expect(running()).to.deep.equal(['a', 'b'])
    await take(0).answer()
    expect([running(), clock.pending]).to.deep.equal([['b', 'cde'], 0])
    await take(1).answer()
    const found = await Promise.all(batched)
    expect(found.map(({ value }) => value.map(({ key }) => key))).to.deep.equal([['c'], [], ['e'], ['c']])
  })

  it('adds no lookup to a statement that was sent, even for the same key', async () => {
    const early = findAll('abc').at(-1)
    await pass(5)
    const before = datastore.head.position
    const position = add('c')
    const late = find('c')
    await take(2).answer(before)
    expect((await early)?.value).to.deep.equal([])
    await take(2).answer()
    expect(await late).to.deep.include({ value: [{ id: 'c', key: 'c' }], stamp: datastore.stampAt(position) })
  })

  it('waits at most 5 ms for statements that hang', async () => {
    findAll('abcd')
    await pass(4)
    expect(running()).to.deep.equal(['a', 'b'])
    await pass(1)
    expect(running()).to.deep.equal(['a', 'b', 'cd'])
  })

  it('keeps lookups and sources apart', async () => {
    findAll('abc')
    void find('d', 'replica')
    void batcher.find({ entity: consumer, lookup: byId, values: ['e'] }, 'primary', [])
    await pass(5)
    expect(running()).to.deep.equal(['a', 'b', 'd', 'e', 'c'])
    expect(take(2).source).to.equal('replica')
  })

  it('bounds the statements and their keys, and resolves every lookup', async () => {
    const found = Promise.all(Array.from({ length: batchedLookupsMax }, (_, i) => find(`k${i}`)))
    const sizes: number[] = []
    for (await pass(5); datastore.questions.length > 0; await take(0).answer()) {
      expect(datastore.questions.length).to.be.at.most(10)
      sizes.push((datastore.questions[0] as PendingRead).key.split(',').length)
    }
    expect(sizes).to.deep.equal([1, 1, ...Array(15).fill(50), 48])
    expect(await found).to.have.length(batchedLookupsMax)
  })

  it('fails only the lookup whose key fails the statement', async () => {
    const error = new DatastoreError('invalid input syntax', undefined, '22P02')
    const outcomes = Promise.allSettled(findAll('abcdxefg'))
    await pass(5)
    while (datastore.questions.length > 0)
      await (running()[0]?.includes('x') ? take(0).fail(error) : take(0).answer())
    const failed = (await outcomes).flatMap((one, i) => (one.status === 'rejected' ? [[i, one.reason]] : []))
    expect(failed).to.deep.equal([[4, error]])
  })

  for (const error of [
    new DatastoreAway(undefined),
    new NoFreeConnection('all connections are in use'),
    new DatastoreError('the statement has timed out', undefined, '57014'),
  ])
    it(`sends no further statement after "${error.message}"`, async () => {
      const outcomes = Promise.allSettled(findAll('abcde').slice(2))
      await pass(5)
      await take(2).fail(error)
      expect(running()).to.deep.equal(['a', 'b'])
      expect(await outcomes).to.deep.equal(Array(3).fill({ status: 'rejected', reason: error }))
    })
})
