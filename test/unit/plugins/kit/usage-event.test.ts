import { expect } from 'chai'
import { eventEnd, splitEvents } from '../../../../src/plugins/kit/ai/usage-event.ts'

describe('splitEvents', () => {
  it('agrees with the regular expression for all short strings', () => {
    let texts = ['']
    for (let length = 0; length <= 7; length++) {
      expect(texts.map(splitEvents)).to.deep.equal(texts.map((text) => text.split(eventEnd)))
      texts = texts.flatMap((text) => [...'a\n\r'].map((next) => text + next))
    }
  })
})
