import { expect } from 'chai'
import { systemRandom } from '../../../src/base/random.ts'
import { KeyInvalid } from '../../../src/cluster/errors.ts'
import { generateKey, parseKeys } from '../../../src/cluster/transport/keys.ts'

describe('a cluster key', () => {
  const bytes = Buffer.from('0123456789abcdef')
  const key = bytes.toString('base64')

  it('has the id by which released nodes know it', () => {
    expect(parseKeys([key])).to.deep.equal([{ id: '6d0f8717f013f62a', secret: bytes }])
  })

  it('is the same without padding, and with a trailing newline', () => {
    for (const text of [key.replaceAll('=', ''), ` ${key}\r\n`])
      expect(parseKeys([text])).to.deep.equal(parseKeys([key]))
  })

  it('is generated with 32 bytes', () => {
    expect(parseKeys([generateKey(systemRandom)])[0].secret).to.have.length(32)
  })

  for (const [title, text, message] of [
    ['a stray character', `${key.slice(0, 4)}!${key.slice(4)}`, 'key 2 is not base64'],
    ['padding in its middle', `${key}${key}`, 'key 2 is not base64'],
    ['padding at its start', `=${key}`, 'key 2 is not base64'],
    [
      'another length',
      Buffer.alloc(24, 1).toString('base64'),
      'key 2: expected 16 or 32 bytes in base64, got 24',
    ],
  ] as const)
    it(`is rejected with ${title}, and the error shows its index but not its value`, () => {
      expect(() => parseKeys([key, text]))
        .to.throw(KeyInvalid, message)
        .with.property('message')
        .not.include(text)
    })
})
