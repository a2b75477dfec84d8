import { expect } from 'chai'
import { codeOf, TroopError } from '../../../../src/base/errors.ts'
import { Cache, type LoadAttempt } from '../../../../src/catalog/cache/cache.ts'

function setUp({ flightsMax = 10, waitersMax = 100 } = {}) {
  const cache = new Cache<string>({ maxBytes: 100_000 })
  const sent: LoadAttempt<string, string>[] = []
  const at = { position: 1 }
  const flights = cache.createSingleFlight<string>({
    position: () => at.position,
    send: (attempt) => sent.push(attempt),
    flightsMax,
    waitersMax,
  })
  const join = (key: string, isWaiting?: () => boolean) => flights.load(key, `query ${key}`, isWaiting)
  return { cache, flights, sent, at, join, last: () => sent.at(-1) as LoadAttempt<string, string> }
}

const failure = (promise: Promise<unknown>) => promise.then(() => 'no error', codeOf)

describe('SingleFlight', () => {
  it('loads a key once for all callers and caches the result first', async () => {
    const { cache, sent, join, last } = setUp()
    const all = [join('a'), join('a'), join('a')]
    expect(sent).to.have.length(1)
    last().resolve('value', 1)
    expect(cache.peek('a')?.value).to.equal('value')
    for (const landed of await Promise.all(all)) expect(landed.value).to.equal('value')
  })

  it('loads again if an event came during the load', async () => {
    const { cache, sent, at, join, last } = setUp()
    const early = join('a')
    at.position = 2
    cache.invalidate('a', 2)
    const late = join('a')
    last().resolve('stale', 1)
    expect(cache.peek('a')).to.equal(undefined)
    expect(sent.map(({ round }) => round)).to.deep.equal([0, 1])
    last().resolve('fresh', 2)
    expect([(await early).value, (await late).value]).to.deep.equal(['fresh', 'fresh'])
  })

  it('returns the newest position at which the value is correct', async () => {
    const { at, join, last } = setUp()
    const behind = join('a')
    at.position = 7
    last().resolve('value', 1)
    expect((await behind).position).to.equal(7)
    const ahead = join('b')
    last().resolve('value', 9)
    expect((await ahead).position).to.equal(9)
  })

  it('fails after six results that are too old', async () => {
    const { sent, join, last } = setUp()
    const waiting = failure(join('a'))
    for (let n = 0; n < 6; n++) last().resolve('stale', 0)
    expect(await waiting).to.equal('floor-not-reached')
    expect(sent).to.have.length(6)
  })

  it('limits concurrent loads and queues the others', async () => {
    const { sent, join } = setUp({ flightsMax: 2 })
    const all = ['a', 'b', 'c', 'd'].map((key) => join(key))
    expect(sent.map(({ key }) => key)).to.deep.equal(['a', 'b'])
    sent[0]?.resolve('A', 1)
    sent[1]?.reject(new TroopError('datastore-error', 'refused'))
    expect(sent.map(({ key }) => key)).to.deep.equal(['a', 'b', 'c', 'd'])
    sent[2]?.resolve('C', 1)
    sent[3]?.resolve('D', 1)
    const outcomes = await Promise.allSettled(all)
    expect(outcomes.map(({ status }) => status)).to.deep.equal([
      'fulfilled',
      'rejected',
      'fulfilled',
      'fulfilled',
    ])
  })

  it('rejects callers while too many wait', async () => {
    const { join, last } = setUp({ waitersMax: 2 })
    const all = [join('a'), join('a')]
    expect(await failure(join('b'))).to.equal('loads-busy')
    last().resolve('value', 1)
    await Promise.all(all)
    const again = join('b')
    last().resolve('value', 1)
    expect((await again).value).to.equal('value')
  })

  it('does not cache errors', async () => {
    const { cache, sent, join, last } = setUp()
    const first = failure(join('a'))
    last().reject(new TroopError('datastore-away', 'gone'))
    expect(await first).to.equal('datastore-away')
    expect(cache.peek('a')).to.equal(undefined)
    const second = join('a')
    expect(sent).to.have.length(2)
    last().resolve('value', 1)
    expect((await second).value).to.equal('value')
  })

  it('returns a stale entry after any failure of the load', async () => {
    const { cache, join, last } = setUp()
    const filled = join('a')
    last().resolve('kept', 1)
    await filled
    cache.purge(1)
    const away = join('a')
    last().reject(new TroopError('datastore-away', 'gone'))
    expect(await away).to.deep.equal({ value: 'kept', position: 1, isStale: true })
    expect(cache.get('a'), 'still purged').to.equal(undefined)
    const refused = join('a')
    last().reject(new Error('no such column'))
    expect(await refused).to.deep.equal(await away)
  })

  it('loads again for waiting callers after a reset to a lower position', async () => {
    const { cache, flights, sent, at, join, last } = setUp()
    at.position = 50
    const waiting = join('a')
    const before = last()
    cache.reset()
    at.position = 3
    flights.restart()
    before.resolve('of the other history', 60)
    expect(cache.peek('a')).to.equal(undefined)
    expect(sent).to.have.length(2)
    last().resolve('of this one', 3)
    expect(await waiting).to.include({ value: 'of this one', position: 3 })
  })

  it('does not repeat a load without waiting callers', async () => {
    const { cache, sent, join, last } = setUp()
    let waits = true
    const waiting = failure(join('a', () => waits))
    cache.invalidate('a', 2)
    waits = false
    last().resolve('stale', 1)
    expect(await waiting).to.equal('load-abandoned')
    expect(sent).to.have.length(1)
  })
})
