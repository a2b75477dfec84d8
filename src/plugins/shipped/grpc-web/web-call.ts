// One gRPC-Web call. Its response ends with a frame that contains the trailers, because browsers don't expose
// HTTP trailers to scripts.

import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { countOf } from '../../../base/parsing/text-cost.ts'
import { appendChunk } from '../../api/body-hold.ts'
import { holdBodyOf, parseMemoryOf } from '../../api/internal-request.ts'
import type { PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { CallOutcome, translateHead } from '../../kit/grpc/call-outcome.ts'
import { frame, readMessages } from '../../kit/grpc/frames.ts'
import type { JsonMethod } from '../../kit/grpc/json-methods.ts'

/** How a content type encodes its messages. */
export interface WebFormat {
  /** True if the body is base64, for browsers that can read only text. */
  readonly isText: boolean
  readonly isJson: boolean
  /** False for a body that is the message itself. */
  readonly hasFrames: boolean
}

export class WebCall {
  readonly outcome: CallOutcome
  /** The content type of the request, which is also used for its response. */
  readonly #type: string
  readonly #format: WebFormat
  /** Set only if the messages are JSON. */
  readonly #method: JsonMethod | undefined
  readonly #memory: ParseMemory

  constructor(type: string, format: WebFormat, request: PluginRequest, method?: JsonMethod) {
    this.#memory = parseMemoryOf(request)
    this.outcome = new CallOutcome(holdBodyOf(request), this.#memory)
    this.#type = type
    this.#format = format
    this.#method = method
  }

  /** @throws {Error} with the reason for the client, {ParseRejected} */
  async decode(body: Buffer): Promise<Buffer> {
    const { isText, hasFrames } = this.#format
    const bytes = isText ? decodeText(body, this.#memory) : body
    const method = this.#method
    if (!method) return bytes
    // Without a body, the message has no fields.
    if (!hasFrames) return frame(method.encodeRequest(bytes.toString() || '{}', this.#memory))
    const frames: Buffer[] = []
    let framedBytes = 0
    for await (const message of readMessages([bytes])) {
      const encoded = frame(method.encodeRequest(message.toString(), this.#memory))
      framedBytes += encoded.length
      appendChunk(frames, encoded, framedBytes)
    }
    return Buffer.concat(frames)
  }

  translate(response: PluginResponse): void {
    const { headers } = response
    const method = this.#method
    translateHead(headers, this.#type, this.#format.isJson)
    const options = { dropsTrailers: true }
    if (method && !this.#format.hasFrames)
      response.pipeBody((body) => this.outcome.asJson(body, method, response), {
        ...options,
        holdsHead: true,
      })
    else response.pipeBody((body) => this.#withFrames(body), options)
  }

  async *#withFrames(body: AsyncIterable<Buffer>): AsyncGenerator<Uint8Array> {
    const frames = this.#method ? framed(this.outcome.jsonMessages(body, this.#method)) : body
    for await (const chunk of frames) yield this.#encode(chunk)
    yield this.#encode(this.#lastFrame())
  }

  #encode(bytes: Buffer): Buffer {
    return this.#format.isText ? Buffer.from(bytes.toString('base64')) : bytes
  }

  #lastFrame(): Buffer {
    const text = [...this.outcome.trailers].map(([name, value]) => `${name}:${value}\r\n`).join('')
    return frame(Buffer.from(text, 'latin1'), 0x80)
  }
}

async function* framed(texts: AsyncIterable<string>): AsyncGenerator<Buffer> {
  for await (const text of texts) yield frame(Buffer.from(text))
}

/**
 * Decodes base64. Clients may pad each chunk separately, so `=` can occur in the middle.
 * @throws {Error} if the body is not base64
 */
function decodeText(body: Buffer, memory: ParseMemory): Buffer {
  using _reservation = reserveToParse(memory, body, () => 4 * body.length + countOf(body, '=') * 200)
  const text = body.toString('latin1').replace(/\s/g, '')
  if (text.length % 4 !== 0 || !/^[\w+/=-]*$/.test(text)) throw new Error('the body is not in base64')
  return Buffer.concat((text.match(/[^=]+=*/g) ?? []).map((part) => Buffer.from(part, 'base64')))
}
