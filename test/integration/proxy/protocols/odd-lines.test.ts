// Request heads that violate HTTP's grammar but that nginx accepts, on connections that stay open. hostile/
// has the single requests.
import type { Socket } from 'node:net'
import { expect } from 'chai'
import fc from 'fast-check'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { runs } from '../../../fuzz/runs.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { forEachParserPathAndModel } from '../../../support/proxy/parser-paths.ts'
import { connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { StrictUpstream } from '../../../support/proxy/strict-upstream.ts'
import { nextEvent, until } from '../../../support/wait.ts'

const head = (line: string, ...fields: string[]) =>
  [`${line} HTTP/1.1`, 'Host: test', ...fields, '', ''].join('\r\n')
const smuggled = head('GET /smuggled', 'A[0]: b')

async function statusOf(socket: Socket, bytes: string): Promise<string> {
  socket.write(bytes, 'latin1')
  let text = ''
  while (!text.includes('HTTP/1.1 ')) text = String((await nextEvent(socket, 'data'))[0])
  return text.split('HTTP/1.1 ')[1]?.slice(0, 3) as string
}

forEachParserPathAndModel('odd header lines', (lane, model) => {
  let gateway: TestGateway
  let upstream: StrictUpstream
  before(async () => {
    upstream = new StrictUpstream()
    gateway = new TestGateway({ lane })
    await Promise.all([upstream.start(), gateway.start()])
    model.forward(gateway, { host: 'test', url: upstream.url })
  })
  after(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  for (const scheme of ['http', 'https'])
    it(`are repaired in each request of a connection, and leave its body alone: ${scheme}`, async () => {
      const socket = await (scheme === 'http' ? connect(gateway.port) : connectTls(gateway.tlsPort))
      const body = '\r\nA[0]: \x01\r\n\r\n'
      const post = head('POST /', 'X/A: b', 'Cookie: a=\x01', `Content-Length: ${body.length}`) + body
      for (let i = 0; i < 12; i++) expect(await statusOf(socket, post)).equal('200')
      socket.destroy()
      const arrived = await upstream.take()
      expect(arrived.map((one) => one.body)).deep.equal(Array(12).fill(body))
      for (const { fields } of arrived) expect(fields).include('Cookie: a=%01').and.not.include('X/A: b')
    })

  /** Sends each piece in a read of its own, and returns the response's status. */
  async function statusOfPieces(socket: Socket, pieces: readonly string[]): Promise<string> {
    for (const piece of pieces.slice(0, -1)) {
      await new Promise((resolve) => socket.write(piece, 'latin1', resolve))
      // The gateway has read that piece before it has responded to a later request.
      await exchange(gateway.port, 'GET / HTTP/1.1\r\n\r\n')
    }
    return statusOf(socket, pieces.at(-1) as string)
  }

  for (const scheme of ['http', 'https'])
    it(`are repaired wherever the head is split: ${scheme} @slow`, async () => {
      const open = () => (scheme === 'http' ? connect(gateway.port) : connectTls(gateway.tlsPort))
      const post = `${head('POST /\xe9', 'A[0]: b', 'Cookie: a=\x01\x02', 'Content-Length: 1')}\x01`
      const splits = ['\xe9', 'HTTP', '[', 'Cookie', '\x02', '\r\n\r\n']
        .map((text) => post.indexOf(text))
        .map((at) => [post.slice(0, at), post.slice(at)])
      const socket = await open()
      for (const pieces of [[...post.slice(0, -2), post.slice(-2)], ...splits])
        expect(await statusOfPieces(socket, pieces)).equal('200')
      socket.destroy()
      const arrived = await upstream.take()
      expect(arrived).length(splits.length + 1)
      for (const { line, fields, body } of arrived) {
        expect([line, body]).deep.equal(['POST /%E9', '\x01'])
        expect(fields).include('Cookie: a=%01%02').and.not.include('A[0]: b')
      }
    })

  it('get 400 if their head outgrows the limit without ending', async () => {
    const pieces = ['GET / HTTP/1.1\r\nCookie: \x01', 'a'.repeat(200_000)]
    const socket = await connect(gateway.port)
    expect(await statusOfPieces(socket, pieces)).equal('400')
    socket.destroy()
  })

  it('does not mistake part of a head for a request', async () => {
    const socket = await connect(gateway.port)
    // node:http keeps the connection from here on.
    expect(await statusOf(socket, head('GET /first', 'A[0]: b'))).equal('200')
    expect(await statusOfPieces(socket, ['GET /second HTTP/1.1\r\nX: ', smuggled])).equal('200')
    const unencoded = head('GET /smuggled\xe9')
    expect(await statusOfPieces(socket, ['GET /third', unencoded])).equal('400')
    expect((await upstream.take()).map(({ line }) => line)).deep.equal(['GET /first', 'GET /second'])
  })

  it('does not mistake part of a method for a request', async () => {
    const socket = await connect(gateway.port)
    expect(await statusOf(socket, `${head('GET /first', 'A[0]: b')}PROP`)).equal('200')
    expect(await statusOf(socket, head('PATCH /\xe9'))).equal('400')
    expect((await upstream.take()).map(({ line }) => line)).deep.equal(['GET /first'])
  })

  it('does not mistake part of a body for a request', async () => {
    const socket = await connect(gateway.port)
    const body = head('GET /smuggled', 'A[0]: b')
    const refusals = () => new ProxyCounters(gateway.counters).rejections.syntax
    const before = refusals()
    await new Promise((resolve) =>
      socket.write(head('POST /', 'A[0]: b', `Content-Length: ${body.length}`), resolve),
    )
    await exchange(gateway.port, head('GET /other', 'Connection: close'))
    socket.resume().write(body + head('GET /pipelined', 'A[0]: b'))
    await until(() => refusals() > before)
    socket.destroy()
    expect((await upstream.take()).map(({ line }) => line)).not.include('GET /smuggled')
  })

  it('never change where a request ends @slow', async () => {
    const odd = fc.constantFrom(
      '',
      '',
      '',
      '\x00',
      '\x01',
      '\x0b',
      '\x7f',
      '\xa0',
      '[',
      ':',
      ' ',
      '\t',
      '\r',
      '\n',
      '\r\n ',
    )
    const name = fc.constantFrom('A', 'Cookie', 'Content-Length', 'Transfer-Encoding', 'Host', 'Connection')
    const line = fc
      .tuple(odd, name, odd, odd, fc.constantFrom('0', 'chunked', 'test'), odd)
      .map(([a, name, b, c, value, d]) => `${a}${name}${b}:${c}${value}${d}`)
    let served = 0
    await fc.assert(
      fc.asyncProperty(fc.array(line, { minLength: 1, maxLength: 2 }), async (lines) => {
        // An empty line ends the head for every reader.
        fc.pre(!lines.some((line) => line.startsWith('\r\n')))
        const fields = [...lines, `Content-Length: ${smuggled.length}`, 'Connection: close']
        await exchange(gateway.port, head('POST /', ...fields) + smuggled)
        for (const { line, body } of await upstream.take()) {
          expect([line, body]).deep.equal(['POST /', smuggled])
          served++
        }
        expect(upstream.faults).deep.equal([])
      }),
      runs(300),
    )
    expect(served).above(5)
  })
})
