import { expect } from 'chai'
import type { CacheOperation } from '../../../src/catalog/apply.ts'
import { RecentChanges } from '../../../src/catalog/recent-changes.ts'
import { randomFor, randomInteger } from '../../simulation/chance.ts'

const stampAt = (position: number) => ({ position, digest: `d${position}` })

describe("a worker's window of recent changes", () => {
  it('never reports a changed key as unchanged, and remembers the last 500 single writes', () => {
    const random = randomFor(1, 'window')
    const recent = new RecentChanges(stampAt(0))
    const touchedAt = new Map<string, number>()
    let bulkAt = 0
    for (let position = 1; position <= 20_000; position++) {
      const size = position % 7000 === 0 ? 2500 : 1
      const operations = Array.from({ length: size }, (): CacheOperation => {
        const key = `a:${randomInteger(random, 3000)}`
        return position % 4500 === 0
          ? { kind: 'drop', prefix: 'a:', position }
          : { kind: 'drop', key, position }
      })
      for (const one of operations) touchedAt.set('key' in one ? one.key : 'a', position)
      if (size > 1) bulkAt = position
      recent.add(stampAt(position), operations)

      const [key, since] = [
        `a:${randomInteger(random, 3000)}`,
        Math.max(0, position - randomInteger(random, 3000)),
      ]
      const isUnchanged = Math.max(touchedAt.get(key) ?? 0, touchedAt.get('a') ?? 0) <= since
      const isKnown = recent.includes(stampAt(since))
      expect(recent.isUnchanged(key, 'a', since)).to.equal(isUnchanged && isKnown)
      if (since >= Math.max(bulkAt, position - 500)) expect(isKnown).to.equal(true)
    }
  })
})
