// The server behind gRPC calls, in a process of its own: `node grpc-upstream.ts <port>`. It gives every call
// the same response, and decodes no headers. A server on node:http2 costs twice as much as nginx, and could
// not keep it busy.
import { createServer, type Socket } from 'node:net'
import {
  endHeaders,
  endStream,
  type Frame,
  frame,
  int32,
  readFrames,
  text,
  types,
} from '../../support/proxy/http2-frames.ts'
import { ack, indexed, literalToIndex, newestIndex, status200, windowBytes } from './http2-numbers.ts'
import { calling } from './traffic.ts'

// These numbers are from RFC 9113: 3.4, 4.1, 6.5 and 6.9.2.
const prefaceBytes = 24
const streamIdAt = 5
const settingBytes = 6
const tableSizeSetting = 1
const initialWindowBytes = 65_535

const { responseBody } = calling
const literalResponse = responseOf(
  literalOf('content-type', 'application/grpc'),
  literalOf('grpc-status', '0'),
)
const indexedResponse = responseOf(Buffer.of(indexed | (newestIndex + 1)), Buffer.of(indexed | newestIndex))

class GrpcConnection {
  readonly #socket: Socket
  /** The streams of the calls that wait for their responses. */
  readonly #waiting: number[] = []
  readonly #unsent: Buffer[] = [frame('settings', 0, 0)]
  #prefaceLeft = prefaceBytes
  #rest: Buffer = Buffer.alloc(0)
  #response = literalResponse
  /** False if the proxy keeps no HPACK table, like nginx. */
  #hasTable = true
  /** A response always fits into the window of its stream, so only that of the connection counts. */
  #sendWindow = initialWindowBytes
  #receiveWindow = initialWindowBytes

  constructor(socket: Socket) {
    this.#socket = socket
    // A proxy that is stopped resets its connections.
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
  }

  #read(chunk: Buffer): void {
    const bytes =
      this.#rest.length === 0 ? chunk.subarray(this.#prefaceLeft) : Buffer.concat([this.#rest, chunk])
    this.#prefaceLeft = Math.max(0, this.#prefaceLeft - chunk.length)
    this.#rest = readFrames(bytes, (received) => this.#handle(received))
    for (const id of this.#waiting.splice(0, Math.floor(this.#sendWindow / responseBody.length)))
      this.#respond(id)
    if (this.#unsent.length > 0) this.#socket.write(Buffer.concat(this.#unsent.splice(0)))
  }

  #handle({ type, flags, stream, payload }: Frame): void {
    if (type === types.data) this.#useWindow(payload.length)
    if ((type === types.data || type === types.headers) && (flags & endStream) !== 0)
      this.#waiting.push(stream)
    else if (type === types.windowUpdate && stream === 0) this.#sendWindow += payload.readUInt32BE()
    else if (type === types.settings && flags !== ack) this.#applySettings(payload)
    else if (type === types.ping && flags !== ack) this.#unsent.push(frame('ping', ack, 0, payload))
  }

  #useWindow(bytes: number): void {
    this.#receiveWindow -= bytes
    if (this.#receiveWindow > windowBytes / 2) return
    this.#receiveWindow += windowBytes
    this.#unsent.push(frame('windowUpdate', 0, 0, int32(windowBytes)))
  }

  #applySettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += settingBytes)
      if (payload.readUInt16BE(at) === tableSizeSetting) this.#hasTable = payload.readUInt32BE(at + 2) > 0
    this.#unsent.push(frame('settings', ack, 0))
  }

  #respond(id: number): void {
    for (const pattern of this.#response) {
      const bytes = Buffer.from(pattern)
      bytes.writeUInt32BE(id, streamIdAt)
      this.#unsent.push(bytes)
    }
    this.#sendWindow -= responseBody.length
    if (this.#hasTable) this.#response = indexedResponse
  }
}

/** Returns frames that lack the id of their stream. */
function responseOf(contentType: Buffer, grpcStatus: Buffer): Buffer[] {
  return [
    frame('headers', endHeaders, 0, Buffer.concat([Buffer.of(status200), contentType])),
    frame('data', 0, 0, responseBody),
    frame('headers', endHeaders | endStream, 0, grpcStatus),
  ]
}

function literalOf(name: string, value: string): Buffer {
  return Buffer.concat([Buffer.of(literalToIndex), text(name), text(value)])
}

createServer({ noDelay: true }, (socket) => new GrpcConnection(socket)).listen(
  Number(process.argv[2]),
  '127.0.0.1',
)
