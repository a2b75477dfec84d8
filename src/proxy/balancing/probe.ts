// Runs one active health check against one address. Plain sockets take half the CPU time of node:http.
import http2, { type ClientHttp2Stream } from 'node:http2'
import net, { type Socket } from 'node:net'
import tls, { type ConnectionOptions } from 'node:tls'
import type { Clock, Timer } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { connectionHeadersAnd } from '../../base/http/connection-headers.ts'
import { parseAddress } from '../../base/net/address.ts'
import { watchCertificate } from '../../base/net/rejected-certificates.ts'
import { isOutOfFiles } from '../../base/os/open-files.ts'
import { type Outcome, outcomeOf, success } from './health.ts'
import type { ProbeSettings } from './upstream-settings.ts'

export interface ProbedAddress {
  readonly address: string
  readonly port: number
  /** The target's name, which goes into `Host` and TLS unless the settings specify another name. */
  readonly host: string
}

export interface ProbeOptions extends ProbedAddress {
  readonly settings: ProbeSettings
  /** The trusted CAs and the client certificate. */
  readonly tls: () => ConnectionOptions
  readonly clock: Clock
  /** Called if the status is in neither the healthy nor the unhealthy list. */
  readonly onUnlisted: (status: number) => void
}

type OnOutcome = (outcome: Outcome | undefined) => void

/** The longest accepted status line. */
const lineBytesMax = 8192
/** Informational heads, such as 103, can precede the response (RFC 9110, 15.2). 101 is final. */
const interimStatus = /^HTTP\/1\.1 1(?!01)\d\d/
const interimHeads = /^(?:HTTP\/1\.1 1(?!01)\d\d[^\n]*\n(?:[^\r\n][^\n]*\n)*\r?\n)+/
/** Fields that a gRPC call sets itself, or that HTTP/2 forbids (RFC 9113, 8.2.2). */
const notMetadata = connectionHeadersAnd('content-.*', 'proxy-connection', 'te')

/** Returns undefined for a result that does not indicate the address's health. Never rejects. */
export async function probe(options: ProbeOptions): Promise<Outcome | undefined> {
  const { clock, settings } = options
  const { promise, resolve } = Promise.withResolvers<Outcome | undefined>()
  let timer: Timer | undefined
  const waitFor = (awaited: string) => {
    const reason = `no ${awaited} within ${settings.timeoutMs} ms`
    timer?.cancel()
    timer = clock.after(settings.timeoutMs, () => resolve({ report: 'timeout', reason }))
  }
  waitFor('connection')
  const socket = connect(options)
  watchFailures(socket, resolve)
  socket.once(isEncrypted(settings) ? 'secureConnect' : 'connect', () => {
    waitFor('response')
    if (settings.type === 'tcp') resolve(success)
    else if (settings.type.startsWith('grpc')) checkGrpc(socket, options, resolve)
    else requestStatus(socket, options, resolve)
  })
  const outcome = await promise
  timer?.cancel()
  socket.destroy()
  return outcome
}

function isEncrypted({ type }: ProbeSettings): boolean {
  return type === 'https' || type === 'grpcs'
}

function connect({ address, port, host, settings, tls: tlsOptions }: ProbeOptions): Socket {
  if (!isEncrypted(settings)) return net.connect({ host: address, port })
  const named = settings.serverName ?? settings.hostHeader ?? host
  // SNI has no port and no trailing dot (RFC 6066, 3).
  const serverName = (parseAddress(named)?.host ?? named).replace(/\.$/, '')
  const socket = tls.connect({
    ...tlsOptions(),
    host: address,
    port,
    rejectUnauthorized: settings.verifiesTls,
    servername: net.isIP(serverName) === 0 ? serverName : '',
    checkServerIdentity: (_name, certificate) => tls.checkServerIdentity(serverName, certificate),
    ...(settings.type === 'grpcs' && { ALPNProtocols: ['h2'] }),
  })
  return watchCertificate(socket, { host, port }, { serverName: 'healthchecks.active.https_sni' })
}

function watchFailures(socket: Socket, onOutcome: OnOutcome): void {
  let isInHandshake = false
  socket.once('connect', () => {
    isInHandshake = socket instanceof tls.TLSSocket
  })
  socket.once('secureConnect', () => {
    isInHandshake = false
  })
  socket.on('error', (error) => {
    const reason = `${isInHandshake ? 'TLS failed: ' : ''}${describeError(error)}`
    // If this node is out of file descriptors, that is not a failure of the address.
    onOutcome(isOutOfFiles(error) ? undefined : { report: 'tcp', reason })
  })
  socket.once('close', () => onOutcome({ report: 'tcp', reason: 'the connection was closed' }))
}

/** Returns the configured fields, and the one `Host` that a request may have (RFC 9112, 3.2). */
function headersOf({ host, settings }: ProbeOptions) {
  const all = Object.entries(settings.headers).flatMap(([name, values]) =>
    [values].flat().map((value) => ({ name, value })),
  )
  const configured = all.find(({ name }) => name.toLowerCase() === 'host')
  return {
    host: configured?.value ?? settings.hostHeader ?? (net.isIPv6(host) ? `[${host}]` : host),
    fields: all.filter(({ name }) => name.toLowerCase() !== 'host'),
  }
}

function requestStatus(socket: Socket, options: ProbeOptions, onOutcome: OnOutcome): void {
  const { path, checks } = options.settings
  const { host, fields } = headersOf(options)
  const fieldLines = fields.map(({ name, value }) => `${name}: ${value}`)
  const closing = fields.some(({ name }) => name.toLowerCase() === 'connection') ? [] : ['Connection: close']
  const lines = [`GET ${path} HTTP/1.1`, ...fieldLines, `Host: ${host}`, ...closing]
  // A line end within a value would begin another field.
  socket.write(`${lines.map((line) => line.replace(/[\r\n]/g, '')).join('\r\n')}\r\n\r\n`)
  let text = ''
  socket.on('data', (chunk) => {
    text = (text + chunk.toString('latin1')).replace(interimHeads, '')
    const isIncomplete = !text.includes('\n') || interimStatus.test(text)
    if (isIncomplete && text.length < lineBytesMax) return
    const status = /^HTTP\/\d+\.\d+\s+(\d{3})/.exec(text)?.[1]
    if (status === undefined) return onOutcome({ report: 'http', reason: 'the response is not HTTP' })
    const outcome = outcomeOf(Number(status), checks)
    if (!outcome) options.onUnlisted(Number(status))
    onOutcome(outcome)
  })
}

/** Calls `grpc.health.v1.Health/Check` for the whole server, which takes an empty message. */
function checkGrpc(socket: Socket, options: ProbeOptions, onOutcome: OnOutcome): void {
  const emptyMessage = Buffer.alloc(5)
  const { host, fields } = headersOf(options)
  const scheme = isEncrypted(options.settings) ? 'https' : 'http'
  // The session uses the open socket, and the request carries the host.
  const session = http2.connect('http://unused.invalid', { createConnection: () => socket })
  session.on('error', (error) => onOutcome({ report: 'tcp', reason: describeError(error) }))
  try {
    const stream = session.request([
      ':method',
      'POST',
      ':scheme',
      scheme,
      ':authority',
      host,
      ':path',
      '/grpc.health.v1.Health/Check',
      'content-type',
      'application/grpc',
      'te',
      'trailers',
      ...fields.filter(({ name }) => !notMetadata.test(name)).flatMap(({ name, value }) => [name, value]),
    ])
    readGrpcHealth(stream, onOutcome)
    stream.end(emptyMessage)
  } catch {
    // HTTP/2 can't carry the configured headers, which is not a failure of the address.
    onOutcome(undefined)
  }
}

function readGrpcHealth(stream: ClientHttp2Stream, onOutcome: OnOutcome): void {
  let body = Buffer.alloc(0)
  let status: unknown
  stream.on('response', (headers) => {
    status = headers['grpc-status']
  })
  stream.on('trailers', (trailers) => {
    status = trailers['grpc-status']
  })
  stream.on('data', (chunk: Buffer) => {
    if (body.length < lineBytesMax) body = Buffer.concat([body, chunk])
  })
  stream.on('error', (error) => onOutcome({ report: 'http', reason: describeError(error) }))
  stream.on('end', () => onOutcome(grpcOutcome(status, body)))
}

function grpcOutcome(status: unknown, body: Buffer): Outcome {
  /** A message whose field 1 is SERVING (1). */
  const serving = Buffer.from([0, 0, 0, 0, 2, 8, 1])
  /** Servers without health checks return UNIMPLEMENTED, which gRPC's own clients treat as healthy. */
  const unimplemented = '12'
  if (status === unimplemented) return success
  if (status === undefined) return { report: 'http', reason: 'the response is not gRPC' }
  if (status !== '0') return { report: 'http', reason: `gRPC status ${status}` }
  return body.equals(serving) ? success : { report: 'http', reason: 'the server is not SERVING' }
}
