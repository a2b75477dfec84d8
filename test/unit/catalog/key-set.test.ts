import { expect } from 'chai'
import fc from 'fast-check'
import { KeySet } from '../../../src/catalog/key-set.ts'

const secret = Int32Array.of(1, -2, 3, -4)

describe('KeySet', () => {
  it('contains keys that were added more often than removed, in every thread @slow', () => {
    const operation = fc.record({ add: fc.boolean(), key: fc.integer({ min: 0, max: 3000 }) })
    fc.assert(
      fc.property(fc.array(operation, { maxLength: 6000, size: 'max' }), (operations) => {
        const set = KeySet.create(secret)
        const counts = new Map<string, number>()
        for (const { add, key: n } of operations) {
          const key = `key ${n}`
          const count = counts.get(key) ?? 0
          if (add) set.add(key)
          else expect(set.remove(key)).to.equal(count > 0)
          counts.set(key, Math.max(0, count + (add ? 1 : -1)))
        }
        const other = KeySet.open(set.buffer)
        for (const [key, count] of counts) {
          expect(set.has(key), key).to.equal(count > 0)
          expect(other.has(key), key).to.equal(count > 0)
        }
        expect(set.size).to.equal([...counts.values()].reduce((sum, count) => sum + count, 0))
      }),
      { numRuns: 20 },
    )
  })

  it('accepts new keys after all keys of a nearly full set were removed', () => {
    const set = KeySet.create(secret)
    const keysOf = (prefix: string, length: number) => Array.from({ length }, (_, n) => `${prefix} ${n}`)
    // A few more keys would start a copy.
    const former = keysOf('former', 20_892)
    for (const key of former) set.add(key)
    for (const key of former) set.remove(key)
    const added = keysOf('new', 4000)
    for (const key of added) set.add(key)
    expect([...former, ...added].filter((key) => set.has(key))).to.deep.equal(added)
  })

  it('uses 9 to 15 bytes per key and finds no other keys @slow', () => {
    const set = KeySet.create(secret)
    let least = Number.POSITIVE_INFINITY
    let most = 0
    for (let n = 1; n <= 200_000; n++) {
      set.add(`key ${n}`)
      if (n <= 10_000) continue
      least = Math.min(least, set.buffer.byteLength / n)
      most = Math.max(most, set.buffer.byteLength / n)
    }
    expect(least).to.be.at.least(9)
    expect(most).to.be.at.most(15)
    const found = Array.from({ length: 20_000 }, (_, n) => set.has(`other ${n}`)).filter(Boolean)
    expect(found).to.have.length(0)
  })

  it('does not grow while keys are added and removed @slow', () => {
    const set = KeySet.create(secret)
    for (let n = 0; n < 500; n++) set.add(`stays ${n}`)
    const { byteLength } = set.buffer
    for (let n = 0; n < 20_000; n++) {
      set.add(`goes ${n}`)
      expect(set.remove(`goes ${n}`)).to.equal(true)
    }
    expect(set.buffer.byteLength).to.be.at.most(byteLength * 1.1)
    for (let n = 0; n < 500; n++) expect(set.has(`stays ${n}`)).to.equal(true)
  })

  it('stays correct while it is copied in steps @slow', () => {
    const set = KeySet.create(secret)
    for (let n = 1, moves = 0; moves < 6; n++) {
      const { buffer } = set
      set.add(`key ${n}`)
      if (n > 1) expect(set.has(`key ${n - 1}`)).to.equal(true)
      if (set.buffer === buffer) continue
      moves++
      // The copy began when the set was 78% full.
      expect((n * 8) / buffer.byteLength).to.be.within(0.83, 0.86)
      for (let k = 1; k <= n; k++) expect(set.has(`key ${k}`), `key ${k} of ${n}`).to.equal(true)
    }
  })

  it('does not change the old memory after a copy', () => {
    const set = KeySet.create(secret)
    set.add('a')
    const before = KeySet.open(set.buffer)
    for (let n = 0; n < 2000; n++) set.add(`key ${n}`)
    set.remove('a')
    expect(before.has('a')).to.equal(true)
    expect(KeySet.open(set.buffer).has('a')).to.equal(false)
  })
})
