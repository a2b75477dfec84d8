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
  readonly usual: SecureContext
  readonly alternative?: { readonly context: SecureContext; readonly key: KeyObject }
}

/**
 * Returns the context for a server name, or undefined for the listener's own certificate. An error ends the
 * handshake.
 */
export type ContextFor = (
  serverName: string,
) => ServerContext | undefined | Promise<ServerContext | undefined>

/**
 * Returns the authorities that the request for a client's certificate names, in PEM, or undefined if the
 * client is not asked.
 * @param serverName  empty if the client has named no server
 */
export type ClientAuthoritiesFor = (serverName: string) => readonly string[] | undefined

/** The limits of a listener. They hold for every server name. */
export type TlsPolicy = Pick<SecureContextOptions, 'minVersion' | 'ciphers'>

export interface TlsOptions {
  readonly pair: KeyPair
  /** Undefined: TLS 1.2 and 1.3, with Node's ciphers. */
  readonly policy: TlsPolicy | undefined
  /** Default: `pair` for all names. Not called for clients without a server name. */
  readonly contextFor?: ContextFor
  /** Called only while `needsHellos` returns true. Default: no client is asked for a certificate. */
  readonly clientAuthoritiesFor?: ClientAuthoritiesFor
  /** True while the first bytes of clients have to be read (client-hello.ts). Default: never. */
  readonly needsHellos?: () => boolean
  /** 48 random bytes. Threads that share them resume each other's sessions. Default: the thread's own. */
  readonly ticketKeys?: Buffer
  /** For the handshake. If the first bytes are read, they get as much time again. Default 60,000. */
  readonly handshakeTimeoutMs?: number
  /** Offers HTTP/2 to clients. Default true. */
  readonly http2?: boolean
}

export const defaultHandshakeTimeoutMs = 60_000

/** The port is not open yet. */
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

/** A client that offers only other protocols is refused. Node's own list lacks HTTP/1.0. */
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

/** Each list of announced authorities needs a server, which takes some tens of kB. */
const delegatesMax = 100

/**
 * TLS servers without a port, which perform some of a listener's handshakes and hand the connections back.
 * Mutual TLS needs one, since `requestCert` applies to all clients of a server. `mixesCertificates` needs one
 * without a default certificate.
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
    const isBare = mixesCertificates && serverName !== ''
    if (!authorities && !isBare) return undefined
    const key = `${isBare} ${authorities?.join()}`
    const server = this.#servers.get(key) ?? this.#create(authorities, isBare)
    this.#servers.set(key, server)
    return server
  }

  present(pair: KeyPair): void {
    this.#options = { ...this.#options, pair }
    this.#servers.clear()
  }

  #create(authorities: readonly string[] | undefined, isBare: boolean): Server {
    const ca = authorities && withoutIssuerCycles(authorities).map(distrusted)
    const options = isBare ? withOwnPairBySni(this.#options) : this.#options
    return new Server({
      ...serverOptions(ca?.length ? announcing(options, ca) : options),
      ALPNProtocols: this.#protocols,
      ...(ca && askingOptions(ca)),
      ...(isBare && { cert: undefined, key: undefined }),
    })
      .on('secureConnection', (socket) => this.#listener.emit('secureConnection', socket))
      .on('tlsClientError', (error, socket) => this.#listener.emit('tlsClientError', error, socket))
  }
}

function askingOptions(ca: string[]): ServerOptions {
  return {
    ca,
    requestCert: true,
    // Plugins verify the certificate, since the authorities depend on the route.
    rejectUnauthorized: false,
    // No session is resumed: one of another name has no certificate, and tickets lack the intermediate ones.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET,
  }
}

/** Makes `contextFor` return the listener's own certificate for names that have no other. */
function withOwnPairBySni(options: TlsOptions): TlsOptions {
  const own = contextOf(options.pair)
  const contextFor: ContextFor = (name) => andThen(options.contextFor?.(name), (context) => context ?? own)
  return { ...options, contextFor }
}

/**
 * Returns the authority in OpenSSL's form with trust settings, rejected for any purpose. Its name is still
 * announced. Node 24 drops the intermediate certificates of a client that it has verified itself.
 */
function distrusted(authority: string): string {
  const rejection = sequence(element(0xa0, oid('2.5.29.37.0')))
  const body = Buffer.concat([new X509Certificate(authority).raw, rejection]).toString('base64')
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${body}\n-----END TRUSTED CERTIFICATE-----\n`
}

/** The context of a server name replaces the server's list of authorities, so it needs them too. */
function announcing(options: TlsOptions, ca: string[]): TlsOptions {
  const withAuthorities = memoize(({ pair }: ServerContext) => contextOf(pair, ca))
  const contextFor: ContextFor = (serverName) =>
    andThen(options.contextFor?.(serverName), (context) => context && withAuthorities(context))
  return { ...options, contextFor }
}

/** It agrees on no application protocol with clients, since only the service knows its own. */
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
 * @param ca  the authorities to name to a client that is asked for its certificate
 * @throws {Error} if key and certificate don't match, or TLS refuses them
 */
export function contextOf(pair: KeyPair, ca?: string[]): ServerContext {
  const { alternative, ...first } = pair
  const usual = createSecureContext({ ...contextOptions(first), ca })
  if (!alternative) return { pair, usual }
  const context = createSecureContext({ ...contextOptions(alternative), ca })
  return {
    pair,
    usual,
    alternative: { context, key: new X509Certificate(alternative.certificate).publicKey },
  }
}

function contextOptions({ certificate, key, alternative }: KeyPair): SecureContextOptions {
  return {
    cert: alternative ? [certificate, alternative.certificate] : certificate,
    key: alternative ? [key, alternative.key] : key,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    // Otherwise a client could request handshakes without end on one connection.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  }
}

function sniCallback(contextFor: ContextFor): https.ServerOptions['SNICallback'] {
  return function (this: TLSSocket, serverName, done) {
    const serve = (context: ServerContext | undefined) => done(null, context && chooseFor(this, context))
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

function chooseFor(socket: TLSSocket, { usual, alternative }: ServerContext): SecureContext {
  // The client can disconnect while the context is looked up.
  if (!alternative || socket.destroyed) return usual
  return canUseKey(offerOf(socket), alternative.key) ? alternative.context : usual
}
