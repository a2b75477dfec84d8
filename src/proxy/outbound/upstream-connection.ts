// An HTTP/1.1 connection to an upstream, plain or TLS. It carries one exchange (a request and its response)
// at a time.

import assert from 'node:assert/strict'
import net, { type Socket } from 'node:net'
import { readAfterFailedWrite } from '../../base/node-internals/failed-writes.ts'
import { unsentBytes } from '../../base/node-internals/socket-buffers.ts'
import { freeAfterWrite } from '../../base/spare-bytes.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import type { LoginOwner } from './connection-login.ts'
import { connectTls, type Endpoint, tcpOptions, watchConnectAttempts } from './endpoint.ts'
import { MalformedResponse, type ParserCallbacks, ResponseParser } from './response-parser.ts'

/** The exchange that a connection carries. */
export interface ConnectionUser extends ParserCallbacks {
  /** The connection is open. */
  onConnect(): void
  /** The upstream can accept more data after `write` returned false. */
  onDrain(): void
  /** Nothing can be sent any more. The response may still arrive, else `onClose` follows. */
  onWriteError(): void
  /** The response is invalid, and the connection is closed. */
  onMalformed(error: MalformedResponse): void
  /** @param error  undefined if the upstream closed the connection normally */
  onClose(error: Error | undefined): void
  /** Called periodically, to check the timeouts. */
  checkTimeouts(now: number): void
}

/** The pool of the connection. */
export interface ConnectionOwner {
  onOpen(connection: UpstreamConnection): void
  /** The connection can carry another request. */
  onRelease(connection: UpstreamConnection): void
  /** No request may use the connection any more. Called once or more, at the latest before `onClose`. */
  onUnusable(connection: UpstreamConnection): void
  /** The upstream has closed the connection. Called before `onUnusable`. */
  onUpstreamClose(connection: UpstreamConnection): void
  onClose(connection: UpstreamConnection, wasOpen: boolean): void
  /** The last TLS session. Resumed by the next connection, it saves both sides a part of the handshake. */
  tlsSession: Buffer | undefined
}

/**
 * All plain connections and all tunnels of a thread read into this buffer, so data that is not kept takes no
 * memory. Each read is handled before the next.
 */
export const readBuffer = Buffer.allocUnsafeSlow(64 * 1024)

/** A smaller read uses too little memory to be worth checking the memory budget. */
const checkedBytesMin = 2048

function readBufferOf(bytes: number): Buffer {
  return bytes < readBuffer.length ? readBuffer.subarray(0, bytes) : readBuffer
}

export class UpstreamConnection {
  readonly #owner: ConnectionOwner
  readonly #socket: Socket
  readonly memory: Memory
  /** Describes the current response, or the last one. */
  readonly parser = new ResponseParser()
  /** True if received data must be copied to be kept. */
  readonly sharesBuffer: boolean
  #user: ConnectionUser | undefined
  #isOpen = false
  #isReused = false
  #isPaused = false
  #isDetached = false
  #readsAfterFailedWrite = false
  #error: Error | undefined
  /** True once a request has sent NTLM or Negotiate credentials, which authenticate the connection. */
  #isLoggedIn = false
  #loginOwner: LoginOwner | undefined
  /** When the last request ended. */
  idleSince = 0
  /** The upstream's IP address. Undefined until its name is resolved. */
  address: string | undefined
  /**
   * The address of the upstream's name that was tried last, in the resolver's format. Undefined if the
   * upstream has a fixed address.
   */
  dialled: string | undefined
  /** Requests so far, the current one included. */
  requestCount = 0
  /** True if the upstream's name no longer resolves to this connection's address. */
  hasStaleAddress = false
  /** When the pool's periodic sweep first saw the connection idle. */
  seenIdleAt: number | undefined

  /**
   * @param asStream  true if the connection may be piped to a client's; else it reads into `readBuffer`. TLS
   *   connections can always be piped.
   */
  constructor(owner: ConnectionOwner, endpoint: Endpoint, asStream: boolean) {
    const { encrypted } = endpoint.upstream
    const { memory } = endpoint
    const onread = { buffer: () => readBufferOf(memory.chunkBytes), callback: this.#onRead }
    this.memory = memory
    this.#owner = owner
    this.sharesBuffer = !encrypted && !asStream
    if (encrypted) this.#socket = this.#connectTls(endpoint)
    else this.#socket = net.connect({ ...tcpOptions(endpoint), ...(this.sharesBuffer && { onread }) })
    const socket = this.#socket
    memory.track(socket)
    if (!this.sharesBuffer) socket.on('data', this.#onData)
    socket.once('lookup', (_error, address) => {
      this.address = address
    })
    watchConnectAttempts(socket, endpoint, (address) => {
      this.dialled = address
    })
    socket.once(encrypted ? 'secureConnect' : 'connect', () => this.#onConnect())
    socket.on('drain', () => this.#onDrain())
    socket.on('end', () => this.#onEnd())
    socket.on('error', (error) => this.#onError(error))
    socket.once('close', () => this.#onClose())
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** True if the connection carried another request before the current one. */
  get isReused(): boolean {
    return this.#isReused
  }

  /** True if the connection may be logged in. */
  get hasLogin(): boolean {
    return this.#isLoggedIn || this.parser.hasLogin
  }

  /** The only client whose requests may use the connection; undefined for any. */
  get loginOwner(): LoginOwner | undefined {
    return this.#loginOwner
  }

  /** @param isLogin  true if the request authenticates the connection */
  begin(user: ConnectionUser, method: string, isLogin: boolean): void {
    assert(this.#user === undefined, 'a connection carries one request at a time')
    this.#isLoggedIn ||= isLogin
    this.#user = user
    this.requestCount++
    this.#isReused = this.#isOpen
    this.seenIdleAt = undefined
    this.parser.begin(method, user)
  }

  /** Gives the rest of the current response to another user. */
  handOver(user: ConnectionUser): void {
    this.#user = user
    this.parser.handOver(user)
    this.resume()
  }

  /** Returns false to wait for `onDrain`. */
  write(text: string): boolean {
    return this.#socket.write(text, 'latin1')
  }

  /**
   * @param bytes    part of a body; a string is latin1, with one character per byte
   * @param isOwned  true if the memory may be freed after the write; see base/spare-bytes.ts
   */
  writeBytes(bytes: Uint8Array | string, isOwned: boolean): boolean {
    if (!this.#readsAfterFailedWrite) readAfterFailedWrite(this.#socket, this.#onWriteError)
    this.#readsAfterFailedWrite = true
    const onWritten = isOwned && typeof bytes !== 'string' ? freeAfterWrite(bytes) : undefined
    return this.#socket.write(bytes, 'latin1', onWritten)
  }

  /** Buffers all writes until `uncork`. */
  cork(): void {
    this.#socket.cork()
  }

  uncork(): void {
    this.#socket.uncork()
  }

  /**
   * False as soon as the operating system has accepted enough data, which the socket reports only a tick
   * later.
   */
  get needsDrain(): boolean {
    const socket = this.#socket
    return socket.writableNeedDrain && socket.writableLength >= socket.writableHighWaterMark
  }

  /** True while the upstream has not taken everything that was sent. This may cost a system call. */
  get isBlocked(): boolean {
    return !this.isOpen || this.needsDrain || unsentBytes(this.#socket) > 0
  }

  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#socket.resume()
  }

  /**
   * Ends the current exchange.
   * @param isReusable  false if the connection can't carry another request
   * @param loginOwner  the only client that may use a connection with a login from now on
   */
  release(isReusable: boolean, loginOwner: LoginOwner | undefined): void {
    this.#user = undefined
    this.#loginOwner = loginOwner
    if (!isReusable || !this.#socket.writable || this.#error || (this.hasLogin && !loginOwner)) {
      this.destroy()
      return
    }
    if (this.#isPaused) this.resume()
    this.#owner.onRelease(this)
  }

  /** The user gets `onClose` once the operating system has accepted all that was written. */
  closeAfterWrites(): void {
    this.#socket.destroySoon()
  }

  destroy(): void {
    this.#user = undefined
    this.parser.detach()
    this.#owner.onUnusable(this)
    this.#socket.destroy()
  }

  /**
   * Returns the socket for a tunnel. The connection must use TLS or have been opened with `asStream`. Its
   * user still gets `onClose` and `checkTimeouts`.
   */
  detach(): Socket {
    this.#isDetached = true
    this.#socket.off('data', this.#onData)
    this.#socket.pause()
    return this.#socket
  }

  checkTimeouts(now: number): void {
    this.#user?.checkTimeouts(now)
  }

  #connectTls(endpoint: Endpoint): Socket {
    const { tlsSession } = this.#owner
    const socket = connectTls(endpoint, tlsSession && { session: tlsSession })
    socket.on('session', (session) => {
      this.#owner.tlsSession = session
    })
    return socket
  }

  #onConnect(): void {
    this.#isOpen = true
    // Node may have tried several addresses.
    this.address = this.#socket.remoteAddress
    this.#owner.onOpen(this)
    this.#user?.onConnect()
  }

  readonly #onData = (chunk: Buffer): void => void this.#onRead(chunk.length, chunk)

  readonly #onRead = (length: number, bytes: Uint8Array): boolean => {
    if (length >= checkedBytesMin) this.memory.check()
    try {
      this.parser.read(bytes as Buffer, length)
    } catch (error) {
      if (!(error instanceof MalformedResponse)) throw error
      const user = this.#user
      this.destroy()
      user?.onMalformed(error)
    }
    return true
  }

  #onDrain(): void {
    if (!this.#isDetached) this.#user?.onDrain()
  }

  #onEnd(): void {
    if (this.#isDetached) return
    this.#owner.onUpstreamClose(this)
    // The end of the connection can also end a response. Its exchange has released the connection then.
    if (!this.parser.finish()) this.#endExchange(this.#error)
    this.destroy()
  }

  readonly #onWriteError = (error: Error): void => {
    this.#error = error
    if (this.#isDetached) this.#socket.destroy(error)
    else this.#user?.onWriteError()
  }

  #onError(error: Error): void {
    this.#error ??= error
    // An error is followed by `close`.
    if (this.#isDetached) return
    if (!this.#isOpen) this.#owner.tlsSession = undefined
    this.#owner.onUpstreamClose(this)
    this.#endExchange(error)
    this.#owner.onUnusable(this)
  }

  #onClose(): void {
    this.#endExchange(this.#error)
    this.#owner.onUnusable(this)
    this.#owner.onClose(this, this.#isOpen)
  }

  #endExchange(error: Error | undefined): void {
    const user = this.#user
    this.#user = undefined
    user?.onClose(error)
  }
}
