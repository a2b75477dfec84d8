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

/** The last number of the address, and the port, for the values 0, 1, 2 … */
function placesIn(ring: HashRing<RingEntry>): string {
  const places = Array.from({ length: 20 }, (_, i) => ring.find(`value ${i}`, () => true))
  return places.map((one) => `${one?.address.split('.').at(-1)}:${one?.port}`).join(' ')
}

describe('HashRing', () => {
  // Computed by LuaJIT with the library that Kong uses.
  it('gives each value the address that Kong 3.9 gives it', () => {
    const same = [21921, 21922, 21923].map((port) => entry('127.0.0.1', port))
    expect(placesIn(ringOf(same))).to.equal(
      '1:21922 1:21921 1:21923 1:21921 1:21922 1:21921 1:21923 1:21921 1:21923 1:21922 ' +
        '1:21923 1:21923 1:21921 1:21921 1:21923 1:21922 1:21923 1:21923 1:21922 1:21923',
    )
    const weighted = [entry('10.0.0.9', 80), entry('10.0.0.10', 80, 50), entry('10.0.0.10', 8080, 200)]
    expect(placesIn(ringOf(weighted, 4))).to.equal(
      '10:8080 10:8080 10:8080 10:8080 10:8080 10:8080 10:8080 10:80 10:8080 10:8080 ' +
        '9:80 10:8080 10:8080 9:80 9:80 10:8080 10:8080 9:80 10:8080 10:8080',
    )
    const named = [
      entry('10.0.0.1', 80, 100, 'b.test'),
      entry('10.0.0.2', 80, 100, 'b.test'),
      entry('10.0.0.3', 80, 1, 'a.test'),
      entry('10.0.0.200', 80),
    ]
    expect(placesIn(ringOf(named, 3, 10))).to.equal(
      '1:80 1:80 1:80 1:80 1:80 200:80 200:80 2:80 2:80 200:80 200:80 200:80 1:80 2:80 1:80 200:80 200:80 1:80 2:80 1:80',
    )
    const many = Array.from({ length: 40 }, (_, i) => entry(`10.1.0.${i + 1}`, 8000))
    expect(placesIn(ringOf(many))).to.equal(
      '40:8000 13:8000 4:8000 21:8000 12:8000 36:8000 28:8000 3:8000 20:8000 5:8000 ' +
        '6:8000 6:8000 8:8000 1:8000 1:8000 3:8000 17:8000 19:8000 16:8000 33:8000',
    )
  })

  it('serves more targets than Kong can with the same slots', () => {
    const entries = Array.from({ length: 500 }, (_, i) => entry(`10.0.${i >> 8}.${i & 255}`, 80))
    const ring = ringOf(entries)
    const found = new Set(Array.from({ length: 20_000 }, (_, i) => ring.find(`${i}`, () => true)))
    expect(found.size).to.equal(500)
  })
})
