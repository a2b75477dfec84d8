import { expect } from 'chai'
import fc from 'fast-check'
import { Cache, cacheCounterNames } from '../../../../src/catalog/cache/cache.ts'
import { entryBytes } from '../../../../src/catalog/cache/entry-size.ts'
import { heapUses } from '../../../bench/memory.ts'

const roomy = { maxBytes: 1_000_000 }

/** Fills the cache as a load that started at `position` would. */
function put<T>(cache: Cache<T>, key: string, value: T | null, position: number): void {
  cache.fill(key, value, position, cache.minPositions.open(key, position))
}

describe('Cache', () => {
  it('distinguishes an absent row from a miss', () => {
    const cache = new Cache<string>(roomy)
    put(cache, 'a', null, 5)
    expect(cache.get('a')).to.include({ value: null, position: 5 })
    expect(cache.get('b')).to.equal(undefined)
    expect(cache.counters).to.include({ hits: 1, misses: 1, fills: 1, entries: 1 })
  })

  it('continues the counters of a previous cache, except for bytes and entries', () => {
    const counters = new Float64Array(cacheCounterNames.length)
    for (let i = 0; i < 2; i++) {
      const cache = new Cache<string>({ ...roomy, counters })
      put(cache, 'a', 'value', 5)
      cache.get('a')
      cache.get('b')
      cache.purge(5)
    }
    const { counters: counts } = new Cache<string>({ ...roomy, counters })
    expect(counts).to.include({ hits: 2, misses: 2, fills: 2, purges: 2, bytes: 0, entries: 0 })
  })

  it('ignores an event at or below the position of the entry', () => {
    const cache = new Cache<string>(roomy)
    put(cache, 'a', 'newer', 5)
    cache.invalidate('a', 4)
    cache.invalidate('a', 5)
    cache.update('a', () => 'older', 5)
    cache.invalidateAll('a', 5)
    expect(cache.get('a')?.value).to.equal('newer')
    cache.invalidate('a', 6)
    expect(cache.get('a')).to.equal(undefined)
  })

  it('updates all entries of a prefix, added and stale ones included', () => {
    const cache = new Cache<string>(roomy)
    const replaced = (position: number) => {
      cache.updateAll('a:', (value) => `${value}+`, position)
      return ['a:1', 'a:2', 'a:3', 'b:1'].map((key) => (cache.peek(key) ?? cache.peekStale(key))?.value)
    }
    for (const key of ['a:1', 'a:2', 'b:1']) put(cache, key, key, 1)
    expect(replaced(2)).to.deep.equal(['a:1+', 'a:2+', undefined, 'b:1'])
    cache.delete('a:1')
    put(cache, 'a:3', 'a:3', 5)
    expect(replaced(5), 'one is as new').to.deep.equal([undefined, 'a:2++', 'a:3', 'b:1'])
    cache.purge(6)
    expect(replaced(7)).to.deep.equal([undefined, 'a:2+++', 'a:3+', 'b:1'])
    cache.reset()
    put(cache, 'a:1', 'new', 1)
    expect(replaced(2)).to.deep.equal(['new+', undefined, undefined, undefined])
  })

  it('rejects a load that started before an event for its key', () => {
    const cache = new Cache<string>(roomy)
    for (const event of ['drop', 'replace', 'drop-all', 'replace-all', 'purge']) {
      const floor = cache.minPositions.open('a', 3)
      if (event === 'drop') cache.invalidate('a', 4)
      if (event === 'replace') cache.update('a', () => 'x', 4)
      if (event === 'drop-all') cache.invalidateAll('a', 4)
      if (event === 'replace-all') cache.updateAll('a', () => 'x', 4)
      if (event === 'purge') cache.purge(4)
      expect(cache.fill('a', 'old', 3, floor), event).to.equal(undefined)
      expect(cache.get('a'), event).to.equal(undefined)
    }
    expect(cache.counters.refusedByFloor).to.equal(5)
  })

  it('stores a load that started before an event for another key', () => {
    const cache = new Cache<string>(roomy)
    const floor = cache.minPositions.open('a', 3)
    cache.invalidate('b', 4)
    expect(cache.fill('a', 'value', 3, floor)?.value).to.equal('value')
  })

  it('returns the newer entry for an older load', () => {
    const cache = new Cache<string>(roomy)
    const floor = cache.minPositions.open('a', 1)
    put(cache, 'a', 'newer', 5)
    expect(cache.fill('a', 'older', 3, floor)).to.include({ value: 'newer', position: 5 })
    expect(cache.get('a')?.value).to.equal('newer')
  })

  it('updates cached entries and adds none', () => {
    const cache = new Cache<string>(roomy)
    put(cache, 'a', null, 1)
    cache.update('a', () => 'made', 2)
    cache.update('b', () => 'made', 2)
    expect(cache.get('a')).to.include({ value: 'made', position: 2 })
    expect(cache.get('b')).to.equal(undefined)
  })

  it('hides purged entries but applies events to them', () => {
    const cache = new Cache<string>(roomy)
    for (const key of ['a', 'b', 'c']) put(cache, key, 'old', 1)
    cache.purge(2)
    expect(cache.get('a')).to.equal(undefined)
    expect(cache.peek('a')).to.equal(undefined)
    cache.update('b', () => 'new', 3)
    cache.invalidate('c', 3)
    expect(cache.get('b'), 'an event proves only what it says, not the join').to.equal(undefined)
    expect(cache.peekStale('a')?.value).to.equal('old')
    expect(cache.peekStale('b')?.value).to.equal('new')
    expect(cache.peekStale('c')).to.equal(undefined)
    put(cache, 'a', 'proven', 3)
    expect(cache.get('a')?.value).to.equal('proven')
    expect(cache.peekStale('a')).to.equal(undefined)
  })

  it('lists all keys while entries are used, added and removed', () => {
    const cache = new Cache<string>(roomy)
    for (const key of ['a', 'b', 'c', 'd', 'e']) put(cache, key, key, 1)
    const keys = cache.keys()
    const told = [keys.next().value]
    cache.purge(1)
    put(cache, 'b', 'moved', 2)
    put(cache, 'f', 'new', 2)
    cache.invalidate('c', 2)
    told.push(...keys)
    expect(new Set(told)).to.deep.equal(new Set(['a', 'b', 'd', 'e', 'f']))
  })

  it('deletes everything at a reset and rejects open loads of any position', () => {
    const cache = new Cache<string>(roomy)
    put(cache, 'a', 'x', 9)
    const floor = cache.minPositions.open('b', 1)
    cache.reset()
    expect(cache.counters).to.include({ bytes: 0, entries: 0 })
    expect(cache.peek('a')).to.equal(undefined)
    expect(cache.fill('b', 'y', 99, floor)).to.equal(undefined)
    put(cache, 'a', 'lower', 2)
    expect(cache.get('a')?.value).to.equal('lower')
  })

  it('fills most of its size limit and never exceeds it @slow', () => {
    const maxBytes = 400_000
    const cache = new Cache<string>({ maxBytes })
    for (let n = 0; n < 20_000; n++) {
      put(cache, `key:${n % 7000}`, 'x'.repeat((n * 7919) % 3000), n)
      if (n % 3 === 0) cache.update(`key:${(n - 5) % 7000}`, () => 'y'.repeat((n * 31) % 3000), n + 1)
      expect(cache.counters.bytes).to.be.at.most(maxBytes)
      if (n > 1000) expect(cache.counters.bytes).to.be.at.least(maxBytes * 0.85)
    }
    expect(cache.counters.evictions).to.be.above(1000)
  })

  it('keeps an exact byte count through loads, updates, removals and evictions', () => {
    const cache = new Cache<string>({ maxBytes: 50_000 })
    const keys = Array.from({ length: 400 }, (_, n) => `key:${n}`)
    keys.forEach((key, n) => {
      put(cache, key, 'v'.repeat(n), n)
      if (n % 5 === 0) cache.invalidate(`key:${n - 3}`, 1000)
      if (n % 7 === 0) cache.update(`key:${n - 2}`, () => 'w', 1000)
      if (n % 11 === 0) cache.delete(`key:${n - 1}`)
    })
    const held = keys.flatMap((key) => cache.peek(key)?.value?.length ?? []).length
    const bytes = keys.reduce((sum, key) => {
      const entry = cache.peek(key)
      return entry ? sum + entryBytes(key, entry.value) : sum
    }, 0)
    expect(cache.counters).to.include({ bytes, entries: held })
  })

  it('evicts unused entries, and stale ones first', () => {
    const cache = new Cache<string>({ maxBytes: 40_000 })
    for (let n = 0; n < 50; n++) put(cache, `purged:${n}`, 'x', 1)
    cache.purge(2)
    put(cache, 'hot', 'x', 2)
    for (let n = 0; cache.counters.evictions === 0; n++) {
      put(cache, `filler:${n}`, 'x', 2)
      cache.get('hot')
    }
    expect(cache.peekStale('purged:0')).to.equal(undefined)
    expect(cache.peek('filler:0')).to.not.equal(undefined)
    for (let n = 0; n < 1000; n++) {
      put(cache, `more:${n}`, 'x', 2)
      expect(cache.get('hot')?.value).to.equal('x')
    }
    expect(cache.peek('filler:0')).to.equal(undefined)
  })

  it('keeps the newest entries when it shrinks, and still distinguishes a current load from a stale one', () => {
    const cache = new Cache<string>({ maxBytes: 100_000 })
    for (let n = 10; n < 60; n++) put(cache, `key:${n}`, 'x', 1)
    const [current, outdated] = [
      cache.minPositions.open('current', 1),
      cache.minPositions.open('outdated', 1),
    ]
    cache.invalidate('outdated', 2)
    cache.evictDownTo(2 * entryBytes('key:10', 'x'))
    cache.fill('current', 'x', 1, current)
    cache.fill('outdated', 'x', 1, outdated)
    const keys = ['key:57', 'key:58', 'key:59', 'current', 'outdated']
    expect(keys.filter((key) => cache.peek(key))).to.deep.equal(['key:58', 'key:59', 'current'])
  })

  it('does not store an entry larger than a tenth of its size limit', () => {
    const cache = new Cache<string>({ maxBytes: 100_000 })
    put(cache, 'small', 'x', 1)
    put(cache, 'grows', 'x', 1)
    put(cache, 'large', 'x'.repeat(20_000), 1)
    cache.update('grows', () => 'x'.repeat(20_000), 2)
    expect(cache.peek('large')).to.equal(undefined)
    expect(cache.peek('grows')).to.equal(undefined)
    expect(cache.peek('small')?.value).to.equal('x')
  })

  it('counts entries that were too large to store', () => {
    const cache = new Cache<string>({ maxBytes: 100_000 })
    put(cache, 'large', 'x'.repeat(20_000), 1)
    expect(cache.counters).to.include({ oversized: 1, entries: 0, bytes: 0 })
  })

  it('keeps entries with values through a flood of absent keys', () => {
    const cache = new Cache<string>({ maxBytes: 100_000 })
    for (let n = 0; n < 100; n++) put(cache, `valid:${n}`, 'x', 1)
    for (let n = 0; n < 10_000; n++) put(cache, `made up:${n}`, null, 1)
    for (let n = 0; n < 100; n++) expect(cache.peek(`valid:${n}`)?.value).to.equal('x')
    expect(cache.peek('made up:9999')?.value, 'the newest are known').to.equal(null)
    expect(cache.peek('made up:0')).to.equal(undefined)
    cache.update('made up:9999', () => 'made', 2)
    for (let n = 10_000; n < 20_000; n++) put(cache, `made up:${n}`, null, 2)
    expect(cache.peek('made up:9999')?.value, 'no absence any more').to.equal('made')
  })

  it('evicts a stale entry before an older one that is not stale', () => {
    const cache = new Cache<string>({ maxBytes: 40_000 })
    put(cache, 'proven', 'x', 1)
    cache.fill('stand-in', 'x', 1, cache.minPositions.open('stand-in', 1), true)
    for (let n = 0; cache.counters.evictions === 0; n++) put(cache, `filler:${n}`, 'x', 1)
    expect(cache.peekStale('stand-in')).to.equal(undefined)
  })

  it('evicts stale entries first, then the least recently used, for random operations @slow', () => {
    const key = fc.integer({ min: 0, max: 40 }).map((n) => `key:${n}`)
    const size = fc.integer({ min: 0, max: 1200 })
    const step = fc.oneof(
      { weight: 8, arbitrary: fc.record({ do: fc.constant('put' as const), key, size }) },
      { weight: 4, arbitrary: fc.record({ do: fc.constant('get' as const), key }) },
      { weight: 2, arbitrary: fc.record({ do: fc.constant('replace' as const), key, size }) },
      { weight: 2, arbitrary: fc.record({ do: fc.constant('absent' as const), key }) },
      { weight: 1, arbitrary: fc.record({ do: fc.constant('drop' as const), key }) },
      { weight: 1, arbitrary: fc.record({ do: fc.constant('purge' as const) }) },
    )
    const maxBytes = 12_000
    const keys = Array.from({ length: 41 }, (_, n) => `key:${n}`)
    fc.assert(
      fc.property(fc.array(step, { minLength: 50, maxLength: 300 }), (steps) => {
        const cache = new Cache<string>({ maxBytes })
        /** When each key was used, or created. */
        const used = new Map<string, number>()
        steps.forEach((step, now) => {
          const held = keys.filter((one) => cache.peek(one) ?? cache.peekStale(one))
          const purged = new Set(held.filter((one) => cache.peekStale(one)))
          const absent = new Set(held.filter((one) => cache.peek(one)?.value === null))
          if (step.do === 'put') put(cache, step.key, 'v'.repeat(step.size), now)
          if (step.do === 'absent') put(cache, step.key, null, now)
          if (step.do === 'get') cache.get(step.key)
          if (step.do === 'replace') cache.update(step.key, () => 'w'.repeat(step.size), now)
          if (step.do === 'drop') cache.invalidate(step.key, now)
          if (step.do === 'purge') cache.purge(now)
          if (step.do === 'put' || step.do === 'absent' || step.do === 'get') used.set(step.key, now)
          expect(cache.counters.bytes).to.be.at.most(maxBytes)
          const isHeld = (one: string) => cache.peek(one) ?? cache.peekStale(one)
          const own = 'key' in step ? step.key : undefined
          const gone = held.filter((one) => one !== own && !isHeld(one) && !absent.has(one))
          const left = held.filter((one) => one !== own && isHeld(one))
          if (gone.some((one) => !purged.has(one))) {
            expect(
              left.filter((one) => purged.has(one)),
              'purged ones that were spared',
            ).to.deep.equal([])
          }
          // A hit moves an entry only out of the older half, so of two in the younger half either may go.
          const age = (one: string) => used.get(one) as number
          const young = left.toSorted((a, b) => age(b) - age(a)).slice(0, Math.floor(left.length / 4))
          for (const one of gone.filter((other) => !purged.has(other))) {
            for (const other of young) expect(age(one), `${one} went before ${other}`).to.be.below(age(other))
          }
        })
      }),
      { numRuns: 100 },
    )
  })

  it('estimates the heap use of entries within 10 percent @slow', async () => {
    for (const { kind, made, real, estimated } of await heapUses()) {
      expect(estimated / real, `${kind}, ${made}`).to.be.within(0.9, 1.1)
    }
  })
})
