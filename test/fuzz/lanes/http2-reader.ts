// Sends requests frame by frame to Troop's HTTP/2 parser, on in-memory connections, and reports how they are
// parsed.
import type { Socket } from 'node:net'
import { duplexPair } from 'node:stream'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { WriteBatch } from '../../../src/base/write-batch.ts'
import { rejectionPage } from '../../../src/proxy/http/errors.ts'
import { Headers } from '../../../src/proxy/http/headers.ts'
import type { IncomingRequest } from '../../../src/proxy/http/request.ts'
import { ConnectionLimit } from '../../../src/proxy/inbound/connection-limit.ts'
import { DateLine } from '../../../src/proxy/inbound/date-line.ts'
import { Http2Connections } from '../../../src/proxy/inbound/http2-connections.ts'
import type { Reply } from '../../../src/proxy/inbound/inbound.ts'
import { defaultLimits } from '../../../src/proxy/inbound/limits.ts'
import { counterCount, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { endHeaders, endStream, FrameClient, fields, frame } from '../../support/proxy/http2-frames.ts'

/** A request as it is sent on the wire. */
export interface Http2Form {
  /** Alternating names and values, in the order of sending. */
  readonly fields: readonly string[]
  /** Null for a request without a body. */
  readonly body: Buffer | null
}

/** The result of parsing a request. */
export interface Http2Reading {
  /** Undefined if no request was passed on. */
  readonly request: Http2Request | undefined
  /** As `FrameClient.fate`. */
  readonly fate: string
}

export interface Http2Request {
  readonly method: string
  readonly target: string
  readonly rawHeaders: readonly string[]
  readonly hasBody: boolean
  /** Undefined unless the whole body has arrived. */
  readonly body: Buffer | undefined
}

/** More would count as a flood, since 100 invalid frames close a connection. */
const resetsMax = 50
/** Longer heads continue in CONTINUATION frames. */
const frameBytes = 16_384

interface Line {
  readonly client: FrameClient
  /** The stream id of the next request. */
  stream: number
  resets: number
  close(): void
}

export class Http2Reader {
  /** Each connection carries one request at a time, and has a number that identifies it. */
  readonly #lines: Line[] = []
  readonly #made = new Map<number, Http2Request>()
  readonly #lane = new Http2Connections({
    clock: systemClock,
    date: new DateLine(systemClock),
    writes: new WriteBatch(systemClock),
    limits: defaultLimits,
    connectionLimit: new ConnectionLimit({
      ...defaultLimits,
      counters: new Float64Array(counterCount),
      clock: systemClock,
      logger: silentLogger,
    }),
    counters: new ProxyCounters(new Float64Array(counterCount)),
    handler: (incoming, reply) => this.#take(incoming, reply),
    product: 'troop/1.2.3',
    rejectionPage,
    onRejected() {},
  })

  /** Sends all requests concurrently. */
  read(forms: readonly Http2Form[]): Promise<Http2Reading[]> {
    return Promise.all(forms.map((form, number) => this.#read(form, number)))
  }

  close(): void {
    for (const line of this.#lines.splice(0)) line.close()
  }

  async #read(form: Http2Form, number: number): Promise<Http2Reading> {
    const line = await this.#line(number)
    const { client, stream } = line
    line.stream += 2
    this.#made.delete(number)
    client.frames.length = 0
    client.send(...framesOf(form, stream))
    const fate = await client.fate(stream)
    if (fate !== 'answered') line.resets++
    if (fate !== 'answered' && !fate.startsWith('reset')) line.resets = resetsMax
    return { request: this.#made.get(number), fate }
  }

  async #line(number: number): Promise<Line> {
    const before = this.#lines[number]
    if (before && before.resets < resetsMax) return before
    before?.close()
    const [near, far] = duplexPair()
    this.#lane.add(Object.assign(far, { localPort: number }) as unknown as Socket)
    const line: Line = {
      client: await FrameClient.over(near),
      stream: 1,
      resets: 0,
      close() {
        near.destroy()
        far.destroy()
      },
    }
    this.#lines[number] = line
    return line
  }

  #take({ method, target, headers, body, localPort }: IncomingRequest, reply: Reply): void {
    const request = { method, target, rawHeaders: headers.raw(), hasBody: body !== null }
    this.#made.set(localPort, { ...request, body: body ? undefined : Buffer.alloc(0) })
    const answer = () => {
      reply.writeHead(200, undefined, new Headers())
      reply.end()
    }
    if (!body) {
      answer()
      return
    }
    const chunks: Buffer[] = []
    body.on('data', (chunk: Buffer) => chunks.push(chunk))
    body.on('end', () => {
      this.#made.set(localPort, { ...request, body: Buffer.concat(chunks) })
      answer()
    })
  }
}

function framesOf({ fields: raw, body }: Http2Form, stream: number): Buffer[] {
  const block = fields(raw)
  const last = Math.floor((block.length - 1) / frameBytes)
  const heads = Array.from({ length: last + 1 }, (_, i) => {
    const flags = (i === last ? endHeaders : 0) | (i === 0 && !body ? endStream : 0)
    const part = block.subarray(i * frameBytes, (i + 1) * frameBytes)
    return frame(i === 0 ? 'headers' : 'continuation', flags, stream, part)
  })
  return body ? [...heads, frame('data', endStream, stream, body)] : heads
}
