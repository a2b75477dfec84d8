// A connection to an LDAP server. It carries one request at a time.
import { once } from 'node:events'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { connect as connectTls, type SecureContext } from 'node:tls'
import { type Clock, withTimeout } from '../../../base/clock.ts'
import { extentOf } from '../../../base/net/der.ts'
import { watchCertificate } from '../../../base/net/rejected-certificates.ts'
import type { Dial } from '../../../base/net/unresponsive-addresses.ts'
import { bindRequest, type LdapResponse, parseResponse, startTlsRequest, unbindRequest } from './message.ts'

/** Address and encryption of an LDAP server. */
export interface LdapEndpoint {
  readonly host: string
  readonly port: number
  /**
   * `tls`: from the first byte. `starttls`: after a plain handshake, before credentials are sent. `none`:
   * credentials are sent in the clear.
   */
  readonly encryption: 'tls' | 'starttls' | 'none'
  /** Verifies the certificate and its host name. */
  readonly verify: boolean
  /** Time limit for opening the connection, and for each response. */
  readonly timeoutMs: number
}

export interface ConnectionOptions extends LdapEndpoint {
  readonly clock: Clock
  /** Provides the trusted authorities. */
  readonly context: () => SecureContext
}

/** Bind responses are short; a longer message is an error. */
const replyBytesMax = 64 * 1024

export class DirectoryConnection {
  readonly #options: ConnectionOptions
  readonly #dial: Dial
  #socket: Socket
  #received: Buffer = Buffer.alloc(0)
  #lastId = 0
  #pending: PromiseWithResolvers<LdapResponse> | undefined
  /** Set once the connection is unusable. */
  #closeError: Error | undefined
  #wasClosedByPeer = false

  constructor(options: ConnectionOptions, dial: Dial) {
    const { host, port } = options
    this.#options = options
    this.#dial = dial
    this.#socket = connectTcp({ host, port, lookup: dial.lookup, noDelay: true })
    this.#listen(this.#socket)
  }

  /** Connects and encrypts. Rejects on failure and after `timeoutMs`. */
  async open(): Promise<void> {
    await this.#withinTimeout('connection', this.#open(this.#options.encryption))
  }

  get isOpen(): boolean {
    return this.#closeError === undefined
  }

  /**
   * True if the server or the network closed the connection. False if this client closed it after an invalid
   * or late response.
   */
  get wasClosedByPeer(): boolean {
    return this.#wasClosedByPeer
  }

  /**
   * Sends a simple bind, which replaces the previous identity of the connection. Returns the response with
   * any result code. Rejects without a response in time, and closes the connection.
   */
  async bind(dn: string, password: string): Promise<LdapResponse> {
    return this.#withinTimeout(
      'answer',
      this.#request('bind', (id) => bindRequest(id, dn, password)),
    )
  }

  /** Sends an unbind if no request is pending. */
  close(): void {
    if (this.#closeError) return
    if (!this.#pending) this.#socket.write(unbindRequest(++this.#lastId))
    this.#destroy(new Error('the connection was closed'))
  }

  /** Closes the connection if the step fails or takes too long. */
  async #withinTimeout<T>(result: string, step: Promise<T>): Promise<T> {
    const { clock, timeoutMs } = this.#options
    const timeoutError = () => {
      this.#dial.onSilent()
      return new Error(`no ${result} within ${timeoutMs} ms`)
    }
    try {
      return await withTimeout(clock, timeoutMs, step, timeoutError)
    } catch (error) {
      this.#destroy(error as Error)
      throw error
    }
  }

  async #open(encryption: LdapEndpoint['encryption']): Promise<void> {
    await once(this.#socket, 'connect')
    if (encryption === 'none') return
    if (encryption === 'starttls') {
      const { code, diagnostic } = await this.#request('extended', startTlsRequest)
      if (code !== 0) throw new Error(`StartTLS was refused with code ${code}: ${diagnostic}`)
    }
    await this.#encrypt()
  }

  /**
   * Rejects plain data received before the TLS handshake: an attacker could have injected it as the response
   * to the bind.
   */
  async #encrypt(): Promise<void> {
    if (this.#closeError) throw this.#closeError
    if (this.#received.length > 0) throw new Error('the directory sent unexpected data before TLS')
    const { host, port, verify, context } = this.#options
    const plain = this.#socket
    plain.removeAllListeners('data')
    const socket = connectTls({
      socket: plain,
      host,
      servername: isIP(host) === 0 ? host : '',
      rejectUnauthorized: verify,
      secureContext: context(),
    })
    this.#socket = watchCertificate(socket, { host, port }, { serverName: 'config.ldap_host' })
    this.#listen(socket)
    await once(socket, 'secureConnect')
  }

  #listen(socket: Socket): void {
    socket.on('data', (bytes) => this.#receive(bytes))
    socket.on('error', (error) => this.#onPeerClose(error))
    for (const event of ['end', 'close']) {
      socket.on(event, () => this.#onPeerClose(new Error('the directory closed the connection')))
    }
  }

  #request(kind: LdapResponse['kind'], request: (id: number) => Buffer): Promise<LdapResponse> {
    if (this.#closeError) return Promise.reject(this.#closeError)
    const id = ++this.#lastId
    const pending = Promise.withResolvers<LdapResponse>()
    this.#pending = pending
    this.#socket.write(request(id))
    return pending.promise.then((response) => {
      if (response.messageId === id && response.kind === kind) return response
      throw new Error("the directory's response does not match the request")
    })
  }

  #receive(bytes: Buffer): void {
    this.#received = Buffer.concat([this.#received, bytes])
    try {
      for (let message = this.#takeMessage(); message; message = this.#takeMessage()) {
        this.#handleResponse(parseResponse(message))
      }
    } catch (cause) {
      this.#destroy(new Error('the directory sent an invalid LDAP message', { cause }))
    }
  }

  #takeMessage(): Buffer | undefined {
    const extent = extentOf(this.#received)
    if (extent === undefined) return undefined
    if (extent > replyBytesMax) throw new RangeError(`LDAP message of ${extent} bytes`)
    if (extent > this.#received.length) return undefined
    const message = this.#received.subarray(0, extent)
    this.#received = this.#received.subarray(extent)
    return message
  }

  /** The only unsolicited message is the notice of disconnection (RFC 4511, 4.4.1). */
  #handleResponse(response: LdapResponse): void {
    const pending = this.#pending
    this.#pending = undefined
    if (pending) pending.resolve(response)
    else this.#destroy(new Error(`unsolicited message from the directory: ${response.diagnostic}`))
  }

  #onPeerClose(error: Error): void {
    if (!this.#closeError) this.#wasClosedByPeer = true
    this.#destroy(error)
  }

  #destroy(error: Error): void {
    if (this.#closeError) return
    this.#closeError = error
    this.#socket.destroy()
    this.#pending?.reject(error)
    this.#pending = undefined
  }
}
