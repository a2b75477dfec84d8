// Parses bytes with node:http, with the same strictness as Troop's ordinary (not fast) parser path. The
// server has no listener, and uses in-memory connections.
import http, { type IncomingMessage, type Server } from 'node:http'
import { Duplex } from 'node:stream'
import { codeOf } from '../../../src/base/errors.ts'
import { hasBody } from '../../../src/base/http/request-body.ts'
import { strictOptions } from '../../../src/proxy/inbound/head-validation.ts'
import { defaultLimits } from '../../../src/proxy/inbound/limits.ts'

export interface OrdinaryRequest {
  /**
   * The server event that reported the request: `request`, unless it has an Expect header or requests another
   * protocol.
   */
  readonly event: string
  readonly method: string
  readonly target: string
  readonly httpVersion: string
  readonly rawHeaders: readonly string[]
  /** True if the connection could carry another request. */
  readonly keepsAlive: boolean
  /** True if the request has a body. */
  readonly hasBody: boolean
  /** The part of the body that has arrived. */
  readonly body: Buffer
  /** True if the whole body has arrived. */
  readonly isWhole: boolean
}

export interface OrdinaryReading {
  readonly requests: readonly OrdinaryRequest[]
  /** The error code and reason that stopped parsing. Undefined if the parser would accept more input. */
  readonly error: string | undefined
}

class Memory extends Duplex {
  readonly messages: { event: string; message: IncomingMessage; keepsAlive: boolean }[] = []
  error: string | undefined = undefined

  override _read(): void {}

  override _write(_chunk: Buffer, _encoding: string, done: () => void): void {
    done()
  }
}

const events = ['request', 'checkContinue', 'checkExpectation', 'upgrade', 'connect'] as const

export class OrdinaryParser {
  readonly #server: Server

  constructor() {
    this.#server = http.createServer({ ...strictOptions(defaultLimits), shouldUpgradeCallback: () => true })
    this.#server.maxHeadersCount = 0
    for (const event of events) {
      this.#server.on(event, (message: IncomingMessage, other: { shouldKeepAlive?: boolean }) => {
        message.on('error', () => {})
        const memory = message.socket as unknown as Memory
        memory.messages.push({ event, message, keepsAlive: other.shouldKeepAlive === true })
      })
    }
    this.#server.on('clientError', (error: Error & { reason?: string }, memory) => {
      ;(memory as unknown as Memory).error ??= `${codeOf(error)} ${error.reason ?? ''}`
    })
  }

  /** Parses each of `streams` as the complete input of a separate connection. */
  async read(streams: readonly Buffer[]): Promise<OrdinaryReading[]> {
    const all = streams.map((bytes) => {
      const memory = new Memory()
      memory.on('error', () => {})
      this.#server.emit('connection', memory)
      memory.push(bytes)
      return memory
    })
    // Everything is parsed by then, since only ticks separate the bytes from their parser.
    await new Promise((resolve) => setImmediate(resolve))
    return all.map((memory) => {
      const requests = memory.messages.map((one) => requestOf(one))
      memory.destroy()
      return { requests, error: memory.error }
    })
  }
}

function requestOf({ event, message, keepsAlive }: Memory['messages'][number]): OrdinaryRequest {
  return {
    event,
    method: message.method as string,
    target: message.url as string,
    httpVersion: message.httpVersion,
    rawHeaders: message.rawHeaders,
    keepsAlive,
    hasBody: hasBody(message),
    body: (message.read() as Buffer | null) ?? Buffer.alloc(0),
    isWhole: message.complete,
  }
}
