import { expect } from 'chai'
import { admits, capacityOf } from '../../../src/base/admission.ts'

describe('the admission rule for concurrent requests', () => {
  const capacity = capacityOf(1000)

  function fill(takenByOthers: number) {
    let held = 0
    while (admits(capacity, takenByOthers + held, held)) held++
    return held
  }

  it('gives a single destination the whole limit, and nothing of the reserve', () => {
    expect(fill(0)).to.equal(1000)
  })

  it('gives each additional destination less of the reserve', () => {
    expect([fill(1000), fill(1125), fill(1249), fill(1250)]).to.deep.equal([125, 47, 1, 0])
  })

  it('lets a busy destination exceed its normal load after another one has filled the rest', () => {
    expect(fill(800)).to.be.above(260)
    expect(fill(200)).to.equal(800)
  })

  it('admits a large amount only if all of it fits', () => {
    expect(admits(capacity, 400, 400, 600)).to.equal(true)
    expect(admits(capacity, 400, 400, 601)).to.equal(false)
    expect(admits(capacity, 1000, 0, 251)).to.equal(false)
  })
})
