// Observes the response to a gRPC call, for clients that cannot read its trailers.

import { describeError } from '../../../base/errors.ts'
import { httpStatusOfGrpc, unknownCode } from '../../../base/http/grpc-codes.ts'
import { type ParseMemory, ParseRejected } from '../../../base/parsing/parse-memory.ts'
import { BodyBudgetSpent, type BodyHold } from '../../api/body-hold.ts'
import type { PluginHeaders, ResponseObserver } from '../../api/request.ts'
import { InvalidResponse, type PluginResponse } from '../../api/response.ts'
import { readMessages } from './frames.ts'
import type { JsonMethod } from './json-methods.ts'

const statusNames = ['grpc-status', 'grpc-message'] as const

/** These fields belong to HTTP. Scripts must not read cookies, which can be `HttpOnly`. */
const notMetadata = /^(?:content-.*|date|server|set-cookie|trailer|grpc-(?:accept-)?encoding)$/

export class CallOutcome implements ResponseObserver {
  readonly #hold: BodyHold
  readonly #memory: ParseMemory
  #hasResponse = false
  #coding: string | undefined
  readonly #trailers = new Map<string, string>(statusNames.map((name) => [name, '']))

  /** @param hold  counts the message that is being translated */
  constructor(hold: BodyHold, memory: ParseMemory) {
    this.#memory = memory
    this.#hold = hold
  }

  /** A response without messages can have its status here. */
  onHead(status: number, headers: PluginHeaders): void {
    // A proxy in front of the service sends plain errors. Clients derive a gRPC status from their HTTP
    // status.
    this.#hasResponse =
      status === 200 && /^application\/grpc/i.test(headers.get('content-type') ?? 'application/grpc')
    this.#coding = headers.get('grpc-encoding')
    // In a Trailers-Only response, the head carries the trailers.
    const names = headers.has('grpc-status') ? Object.keys(headers.toObject()) : []
    for (const name of names)
      if (!notMetadata.test(name)) this.#trailers.set(name, headers.all(name).join(','))
  }

  onData(): void {}

  onEnd(trailers: readonly string[]): void {
    for (let i = 0; i + 1 < trailers.length; i += 2)
      this.#trailers.set((trailers[i] as string).toLowerCase(), trailers[i + 1] as string)
    // Clients would read an empty status as 0, which is success. 2 is UNKNOWN.
    if (this.#trailers.get('grpc-status') === '')
      this.#trailers.set('grpc-status', '2').set('grpc-message', 'the service sent no status')
  }

  /**
   * Returns true once for a gRPC response. If that is aborted before its head is sent, the next response is
   * the gateway's own error.
   */
  takeResponse(): boolean {
    const hasResponse = this.#hasResponse
    this.#hasResponse = false
    return hasResponse
  }

  /** Complete when the body has ended. */
  get trailers(): ReadonlyMap<string, string> {
    return this.#trailers
  }

  /** @throws {InvalidResponse} for a message that cannot be read, {BodyBudgetSpent}, {ParseRejected} */
  async *jsonMessages(body: AsyncIterable<Buffer>, method: JsonMethod): AsyncGenerator<string, void> {
    try {
      for await (const message of readMessages(body, this.#coding, this.#hold))
        yield method.decodeResponse(message, this.#memory)
    } catch (cause) {
      if (cause instanceof BodyBudgetSpent || cause instanceof ParseRejected) throw cause
      throw new InvalidResponse(`a message of gRPC cannot be translated: ${describeError(cause)}`, { cause })
    }
  }

  /**
   * Translates the messages to lines of JSON. Only the head can report a gRPC status, so nothing is yielded
   * before the end of the call, or before the first message of a stream.
   * @throws {InvalidResponse} if a stream fails later, so that its response is aborted
   */
  async *asJson(
    body: AsyncIterable<Buffer>,
    method: JsonMethod,
    response: PluginResponse,
  ): AsyncGenerator<Uint8Array, void> {
    const texts = lines(this.jsonMessages(body, method), method)
    const first = await texts.next()
    const second = first.done || method.isStream ? undefined : await texts.next()
    const hasEnded = first.done || second?.done
    if (hasEnded && this.#status !== '0') return this.#reportInHead(response)
    for (const held of [first, second]) if (held?.value) yield held.value
    yield* texts
    if (this.#status !== '0')
      throw new InvalidResponse(`a gRPC stream has ended with status ${Number(this.#status)}`)
  }

  get #status(): string | undefined {
    return this.#trailers.get('grpc-status')
  }

  #reportInHead(response: PluginResponse): void {
    const { headers } = response
    response.status = httpStatusOfGrpc(Number(this.#status) || unknownCode)
    for (const name of statusNames) headers.set(name, this.#trailers.get(name) ?? '')
    exposeStatus(
      headers,
      [...this.#trailers.keys()].filter((name) => headers.has(name)),
    )
  }
}

/** Sets the headers of a gRPC response to match its translated body. */
export function translateHead(headers: PluginHeaders, type: string, isJson: boolean): void {
  headers.set('Content-Type', type)
  if (isJson) headers.remove('grpc-encoding')
  for (const name of ['trailer', ...statusNames]) headers.remove(name)
}

/** Scripts of other origins only see the headers that a response lists. */
export function exposeStatus(headers: PluginHeaders, names: readonly string[] = statusNames): void {
  if (headers.has('grpc-status')) headers.append('Access-Control-Expose-Headers', names.join(','))
}

/** A client that reads a stream by lines needs the line feed at once. A single message has no line feed. */
async function* lines(texts: AsyncIterable<string>, { isStream }: JsonMethod): AsyncGenerator<Buffer, void> {
  let separator = ''
  for await (const text of texts) {
    yield Buffer.from(isStream ? `${text}\n` : separator + text)
    separator = '\n'
  }
}
