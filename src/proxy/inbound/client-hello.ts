// Finds out which types of key a TLS client can use. Of a context that is chosen by server name, node:tls serves one
// certificate only, so the gateway has to choose between two. node:tls shows the client's signature algorithms at that
// point, but not its cipher suites, which also decide in TLS 1.2. These are read from the client's first bytes.
import type { KeyObject } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'
import type { Clock } from '../../base/clock.ts'

/** The first bytes of connections whose handshake is under way. */
const hellos = new WeakMap<Socket, Buffer>()

/**
 * Makes the server start each handshake after a look at the first bytes. A client that sends none is reported as
 * `tlsClientError`, as node:tls does.
 */
export function peekAtHellos(server: Server, clock: Clock, timeoutMs: number): void {
  const [startHandshake] = server.listeners('connection') as [(socket: Socket) => void]
  server.removeListener('connection', startHandshake)
  server.on('secureConnection', (socket) => hellos.delete(parentOf(socket)))
  server.on('connection', (socket: Socket) => {
    const start = (hello: Buffer) => {
      hellos.set(socket, hello)
      startHandshake.call(server, socket)
    }
    peek(socket, clock, timeoutMs).then(start, (error) => server.emit('tlsClientError', error, socket))
  })
}

/** Resolves with the first bytes, which stay in the socket. */
function peek(socket: Socket, clock: Clock, timeoutMs: number): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  const fail = (code: string, message: string) => reject(Object.assign(new Error(message), { code }))
  const timer = clock.after(timeoutMs, () => fail('ERR_TLS_HANDSHAKE_TIMEOUT', 'TLS handshake timeout'))
  const onClose = () => fail('ECONNRESET', 'socket hang up')
  const onData = (bytes: Buffer) => {
    socket.pause().unshift(bytes)
    resolve(bytes)
  }
  socket.once('data', onData).on('error', reject).on('end', onClose).on('close', onClose)
  return promise.finally(() => {
    timer.cancel()
    socket.off('error', reject).off('end', onClose).off('close', onClose)
  })
}

/** What a client offers for the server's authentication. An empty list is unknown, and rules nothing out. */
export interface ClientOffer {
  readonly isTls13: boolean
  /** For example `ECDSA+SHA256`. */
  readonly signatures: readonly string[]
  readonly suites: readonly number[]
}

/** @param socket  during its `SNICallback` */
export function offerOf(socket: TLSSocket): ClientOffer {
  const hello = hellos.get(parentOf(socket))
  return {
    isTls13: socket.getProtocol() === 'TLSv1.3',
    signatures: socket.getSharedSigalgs(),
    suites: hello ? cipherSuitesOf(hello) : [],
  }
}

/** node:tls has no documented way from a TLS socket to its TCP socket. */
function parentOf(socket: TLSSocket): Socket {
  return (socket as unknown as { readonly _parent: Socket })._parent
}

/** The headers of record and message, the version and the random number come first (RFC 5246, 7.4.1.2). */
const sessionIdAt = 5 + 4 + 2 + 32

/** Returns none if the list does not lie within these bytes and their first record. */
function cipherSuitesOf(bytes: Buffer): number[] {
  if (bytes.length <= sessionIdAt) return []
  const end = Math.min(bytes.length, 5 + bytes.readUInt16BE(3))
  const listAt = sessionIdAt + 1 + bytes.readUInt8(sessionIdAt) + 2
  if (listAt > end) return []
  const listBytes = bytes.readUInt16BE(listAt - 2)
  if (listAt + listBytes > end) return []
  return Array.from({ length: listBytes >> 1 }, (_, i) => bytes.readUInt16BE(listAt + 2 * i))
}

/** The suites of TLS 1.2 with AES or ChaCha20, by their numbers at IANA. Keys of Edwards curves use those of ECDSA. */
const rsaSuites = [0xc02f, 0xc030, 0xcca8, 0xc027, 0xc028, 0xc013, 0xc014, 0x9c, 0x9d, 0x3c, 0x3d, 0x2f, 0x35]
const ecdsaSuites = [0xc02b, 0xc02c, 0xcca9, 0xc023, 0xc024, 0xc009, 0xc00a, 0xc0ac, 0xc0ad]

export function canUseKey({ isTls13, signatures, suites }: ClientOffer, key: KeyObject): boolean {
  const fitting = key.asymmetricKeyType?.startsWith('rsa') ? rsaSuites : ecdsaSuites
  const hasSuite = isTls13 || suites.length === 0 || suites.some((suite) => fitting.includes(suite))
  const start = signatureStart(key, isTls13)
  const hasSignature =
    signatures.length === 0 || signatures.some((name) => name.toUpperCase().startsWith(start))
  return hasSuite && hasSignature
}

/** TLS 1.3 signs with RSA by PSS alone, and ties each curve to one hash (RFC 8446, 4.2.3). */
function signatureStart(
  { asymmetricKeyType: type, asymmetricKeyDetails }: KeyObject,
  isTls13: boolean,
): string {
  if (type === 'rsa') return isTls13 ? 'RSA-PSS' : 'RSA'
  if (type !== 'ec') return String(type).toUpperCase()
  return isTls13 ? `ECDSA+${hashOfCurve[asymmetricKeyDetails?.namedCurve ?? '']}` : 'ECDSA'
}

const hashOfCurve: Readonly<Record<string, string>> = {
  prime256v1: 'SHA256',
  secp384r1: 'SHA384',
  secp521r1: 'SHA512',
}
