import { expect } from 'chai'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import type { CachedValue } from '../../../src/catalog/apply.ts'
import { Cache, type FlightResult } from '../../../src/catalog/cache/cache.ts'
import type { Query } from '../../../src/catalog/keys.ts'
import { LookupFallback } from '../../../src/catalog/lookup-fallback.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('LookupFallback', () => {
  const purged = { value: { id: 'purged' }, position: 5, isStale: true }
  const read = { value: { id: 'read' }, position: 5, isStale: false }

  function setUp(entryPosition: number) {
    const clock = new ManualClock()
    const cache = new Cache<CachedValue>({ maxBytes: 100_000 })
    cache.addStale('key', purged.value, entryPosition)
    const fallback = new LookupFallback({
      cache,
      copy: undefined,
      keyring: new Keyring([]),
      applied: () => ({ position: 5, digest: '' }),
      clock,
      logger: silentLogger,
    })
    const ask = () => {
      const load = Promise.withResolvers<FlightResult<CachedValue>>()
      const answer = fallback.withFallback('key', {} as Query, load.promise)
      return { load, outcome: () => Promise.race([answer, yieldToEventLoop().then(() => 'waits')]) }
    }
    return { clock, ask }
  }

  it('waits 500 ms for the datastore before it uses a purged entry, and not at all while another load is late', async () => {
    const { clock, ask } = setUp(3)
    const first = ask()
    clock.advance(499)
    expect(await first.outcome()).to.equal('waits')
    clock.advance(1)
    expect(await first.outcome()).to.deep.equal(purged)
    expect(await ask().outcome()).to.deep.equal(purged)
    first.load.resolve(read)
    await yieldToEventLoop()
    expect(await ask().outcome()).to.equal('waits')
  })

  it('waits for a late load if the purged entry is ahead of the node', async () => {
    const { clock, ask } = setUp(6)
    const { load, outcome } = ask()
    clock.advance(500)
    expect(await outcome()).to.equal('waits')
    load.resolve(read)
    expect(await outcome()).to.deep.equal(read)
  })
})
