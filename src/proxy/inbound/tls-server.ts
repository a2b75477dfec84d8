// Creates the server of a TLS listener: versions, certificate, handshake timeout and HTTP/2.
import { constants, type KeyObject, X509Certificate } from 'node:crypto'
import https from 'node:https'
import {
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  Server,
  type TlsOptions as ServerOptions,
  type TLSSocket,
} from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import type { KeyPair } from '../../plugin-api/plugin.ts'
import { canUseKey, offerOf, peekAtHellos } from './client-hello.ts'

/** A key pair in the form that handshakes need. */
export interface ServerContext {
  readonly usual: SecureContext
  readonly alternative?: { readonly context: SecureContext; readonly key: KeyObject }
}

/**
 * Returns the context for a server name, or undefined for the listener's own certificate. An error ends the handshake.
 */
export type ContextFor = (
  serverName: string,
) => ServerContext | undefined | Promise<ServerContext | undefined>

/** The limits of a listener. They hold for every server name. */
export type TlsPolicy = Pick<SecureContextOptions, 'minVersion' | 'ciphers'>

export interface TlsOptions {
  readonly pair: KeyPair
  /** Default: TLS 1.2 and 1.3, with Node's ciphers. */
  readonly policy?: TlsPolicy | undefined
  /** Default: `pair` for all names. Not called for clients without a server name. */
  readonly contextFor?: ContextFor
  /** True while the first bytes of clients have to be read (client-hello.ts). Default: never. */
  readonly needsHellos?: () => boolean
  /** 48 random bytes. Threads that share them resume each other's sessions. Default: the thread's own. */
  readonly ticketKeys?: Buffer
  /** For the handshake. If the first bytes are read, they get as much time again. Default 10,000. */
  readonly handshakeTimeoutMs?: number
  /** Offers HTTP/2 to clients. Default true. */
  readonly http2?: boolean
}

export const defaultHandshakeTimeoutMs = 10_000

/** The port is not open yet. */
export function createTlsServer(http: https.ServerOptions, options: TlsOptions, clock: Clock): https.Server {
  const { needsHellos, handshakeTimeoutMs = defaultHandshakeTimeoutMs, http2 = true } = options
  const server = https.createServer({
    ...http,
    ...serverOptions(options),
    // A client whose protocols include none of these is refused. Node's own list lacks HTTP/1.0.
    ALPNProtocols: [...(http2 ? ['h2'] : []), 'http/1.1', 'http/1.0'],
  })
  // The default listener answers a failed handshake as a bad request.
  server.removeAllListeners('tlsClientError')
  if (needsHellos) peekAtHellos(server, needsHellos, clock, handshakeTimeoutMs)
  return server
}

/** It agrees on no application protocol with clients, since only the service knows its own. */
export function createStreamTlsServer(options: TlsOptions): Server {
  return new Server(serverOptions(options))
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
}

/** @throws {Error} if key and certificate don't match, or TLS refuses them */
export function contextOf({ alternative, ...pair }: KeyPair): ServerContext {
  const usual = createSecureContext(contextOptions(pair))
  if (!alternative) return { usual }
  const context = createSecureContext(contextOptions(alternative))
  return { usual, alternative: { context, key: new X509Certificate(alternative.certificate).publicKey } }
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
    const found = contextFor(serverName)
    if (found instanceof Promise) found.then(serve).catch(done)
    else serve(found)
  }
}

function chooseFor(socket: TLSSocket, { usual, alternative }: ServerContext): SecureContext {
  // The client can disconnect while the context is looked up.
  if (!alternative || socket.destroyed) return usual
  return canUseKey(offerOf(socket), alternative.key) ? alternative.context : usual
}
