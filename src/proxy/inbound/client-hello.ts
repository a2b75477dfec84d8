// Parses a client's TLS ClientHello for information that node:tls does not expose:
//
// The key types that the client supports. node:tls serves only one certificate from a context that is
// selected by server name, so the gateway has to choose between the two. At that point node:tls exposes the
// client's signature algorithms, but not its cipher suites, which also matter in TLS 1.2.
//
// The server name of a resumed session. In TLS 1.2, OpenSSL takes it from the session, where node:tls has not
// stored it. Routes with `snis` would match only the first connection of each client.
//
// The server name before the handshake. Stream routes use it to decide whether the gateway terminates TLS at
// all, and listeners use it to decide whether to request a client certificate.
import type { KeyObject } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { takeNodeListener } from '../../base/node-internals/server-listeners.ts'
import { parentOf, setServerName } from '../../base/node-internals/tls-socket.ts'

/** The first bytes of connections whose handshake is under way. */
const hellos = new WeakMap<Socket, Buffer>()

/** A hello with post-quantum key shares has about 2,000 bytes, and the server name can come after them. */
const peekedBytesMax = 4096

/**
 * Makes the server peek at the ClientHello before it starts each handshake. A client that sends nothing is
 * reported as `tlsClientError`, as node:tls does.
 * @param isNeeded  while it returns false, connections go straight to node:tls
 * @param delegateFor  returns another server to perform the handshake for a server name (the name is empty if
 *   it is unknown)
 */
export function peekAtHellos(
  server: Server,
  isNeeded: () => boolean,
  delegateFor: (serverName: string) => Server | undefined,
  clock: Clock,
  timeoutMs: number,
): void {
  const startHandshake = takeNodeListener(server, 'connection')
  server.on('secureConnection', (socket) => {
    const hello = hellos.get(parentOf(socket))
    hellos.delete(parentOf(socket))
    if (hello && !socket.servername && socket.isSessionReused()) setServerName(socket, serverNameOf(hello))
  })
  server.on('connection', (socket: Socket) => {
    if (!isNeeded()) {
      startHandshake(socket)
      return
    }
    const start = (hello: Buffer) => {
      hellos.set(socket, hello)
      const delegate = delegateFor(serverNameOf(hello) ?? '')
      if (delegate) delegate.emit('connection', socket)
      else startHandshake(socket)
    }
    peek(socket, hasFirstRecord, clock, timeoutMs)
      .then(start)
      .catch((error) => server.emit('tlsClientError', error, socket))
  })
}

/**
 * Resolves with the server name (SNI) that a client requests, or an empty string. The ClientHello stays
 * readable on the socket. Rejects if the client sends something else, or takes too long.
 */
export async function readServerName(socket: Socket, clock: Clock, timeoutMs: number): Promise<string> {
  const hello = joinRecords(
    await peek(socket, (bytes) => joinRecords(bytes) !== 'incomplete', clock, timeoutMs),
  )
  if (typeof hello === 'string')
    throw Object.assign(new Error('the client has sent no TLS hello'), { code: 'ERR_TLS_NO_HELLO' })
  hellos.set(socket, hello)
  return serverNameOf(hello) ?? ''
}

/**
 * Clients may split a hello into several records (RFC 8446, 5.1). Typical clients send one record of about
 * 2,000 bytes.
 */
const helloRecordsMax = 64
const helloBytesMax = 16 * 1024

/** Returns the complete ClientHello as one record. */
function joinRecords(bytes: Buffer): Buffer | 'incomplete' | 'invalid' {
  let message = Buffer.alloc(0)
  let rest = bytes
  for (let records = 0; records < helloRecordsMax; records++) {
    if (rest.length > 0 && rest[0] !== handshakeRecord) return 'invalid'
    const record = readVector(rest.subarray(recordLengthAt), 2)
    if (message.length + record.value.length > helloBytesMax) return 'invalid'
    if (!record.isComplete) return 'incomplete'
    message = Buffer.concat([message, record.value])
    rest = record.rest
    // A handshake message starts with its type (1 byte) and its length (3 bytes).
    if (message.length < 4 || message.length < 4 + message.readUIntBE(1, 3)) continue
    const length = Buffer.of(message.length >> 8, message.length & 0xff)
    return Buffer.concat([bytes.subarray(0, recordLengthAt), length, message])
  }
  return 'invalid'
}

/** Resolves with the first bytes, which stay readable on the socket. */
function peek(
  socket: Socket,
  isEnough: (bytes: Buffer) => boolean,
  clock: Clock,
  timeoutMs: number,
): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  const fail = (code: string, message: string) => reject(Object.assign(new Error(message), { code }))
  const timer = clock.after(timeoutMs, () => fail('ERR_TLS_HANDSHAKE_TIMEOUT', 'TLS handshake timeout'))
  const onClose = () => fail('ECONNRESET', 'socket hang up')
  let bytes = Buffer.alloc(0)
  const onData = (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk])
    if (!isEnough(bytes)) return
    socket.off('data', onData).pause().unshift(bytes)
    resolve(bytes)
  }
  socket.on('data', onData).on('error', reject).on('end', onClose).on('close', onClose)
  return promise.finally(() => {
    timer.cancel()
    socket.off('error', reject).off('end', onClose).off('close', onClose)
  })
}

/**
 * Also true for bytes that are not the start of a handshake record, so that node:tls handles them
 * immediately.
 */
function hasFirstRecord(bytes: Buffer): boolean {
  if (bytes[0] !== handshakeRecord) return true
  return bytes.length >= 5 && bytes.length >= Math.min(5 + bytes.readUInt16BE(3), peekedBytesMax)
}

const handshakeRecord = 22

/**
 * The algorithms that a client supports for server authentication. An empty list means unknown, and excludes
 * nothing.
 */
export interface ClientOffer {
  readonly isTls13: boolean
  /** For example `ECDSA+SHA256`. */
  readonly signatures: readonly string[]
  readonly suites: readonly number[]
}

/** @param socket  must be inside its `SNICallback` */
export function offerOf(socket: TLSSocket): ClientOffer {
  const hello = hellos.get(parentOf(socket))
  return {
    isTls13: socket.getProtocol() === 'TLSv1.3',
    signatures: socket.getSharedSigalgs(),
    suites: hello ? cipherSuitesOf(hello) : [],
  }
}

/** The type and the version of a record come first (RFC 5246, 6.2.1). */
const recordLengthAt = 1 + 2
/**
 * Within the record, the header of the message, the version and the random number come first (RFC 5246,
 * 7.4.1.2).
 */
const sessionIdAt = 4 + 2 + 32

/**
 * A field of variable length (RFC 5246, 4.3), and the bytes after it. Both are truncated if the input is
 * incomplete.
 */
interface Vector {
  readonly value: Buffer
  readonly rest: Buffer
  readonly isComplete: boolean
}

function readVector(bytes: Buffer, lengthBytes: 1 | 2): Vector {
  const end = lengthBytes + (bytes.length < lengthBytes ? 0 : bytes.readUIntBE(0, lengthBytes))
  return {
    value: bytes.subarray(lengthBytes, end),
    rest: bytes.subarray(end),
    isComplete: end <= bytes.length,
  }
}

/** Reads no further than the first record. */
function readCipherSuites(hello: Buffer): Vector {
  const record = readVector(hello.subarray(recordLengthAt), 2).value
  const sessionId = readVector(record.subarray(sessionIdAt), 1)
  return readVector(sessionId.rest, 2)
}

/** Returns an empty array if the list does not lie within these bytes and their first record. */
function cipherSuitesOf(hello: Buffer): number[] {
  const { value, isComplete } = readCipherSuites(hello)
  return isComplete ? Array.from({ length: value.length >> 1 }, (_, i) => value.readUInt16BE(2 * i)) : []
}

/** The number of the extension `server_name` (RFC 6066, 3). */
const serverNameType = 0

/** Returns undefined if no name lies within these bytes and their first record. */
function serverNameOf(hello: Buffer): string | undefined {
  const compressions = readVector(readCipherSuites(hello).rest, 1)
  let extensions = readVector(compressions.rest, 2).value
  while (extensions.length > 2) {
    const { value, rest } = readVector(extensions.subarray(2), 2)
    if (extensions.readUInt16BE(0) === serverNameType) {
      // The length of a list and the type of its only element come first.
      const name = readVector(value.subarray(2 + 1), 2)
      return name.isComplete ? name.value.toString('latin1') : undefined
    }
    extensions = rest
  }
  return undefined
}

/** The suites of TLS 1.2 with AES or ChaCha20, by their IANA numbers. EdDSA keys use the ECDSA suites. */
const rsaSuites = [0xc02f, 0xc030, 0xcca8, 0xc027, 0xc028, 0xc013, 0xc014, 0x9c, 0x9d, 0x3c, 0x3d, 0x2f, 0x35]
const ecdsaSuites = [0xc02b, 0xc02c, 0xcca9, 0xc023, 0xc024, 0xc009, 0xc00a, 0xc0ac, 0xc0ad]

export function canUseKey({ isTls13, signatures, suites }: ClientOffer, key: KeyObject): boolean {
  const suitesForKey = key.asymmetricKeyType?.startsWith('rsa') ? rsaSuites : ecdsaSuites
  const hasSuite = isTls13 || suites.length === 0 || suites.some((suite) => suitesForKey.includes(suite))
  const start = signaturePrefix(key, isTls13)
  const hasSignature =
    signatures.length === 0 || signatures.some((name) => name.toUpperCase().startsWith(start))
  return hasSuite && hasSignature
}

/**
 * Returns the name prefix of the signature algorithms that work with a key. TLS 1.3 allows RSA only with PSS,
 * and ties each curve to one hash (RFC 8446, 4.2.3).
 */
function signaturePrefix(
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
