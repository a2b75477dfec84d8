// An HTTP/2 client that records everything it receives.
import http2, {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2'
import { certificate } from '../network/certificate.ts'
import { inTime, nextEvent } from '../wait.ts'
import {
  framedHeaders,
  type PendingExchange,
  pairsOf,
  type RawRequest,
  type RawResponse,
  type StreamedResponse,
  tailOf,
  writeBody,
} from './raw-http.ts'

export interface Http2Response {
  /** 0 without a response. */
  readonly status: number
  readonly headers: Record<string, string | string[] | undefined>
  readonly body: string
  /** Undefined without trailers. */
  readonly trailers: Record<string, string | string[] | undefined> | undefined
  /** Error code of the stream's reset; 0 after an orderly end. */
  readonly code: number
  /** Statuses of informational responses. */
  readonly informed: readonly number[]
}

/** @param ca  trusted certificate; default: that of the tests; null: without TLS */
export async function connectHttp2(
  port: number,
  ca: string | null = certificate,
): Promise<ClientHttp2Session> {
  const session = openHttp2(port, ca)
  await nextEvent(session, 'remoteSettings')
  return session
}

/** Returns a session that is not connected yet. Requests wait for the connection. */
export function openHttp2(port: number, ca: string | null = certificate): ClientHttp2Session {
  const session = ca
    ? http2.connect(`https://localhost:${port}`, { ca, maxSessionMemory })
    : http2.connect(`http://127.0.0.1:${port}`, { maxSessionMemory })
  session.on('error', () => {})
  return session
}

/** In MB. With more queued data, Node's client stops reading by default. */
const maxSessionMemory = 1000

/** @param body  undefined for a request without a body */
export function requestHttp2(
  session: ClientHttp2Session,
  headers: OutgoingHttpHeaders = {},
  body?: string | Buffer,
): Promise<Http2Response> {
  const stream = session.request(
    { ':authority': 'test', ':path': '/', ...headers },
    { endStream: body === undefined },
  )
  if (body !== undefined) stream.end(body)
  return readHttp2Response(stream)
}

/** Resolves with the response when the stream is closed. */
export async function readHttp2Response(stream: ClientHttp2Stream): Promise<Http2Response> {
  let head: Http2Response['headers'] & { ':status'?: number } = {}
  let trailers: Http2Response['trailers']
  const informed: number[] = []
  const chunks: Buffer[] = []
  stream.on('headers', (headers) => informed.push(headers[':status'] as number))
  stream.on('response', (headers) => {
    head = Object.fromEntries(Object.entries(headers))
  })
  stream.on('trailers', (headers) => {
    trailers = Object.fromEntries(Object.entries(headers))
  })
  stream.on('data', (chunk: Buffer) => chunks.push(chunk))
  stream.on('error', () => {})
  const closed = new Promise<void>((resolve) => stream.once('close', resolve))
  await inTime(closed, `the end of stream ${stream.id}`, () => `status ${head[':status']}, ${tailOf(chunks)}`)
  const { ':status': status = 0, ...headers } = head
  return {
    status,
    headers,
    trailers,
    informed,
    body: Buffer.concat(chunks).toString(),
    code: stream.rstCode ?? 0,
  }
}

/** Like `begin` of raw-http.ts, with `:authority` for `Host`, and values trimmed. */
export function beginHttp2(
  session: ClientHttp2Session,
  target: string,
  asked: RawRequest = {},
): PendingExchange {
  const { method = 'GET', body, isOpen = false, trailers } = asked
  const pseudo = [':method', method, ':path', target]
  const fields: string[] = []
  for (const [name, value] of pairsOf(framedHeaders(asked))) {
    const lower = name.toLowerCase()
    if (lower === 'host') pseudo.push(':authority', value.trim())
    // The end of the stream ends the body.
    else if (lower !== 'transfer-encoding') fields.push(lower, value.trim())
  }
  const endStream = body === undefined && !isOpen
  const options = { endStream, waitForTrailers: trailers !== undefined }
  const stream = session.request([...pseudo, ...fields], options)
  if (trailers) stream.on('wantTrailers', () => stream.sendTrailers(Object.fromEntries(pairsOf(trailers))))
  return writeBody(asked, {
    body: stream,
    answer: streamedResponseOf(stream),
    abandon: () => stream.close(constants.NGHTTP2_CANCEL),
  })
}

/** @throws {Error} with the code ECONNRESET, like HTTP/1.1 connections, if the stream is reset first */
function streamedResponseOf(stream: ClientHttp2Stream): Promise<StreamedResponse> {
  const informed: RawResponse['informed'][number][] = []
  let trailers = {}
  stream.on('headers', (headers) => informed.push([headers[':status'] as number, fieldsOf(headers)]))
  stream.on('trailers', (headers) => {
    trailers = fieldsOf(headers)
  })
  return new Promise((resolve, reject) => {
    stream.once('response', (headers, _flags, ...[raw]: [raw?: string[]]) =>
      resolve({
        status: headers[':status'] as number,
        reason: '',
        headers: fieldsOf(headers),
        informed,
        rawHeaders: raw?.slice(2) ?? [],
        trailers: () => trailers,
        body: stream,
      }),
    )
    stream.once('close', () =>
      reject(Object.assign(new Error('the stream was reset'), { code: 'ECONNRESET' })),
    )
  })
}

function fieldsOf({ ':status': _status, ...fields }: IncomingHttpHeaders): RawResponse['headers'] {
  return Object.fromEntries(Object.entries(fields))
}
