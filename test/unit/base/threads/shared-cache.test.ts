import { Worker } from 'node:worker_threads'
import { expect } from 'chai'
import { SharedCache, sharedCacheBuffer } from '../../../../src/base/threads/shared-cache.ts'
import { nextEvent } from '../../../support/wait.ts'

describe('SharedCache', () => {
  const [a, b] = ['a', 'b'].map(SharedCache.keyOf) as [string, string]
  const bytes = (length: number, value = 1) => [Buffer.alloc(length, value)]

  it('returns copies of values, in all threads that share the memory', () => {
    const buffer = sharedCacheBuffer(10_000)
    const [one, other] = [new SharedCache(buffer), new SharedCache(buffer)]
    one.set(a, [Buffer.from('x'), Buffer.from('yz')], one.purges)
    expect([String(other.get(a)), other.get(b)]).deep.equal(['xyz', undefined])
    one.set(a, [], one.purges)
    expect(other.get(a)?.length).equal(0)
  })

  it('replaces the oldest values, and never returns a part of another one @slow', () => {
    const cache = new SharedCache(sharedCacheBuffer(16_000))
    const keys = Array.from({ length: 100 }, (_, i) => SharedCache.keyOf(String(i)))
    for (const [i, key] of keys.entries()) {
      cache.set(key, bytes(500 + i, i), cache.purges)
      const kept = keys.slice(0, i + 1).map((key) => cache.get(key))
      for (const [j, value] of kept.entries()) if (value) expect(value).deep.equal(Buffer.alloc(500 + j, j))
      expect(kept.at(-1)).not.equal(undefined)
      expect(kept.filter(Boolean).length)
        .most(30)
        .least(Math.min(i + 1, 20))
    }
  })

  it('changes the version of a name on each invalidation, even if other names share its slot', () => {
    const cache = new SharedCache(sharedCacheBuffer(1000))
    const names = Array.from({ length: 150_000 }, (_, i) => `shop/orders/${i}`)
    const versions = names.map((name) => cache.versionOf(name))
    const chosen = [...names.entries()].filter(([i]) => i % 3 === 0)
    for (const [, name] of chosen) cache.outdate(name)
    expect(chosen.filter(([i, name]) => cache.versionOf(name) === versions[i])).deep.equal([])
  })

  it('keeps the versions of nearly all names through five minutes of 2,000 other writes a second @slow', () => {
    const cache = new SharedCache(sharedCacheBuffer(1000))
    const names = Array.from({ length: 10_000 }, (_, i) => `shop/products/${i}`)
    const versions = names.map((name) => cache.versionOf(name))
    for (let i = 0; i < 600_000; i++) cache.outdate(`shop/orders/${i}`)
    expect(names.filter((name, i) => cache.versionOf(name) !== versions[i]).length).below(100)
  })

  it('ignores values that would take much of the memory', () => {
    const cache = new SharedCache(sharedCacheBuffer(16_000))
    cache.set(a, bytes(cache.bytesMax), cache.purges)
    cache.set(b, bytes(cache.bytesMax + 1), cache.purges)
    expect([cache.get(a)?.length, cache.get(b)]).deep.equal([cache.bytesMax, undefined])
  })

  it('drops one value or all, including values that were still being produced', () => {
    const cache = new SharedCache(sharedCacheBuffer(10_000))
    const { purges } = cache
    cache.set(a, bytes(1), purges)
    cache.set(b, bytes(1), purges)
    expect([cache.delete(a), cache.delete(a)]).deep.equal([true, false])
    expect([cache.get(a), cache.get(b)?.length]).deep.equal([undefined, 1])
    cache.set(a, bytes(1), purges)
    expect(cache.get(a)).equal(undefined)
    cache.clear()
    expect(cache.get(b)).equal(undefined)
    cache.set(b, bytes(1), cache.purges)
    expect(cache.get(b)?.length).equal(1)
  })

  it('returns no value whose bytes a lagging thread has overwritten', () => {
    const buffer = sharedCacheBuffer(10_000)
    const cache = new SharedCache(buffer)
    cache.set(a, bytes(100), cache.purges)
    const memory = Buffer.from(buffer)
    memory[memory.indexOf(Buffer.alloc(100, 1)) + 50] = 2
    expect(cache.get(a)).equal(undefined)
  })

  it('returns intact values while other threads write @slow', async () => {
    const buffer = sharedCacheBuffer(200_000)
    const cache = new SharedCache(buffer)
    const url = new URL('../../../../src/base/threads/shared-cache.ts', import.meta.url).href
    const writer = `
      const { workerData } = require('node:worker_threads')
      import(${JSON.stringify(url)}).then(({ SharedCache }) => {
        const cache = new SharedCache(workerData.buffer)
        for (let i = 0; i < 20_000; i++) {
          const value = (i * 2 + workerData.number) % 256
          cache.set(SharedCache.keyOf(String(i % 50)), [Buffer.alloc(1000 + value * 10, value)], cache.purges)
        }
      })`
    const workers = [0, 1].map((number) => new Worker(writer, { eval: true, workerData: { buffer, number } }))
    const exits = Promise.all(workers.map((worker) => nextEvent(worker, 'exit')))
    let isRunning = true
    void exits.then(() => {
      isRunning = false
    })
    let found = 0
    for (let isLast = false; !isLast; ) {
      isLast = !isRunning
      for (let i = 0; i < 100; i++) {
        const value = cache.get(SharedCache.keyOf(String(i % 50)))
        if (!value) continue
        found++
        expect(value).deep.equal(Buffer.alloc(1000 + (value[0] as number) * 10, value[0]))
      }
      await new Promise(setImmediate)
    }
    expect(found).greaterThan(0)
  })
})
