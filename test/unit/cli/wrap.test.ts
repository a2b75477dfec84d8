import { expect } from 'chai'
import { widthOf } from '../../../src/cli/wrap.ts'

describe('the wrap width of messages', () => {
  const width = (stream: object) => widthOf(stream as NodeJS.WriteStream)

  it('follows the terminal up to 100 columns, or is 80 if the terminal reports no width', () => {
    expect([60, 120, 0, undefined].map((columns) => width({ isTTY: true, columns }))).to.deep.equal([
      60, 100, 80, 80,
    ])
  })

  it('has no limit in a pipe', () => {
    expect(width({})).to.equal(Number.POSITIVE_INFINITY)
  })
})
