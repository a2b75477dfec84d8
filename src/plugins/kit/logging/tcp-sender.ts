// Sends records over one TCP connection, one per line, and reconnects after a failure.
import { once } from 'node:events'
import { connect, isIP, type LookupFunction, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { type Timer, withTimeout } from '../../../base/clock.ts'
import { type Address, formatAddress } from '../../../base/net/address.ts'
import { watchCertificate } from '../../../base/net/rejected-certificates.ts'
import { type Dial, UnresponsiveAddresses } from '../../../base/net/unresponsive-addresses.ts'
import type { QueueOptions } from './queue-fields.ts'
import { NotSent, type RecordSender } from './record-queue.ts'
import type { ConnectionTimes, SenderHost } from './record-queues.ts'

export interface TcpSenderOptions extends ConnectionTimes, SenderHost {
  readonly host: string
  readonly port: number
  readonly lineEnd: '\n' | '\r\n'
  /** Encrypts the connection. Default of `servername`: the host. */
  readonly tls?: ConnectionOptions | undefined
  readonly queue?: QueueOptions
}

export class TcpSender implements RecordSender {
  readonly receiver: { readonly receiver: string }
  readonly concurrency = 1
  readonly recordsPerSend = 1000
  /** Bounds the text of one send, which is lost if the connection breaks. */
  readonly charsAtOnce = 64 * 1024
  readonly charsKept: number | undefined
  readonly policy: QueueOptions | undefined
  readonly #options: TcpSenderOptions
  readonly #unresponsive: UnresponsiveAddresses
  /** The address lookup of the last connection attempt. */
  #dial: Dial | undefined
  /** Undefined without a usable connection. */
  #socket: Socket | undefined
  #idle: Timer | undefined
  #closed = false

  constructor(options: TcpSenderOptions) {
    this.receiver = { receiver: formatAddress(options) }
    this.charsKept = options.queue?.bytesMax
    this.policy = options.queue
    this.#options = options
    this.#unresponsive = new UnresponsiveAddresses(options.clock, options.lookup)
  }

  async send(records: readonly string[]): Promise<void> {
    this.#idle?.cancel()
    const { lineEnd } = this.#options
    const socket = this.#socket ?? (await this.#open())
    await this.#withStepTimeout(socket, write(socket, records.map((record) => record + lineEnd).join('')))
    this.#idle = this.#options.clock.after(this.#options.keepaliveMs, () => {
      this.#dropSocket(socket)
      socket.destroySoon()
    })
  }

  close(): void {
    this.#closed = true
    this.#idle?.cancel()
    this.#socket?.destroy(new Error('the send was cancelled'))
  }

  async #open(): Promise<Socket> {
    if (this.#closed) throw new NotSent(new Error('the log sender is closed'))
    const { tls } = this.#options
    this.#dial = this.#unresponsive.dial()
    const { lookup } = this.#dial
    const socket = tls ? this.#connectTls(tls, lookup) : connect({ ...this.#address, lookup })
    this.#socket = socket
    for (const event of ['end', 'error', 'close']) socket.on(event, () => this.#dropSocket(socket))
    // Incoming data must be consumed to notice that the receiver closes.
    socket.resume()
    try {
      await this.#withStepTimeout(socket, once(socket, tls ? 'secureConnect' : 'connect'))
    } catch (error) {
      throw new NotSent(error)
    }
    return socket
  }

  #connectTls(tls: ConnectionOptions, lookup: LookupFunction): Socket {
    const { host } = this.#options
    const servername = tls.servername ?? (isIP(host) === 0 ? host : '')
    const socket = connectTls({ ...this.#address, ...tls, servername, lookup })
    return watchCertificate(socket, this.#address, { serverName: 'config.tls_sni' })
  }

  get #address(): Address {
    const { host, port } = this.#options
    return { host, port }
  }

  /** Closes the connection if the step fails or times out. */
  async #withStepTimeout(socket: Socket, step: Promise<unknown>): Promise<void> {
    const { clock, timeoutMs } = this.#options
    const late = () => new Error(`no progress within ${timeoutMs} ms`)
    try {
      await withTimeout(clock, timeoutMs, step, late)
    } catch (error) {
      this.#dial?.onSilent()
      this.#dropSocket(socket)
      socket.destroy()
      throw error
    }
  }

  #dropSocket(socket: Socket): void {
    if (this.#socket === socket) this.#socket = undefined
  }
}

/** Resolves once the system has accepted the text; TCP does not report whether the receiver has read it. */
function write(socket: Socket, text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.write(text, (error) => (error ? reject(error) : resolve()))
  })
}
