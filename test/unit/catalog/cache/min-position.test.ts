import { expect } from 'chai'
import { MinPositions } from '../../../../src/catalog/cache/min-position.ts'

describe('the minimum log position that a cache load must reflect', () => {
  it('rises with the events for its key or its table, and never falls', () => {
    const floors = new MinPositions()
    const open = [floors.open('consumers:a', 5), floors.open('consumers:b', 5), floors.open('routes:a', 5)]
    const positions = () => open.map(({ position }) => position)
    floors.raise('consumers:a', 8)
    floors.raise('consumers:b', 4)
    expect(positions()).to.deep.equal([8, 5, 5])
    floors.raiseAll(7, 'consumers:')
    expect(positions()).to.deep.equal([8, 7, 5])
    floors.raiseAll(9)
    expect(positions()).to.deep.equal([9, 9, 9])
  })

  it('still rises after a load from before a reset has ended', () => {
    const floors = new MinPositions()
    const discarded = floors.open('a', 5)
    floors.discardAll()
    const current = floors.open('a', 1)
    floors.close('a', discarded)
    floors.raise('a', 2)
    floors.close('a', current)
    floors.raise('a', 3)
    expect([discarded.position, current.position]).to.deep.equal([Infinity, 2])
  })
})
