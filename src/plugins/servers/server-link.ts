// One connection to a plugin server.
import { once } from 'node:events'
import { statSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import type { PluginServer } from '../api/plugin-server.ts'
import { FrameReader } from './frame-reader.ts'
import { msgpackProtocol } from './msgpack-wire.ts'
import { protobufProtocol } from './protobuf-wire.ts'
import type { Wire } from './wire.ts'

/** The server has not replied within its timeout. */
export class ServerSilent extends Error {}

const protocols = { 'ProtoBuf:1': protobufProtocol, 'MsgPack:1': msgpackProtocol }
/**
 * All connections read into this buffer, which avoids an allocation of this size per chunk and the overhead
 * of a stream.
 */
const readBuffer = Buffer.alloc(64 * 1024)
/**
 * Created once: a Go server closes the connection after each rejected request, and a new stack trace would
 * cost more than the rejection.
 */
const connectionClosed = new Error('the server closed the connection')

/**
 * Identifies one run of a server, even if Troop does not manage its process: each start creates a new socket
 * file. Undefined if that file does not exist.
 */
export function socketFileId({ socket }: PluginServer): string | undefined {
  const file = statSync(socket, { throwIfNoEntry: false })
  return file && `${file.ino} ${file.ctimeMs}`
}

export class ServerLink {
  readonly wire: Wire
  readonly #socket: Socket
  readonly #frames: FrameReader
  readonly #timeoutMs: number
  readonly #clock: Clock
  #timer: Timer | undefined
  #isAbandoned = false

  static async open(server: PluginServer, clock: Clock): Promise<ServerLink> {
    const link = new ServerLink(server, clock)
    await once(link.#socket, 'connect')
    link.#socket.unref()
    return link
  }

  private constructor({ socket: path, protocol, timeoutMs }: PluginServer, clock: Clock) {
    const frames = new FrameReader(protocols[protocol].measure)
    const socket = connect({
      path,
      onread: { buffer: readBuffer, callback: (length) => this.#receive(length) },
    })
    socket.on('error', () => {}).on('close', () => frames.end(socket.errored ?? connectionClosed))
    this.wire = protocols[protocol].open({
      write: (bytes) => socket.write(bytes),
      read: () => frames.read(),
      close: () => this.close(),
    })
    this.#socket = socket
    this.#frames = frames
    this.#timeoutMs = timeoutMs
    this.#clock = clock
  }

  /** A call that a plugin has sent after the end of its phase must not be received by the next request. */
  get isReusable(): boolean {
    return !this.#isAbandoned && this.#socket.writable && this.#frames.isEmpty
  }

  /** Fails the conversation with `ServerSilent` after the server's timeout. */
  startTimer(): void {
    this.#timer = this.#clock.after(this.#timeoutMs, () =>
      this.#abandon(new ServerSilent(`it did not respond within ${this.#timeoutMs} ms`)),
    )
  }

  stopTimer(): void {
    this.#timer?.cancel()
  }

  async useOnce(use: (wire: Wire) => Promise<unknown>): Promise<void> {
    this.startTimer()
    await use(this.wire).finally(() => this.close())
  }

  close(): void {
    this.stopTimer()
    if (!this.#isAbandoned) this.#socket.destroy()
  }

  /**
   * Fails the conversation, and discards input until the server closes its side. The JavaScript server does
   * not handle socket errors, so it crashes if a connection is destroyed just before or after its reply.
   */
  #abandon(error: Error): void {
    this.#isAbandoned = true
    this.#frames.end(error)
    this.#socket.end()
    const limit = this.#clock.after(this.#timeoutMs, () => this.#socket.destroy())
    this.#socket.once('close', () => limit.cancel())
  }

  #receive(length: number): true {
    try {
      if (!this.#isAbandoned) this.#frames.receive(readBuffer.subarray(0, length))
    } catch (error) {
      this.#abandon(error as Error)
    }
    return true
  }
}
