// Frames on a byte stream: 4 bytes of length (big-endian), then JSON in UTF-8.
import { RpcProtocol } from './errors.ts'

const headerBytes = 4

/** @throws {RpcProtocol} if the message is not a JSON value or exceeds `frameBytesMax` */
export function encodeFrame(message: unknown, frameBytesMax: number): Buffer {
  const json = JSON.stringify(message)
  if (json === undefined) throw new RpcProtocol('a message must be a JSON value')
  const length = Buffer.byteLength(json)
  if (length > frameBytesMax) {
    throw new RpcProtocol(`a message of ${length} bytes exceeds the limit of ${frameBytesMax}`)
  }
  const frame = Buffer.allocUnsafe(headerBytes + length)
  frame.writeUInt32BE(length)
  frame.write(json, headerBytes)
  return frame
}

/** Splits a stream into messages. Buffers one frame at most. Must not be used after an error. */
export class FrameDecoder {
  readonly #frameBytesMax: number
  /** Joined only when a frame is complete, since a copy per chunk would take quadratic time. */
  #chunks: Buffer[] = []
  #bytes = 0
  /** Length of the incomplete frame, if its header has arrived. */
  #length: number | undefined

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax
  }

  /**
   * Returns the messages that `chunk` completes, as parsed JSON.
   * @throws {RpcProtocol} if a frame is empty, too long or not JSON
   */
  push(chunk: Buffer): unknown[] {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    const messages: unknown[] = []
    for (let body = this.#next(); body !== undefined; body = this.#next()) messages.push(parse(body))
    return messages
  }

  #next(): Buffer | undefined {
    if (this.#length === undefined) {
      if (this.#bytes < headerBytes) return undefined
      const length = this.#take(headerBytes).readUInt32BE()
      if (length === 0 || length > this.#frameBytesMax) {
        throw new RpcProtocol(`expected a frame of 1 to ${this.#frameBytesMax} bytes, got one of ${length}`)
      }
      this.#length = length
    }
    if (this.#bytes < this.#length) return undefined
    const body = this.#take(this.#length)
    this.#length = undefined
    return body
  }

  /** Returns the next `count` bytes, which must have arrived. */
  #take(count: number): Buffer {
    const joined = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks)
    this.#bytes -= count
    this.#chunks = this.#bytes > 0 ? [joined.subarray(count)] : []
    return joined.subarray(0, count)
  }
}

function parse(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString())
  } catch (cause) {
    throw new RpcProtocol('expected a JSON frame', cause)
  }
}
