// Creates the server of a TLS listener: versions, certificate, handshake timeout and HTTP/2.
import { constants, type KeyObject, X509Certificate } from 'node:crypto'
import https from 'node:https'
import type { Socket } from 'node:net'
import {
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  Server,
  type TlsOptions as ServerOptions,
  type TLSSocket,
} from 'node:tls'
import QuickLRU from 'quick-lru'
import type { Clock } from '../../base/clock.ts'
import { memoize } from '../../base/memoize.ts'
import { withoutIssuerCycles } from '../../base/net/authorities.ts'
import { element, oid, sequence } from '../../base/net/der.ts'
import { removeHandshakeErrorListener } from '../../base/node-internals/server-listeners.ts'
import { andThen, type KeyPair } from '../../plugins/api/plugin.ts'
import { canUseKey, offerOf, peekAtHellos } from './client-hello.ts'

/** A key pair in the form that handshakes need. */
export interface ServerContext {
  readonly pair: KeyPair
  readonly primary: SecureContext
  /** A second certificate with a different key type. It is preferred if the client supports its key. */
  readonly alternative?: { readonly context: SecureContext; readonly key: KeyObject }
}

/**
 * Returns the context for a server name, or undefined for the listener's own certificate. An error aborts the
 * handshake.
 */
export type ContextFor = (
  serverName: string,
) => ServerContext | undefined | Promise<ServerContext | undefined>

/**
 * Returns the CA certificates (PEM) to list in the request for a client certificate, or undefined if no
 * client certificate is requested.
 * @param serverName  empty if the client sent no server name
 */
export type ClientAuthoritiesFor = (serverName: string) => readonly string[] | undefined

/** A listener's TLS version and cipher restrictions. They apply to every server name. */
export type TlsPolicy = Pick<SecureContextOptions, 'minVersion' | 'ciphers'>

export interface TlsOptions {
  readonly pair: KeyPair
  /** Undefined: TLS 1.2 and 1.3, with Node's ciphers. */
  readonly policy: TlsPolicy | undefined
  /** Default: `pair` for all names. Not called for clients without a server name. */
  readonly contextFor?: ContextFor
  /** Called only while `needsHellos` returns true. Default: no client certificate is requested. */
  readonly clientAuthoritiesFor?: ClientAuthoritiesFor
  /** True while each ClientHello has to be parsed before the handshake (client-hello.ts). Default: never. */
  readonly needsHellos?: () => boolean
  /**
   * 48 random bytes. Threads that share them resume each other's sessions. Default: separate keys for each
   * thread.
   */
  readonly ticketKeys?: Buffer
  /**
   * The timeout for the handshake. Reading the ClientHello beforehand, if needed, has a separate timeout of
   * the same length. Default 60,000.
   */
  readonly handshakeTimeoutMs?: number
  /** Offers HTTP/2 to clients. Default true. */
  readonly http2?: boolean
}

export const defaultHandshakeTimeoutMs = 60_000

/** The returned server is not listening yet. */
export function createTlsServer(http: https.ServerOptions, options: TlsOptions, clock: Clock): https.Server {
  const { needsHellos, handshakeTimeoutMs = defaultHandshakeTimeoutMs } = options
  const server = https.createServer({
    ...http,
    ...serverOptions(options),
    ALPNProtocols: protocolsOf(options),
  })
  removeHandshakeErrorListener(server)
  const delegates = new Delegates(server, options, protocolsOf(options))
  delegatesOf.set(server, delegates)
  const isNeeded = mixesCertificates && options.contextFor ? () => true : needsHellos
  if (isNeeded) peekAtHellos(server, isNeeded, (name) => delegates.serverFor(name), clock, handshakeTimeoutMs)
  return server
}

/** A client that offers only other protocols is rejected. Node's own list lacks HTTP/1.0. */
function protocolsOf({ http2 = true }: TlsOptions): string[] {
  return [...(http2 ? ['h2'] : []), 'http/1.1', 'http/1.0']
}

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
/**
 * Before Node 24.20 and 26.7, the certificate for a server name is added to the listener's own. If their keys
 * are of different types, clients can get the wrong one (nodejs/node#54235).
 */
export const mixesCertificates = major === 25 || (major === 24 && minor < 20) || (major === 26 && minor < 7)

const delegatesOf = new WeakMap<Server, Delegates>()

/** Each distinct list of client CAs needs its own delegate server, which uses some tens of kB. */
const delegatesMax = 100

/**
 * TLS servers without a port, which perform some of a listener's handshakes and hand the connections back.
 * Mutual TLS needs a delegate, since `requestCert` applies to all clients of a server. `mixesCertificates`
 * needs a delegate without a default certificate.
 */
class Delegates {
  readonly #listener: Server
  readonly #protocols: string[] | undefined
  readonly #servers = new QuickLRU<string, Server>({ maxSize: delegatesMax })
  #options: TlsOptions

  constructor(listener: Server, options: TlsOptions, protocols?: string[]) {
    this.#listener = listener
    this.#protocols = protocols
    this.#options = options
  }

  serverFor(serverName: string): Server | undefined {
    const authorities = this.#options.clientAuthoritiesFor?.(serverName)
    const omitsDefaultCertificate = mixesCertificates && serverName !== ''
    if (!authorities && !omitsDefaultCertificate) return undefined
    const key = `${omitsDefaultCertificate} ${authorities?.join()}`
    const server = this.#servers.get(key) ?? this.#create(authorities, omitsDefaultCertificate)
    this.#servers.set(key, server)
    return server
  }

  present(pair: KeyPair): void {
    this.#options = { ...this.#options, pair }
    this.#servers.clear()
  }

  #create(authorities: readonly string[] | undefined, omitsDefaultCertificate: boolean): Server {
    const ca = authorities && withoutIssuerCycles(authorities).map(distrusted)
    const options = omitsDefaultCertificate ? withDefaultCertificateBySni(this.#options) : this.#options
    return new Server({
      ...serverOptions(ca?.length ? withClientAuthorities(options, ca) : options),
      ALPNProtocols: this.#protocols,
      ...(ca && clientCertificateOptions(ca)),
      ...(omitsDefaultCertificate && { cert: undefined, key: undefined }),
    })
      .on('secureConnection', (socket) => this.#listener.emit('secureConnection', socket))
      .on('tlsClientError', (error, socket) => this.#listener.emit('tlsClientError', error, socket))
  }
}

function clientCertificateOptions(ca: string[]): ServerOptions {
  return {
    ca,
    requestCert: true,
    // The certificate is verified for requests, since the authorities can depend on the route.
    rejectUnauthorized: false,
    // Sessions are not resumed: a session for another server name has no client certificate, and tickets lack
    // the intermediate certificates.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET,
  }
}

/**
 * Makes `contextFor` return the listener's own certificate for names that have no certificate of their own.
 */
function withDefaultCertificateBySni(options: TlsOptions): TlsOptions {
  const defaultContext = contextOf(options.pair)
  const contextFor: ContextFor = (name) =>
    andThen(options.contextFor?.(name), (context) => context ?? defaultContext)
  return { ...options, contextFor }
}

/**
 * Returns the CA certificate in OpenSSL's TRUSTED CERTIFICATE format, marked as rejected for any purpose. Its
 * name is still sent to clients. This keeps Node from verifying the client certificate itself, after which
 * Node 24 would drop the client's intermediate certificates.
 */
function distrusted(authority: string): string {
  const rejection = sequence(element(0xa0, oid('2.5.29.37.0')))
  const body = Buffer.concat([new X509Certificate(authority).raw, rejection]).toString('base64')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${body}\n-----END TRUSTED CERTIFICATE-----\n`
}

/** The context of a server name replaces the server's list of authorities, so it needs them too. */
function withClientAuthorities(options: TlsOptions, ca: string[]): TlsOptions {
  const withAuthorities = memoize(({ pair }: ServerContext) => contextOf(pair, ca))
  const contextFor: ContextFor = (serverName) =>
    andThen(options.contextFor?.(serverName), (context) => context && withAuthorities(context))
  return { ...options, contextFor }
}

/** The server does not negotiate ALPN, since only the upstream knows which application protocol it speaks. */
export function createStreamTlsServer(options: TlsOptions): Server {
  const server = new Server(serverOptions(options))
  delegatesOf.set(server, new Delegates(server, { ...options, clientAuthoritiesFor: () => undefined }))
  return server
}

/** @param server  from `createStreamTlsServer` */
export function startStreamHandshake(server: Server, socket: Socket, serverName: string): void {
  const delegate = delegatesOf.get(server)?.serverFor(serverName) ?? server
  delegate.emit('connection', socket)
}

function serverOptions(options: TlsOptions): ServerOptions {
  const { pair, policy, contextFor, ticketKeys, handshakeTimeoutMs = defaultHandshakeTimeoutMs } = options
  return {
    ...contextOptions(pair),
    ...policy,
    ...(ticketKeys && { ticketKeys }),
    ...(contextFor && { SNICallback: sniCallback(contextFor) }),
    handshakeTimeout: handshakeTimeoutMs,
  }
}

/** Applies from the next handshake on; sessions and connections continue. */
export function setCertificate(server: Server, pair: KeyPair, policy: TlsPolicy | undefined): void {
  server.setSecureContext({ ...contextOptions(pair), ...policy })
  delegatesOf.get(server)?.present(pair)
}

/**
 * @param ca  the CA certificates to list when a client certificate is requested
 * @throws {Error} if key and certificate don't match, or OpenSSL rejects them
 */
export function contextOf(pair: KeyPair, ca?: string[]): ServerContext {
  const { alternative, ...first } = pair
  const primary = createSecureContext({ ...contextOptions(first), ca })
  if (!alternative) return { pair, primary }
  const context = createSecureContext({ ...contextOptions(alternative), ca })
  return {
    pair,
    primary,
    alternative: { context, key: new X509Certificate(alternative.certificate).publicKey },
  }
}

function contextOptions({ certificate, key, alternative }: KeyPair): SecureContextOptions {
  return {
    cert: alternative ? [certificate, alternative.certificate] : certificate,
    key: alternative ? [key, alternative.key] : key,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    // Otherwise a client could request unlimited renegotiations on one connection.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  }
}

function sniCallback(contextFor: ContextFor): https.ServerOptions['SNICallback'] {
  return function (this: TLSSocket, serverName, done) {
    const serve = (context: ServerContext | undefined) => done(null, context && chooseContext(this, context))
    try {
      const found = contextFor(serverName)
      if (found instanceof Promise) found.then(serve).catch(done)
      else serve(found)
    } catch (error) {
      // In early releases of Node 24, an exception from this callback ends the worker.
      done(error as Error)
    }
  }
}

function chooseContext(socket: TLSSocket, { primary, alternative }: ServerContext): SecureContext {
  // The client can disconnect while the context is looked up.
  if (!alternative || socket.destroyed) return primary
  return canUseKey(offerOf(socket), alternative.key) ? alternative.context : primary
}
