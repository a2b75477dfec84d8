import { expect } from 'chai'
import { parsePostmaster } from '../../../../../src/datastore/postgres/embedded/postmaster.ts'

const lines = ['4711', '/data', '1700000000', '5433', '', '127.0.0.1', '  123456     65537', 'ready   ', '']

describe('parsePostmaster', () => {
  it('returns process, port and state of a ready server', () => {
    expect(parsePostmaster(lines.join('\n'))).to.deep.equal({ pid: 4711, port: 5433, state: 'ready' })
  })

  it('recognises a stopping server', () => {
    const text = lines.with(7, 'stopping').join('\n')
    expect(parsePostmaster(text)).to.have.property('state', 'stopping')
  })

  it('recognises a starting server by missing lines', () => {
    const expected = { pid: 4711, port: 0, state: 'starting' }
    expect(parsePostmaster(lines.slice(0, 3).join('\n'))).to.deep.equal(expected)
  })

  it('returns nothing for an empty file or an invalid process id', () => {
    for (const text of ['', '\n', 'x\n', '0\n', '-4711\n'])
      expect(parsePostmaster(text), text).to.equal(undefined)
  })
})
