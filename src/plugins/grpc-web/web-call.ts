// One call of a browser. Its response ends with a frame that has the trailers, which browsers don't show to scripts.
import type { PluginHeaders, PluginResponse, ResponseObserver } from '../../plugin-api/plugin.ts'
import { frame, readMessages } from './frames.ts'
import type { JsonMethod } from './json-methods.ts'

/** How a type of requests has its messages. */
export interface WebFormat {
  /** In base64, for browsers that read text alone. */
  readonly isText: boolean
  readonly isJson: boolean
  /** False for a body that is the message itself. */
  readonly hasFrames: boolean
}

const statusNames = ['grpc-status', 'grpc-message'] as const

export class WebCall implements ResponseObserver {
  /** Of the request, and of its response. */
  readonly #type: string
  readonly #format: WebFormat
  /** Set for messages in JSON. */
  readonly #method: JsonMethod | undefined
  #hasResponse = false
  readonly #trailers = new Map<string, string>(statusNames.map((name) => [name, '']))

  constructor(type: string, format: WebFormat, method?: JsonMethod) {
    this.#type = type
    this.#format = format
    this.#method = method
  }

  /** A response without messages can have its status here. */
  onHead(status: number, headers: PluginHeaders): void {
    // A proxy in front of the service sends plain errors. Clients make a status of gRPC from theirs.
    this.#hasResponse =
      status === 200 && /^application\/grpc/i.test(headers.get('content-type') ?? 'application/grpc')
    for (const name of statusNames) this.#trailers.set(name, headers.get(name) ?? '')
  }

  /** True once, for a response of gRPC. If that breaks off before its head is sent, the next one is the gateway's. */
  takeResponse(): boolean {
    const hasResponse = this.#hasResponse
    this.#hasResponse = false
    return hasResponse
  }

  onData(): void {}

  onEnd(trailers: readonly string[]): void {
    for (let i = 0; i + 1 < trailers.length; i += 2)
      this.#trailers.set((trailers[i] as string).toLowerCase(), trailers[i + 1] as string)
    // Clients would read an empty status as 0, which is success. 2 is UNKNOWN.
    if (this.#trailers.get('grpc-status') === '')
      this.#trailers.set('grpc-status', '2').set('grpc-message', 'the service sent no status')
  }

  /** @throws {Error} with the reason for the client */
  async decode(body: Buffer): Promise<Buffer> {
    const { isText, hasFrames } = this.#format
    const bytes = isText ? decodeText(body) : body
    const method = this.#method
    if (!method) return bytes
    // Without a body, the message has no fields.
    if (!hasFrames) return frame(method.encodeRequest(bytes.toString() || '{}'))
    const frames: Buffer[] = []
    for await (const message of readMessages([bytes]))
      frames.push(frame(method.encodeRequest(message.toString())))
    return Buffer.concat(frames)
  }

  translate(response: PluginResponse): void {
    const { headers } = response
    const method = this.#method
    headers.set('Content-Type', this.#type)
    for (const name of ['trailer', ...statusNames]) headers.remove(name)
    if (method && !this.#format.hasFrames)
      response.pipeBody((body) => this.#withoutFrames(body, method, headers), { holdsHead: true })
    else response.pipeBody((body) => this.#withFrames(body))
  }

  async *#withFrames(body: AsyncIterable<Buffer>): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.#method ? jsonFrames(body, this.#method) : body) yield this.#encode(chunk)
    yield this.#encode(this.#lastFrame())
  }

  /** Only the head can tell of a failure. So it waits for the end of the call, or for the first message of a stream. */
  async *#withoutFrames(
    body: AsyncIterable<Buffer>,
    method: JsonMethod,
    headers: PluginHeaders,
  ): AsyncGenerator<Uint8Array> {
    const texts = jsonLines(body, method)
    const first = await texts.next()
    const second = first.done || method.isStream ? undefined : await texts.next()
    const hasEnded = first.done || second?.done
    if (hasEnded && this.#trailers.get('grpc-status') !== '0') {
      for (const name of statusNames) headers.set(name, this.#trailers.get(name) ?? '')
      exposeStatus(headers)
      return
    }
    for (const held of [first, second]) if (held?.value) yield held.value
    yield* texts
  }

  #encode(bytes: Buffer): Buffer {
    return this.#format.isText ? Buffer.from(bytes.toString('base64')) : bytes
  }

  #lastFrame(): Buffer {
    const text = [...this.#trailers].map(([name, value]) => `${name}:${value}\r\n`).join('')
    return frame(Buffer.from(text, 'latin1'), 0x80)
  }
}

/** Scripts of other origins only see the headers that a response lists. */
export function exposeStatus(headers: PluginHeaders): void {
  if (headers.has('grpc-status')) headers.append('Access-Control-Expose-Headers', statusNames.join(','))
}

async function* jsonFrames(body: AsyncIterable<Buffer>, method: JsonMethod): AsyncGenerator<Buffer> {
  for await (const message of readMessages(body)) yield frame(Buffer.from(method.decodeResponse(message)))
}

async function* jsonLines(body: AsyncIterable<Buffer>, method: JsonMethod): AsyncGenerator<Buffer, void> {
  let separator = ''
  for await (const message of readMessages(body)) {
    yield Buffer.from(separator + method.decodeResponse(message))
    separator = '\n'
  }
}

/** Clients may pad each part, so there can be several ends. @throws {Error} for other text */
function decodeText(body: Buffer): Buffer {
  const text = body.toString('latin1').replace(/\s/g, '')
  if (text.length % 4 !== 0 || !/^[\w+/=-]*$/.test(text)) throw new Error('the body is not in base64')
  return Buffer.concat((text.match(/[^=]+=*/g) ?? []).map((part) => Buffer.from(part, 'base64')))
}
