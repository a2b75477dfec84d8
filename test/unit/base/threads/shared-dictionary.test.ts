import { Worker } from 'node:worker_threads'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { planEviction } from '../../../../src/base/threads/eviction-plan.ts'
import { SharedDictionary, sharedDictionaryBuffer } from '../../../../src/base/threads/shared-dictionary.ts'
import { nextEvent } from '../../../support/wait.ts'

const staying = (value: string) => () => ({ value, expiresAt: Number.POSITIVE_INFINITY })

describe('a shared dictionary', () => {
  it('replaces, deletes and expires entries', () => {
    let now = 0
    const dictionary = new SharedDictionary(sharedDictionaryBuffer(), {
      ...systemClock,
      monotonic: () => now,
    })
    for (const key of ['a', 'b', '\xff']) dictionary.update(key, staying('old'))
    dictionary.update('a', () => undefined)
    dictionary.update('b', () => ({ value: 'new\0\xe9', expiresAt: 10 }))
    expect(dictionary.keys()).to.deep.equal(['\xff', 'b'])
    expect(dictionary.get('b')?.value).to.equal('new\0\xe9')
    now = 10
    expect(dictionary.get('b')).to.equal(undefined)
  })

  it('drops the oldest entries only when the unexpired ones fill the memory @slow', () => {
    const dictionary = new SharedDictionary(sharedDictionaryBuffer(4096), systemClock)
    dictionary.update('first', staying('kept'))
    for (let n = 0; n < 2000; n++) dictionary.update(`key ${n % 20}`, staying(String(n)))
    expect(dictionary.get('first')?.value).to.equal('kept')
    expect(dictionary.get('key 3')?.value).to.equal('1983')
    for (let n = 0; n < 2000; n++) dictionary.update(`other ${n}`, staying(String(n)))
    expect(dictionary.get('first')).to.equal(undefined)
    expect(dictionary.get('other 1950')?.value).to.equal('1950')
  })

  describe('that is full', () => {
    const value = staying('x'.repeat(50))
    const countOf = (dictionary: SharedDictionary, group: string) =>
      dictionary.keys().filter((key) => key.startsWith(`${group}\0`)).length

    function open(sizes: Record<string, number> = {}) {
      const evicted: Record<string, number> = {}
      const onEvicted = (group: string, entries: number) => {
        evicted[group] = (evicted[group] ?? 0) + entries
      }
      const bytes = Object.values(sizes).reduce((sum, size) => sum + size, 8192)
      const options = { sizes: new Map(Object.entries(sizes)), onEvicted }
      const dictionary = new SharedDictionary(sharedDictionaryBuffer(bytes), systemClock, options)
      const fill = (group: string, count: number) => {
        for (let n = 0; n < count; n++) dictionary.update(`${group}\0${n}`, value)
      }
      return { dictionary, evicted, fill }
    }

    it('evicts from the largest group, and counts the entries', () => {
      const { dictionary, evicted, fill } = open()
      fill('bans', 20)
      fill('seen', 2000)
      expect(countOf(dictionary, 'bans')).to.equal(20)
      expect(evicted).to.deep.equal({ seen: 2000 - countOf(dictionary, 'seen') })
    })

    it('evicts nothing from a larger group that is within its size', () => {
      const { dictionary, fill } = open({ bans: 90_000, seen: 1000 })
      fill('bans', 1000)
      fill('seen', 5000)
      expect(countOf(dictionary, 'bans')).to.equal(1000)
    })

    it('evicts first from the groups that are furthest above their sizes, until they are level', () => {
      const excess = new Map(Object.entries({ a: 100, b: 80, c: 10, d: -50 }))
      const due = [...planEviction(excess, 40)].filter(([, bytes]) => bytes > 0)
      expect(due).to.deep.equal([
        ['a', 30],
        ['b', 10],
      ])
    })

    it('rejects a non-evicting write, keeps the old value, and has space again after a deletion', () => {
      const { dictionary, evicted } = open()
      let count = 0
      while (dictionary.updateSafely(`bans\0${count}`, value)) count++
      expect(dictionary.updateSafely('bans\x000', staying('y'.repeat(200)))).to.equal(false)
      expect([countOf(dictionary, 'bans'), dictionary.get('bans\x000'), evicted]).to.deep.equal([
        count,
        value(),
        {},
      ])
      for (let n = 0; n < count / 2; n++) dictionary.update(`bans\0${n}`, () => undefined)
      expect(dictionary.updateSafely('bans\0new', value)).to.equal(true)
    })

    it('evicts from other groups for a non-evicting write to a group that is within its size', () => {
      const { dictionary, fill } = open({ bans: 90_000 })
      fill('seen', 5000)
      for (let n = 0; n < 1000; n++) expect(dictionary.updateSafely(`bans\0${n}`, value)).to.equal(true)
      expect(countOf(dictionary, 'bans')).to.equal(1000)
    })
  })

  it('loses no change of threads that write at once @slow', async () => {
    const buffer = sharedDictionaryBuffer(4096)
    const source = `
      const { buffer, url } = require('node:worker_threads').workerData
      import(url).then(({ SharedDictionary }) => {
        const dictionary = new SharedDictionary(buffer, { monotonic: () => 0 })
        for (let n = 0; n < 20000; n++)
          dictionary.update('n', (entry) => ({ value: String(Number(entry?.value ?? 0) + 1), expiresAt: Infinity }))
      })`
    const workerData = {
      buffer,
      url: import.meta.resolve('../../../../src/base/threads/shared-dictionary.ts'),
    }
    await Promise.all([1, 2].map(() => nextEvent(new Worker(source, { eval: true, workerData }), 'exit')))
    expect(new SharedDictionary(buffer, systemClock).get('n')?.value).to.equal('40000')
  })
})
