// The request head that is sent to an upstream, and the fields that it must never contain.
import { Readable } from 'node:stream'
import { expect } from 'chai'
import { Headers } from '../../../src/proxy/http/headers.ts'
import { requestHead, trailerText } from '../../../src/proxy/outbound/request-head.ts'

type Parts = Partial<Omit<Parameters<typeof requestHead>[0], 'headers'>> & {
  readonly headers?: readonly string[]
}

const body = Readable.from([])

function headOf({ headers = ['Host', 'a'], ...parts }: Parts) {
  return requestHead({
    method: 'GET',
    target: '/',
    body: null,
    upgrade: null,
    ...parts,
    headers: Headers.from(headers),
  })
}

const linesOf = (parts: Parts) => headOf(parts).text.split('\r\n')

describe('request head for an upstream', () => {
  it('has request line and headers in order, byte for byte', () => {
    const { text, length } = headOf({
      target: '/\xe9?a%2Fb',
      headers: ['Host', 'a', 'x-B', '', 'x-b', 'c\xff'],
    })
    expect(text).equal('GET /\xe9?a%2Fb HTTP/1.1\r\nHost: a\r\nx-B: \r\nx-b: c\xff\r\n\r\n')
    expect(length).equal(undefined)
  })

  it('has either a Content-Length or chunks, never both', () => {
    expect(linesOf({ method: 'POST', body })).include('Transfer-Encoding: chunked')
    const counted = {
      method: 'POST',
      body,
      headers: ['Content-Length', '007', 'Transfer-Encoding', 'chunked', 'content-length', '8'],
    }
    expect(linesOf(counted)).deep.equal(['POST / HTTP/1.1', 'Content-Length: 7', '', ''])
    expect(headOf(counted).length).equal(7)
  })

  it('has Content-Length 0 only for methods that usually have a body', () => {
    expect(linesOf({ method: 'POST' })).include('Content-Length: 0')
    for (const method of ['GET', 'HEAD', 'DELETE', 'OPTIONS']) expect(linesOf({ method })).length(4)
  })

  it('has Trailer only with a chunked body', () => {
    const headers = ['Trailer', 'X-Sum']
    expect(linesOf({ headers, body })).include('Trailer: X-Sum')
    expect(linesOf({ headers })).not.include('Trailer: X-Sum')
    expect(linesOf({ headers: [...headers, 'Content-Length', '1'], body })).not.include('Trailer: X-Sum')
  })

  it('has no Connection of the client', () => {
    const headers = ['Connection', 'close', 'Upgrade', 'h2c', 'Keep-Alive', 'x', 'A', 'b']
    expect(linesOf({ headers })).deep.equal(['GET / HTTP/1.1', 'A: b', '', ''])
    expect(linesOf({ headers, upgrade: 'websocket' }).slice(2)).deep.equal([
      'Connection: Upgrade',
      'Upgrade: websocket',
      '',
      '',
    ])
  })

  const wrong: Record<string, Parts> = {
    'a value with a second line': { headers: ['A', 'b\r\nC: d'] },
    'a value with LF': { headers: ['A', 'b\n'] },
    'a value with CR': { headers: ['A', 'b\r'] },
    'a value with NUL': { headers: ['A', '\0'] },
    'a value beyond U+00FF': { headers: ['A', '\u0100'] },
    'a name with a colon': { headers: ['A: b\r\nC', 'd'] },
    'a name with a space': { headers: ['A ', 'b'] },
    'an empty name': { headers: ['', 'b'] },
    'a target with a space': { target: '/a b' },
    'a target with a second line': { target: '/ HTTP/1.1\r\nA: b\r\nC: d' },
    'an empty target': { target: '' },
    'a method with a space': { method: 'GET /x' },
    'a protocol with a second line': { upgrade: 'x\r\nA: b' },
    'an invalid Content-Length': { headers: ['Content-Length', '-1'], body },
    'a Content-Length without a body': { headers: ['Content-Length', '1'] },
  }
  for (const [what, parts] of Object.entries(wrong)) {
    it(`rejects ${what}`, () => {
      expect(() => headOf(parts)).throw(TypeError)
    })
  }

  it('reports an invalid header in the error, without its value', () => {
    const head = () => headOf({ headers: ['Host', 'a', 'X-Key', 'secret\n'] })
    expect(head).throw(TypeError, /^Invalid character in header content \["X-Key"\]$/)
  })

  it('omits all trailers if one is invalid', () => {
    expect(trailerText(['A', 'b', 'C', ''])).equal('A: b\r\nC: \r\n')
    expect(trailerText(['A', 'b\r\nC: d'])).equal('')
    expect(trailerText([])).equal('')
  })
})
