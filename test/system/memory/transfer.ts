// Sends one request with its order (instructions for the service, see payload.ts), checks the response, and
// reports how it ended.
import type { IncomingHttpHeaders } from 'node:http'
import { pipeline, type Readable } from 'node:stream'
import { createBrotliDecompress, createGunzip, createZstdDecompress } from 'node:zlib'
import type { Call, Clients, Protocol, Reply } from './clients.ts'
import { bodyOf, labelOf, lengthOf, type Order, PayloadCheck } from './payload.ts'

export interface Transfer {
  readonly protocol: Protocol | 'websocket'
  readonly path: string
  readonly order: Order
  readonly headers?: Readonly<Record<string, string>>
  /** Default: the order in a prompt, or no body if its `requestBytes` are 0. */
  readonly body?: readonly Buffer[]
  /** Leaves out the request's `Content-Length`. */
  readonly isChunked?: boolean
  /**
   * Where the client stops: before the last piece of the request, or after the first piece of the response.
   */
  readonly stop?: 'upload' | 'download' | undefined
  /** At `stop`, the client waits for this. If it is undefined, the client aborts there. */
  readonly pause?: (() => Promise<unknown>) | undefined
  /** The client waits for this after each chunk of the response. */
  readonly afterChunk?: (bytes: number) => Promise<unknown>
}

/** `complete`, `aborted`, a status with its message, or else a description of the failure. */
export type Outcome = string

export const noResponse = 'no response'

export const prompt = '{"messages":[{"role":"user","content":"$"}]}'

const decoders = { gzip: createGunzip, br: createBrotliDecompress, zstd: createZstdDecompress }

/** The statuses that stand for gRPC's RESOURCE_EXHAUSTED and UNAVAILABLE. */
const grpcStatuses: Readonly<Record<string, number>> = { 8: 413, 14: 503 }

export async function transfer(clients: Clients, plan: Transfer): Promise<Outcome> {
  if (plan.protocol === 'websocket') return echo(clients, plan)
  const { order, path, isChunked } = plan
  const pieces = plan.body ?? (order.requestBytes > 0 ? bodyOf(order, 'requestBytes', prompt) : [])
  const hasBody = pieces.length > 0
  const call = clients.open({
    protocol: plan.protocol,
    method: hasBody ? 'POST' : 'GET',
    path: hasBody ? path : `${path}?order=${labelOf(order)}`,
    headers: {
      ...(hasBody && { 'content-type': 'application/json' }),
      ...(hasBody && !isChunked && { 'content-length': String(lengthOf(pieces)) }),
      ...plan.headers,
    },
  })
  const received = call.reply.then(
    (reply) => receive(reply, plan).catch((error) => `cut short: ${error.message}`),
    (error) => `${noResponse}: ${error.message}`,
  )
  const outcome = await Promise.race([received, send(call, pieces, plan).then((end) => end ?? received)])
  if (outcome !== 'complete') call.abort()
  return outcome
}

/** Returns how often each value occurs. */
export function tally(values: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const value of values) counts[value] = (counts[value] ?? 0) + 1
  return counts
}

async function send({ body }: Call, pieces: readonly Buffer[], { stop, pause }: Transfer) {
  const written = pieces.slice(0, -1).map((piece) => new Promise((resolve) => body.write(piece, resolve)))
  if (stop === 'upload' && pieces.length > 0) {
    await (pause ? pause() : written.at(-1))
    if (!pause) return 'aborted'
  }
  if (!body.destroyed && !body.writableEnded) body.end(pieces.at(-1))
  return undefined
}

async function receive(reply: Reply, { order, stop, pause, afterChunk }: Transfer): Promise<Outcome> {
  const { status, headers } = reply
  if (headers['grpc-status']) return grpcRejection(headers)
  if (status !== 200) return rejection(status, decoded(reply))
  const check = new PayloadCheck('responseBytes')
  let isFirst = true
  for await (const chunk of decoded(reply)) {
    if (isFirst && stop === 'download') {
      if (!pause) return 'aborted'
      await pause()
    }
    isFirst = false
    check.write(chunk)
    if (afterChunk) await afterChunk(chunk.length)
  }
  const { trailers } = reply
  return (trailers?.['grpc-status'] ?? '0') === '0' ? outcomeOf(check, order) : grpcRejection(trailers ?? {})
}

function decoded({ headers, body }: Reply): Readable {
  const decoder = decoders[headers['content-encoding'] as keyof typeof decoders]
  return decoder ? pipeline(body, decoder(), () => {}) : body
}

function outcomeOf(check: PayloadCheck, order: Order): Outcome {
  if (check.isWrong) return 'wrong bytes'
  if (!check.isIntact) return 'a part passed for the whole'
  return labelOf(check.order as Order) === labelOf(order) ? 'complete' : 'the response to another request'
}

async function rejection(status: number, body: Readable): Promise<Outcome> {
  const text = (await body.toArray()).join('')
  const [, message = text.split('\n')[0]] = /"message":\s*"(.*?)"/.exec(text) ?? []
  return `${status} ${message}`
}

function grpcRejection(fields: IncomingHttpHeaders): Outcome {
  const code = String(fields['grpc-status'])
  return `${grpcStatuses[code] ?? `gRPC ${code}`} ${decodeURIComponent(String(fields['grpc-message'] ?? ''))}`
}

/** Sends the body as one message, which the service returns. A client that stops does not read meanwhile. */
async function echo(clients: Clients, { path, order, body = [], stop, pause }: Transfer): Promise<Outcome> {
  const socket = clients.openWebSocket(path)
  const { promise: outcome, resolve } = Promise.withResolvers<Outcome>()
  socket.on('error', ({ message }) => resolve(`${noResponse}: ${message}`))
  socket.on('unexpected-response', (_, response) =>
    resolve(
      rejection(response.statusCode as number, response).catch(({ message }) => `cut short: ${message}`),
    ),
  )
  socket.on('open', async () => {
    socket.on('close', () => resolve('cut short: the WebSocket was closed'))
    for (const piece of body) socket.send(piece, { fin: piece === body.at(-1) })
    if (!stop) return
    if (!pause) return resolve('aborted')
    socket.pause()
    await pause()
    socket.resume()
  })
  socket.on('message', (data: Buffer) => {
    const check = new PayloadCheck('requestBytes')
    check.write(data)
    resolve(outcomeOf(check, order))
  })
  return outcome.finally(() => socket.terminate())
}
