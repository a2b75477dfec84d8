import { expect } from 'chai'
import { describeError } from '../../../src/base/errors.ts'

describe('a described error', () => {
  it("includes its causes, but omits advice about Node's command-line flags", () => {
    const advice = 'if the root CA is installed locally, try running Node.js with --use-system-ca'
    const cause = new Error(`unable to verify the first certificate; ${advice}`)
    expect(describeError(new Error('the upstream failed', { cause }))).to.equal(
      'the upstream failed: unable to verify the first certificate',
    )
  })
})
