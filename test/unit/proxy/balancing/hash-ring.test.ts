import { hash } from 'node:crypto'
import { expect } from 'chai'
import { HashRing, type RingEntry } from '../../../../src/proxy/balancing/hash-ring.ts'

const entry = (address: string, port: number, weight = 100, host = address): RingEntry => ({
  host,
  address,
  port,
  weight,
})
const ringOf = (entries: readonly RingEntry[], targets = entries.length, slots = 10_000) =>
  new HashRing(entries, targets, slots)

/** Returns the numbers of the entries, from 1, that get the values `u0`, `u1` … */
function ownersOf(values: number, entries: readonly RingEntry[], targets?: number, slots?: number): number[] {
  const ring = ringOf(entries, targets, slots)
  return Array.from(
    { length: values },
    (_, i) => entries.indexOf(ring.find(`u${i}`, () => true) as RingEntry) + 1,
  )
}

describe('HashRing', () => {
  it('gives each value the target that a running Kong 3.9.3 gave it', () => {
    const entries = [1, 2, 3].map((n) => entry(`127.0.1.${n}`, 9000, n * 50))
    expect(ownersOf(50, entries).join('')).to.equal('33321332322131122311122223212232133233232333323221')
  })

  // The digests come from kong/runloop/balancer/consistent_hashing.lua of 3.9.3, run unchanged by LuaJIT with
  // luaxxhash 1.0.0. Older copies of that library return signed numbers.
  const digestOf = (entries: readonly RingEntry[], targets?: number, slots?: number) =>
    hash('sha256', ownersOf(2000, entries, targets, slots).join()).slice(0, 12)

  it('agrees with Kong on several ports, together with a target without weight', () => {
    const entries = [entry('10.0.0.9', 80), entry('10.0.0.10', 80, 50), entry('10.0.0.10', 8080, 200)]
    expect(digestOf(entries, 4)).to.equal('30ce71acb43f')
  })

  it('agrees with Kong on the order of the addresses of a name', () => {
    const entries = [
      entry('10.0.0.1', 80, 100, 'b.test'),
      entry('10.0.0.10', 80, 100, 'b.test'),
      entry('10.0.0.3', 80, 1, 'a.test'),
      entry('10.0.0.200', 80),
    ]
    expect(digestOf(entries, 3, 10)).to.equal('3db6cff193f4')
  })

  it('agrees with Kong on targets that are IPv6 addresses', () => {
    const entries = [1, 2].map((n) => entry(`fd00:0000:0000:0000:0000:0000:0000:000${n}`, 80))
    expect(digestOf([...entries, entry('10.0.0.3', 80, 100, 'a.test')])).to.equal('7ce359b73a77')
  })

  it('agrees with Kong on 49 targets, whose points are rounded down to 159', () => {
    const entries = Array.from({ length: 49 }, (_, i) => entry(`10.1.0.${i + 1}`, 8000))
    expect(digestOf(entries)).to.equal('9fae9bfe8803')
  })

  it('serves more targets than Kong can with the same slots', () => {
    const entries = Array.from({ length: 500 }, (_, i) => entry(`10.0.${i >> 8}.${i & 255}`, 80))
    const ring = ringOf(entries)
    const found = new Set(Array.from({ length: 20_000 }, (_, i) => ring.find(`${i}`, () => true)))
    expect(found.size).to.equal(500)
  })
})
