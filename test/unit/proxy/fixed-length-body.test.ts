import { expect } from 'chai'
import { FixedLengthBody } from '../../../src/proxy/inbound/fixed-length-body.ts'

const bytes = Buffer.from('head|caf\xe9|next', 'latin1')

function fed(length: number, from = 5): FixedLengthBody {
  const body = new FixedLengthBody(length, () => {})
  expect(body.feed(bytes, from, true)).equal(Math.min(bytes.length, from + length))
  return body
}

describe('the body of a request on the fast parser path', () => {
  it('is available as one string if it arrived with its head', () => {
    expect(fed(4).takeText()).equal('caf\xe9')
  })

  it('is a stream if a listener was attached first', async () => {
    const body = fed(4)
    body.prependListener('data', () => {})
    expect(body.takeText()).equal(undefined)
    expect(Buffer.concat(await body.toArray()).toString('latin1')).equal('caf\xe9')
  })

  it('is a stream as long as some of it is missing', async () => {
    const body = fed(20)
    expect(body.takeText()).equal(undefined)
    body.feed(Buffer.from('0123456789abcdef'), 0, true)
    expect(Buffer.concat(await body.toArray()).toString('latin1')).equal('caf\xe9|next0123456789a')
  })
})
