// Troop has two HTTP/1.1 request parsers ("lanes"): a fast one, and the ordinary node:http. The ordinary
// parser must accept whatever the fast one accepts, and a client must not be able to tell which one served
// it. The same request must also mean the same over HTTP/2.
import { expect } from 'chai'
import fc from 'fast-check'
import { systemClock } from '../../src/base/clock.ts'
import { silentLogger } from '../../src/base/logs/logger.ts'
import { systemRandom } from '../../src/base/random.ts'
import { Headers } from '../../src/proxy/http/headers.ts'
import type { IncomingRequest } from '../../src/proxy/http/request.ts'
import { type FastHead, FastRequestParser } from '../../src/proxy/inbound/fast-head.ts'
import { HttpInbound } from '../../src/proxy/inbound/http-inbound.ts'
import type { Reply } from '../../src/proxy/inbound/inbound.ts'
import { defaultLimits } from '../../src/proxy/inbound/limits.ts'
import { counterCount, ProxyCounters } from '../../src/proxy/stats/proxy-counters.ts'
import { randomInteger, seededRandom } from '../simulation/chance.ts'
import { type ParserPath, parserPaths } from '../support/proxy/parser-paths.ts'
import { connect } from '../support/proxy/raw-http.ts'
import { compare } from './lanes/comparison.ts'
import { readCorpus } from './lanes/corpus.ts'
import { compareHttp2 } from './lanes/http2-comparison.ts'
import { disagreementText, http2DisagreementText } from './lanes/lanes.ts'
import { runs } from './runs.ts'

/** As in setup.ts, the seed is fixed in `npm test`. */
const newSeed = () => (process.env.FUZZ === undefined ? 1 : randomInteger(systemRandom, 2 ** 32))

describe('HTTP parsers on random requests', () => {
  it('shows that both HTTP/1.1 parsers agree on the method, target, fields, body and end of a request @slow', async () => {
    const seed = newSeed()
    const cases = runs(60_000).numRuns
    const report = await compare({ cases, random: seededRandom(seed), corpus: readCorpus() })
    expect(report.disagreements.map(disagreementText), `seed ${seed}`).deep.equal([])
    expect(report.taken).greaterThan(report.cases / 10)
  })

  for (const name of ['Transfer-Encoding', 'Content-Length', 'Connection', 'Expect'])
    it(`detects a faulty fast parser that ignores ${name}`, async () => {
      const options = { cases: 20_000, random: seededRandom(1), corpus: [] }
      const { disagreements } = await compare({ ...options, reader: new BlindReader(name) })
      expect(disagreements).not.deep.equal([])
    })

  it('shows that HTTP/1.1 and HTTP/2 accept the same requests, where both can express them @slow', async () => {
    const seed = newSeed()
    const cases = runs(4000).numRuns
    const report = await compareHttp2({ cases, random: seededRandom(seed), corpus: readCorpus() })
    expect(report.disagreements.map(http2DisagreementText), `seed ${seed}`).deep.equal([])
    expect(report.compared).greaterThan(report.cases / 10)
    expect(report.refused).greaterThan(report.cases / 10)
  })

  it('gets identical responses from both parsers, byte for byte @slow', async () => {
    const pair = await Promise.all(parserPaths.map((lane) => new ScriptedInbound(lane).start()))
    const [fast] = pair as [ScriptedInbound, ScriptedInbound]
    try {
      await fc.assert(
        fc.asyncProperty(conversation, fc.array(fc.nat(400), { maxLength: 12 }), async (text, cuts) => {
          const told = await Promise.all(pair.map((inbound) => inbound.tell(text, cuts)))
          const [a, b] = comparableResults(told).map((some) => JSON.stringify(some))
          if (a !== b) throw new Error(`fast:     ${short(a)}\nordinary: ${short(b)}`)
        }),
        { ...runs(150), timeout: 10_000 },
      )
      expect(fast.counters.get('fast')).greaterThan(fast.counters.get('requests') / 10)
    } finally {
      await Promise.all(pair.map((inbound) => inbound.stop()))
    }
  })
})

function short(text = ''): string {
  return text.replace(/y{20,}/g, (all) => `(${all.length} times y)`)
}

/** The bytes that the client received, and the recorded result of each request. */
interface Told {
  readonly said: string
  readonly seen: readonly Record<string, unknown>[]
}

/**
 * If a response closes the connection before the request body is complete, the unread amount of the body
 * depends on timing.
 */
function comparableResults(told: readonly Told[]): readonly Told[] {
  const isRead = (i: number) => told.every(({ seen }) => seen[i]?.body !== undefined)
  return told.map(({ said, seen }) => ({
    said,
    seen: seen.map((one, i) => (isRead(i) ? one : { ...one, body: undefined })),
  }))
}

/** A faulty parser, which treats the fields of one name as meaningless fields. */
class BlindReader {
  readonly #reader = new FastRequestParser(defaultLimits)
  readonly #name: RegExp

  constructor(name: string) {
    this.#name = new RegExp(`(?<=\\n)${name}(?=:)`, 'gi')
  }

  read(bytes: Buffer, from: number): FastHead | undefined {
    const names: string[] = []
    const masked = bytes.toString('latin1').replace(this.#name, (name) => {
      names.push(name)
      return '_'.repeat(name.length)
    })
    const head = this.#reader.read(Buffer.from(masked, 'latin1'), from)
    return (
      head && {
        ...head,
        headers: Headers.read(
          head.headers.raw().map((text) => (/^___+$/.test(text) ? (names.shift() ?? '') : text)),
        ),
      }
    )
  }
}

/**
 * There is one case in which node:http writes a head without a body in UTF-8, and only that case is affected.
 */
const beyondAscii = '\xe9\t"'

/** How the server handles one request. The request carries this script in its X-Do header. */
interface Script {
  readonly when: 'now' | 'later' | 'after the body'
  readonly status: number
  readonly reason: string | null
  readonly headers: readonly string[]
  /** Sizes of the pieces of the body. */
  readonly pieces: readonly number[]
  /** The Content-Length to declare for the pieces, or false for none. */
  readonly isCounted: boolean
  readonly trailers: readonly string[]
  readonly isInformed: boolean
}

const script: fc.Arbitrary<Script> = fc
  .record({
    when: fc.constantFrom('now', 'later', 'after the body'),
    status: fc.constantFrom(200, 200, 204, 304, 404, 500, 599, 777),
    reason: fc.constantFrom(null, 'OK', 'As you like', ''),
    headers: fc
      .array(
        fc.constantFrom(
          ['Server', 'x'],
          ['X', ''],
          ['X', beyondAscii],
          ['Date', 'never'],
          ['Trailer', 'X-Sum'],
          ['Keep-Alive', 'timeout=1'],
          ['transfer-encoding', 'gzip'],
          ['Set-Cookie', 'a=b'],
          ['Set-Cookie', 'c=d'],
          ['X y', 'z'],
          ['X', 'a\r\nb'],
        ),
        { maxLength: 3 },
      )
      .map((fields) => fields.flat()),
    pieces: fc.array(fc.constantFrom(0, 1, 100, 5000, 20_000, 70_000), { maxLength: 3 }),
    isCounted: fc.boolean(),
    trailers: fc.constantFrom([], ['X-Sum', '1', 'X-Sum', '2']),
    isInformed: fc.boolean(),
  })
  .filter(({ status, headers }) => !headers.includes(beyondAscii) || ![204, 304].includes(status))

const sent = fc.constantFrom('', 'x', 'x'.repeat(3000), 'x'.repeat(70_000))

const requests = fc
  .record({
    method: fc.constantFrom('GET', 'POST', 'HEAD', 'PUT'),
    body: fc.option(fc.tuple(sent, fc.boolean())),
    fields: fc.subarray(['X: y', 'Connection: keep-alive', 'Expect: 100-continue', 'TE: trailers'], {
      maxLength: 2,
    }),
    script,
  })
  .map(({ method, body, fields, script }) => {
    const [content, isCounted] = (method !== 'HEAD' && body) || ['', true]
    const framing =
      method === 'HEAD' || !body
        ? []
        : [isCounted ? `Content-Length: ${content.length}` : 'Transfer-Encoding: chunked']
    const lines = [
      `${method} /a?b HTTP/1.1`,
      'Host: test',
      ...fields,
      ...framing,
      `X-Do: ${JSON.stringify(script)}`,
    ]
    const size = content.length.toString(16)
    const chunks = content === '' ? '0\r\n\r\n' : `${size}\r\n${content}\r\n0\r\n\r\n`
    return `${lines.map(escaped).join('\r\n')}\r\n\r\n${isCounted ? content : chunks}`
  })

/**
 * The last request closes the connection. If the client were still sending by then, it might lose the
 * response.
 */
const conversation = fc
  .tuple(
    fc.array(requests, { maxLength: 4 }),
    fc.constantFrom(
      'GET /last HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n',
      'GET /last HTTP/1.0\r\n\r\n',
      'GET /last HTTP/1.1\r\nHost: test\r\nHost: test\r\n\r\n',
      'GET /last HTTP/1.1\r\nHost : test\r\n\r\n',
      'nonsense\r\n\r\n',
    ),
  )
  .map(([all, last]) => [...all, last].join(''))

/** Escapes JSON for a header field, since non-ASCII characters would not arrive unchanged. */
function escaped(line: string): string {
  return line.replace(/[^\x20-\x7e]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

const informed = /HTTP\/1\.1 103 Early Hints\r\nLink: <\/a>\r\n\r\n/g

/** An inbound listener that handles each request as the request's script specifies. */
class ScriptedInbound {
  readonly #numbers = new Float64Array(counterCount)
  readonly counters = new ProxyCounters(this.#numbers)
  readonly #inbound: HttpInbound
  #port = 0
  /** The results of the current connection. */
  #seen: Record<string, unknown>[] = []

  constructor(lane: ParserPath) {
    this.#inbound = new HttpInbound({
      limits: {},
      handler: (incoming, reply) => this.#take(incoming, reply),
      clock: systemClock,
      logger: silentLogger,
      product: 'troop/1.2.3',
      counters: this.#numbers,
      fastLane: lane === 'fast',
    })
  }

  async start(): Promise<this> {
    this.#port = (await this.#inbound.start({ host: '127.0.0.1', port: 0 })).port
    return this
  }

  stop(): Promise<void> {
    return this.#inbound.stop()
  }

  /** Sends `text` in pieces. Resolves with the received bytes, and the result of each request. */
  async tell(text: string, cuts: readonly number[]): Promise<Told> {
    this.#seen = []
    const socket = await connect(this.#port)
    const chunks: Buffer[] = []
    const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
    socket.on('data', (chunk) => chunks.push(chunk)).on('error', () => {})
    let from = 0
    for (const cut of cuts) {
      socket.write(text.slice(from, from + cut), 'latin1')
      from += cut
      await new Promise((resolve) => setImmediate(resolve))
    }
    socket.write(text.slice(from), 'latin1')
    await closed
    const said = Buffer.concat(chunks).toString('latin1')
    // Informational responses are not awaited, and the OS decides which of them fit into its buffers.
    const comparableResults = said
      .replace(informed, '')
      .replace(/\r\nDate: \w{3}, .*? GMT\r\n/g, '\r\nDate: now\r\n')
    return { said: comparableResults, seen: this.#seen }
  }

  #take(incoming: IncomingRequest, reply: Reply): void {
    const { method, target, headers, httpVersion } = incoming
    const rawHeaders = headers.raw()
    const at = rawHeaders.indexOf('X-Do')
    const script: Script = at < 0 ? plain : JSON.parse(rawHeaders[at + 1] as string)
    const seen: Record<string, unknown> = { method, target, httpVersion, rawHeaders }
    this.#seen.push(seen)
    reply.observer = {
      onDrain() {},
      onRequestAborted: (answer) =>
        reply.writeHead(answer.status, undefined, Headers.from(['Content-Length', '0'])),
      onClose(complete) {
        seen.complete = complete
      },
    }
    const { body } = incoming
    let bytes = 0
    body?.on('data', (chunk: Buffer) => {
      bytes += chunk.length
    })
    body?.on('end', () => {
      seen.body = bytes
    })
    if (script.when === 'now') play(script, reply)
    else if (script.when === 'later' || !body) setImmediate(() => play(script, reply))
    else body.on('end', () => play(script, reply))
  }
}

const plain: Script = {
  when: 'now',
  status: 200,
  reason: null,
  headers: [],
  pieces: [3],
  isCounted: true,
  trailers: [],
  isInformed: false,
}

function play(
  { status, reason, headers, pieces, isCounted, trailers, isInformed }: Script,
  reply: Reply,
): void {
  if (isInformed) reply.writeInformational(103, Headers.from(['Link', '</a>']))
  const length = String(pieces.reduce((sum, size) => sum + size, 0))
  try {
    const fields = isCounted ? [...headers, 'Content-Length', length] : headers
    reply.writeHead(status, reason ?? undefined, Headers.from(fields))
  } catch (error) {
    // As in the proxy: nothing was sent yet, so another response can be sent.
    reply.writeHead(500, undefined, Headers.from(['Content-Length', '0', 'X-Error', (error as Error).name]))
    reply.end()
    return
  }
  for (const size of pieces) reply.write(Buffer.alloc(size, 'y'))
  reply.end(trailers)
}
