// Reaches servers through the HTTP proxy of the setting `outgoing_proxy` (RFC 9110, 9.3.6; RFC 9112, 3.2.2).

import type { ClientRequest, RequestOptions } from 'node:http'
import https from 'node:https'
import type { LookupFunction } from 'node:net'
import { isIP } from 'node:net'
import { unescape as percentDecoded } from 'node:querystring'
import type { Duplex } from 'node:stream'
import { systemClock } from '../../../base/clock.ts'
import { describeError } from '../../../base/errors.ts'
import { http } from '../../../base/http/http.ts'
import { formatAddress, unbracketed } from '../../../base/net/address.ts'
import { AddressList, validateRange } from '../../../base/net/address-list.ts'
import { UnresponsiveAddresses } from '../../../base/net/unresponsive-addresses.ts'
import type { OutgoingProxyOptions } from '../../api/host.ts'

export class OutgoingProxy {
  readonly #url: URL
  readonly #login: Readonly<Record<string, string>>
  readonly #exceptAddresses: AddressList
  readonly #exceptDomains: readonly string[]
  readonly #unresponsive: UnresponsiveAddresses

  constructor({ url, exceptions }: OutgoingProxyOptions, lookup?: LookupFunction) {
    this.#unresponsive = new UnresponsiveAddresses(systemClock, lookup)
    const isRange = (text: string) => validateRange(text) === undefined
    this.#url = new URL(url)
    const { username, password } = this.#url
    const login = Buffer.from(percentDecoded(`${username}:${password}`)).toString('base64')
    this.#login = username || password ? { 'proxy-authorization': `Basic ${login}` } : {}
    this.#exceptAddresses = new AddressList(exceptions.filter(isRange))
    this.#exceptDomains = exceptions.filter((text) => !isRange(text))
  }

  /**
   * False if an exception covers the host. Names are not resolved, so a range covers only a URL with an
   * address.
   */
  serves(url: URL): boolean {
    const host = unbracketed(url.hostname).replace(/\.$/, '')
    if (isIP(host) !== 0) return !this.#exceptAddresses.has(host)
    return !this.#exceptDomains.some((domain) => `.${host}`.endsWith(`.${domain}`))
  }

  /** Returns the options that send a request for an `http:` URL to the proxy. */
  forwarding({ origin, host, pathname, search }: URL, headers: object | undefined): RequestOptions {
    return this.#requestFor(`${origin}${pathname}${search}`, { host, ...headers })
  }

  /**
   * Requests a CONNECT tunnel from the proxy. `done` gets either the reason of the failure, or the socket.
   */
  connect(authority: string, signal: AbortSignal, done: (result: Error | Duplex) => void): ClientRequest {
    const fail = (reason: string) => done(new Error(`the outgoing proxy at ${this.#url.host} ${reason}`))
    const options = this.#requestFor(authority, { host: authority, connection: 'keep-alive' })
    const { lookup, onSilent } = this.#unresponsive.dial()
    return http
      .request({ ...options, method: 'CONNECT', agent: false, lookup, signal })
      .on('error', (error) => {
        if (signal.aborted) onSilent()
        fail(`failed: ${describeError(error)}`)
      })
      .on('connect', ({ statusCode = 0 }, socket) => {
        if (statusCode >= 200 && statusCode < 300) return done(socket)
        socket.destroy()
        fail(`refused a connection to ${authority} with status ${statusCode}`)
      })
      .end()
  }

  #requestFor(path: string, headers: Record<string, string>): RequestOptions {
    const { hostname, port } = this.#url
    return {
      hostname: unbracketed(hostname),
      port: port || 80,
      path,
      headers: { ...headers, ...this.#login },
    }
  }
}

export interface TunnelledOptions extends https.RequestOptions {
  /**
   * Aborts the wait for a tunnel. A request's own `signal` takes effect only once the request has a socket.
   */
  readonly tunnelSignal: AbortSignal
}

/** Makes its TLS connections inside tunnels, so the proxy can neither read nor change them. */
export class TunnelAgent extends https.Agent {
  readonly #proxy: OutgoingProxy
  readonly #opening = new Set<ClientRequest>()

  constructor(proxy: OutgoingProxy, options: https.AgentOptions) {
    super(options)
    this.#proxy = proxy
  }

  override createConnection(
    options: TunnelledOptions,
    done: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const authority = formatAddress({ host: String(options.host), port: Number(options.port) })
    const request = this.#proxy.connect(authority, options.tunnelSignal, (result) => {
      this.#opening.delete(request)
      if (result instanceof Error) done(result, undefined as never)
      else done(null, super.createConnection({ ...options, socket: result } as TunnelledOptions) as Duplex)
    })
    this.#opening.add(request)
  }

  override destroy(): void {
    for (const request of this.#opening) request.destroy()
    super.destroy()
  }
}
