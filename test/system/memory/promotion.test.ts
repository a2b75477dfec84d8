// Bounds the bytes that survive young collections, for a request through each plugin. It needs no control
// group. TEST_CASES keeps the cases whose names match a pattern, and TEST_RELEASE chooses the commit of the
// node.
import { expect } from 'chai'
import { PromotionTrial } from './promotion-cases.ts'

describe('requests of all kinds', () => {
  it('die young', async function () {
    this.timeout(0)
    await using resources = new AsyncDisposableStack()
    const trial = await PromotionTrial.start(this, resources)
    expect(await trial.findSurvivors(new RegExp(process.env.TEST_CASES ?? ''))).to.deep.equal([])
  })
})
