// Troop's session without a socket. It records the messages that it reads.
import assert from 'node:assert/strict'
import { createContext, Script } from 'node:vm'
import { headerNameOf } from '../../../src/proxy/http/field-names.ts'
import { HeaderField } from '../../../src/proxy/http/header-field.ts'
import type { HeaderSection } from '../../../src/proxy/http2/header-section.ts'
import { Session } from '../../../src/proxy/http2/session.ts'
import type { Stream } from '../../../src/proxy/http2/stream.ts'
import { readHead } from '../../../src/proxy/inbound/http2-head.ts'
import { defaultLimits } from '../../../src/proxy/inbound/limits.ts'
import { emptyMessage, type Field, type Message, type Role } from './messages.ts'

export const plainRequest: readonly Field[] = [
  [':method', 'GET'],
  [':scheme', 'http'],
  [':authority', 'test'],
  [':path', '/'],
]

export class TroopPeer {
  readonly session: Session
  /** By stream. Requests that `readHead` rejects are left out. */
  readonly messages = new Map<number, Message>()
  /** Streams that were not reported as closed. */
  readonly open = new Set<Stream>()
  error: string | undefined
  onRequest?: (stream: Stream) => void
  onData?: (stream: Stream) => void
  onEnd?: (stream: Stream) => void
  onDrain?: (stream: Stream) => void
  #isPending = false
  #now = 0

  constructor(role: Role) {
    const headers = { fieldsMax: 512, bytesMax: 56 * 1024 }
    this.session = new Session(
      { role, streamsMax: role === 'server' ? 100 : 0, windowBytes: 65_535, headers },
      {
        onRequest: (stream, section) => this.#takeRequest(stream, section),
        onEarlyResponse: () => this.session.stopUploads(),
        onGoaway() {},
        onError: ({ message }) => {
          this.error = message
        },
      },
      () => {
        this.#isPending = true
      },
    )
  }

  request(head: readonly Field[], hasBody: boolean): Stream {
    const methodFirst = head.toSorted(([a], [b]) => Number(b === ':method') - Number(a === ':method'))
    const stream = this.session.request(fieldsOf(methodFirst), hasBody)
    this.messages.set(stream.id, this.#read(stream))
    return stream
  }

  /**
   * Overwrites the input afterwards, as the next read would. A second passes, so that the flood protection
   * budget has no effect.
   */
  receive(bytes: Buffer): void {
    const lent = Buffer.from(bytes)
    this.#now += 1000
    this.session.receive(lent, this.#now)
    lent.fill(0xaa)
    this.session.reportClosedStreams()
  }

  /** Returns only output that the session has announced, so a missing announcement shows as a stall. */
  takeOutput(): Buffer {
    const chunks = this.#isPending ? this.session.takeOutput() : undefined
    this.#isPending = false
    const output = Buffer.concat(chunks ?? [])
    if (chunks) this.session.onOutputSent()
    this.session.reportClosedStreams()
    return output
  }

  end(): void {
    this.session.end()
    this.session.reportClosedStreams()
    assert(this.session.isFinished && this.open.size === 0, 'a stream outlives its connection')
  }

  #takeRequest(stream: Stream, section: HeaderSection): void {
    const message = this.#read(stream)
    const pseudo = (['authority', 'method', 'path', 'scheme'] as const).flatMap((name): Field[] =>
      section[name] === undefined ? [] : [[`:${name}`, section[name]]],
    )
    message.heads.push([...pseudo, ...textsOf(section.fields)])
    assert(!this.messages.has(stream.id), 'a stream has two requests')
    if (typeof readHead(section, defaultLimits) !== 'string') this.messages.set(stream.id, message)
    this.onRequest?.(stream)
    stream.resume()
  }

  #read(stream: Stream): Message {
    const message = emptyMessage()
    this.open.add(stream)
    stream.observer = {
      onDrain: () => this.onDrain?.(stream),
      onClose: () => assert(this.open.delete(stream), 'a stream closes twice'),
    }
    stream.reader = {
      onResponse: (status, fields) => message.heads.push([[':status', String(status)], ...textsOf(fields)]),
      onData: (data) => {
        assert(!message.isWhole, 'data follows the end')
        message.body += data.toString('latin1')
        this.onData?.(stream)
      },
      onEnd: () => {
        assert(!message.isWhole, 'a message ends twice')
        message.trailers = textsOf(stream.trailers)
        message.isWhole = true
        this.onEnd?.(stream)
      },
    }
    return message
  }
}

export function respond(stream: Stream): void {
  stream.writeHead(fieldsOf([[':status', '200']]), true)
}

export function fieldsOf(fields: readonly Field[]): HeaderField[] {
  return fields.map(([name, value]) => new HeaderField(headerNameOf(name), '', value))
}

function textsOf(fields: readonly HeaderField[]): Field[] {
  return fields.map(({ name, value }) => [name, value])
}

const context = createContext()
const call = new Script('work()')

/** Far more than any case takes on a busy machine. */
const workMsMax = 60_000

/** Turns an endless loop into an error, which no timer could do. */
export function withinTime<T>(work: () => T): T {
  context.work = work
  return call.runInContext(context, { timeout: workMsMax })
}
