// Parsing an upstream's bytes: where a response ends, and which input is not a valid response.
import http, { type IncomingMessage } from 'node:http'
import { duplexPair } from 'node:stream'
import { expect } from 'chai'
import fc from 'fast-check'
import { MalformedResponse, ResponseParser } from '../../../src/proxy/outbound/response-parser.ts'
import { hostileResponses } from '../../integration/proxy/protocols/hostile/hostile-responses.ts'

interface Outcome {
  /**
   * `open`: more data is expected; `broken`: the connection closed early; `malformed`: not a valid response.
   */
  readonly end: 'whole' | 'open' | 'broken' | 'malformed' | 'switched'
  readonly informed: number[]
  readonly status: number | undefined
  readonly headers: readonly string[]
  readonly body: string
  readonly trailers: readonly string[]
  /** Whether the connection may carry another request. */
  readonly canGoOn: boolean
}

/**
 * Reads `text`, each character a byte, in pieces that end at `cuts`.
 * @param closes  whether the connection ends then
 */
function read(text: string, { cuts = [] as number[], method = 'GET', closes = false } = {}): Outcome {
  const outcome = { end: 'open' as Outcome['end'], informed: [] as number[], body: '', canGoOn: false }
  const rest = {
    status: undefined as number | undefined,
    headers: [] as readonly string[],
    trailers: [] as readonly string[],
  }
  const parser = new ResponseParser()
  parser.begin(method, {
    onInformational: (status) => void outcome.informed.push(status),
    onHead: (status, _reason, headers) => Object.assign(rest, { status, headers: headers.raw() }),
    onData(bytes, from, to) {
      outcome.body += bytes.toString('latin1', from, to)
    },
    onEnd(trailers, canGoOn) {
      Object.assign(rest, { trailers })
      Object.assign(outcome, { end: 'whole', canGoOn })
    },
    onUpgrade(_protocol, headers, rest) {
      Object.assign(outcome, { headers: headers.raw(), end: 'switched' })
      outcome.body = rest.toString('latin1')
    },
  })
  const bytes = Buffer.from(text, 'latin1')
  const ends = [...new Set([...cuts.filter((cut) => cut < bytes.length), bytes.length])].sort((a, b) => a - b)
  let from = 0
  try {
    for (const end of ends) {
      const piece = Buffer.from(bytes.subarray(from, end))
      if (outcome.end === 'switched') outcome.body += piece.toString('latin1')
      else if (piece.length > 0) parser.read(piece, piece.length)
      from = end
    }
    if (closes && outcome.end === 'open' && !parser.finish()) outcome.end = 'broken'
  } catch (error) {
    expect(error).instanceOf(MalformedResponse)
    // Invalid data after a complete response does not invalidate that response, but closes the connection.
    outcome.canGoOn = false
    if (outcome.end !== 'whole') outcome.end = 'malformed'
  }
  return { ...outcome, ...rest }
}

const ok = 'HTTP/1.1 200 OK\r\n'

describe('ResponseParser', () => {
  describe('finds the end of a response', () => {
    const whole: [what: string, text: string, body: string, goesOn: boolean, more?: object][] = [
      ['by its length', `${ok}Content-Length: 5\r\n\r\nhello`, 'hello', true],
      ['of length 0', `${ok}Content-Length: 0\r\n\r\n`, '', true],
      [
        'in chunks',
        `${ok}Transfer-Encoding: Chunked\r\n\r\n5\r\nhello\r\n0A\r\n0123456789\r\n00\r\n\r\n`,
        'hello0123456789',
        true,
      ],
      [
        'in chunks with extensions',
        `${ok}Transfer-Encoding: chunked\r\n\r\n1;a=b;c="d;e"\r\nx\r\n0;z\r\n\r\n`,
        'x',
        true,
      ],
      ['by the end of the connection', `${ok}\r\nhello`, 'hello', false, { closes: true }],
      ['to HEAD, with any Content-Length', `${ok}Content-Length: 5\r\n\r\n`, '', true, { method: 'HEAD' }],
      [
        'to HEAD, with Transfer-Encoding',
        `${ok}Transfer-Encoding: chunked\r\n\r\n`,
        '',
        true,
        { method: 'HEAD' },
      ],
      ['204', 'HTTP/1.1 204 No Content\r\nContent-Length: 0\r\n\r\n', '', true],
      ['204 that announces a body', 'HTTP/1.1 204 No Content\r\nContent-Length: 5\r\n\r\n', '', false],
      [
        '204 that announces chunks',
        'HTTP/1.1 204 No Content\r\nTransfer-Encoding: chunked\r\n\r\n',
        '',
        false,
      ],
      [
        'in chunks with spaces after their sizes',
        `${ok}Transfer-Encoding: chunked\r\n\r\n1  \r\nx\r\n2 \t;a\r\nyz\r\n0   \r\n\r\n`,
        'xyz',
        true,
      ],
      ['304', 'HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n', '', true],
      ['without a phrase', 'HTTP/1.1 200\r\nContent-Length: 1\r\n\r\nx', 'x', true],
      ['with Connection: close', `${ok}Connection: a, Close\r\nContent-Length: 1\r\n\r\nx`, 'x', false],
      ['of HTTP/1.0', 'HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\nx', 'x', false],
      [
        'of HTTP/1.0 with keep-alive',
        'HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nContent-Length: 1\r\n\r\nx',
        'x',
        true,
      ],
      ['with bytes behind it', `${ok}Content-Length: 1\r\n\r\nxHTTP/1.1 200 OK\r\n\r\n`, 'x', false],
      ['to HEAD with a body', `${ok}Content-Length: 1\r\n\r\nx`, '', false, { method: 'HEAD' }],
    ]
    for (const [what, text, body, canGoOn, more] of whole) {
      it(`${what}, and ${canGoOn ? 'keeps' : 'closes'} the connection`, () => {
        expect(read(text, more)).include({ end: 'whole', body, canGoOn })
      })
    }

    it('with trailers, after the whole body', () => {
      const text = `HTTP/1.1 103 Early\r\nLink: </a>\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n${ok}Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nX-Sum: 42\r\nX-Empty:\r\n\r\n`
      expect(read(text)).deep.include({
        informed: [103, 100],
        body: 'x',
        trailers: ['X-Sum', '42', 'X-Empty', ''],
      })
    })

    it('only when all bytes have arrived, however many are missing', () => {
      const text = `${ok}Transfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\nA: b\r\n\r\n`
      for (let i = 0; i < text.length; i++) {
        expect(read(text.slice(0, i)).end, text.slice(0, i)).equal('open')
        expect(read(text.slice(0, i), { closes: true }).end).equal('broken')
      }
      expect(read(text).end).equal('whole')
    })
  })

  describe('joins chunks', () => {
    const events = ['data: 1\n\n', 'x', 'data: \xe9\r\n0\r\n\r\n', 'data: 1234567890123\n\n']
    const head = `${ok}Transfer-Encoding: chunked\r\n\r\n`
    const chunks = events.map((event) => `${event.length.toString(16)}\r\n${event}\r\n`).join('')

    /** Returns the callbacks of each read. */
    function callsOf(...reads: string[]) {
      const parser = new ResponseParser()
      const calls: string[][] = []
      parser.begin('GET', {
        onInformational() {},
        onHead() {},
        onUpgrade() {},
        onData: (bytes, from, to) => calls.at(-1)?.push(bytes.toString('latin1', from, to)),
        onEnd: () => calls.at(-1)?.push('end'),
      })
      for (const text of reads) {
        calls.push([])
        try {
          parser.read(Buffer.from(text, 'latin1'), text.length)
        } catch {
          calls.at(-1)?.push('malformed')
        }
      }
      return calls
    }

    it('of one read into one piece, before the end or an error', () => {
      const body = events.join('')
      expect(callsOf(head + chunks, `${chunks}0\r\n\r\n`)).deep.equal([[body], [body, 'end']])
      expect(callsOf(`${head + chunks}z`)).deep.equal([[body, 'malformed']])
    })

    it('without holding back a byte, wherever a read ends', () => {
      const bytewise = callsOf(head, ...chunks).map((calls) => calls.join(''))
      expect(bytewise.join('')).equal(events.join(''))
      for (let cut = 0; cut <= chunks.length; cut++) {
        const pieces = [bytewise.slice(0, cut + 1).join(''), bytewise.slice(cut + 1).join('')]
        expect(callsOf(head + chunks.slice(0, cut), chunks.slice(cut))).deep.equal(
          pieces.map((piece) => (piece === '' ? [] : [piece])),
        )
      }
    })
  })

  it('keeps names, values and order, without white space around values', () => {
    const text = `${ok}b:\t 1 \t\r\nB: \xe9\xff\r\na:\r\nC:x y\r\nContent-Length:0\r\n\r\n`
    expect(read(text).headers).deep.equal([
      'b',
      '1',
      'B',
      '\xe9\xff',
      'a',
      '',
      'C',
      'x y',
      'Content-Length',
      '0',
    ])
  })

  it('removes white space before a colon', () => {
    const text = `${ok}X-Odd : a\r\nB\t :c\r\nContent-Length : 1\r\n\r\nx`
    expect(read(text)).deep.include({
      end: 'whole',
      body: 'x',
      canGoOn: true,
      headers: ['X-Odd', 'a', 'B', 'c', 'Content-Length', '1'],
    })
  })

  describe('repairs, as nginx does,', () => {
    const empty = 'Content-Length: 0\r\n\r\n'
    const mended: [what: string, text: string, headers: string[], goesOn: boolean][] = [
      ['control characters', `${ok}Set-Cookie: a=\x01\x7f\r\n${empty}`, ['Set-Cookie', 'a=%01%7F'], true],
      ['odd names', `${ok}x-meta-\xc3\xa9: a\r\nx-meta-a[0]: b\r\n${empty}`, [], true],
      ['two spaces before the status', `HTTP/1.1  200 OK\r\n${empty}`, [], true],
      ['lines that end in LF', 'HTTP/1.1 200 OK\nA: b\nContent-Length: 0\n\n', ['A', 'b'], false],
      ['a line without a colon', `${ok}Warning\r\n${empty}`, [], false],
      ...['Location', 'Content-Type', 'ETag', 'Last-Modified', 'Expires'].map(
        (name): (typeof mended)[number] => [
          `a second ${name}`,
          `${ok}${name}: a\r\n${name.toUpperCase()}: b\r\n${empty}`,
          [name, 'a'],
          true,
        ],
      ),
    ]
    for (const [what, text, headers, canGoOn] of mended)
      it(`${what}, and ${canGoOn ? 'keeps' : 'closes'} the connection`, () => {
        expect(read(text)).deep.include({
          end: 'whole',
          status: 200,
          headers: [...headers, 'Content-Length', '0'],
          canGoOn,
        })
      })
  })

  it('rejects a repeated framing header, and reports it', () => {
    for (const line of ['Transfer-Encoding: chunked', 'Content-Length: 1']) {
      const parser = new ResponseParser()
      const none = () => {}
      parser.begin('GET', { onInformational: none, onHead: none, onData: none, onEnd: none, onUpgrade: none })
      const bytes = Buffer.from(`${ok}${line}\r\n${line}\r\n\r\n`)
      expect(() => parser.read(bytes, bytes.length)).throw(
        MalformedResponse,
        `more than one ${line.split(':')[0]}`,
      )
    }
  })

  it('passes on the first bytes after a protocol switch', () => {
    let told: unknown
    const parser = new ResponseParser()
    const none = () => expect.fail('another call')
    parser.begin('GET', {
      onInformational: none,
      onHead: none,
      onData: none,
      onEnd: none,
      onUpgrade: (protocol, headers, rest) => {
        told = [protocol, headers.raw(), rest.toString()]
      },
    })
    const bytes = Buffer.from('HTTP/1.1 101 X\r\nUpgrade: WebSocket\r\n\r\nearly\0')
    parser.read(bytes, bytes.length - 1)
    expect(told).deep.equal(['WebSocket', ['Upgrade', 'WebSocket'], 'early'])
  })

  it('limits idle time to less than the Keep-Alive timeout of the upstream', () => {
    const idleMs = (more: string) => {
      const parser = new ResponseParser()
      const none = () => {}
      parser.begin('GET', { onInformational: none, onHead: none, onData: none, onEnd: none, onUpgrade: none })
      const bytes = Buffer.from(`${ok}Content-Length: 0\r\n${more}\r\n`)
      parser.read(bytes, bytes.length)
      return parser.idleMs
    }
    for (const parameters of ['timeout=5, max=9', 'max=9,Timeout=5', 'max=9; timeout = "5"'])
      expect(idleMs(`Keep-Alive: ${parameters}\r\n`), parameters).equal(4000)
    expect(idleMs('Keep-Alive: max=9, xtimeout=5\r\n')).equal(Number.POSITIVE_INFINITY)
    expect(idleMs('')).equal(Number.POSITIVE_INFINITY)
  })

  it('rejects data without a request', () => {
    const parser = new ResponseParser()
    expect(() => parser.read(Buffer.from('H'), 1)).throw(MalformedResponse)
  })

  describe('rejects', () => {
    const heads = {
      'another version': 'HTTP/1.2 200 OK\r\n\r\n',
      'a status below 100': 'HTTP/1.1 099 No\r\n\r\n',
      'a status of four digits': 'HTTP/1.1 2000 OK\r\n\r\n',
      'a control character in the phrase': 'HTTP/1.1 200 O\0K\r\n\r\n',
      'an empty line before the status line': '\r\nHTTP/1.1 200 OK\r\n\r\n',
      'CR at the end of a value': `${ok}A: b\r\r\n\r\n`,
      'a name with a control character': `${ok}A\x01: b\r\n\r\n`,
      'chunks in HTTP/1.0': 'HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
      'two codings': `${ok}Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`,
      'a Content-Length beyond 2^53': `${ok}Content-Length: 9007199254740993\r\n\r\n`,
      'an empty Content-Length': `${ok}Content-Length:\r\n\r\n`,
      'a length in a 204, twice': 'HTTP/1.1 204 No Content\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n',
    }
    const chunks = {
      'without a size': '\r\n',
      'with a space before its size': ' 1\r\nx\r\n0\r\n\r\n',
      'with a space within its size': '1 0\r\nx\r\n0\r\n\r\n',
      'with a size beyond 2^53': 'fffffffffffffffff\r\n',
      'with a size that begins with 0x': '0x1\r\nx\r\n0\r\n\r\n',
      'with CR in an extension': '1;\rx\r\nx\r\n0\r\n\r\n',
      'with NUL in an extension': '1;\0\r\nx\r\n0\r\n\r\n',
      'with an endless extension': `1;${'x'.repeat(5000)}`,
      'with an endless size': '0'.repeat(5000),
      'with LF in an extension': '1;a\nx\r\n0\r\n\r\n',
      'with a coding in the trailers': '0\r\nTransfer-Encoding: chunked\r\n\r\n',
      'with endless trailers': `0\r\n${'a: b\r\n'.repeat(20_000)}`,
    }
    for (const [what, text] of Object.entries(heads))
      it(what, () => expect(read(text)).include({ end: 'malformed', status: undefined }))
    for (const [what, text] of Object.entries(chunks))
      it(`a chunk ${what}`, () =>
        expect(read(`${ok}Transfer-Encoding: chunked\r\n\r\n${text}`).end).equal('malformed'))
  })

  describe('with any input', () => {
    const oneOf = (...texts: string[]) => fc.constantFrom(...texts)
    const line = oneOf(
      'Content-Length: 5',
      'Content-Length: 0',
      'content-length:3',
      'Content-Length: x',
      'X: y',
      'x:',
      'A: b,c',
      'Transfer-Encoding: chunked',
      'transfer-encoding:\tCHUNKED ',
      'Transfer-Encoding: gzip, chunked',
      'Connection: close',
      'Connection: keep-alive',
      'Keep-Alive: timeout=5',
      ' folded',
      'X : y',
      'Set-Cookie: \xe9',
      'Set-Cookie: \x01',
      'a[0]: b',
      'Content-Length\xa0: 5',
      'Transfer-Encoding: \x0bchunked',
      'no-colon',
      'ETag: a',
    )
    const status = oneOf(
      'HTTP/1.1 200 OK',
      'HTTP/1.1 200 OK',
      'HTTP/1.1 404 Not Found',
      'HTTP/1.0 200 OK',
      'HTTP/1.1 204 ',
      'HTTP/1.1 304 x',
      'HTTP/1.1 200',
      'HTTP/1.1 999 ?',
      'HTTP/2.0 200 OK',
      'HTTP/1.1 20 OK',
      '',
      'http/1.1 200 OK',
    )
    const end = oneOf('\r\n', '\r\n', '\r\n', '\r\n', '\r\n', '\r\n', '\r\n', '\n', '\r', '')
    const lineOf = (text: fc.Arbitrary<string>) => fc.tuple(text, end).map((parts) => parts.join(''))
    const chunk = fc.oneof(
      fc.string({ maxLength: 20 }).map((text) => `${text.length.toString(16)}\r\n${text}\r\n`),
      oneOf(
        '2;a=b\r\nxy\r\n',
        '1\nx\n',
        'g\r\n',
        '0\r\n\r\n',
        '0\r\nX-T: 1\r\n\r\n',
        '5\r\nab',
        '\r\n',
        'hello',
      ),
    )
    const answer = fc
      .tuple(
        fc.option(oneOf('HTTP/1.1 100 Continue\r\n\r\n', 'HTTP/1.1 103 Early\r\nLink: x\r\n\r\n'), {
          nil: '',
        }),
        lineOf(status),
        fc.array(lineOf(line), { maxLength: 4 }).map((lines) => lines.join('')),
        end,
        fc.array(chunk, { maxLength: 4 }).map((chunks) => chunks.join('')),
      )
      .map((parts) => parts.join(''))
    const text = fc.oneof(
      answer,
      answer,
      answer,
      oneOf(...hostileResponses.map(({ bytes }) => bytes.slice(0, 3000))),
    )
    const method = oneOf('GET', 'GET', 'HEAD')

    it('gives the same result for any split into chunks @slow', () => {
      fc.assert(
        fc.property(text, method, fc.boolean(), fc.array(fc.nat(300)), (text, method, closes, cuts) => {
          const each = Array.from({ length: text.length }, (_, i) => i)
          const whole = read(text, { method, closes })
          expect(read(text, { method, closes, cuts })).deep.equal(whole)
          expect(read(text, { method, closes, cuts: each })).deep.equal(whole)
        }),
        { numRuns: 1000 },
      )
    })

    it('passes on only valid headers, and reuses no connection whose lines ended in LF', () => {
      fc.assert(
        fc.property(text, method, (text, method) => {
          const { headers, trailers, canGoOn } = read(text, { method })
          for (const [i, part] of [...headers, ...trailers].entries())
            if (i % 2 === 0) http.validateHeaderName(part)
            else http.validateHeaderValue('name', part)
          if (canGoOn) expect(text.split('\r\n\r\n', 1)[0]).not.match(/(?<!\r)\n/)
        }),
        { numRuns: 2000 },
      )
    })

    /** Node rejects these, or keeps a second `ETag`. */
    const needsMending = /X : y|(?<!\r)\n|Cookie: [^\xe9]|a\[0\]|ETag.*ETag/s

    it('agrees with the parser of node:http on all responses that need no repair @slow', async () => {
      let taken = 0
      await fc.assert(
        fc.asyncProperty(text, method, async (text, method) => {
          const { end, status, headers, body, trailers } = read(text, { method, closes: true })
          const [head = ''] = text.slice(text.lastIndexOf('HTTP/1.')).split('\r\n\r\n')
          const lacksColon = head
            .split('\r\n')
            .slice(1)
            .some((line) => !line.includes(':'))
          if (end !== 'whole' || lacksColon || needsMending.test(text)) return
          taken++
          expect({ status, headers, body, trailers }).deep.equal(await readByNode(text, method))
        }),
        { numRuns: 1500 },
      )
      expect(taken).above(50)
    })
  })
})

/** Returns how a node:http client parses `text`, after which the connection closes. */
async function readByNode(text: string, method: string) {
  const [ours, theirs] = duplexPair()
  const request = http.request({ method, createConnection: () => ours })
  request.end()
  theirs.resume()
  theirs.end(text, 'latin1')
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request.on('response', resolve).on('error', reject),
  )
  let body = ''
  response.setEncoding('latin1')
  for await (const chunk of response) body += chunk
  request.destroy()
  return { status: response.statusCode, headers: response.rawHeaders, body, trailers: response.rawTrailers }
}
