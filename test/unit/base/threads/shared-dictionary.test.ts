import { Worker } from 'node:worker_threads'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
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

  it('drops the oldest entries only when the living ones fill the memory @slow', () => {
    const dictionary = new SharedDictionary(sharedDictionaryBuffer(4096), systemClock)
    dictionary.update('first', staying('kept'))
    for (let n = 0; n < 2000; n++) dictionary.update(`key ${n % 20}`, staying(String(n)))
    expect(dictionary.get('first')?.value).to.equal('kept')
    expect(dictionary.get('key 3')?.value).to.equal('1983')
    for (let n = 0; n < 2000; n++) dictionary.update(`other ${n}`, staying(String(n)))
    expect(dictionary.get('first')).to.equal(undefined)
    expect(dictionary.get('other 1950')?.value).to.equal('1950')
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
