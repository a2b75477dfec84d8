// An HTTP client that can send malformed requests, and shows the exact response.

import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import net, { type Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import tls, { type ConnectionOptions, type TLSSocket } from 'node:tls'
import { certificate } from '../network/certificate.ts'
import { inTime, nextEvent } from '../wait.ts'

export interface RawResponse {
  readonly status: number
  /** Empty over HTTP/2. */
  readonly reason: string
  readonly headers: Record<string, string | string[] | undefined>
  readonly rawHeaders: string[]
  readonly trailers: Record<string, string | string[] | undefined>
  /** Statuses and headers of informational responses. */
  readonly informed: readonly [status: number, headers: RawResponse['headers']][]
  readonly body: string
}

export interface RawRequest {
  readonly method?: string
  readonly headers?: readonly string[]
  /** An array is sent in chunks, without Content-Length. */
  readonly body?: string | Buffer | readonly string[]
  /** True if the caller writes the rest of the body. */
  readonly isOpen?: boolean
  /** Trailers of a chunked body, as alternating names and values. */
  readonly trailers?: readonly string[]
  readonly agent?: http.Agent
  /** TLS options besides `trusting`. */
  readonly tls?: ConnectionOptions
}

export interface PendingExchange {
  /** The stream for the rest of the request body. */
  readonly body: Writable
  /** Resolves with the response head; its body is still to be read. */
  readonly answer: Promise<StreamedResponse>
  /** Closes the connection. */
  abandon(): void
}

export interface StreamedResponse extends Omit<RawResponse, 'trailers' | 'body'> {
  readonly body: Readable
  /** Set after the whole body was read. */
  readonly trailers: () => RawResponse['trailers']
}

/** TLS options that trust the certificate of the tests. */
export const trusting: ConnectionOptions = { ca: certificate, servername: 'localhost' }

/**
 * Sends a request on a new connection, with the target unchanged. `headers` alternates names and values, Host
 * included.
 */
export function ask(port: number, target: string, asked: RawRequest = {}): Promise<RawResponse> {
  return readFullResponse(begin(port, target, asked))
}

/** Like `ask`, but the caller writes the body and reads the response. */
export function begin(port: number, target: string, asked: RawRequest = {}): PendingExchange {
  const { method = 'GET', agent, tls } = asked
  const options = {
    host: '127.0.0.1',
    port,
    method,
    path: target,
    headers: framedHeaders(asked),
    setHost: false,
  }
  const request = tls
    ? https.request({ ...options, ...trusting, ...tls, agent: (agent as https.Agent) ?? false })
    : http.request({ ...options, agent: agent ?? false })
  const informed: RawResponse['informed'][number][] = []
  request.on('information', ({ statusCode, headers }) => informed.push([statusCode, headers]))
  const answer = new Promise<StreamedResponse>((resolve, reject) => {
    request.on('response', (response) => resolve(streamedResponseOf(response, informed))).on('error', reject)
  })
  // Without this, the head would wait for the first chunk of the body.
  if (asked.isOpen) request.flushHeaders()
  if (asked.trailers) request.addTrailers(pairsOf(asked.trailers))
  return writeBody(asked, { body: request, answer, abandon: () => request.destroy() })
}

function streamedResponseOf(response: IncomingMessage, informed: RawResponse['informed']): StreamedResponse {
  return {
    status: response.statusCode as number,
    reason: response.statusMessage as string,
    headers: response.headers,
    rawHeaders: response.rawHeaders,
    trailers: () => response.trailers,
    informed,
    body: response,
  }
}

/** Returns the headers, with Content-Length or Transfer-Encoding for the body. */
export function framedHeaders({ headers = ['Host', 'test'], body }: RawRequest): readonly string[] {
  if (body === undefined) return headers
  if (isInPieces(body)) return [...headers, 'Transfer-Encoding', 'chunked']
  return [...headers, 'Content-Length', String(Buffer.byteLength(body))]
}

/** Writes the given part of the body. */
export function writeBody(
  { body = [], isOpen = false }: RawRequest,
  begun: PendingExchange,
): PendingExchange {
  // After `abandon` the error does not matter.
  begun.answer.catch(() => {})
  begun.body.on('error', () => {})
  for (const piece of isInPieces(body) ? body : [body]) begun.body.write(piece)
  if (!isOpen) begun.body.end()
  return begun
}

function isInPieces(body: string | Buffer | readonly string[]): body is readonly string[] {
  return Array.isArray(body)
}

/** Reads the whole response. */
export async function readFullResponse({ answer }: PendingExchange): Promise<RawResponse> {
  const answering = await inTime(answer, 'the head of a response')
  const chunks: Buffer[] = []
  const readBody = async () => {
    for await (const chunk of answering.body) chunks.push(chunk)
  }
  await inTime(readBody(), `the end of a response with status ${answering.status}`, () => tailOf(chunks))
  return { ...answering, trailers: answering.trailers(), body: Buffer.concat(chunks).toString() }
}

/** Splits alternating names and values into pairs. */
export function pairsOf(raw: readonly string[]): [name: string, value: string][] {
  return Array.from({ length: raw.length / 2 }, (_, i) => [raw[2 * i] as string, raw[2 * i + 1] as string])
}

/** Sends `bytes`, and resolves with everything received until the other side closes. */
export async function exchange(port: number, bytes: string, how?: 'tls'): Promise<string> {
  const socket = await (how ? connectTls(port) : connect(port))
  const chunks: Buffer[] = []
  socket.on('data', (chunk) => chunks.push(chunk))
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
  socket.on('error', () => {})
  socket.write(bytes, 'latin1')
  await inTime(closed, `port ${port} to close the connection`, () => tailOf(chunks))
  return Buffer.concat(chunks).toString('latin1')
}

/** Shows the end of the received data, for a failed wait. */
export function tailOf(chunks: readonly Buffer[]): string {
  const received = Buffer.concat(chunks)
  return `${received.length} bytes, which end with ${JSON.stringify(received.subarray(-500).toString('latin1'))}`
}

export async function connect(port: number): Promise<Socket> {
  const socket = net.connect(port, '127.0.0.1')
  await nextEvent(
    socket.on('error', () => {}),
    'connect',
  )
  return socket
}

export async function connectTls(port: number, options: ConnectionOptions = {}): Promise<TLSSocket> {
  const socket = tls.connect({ host: '127.0.0.1', port, ...trusting, ...options })
  await nextEvent(
    socket.on('error', () => {}),
    'secureConnect',
  )
  return socket
}
