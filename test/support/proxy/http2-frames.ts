// Sends single HTTP/2 frames, also invalid ones (RFC 9113, 4 and 6). Header fields are uncompressed (RFC
// 7541).
import type { Duplex } from 'node:stream'
import { retryUntil } from '../wait.ts'
import { connectTls } from './raw-http.ts'

export interface Frame {
  readonly type: number
  readonly flags: number
  readonly stream: number
  readonly payload: Buffer
}

export const types = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const
export const endStream = 1
export const endHeaders = 4

export function frame(type: keyof typeof types, flags: number, stream: number, payload: Uint8Array = none) {
  const head = Buffer.alloc(9)
  head.writeUIntBE(payload.length, 0, 3)
  head[3] = types[type]
  head[4] = flags
  head.writeUInt32BE(stream, 5)
  return Buffer.concat([head, payload])
}

/** @param raw  alternating names and values */
export function fields(raw: readonly string[]): Buffer {
  const parts: Buffer[] = []
  for (let i = 0; i < raw.length; i += 2) {
    // A literal without indexing and with a new name (RFC 7541, 6.2.2).
    parts.push(Buffer.of(0), text(raw[i] as string), text(raw[i + 1] as string))
  }
  return Buffer.concat(parts)
}

/** @param more  alternating names and values */
export function request(stream: number, more: readonly string[] = [], flags = endStream | endHeaders) {
  return frame('headers', flags, stream, fields([...plain, ...more]))
}

export const plain = [':method', 'GET', ':scheme', 'https', ':path', '/', ':authority', 'test']

export function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

const none = new Uint8Array()
export const preface = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  Buffer.from('000000040000000000', 'hex'),
])

/** Encodes a string of HPACK, without Huffman's code. */
export function text(value: string): Buffer {
  const bytes = Buffer.from(value, 'latin1')
  // Lengths from 127 on are continued in groups of seven bits (RFC 7541, 5.1).
  if (bytes.length < 127) return Buffer.concat([Buffer.of(bytes.length), bytes])
  const length = [127]
  let rest = bytes.length - 127
  for (; rest >= 128; rest = Math.floor(rest / 128)) length.push((rest % 128) + 128)
  return Buffer.concat([Buffer.from([...length, rest]), bytes])
}

/** Passes on the complete frames, and returns the bytes after them. */
export function readFrames(bytes: Buffer, onFrame: (frame: Frame) => void): Buffer {
  let start = 0
  while (bytes.length >= start + 9) {
    const end = start + 9 + bytes.readUIntBE(start, 3)
    if (bytes.length < end) break
    onFrame({
      type: bytes[start + 3] as number,
      flags: bytes[start + 4] as number,
      stream: bytes.readUInt32BE(start + 5) & 0x7fffffff,
      payload: bytes.subarray(start + 9, end),
    })
    start = end
  }
  return bytes.subarray(start)
}

/** A client that sends any frames. */
export class FrameClient {
  readonly frames: Frame[] = []
  readonly #socket: Duplex
  #rest: Buffer = Buffer.alloc(0)
  #isClosed = false
  #waiting: (() => void)[] = []

  private constructor(socket: Duplex) {
    this.#socket = socket
    socket.on('error', () => {})
    socket.on('data', (chunk) => this.#take(chunk))
    socket.on('close', () => {
      this.#isClosed = true
      this.#wake()
    })
  }

  /** Resolves after the preface and the settings of both sides. */
  static async connect(port: number): Promise<FrameClient> {
    return FrameClient.over(await connectTls(port, { ALPNProtocols: ['h2'] }))
  }

  /** Uses an open connection. */
  static async over(socket: Duplex): Promise<FrameClient> {
    const client = new FrameClient(socket)
    client.send(preface)
    await client.until(({ type }) => type === types.settings)
    client.send(frame('settings', 1, 0))
    return client
  }

  send(...frames: readonly Buffer[]): void {
    if (!this.#isClosed) this.#socket.write(Buffer.concat(frames))
  }

  /** Half-closes the connection. */
  end(): void {
    this.#socket.end()
  }

  close(): void {
    this.#socket.destroy()
  }

  /** Resolves with the first matching frame, or undefined if the connection closes first. */
  until(isIt: (frame: Frame) => boolean): Promise<Frame | undefined> {
    return retryUntil(
      () => this.frames.find(isIt),
      (found) => found !== undefined || this.#isClosed,
      {
        claim: String(isIt),
        pause: () => new Promise<void>((resolve) => this.#waiting.push(resolve)),
        seen: () => `frames of the types ${this.frames.slice(-20).map(({ type }) => type)}`,
      },
    )
  }

  /** Resolves with `answered`, or the error code of the stream's reset or of the connection's GOAWAY. */
  async fate(stream: number): Promise<string> {
    const end = await this.until(
      (frame) =>
        frame.type === types.goaway ||
        (frame.stream === stream && (frame.type === types.reset || (frame.flags & endStream) !== 0)),
    )
    if (!end) return 'closed'
    if (end.type === types.goaway) return `goaway ${end.payload.readUInt32BE(4)}`
    if (end.type === types.reset) return `reset ${end.payload.readUInt32BE(0)}`
    return 'answered'
  }

  #take(chunk: Buffer): void {
    this.#rest = readFrames(Buffer.concat([this.#rest, chunk]), (frame) => this.frames.push(frame))
    this.#wake()
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

export function settings(...values: readonly (readonly [id: number, value: number])[]): Buffer {
  const payload = values.flatMap(([id, value]) => [Buffer.of(id >> 8, id), int32(value)])
  return frame('settings', 0, 0, Buffer.concat(payload))
}

export function windowUpdate(stream: number, bytes: number): Buffer {
  return frame('windowUpdate', 0, stream, int32(bytes))
}

/** @param errorCode  default: CANCEL */
export function reset(stream: number, errorCode = 8): Buffer {
  return frame('reset', 0, stream, int32(errorCode))
}

/** Joins the frames that `make` returns for `count` stream ids of a client, from `first` on. */
export function forStreams(count: number, make: (stream: number) => Buffer | Buffer[], first = 1): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, i) => make(first + 2 * i)).flat())
}
