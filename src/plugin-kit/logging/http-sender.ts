// Sends each record as the body of an HTTP request, over persistent connections.
import type { Agent, ClientRequest } from 'node:http'
import https from 'node:https'
import { isIP } from 'node:net'
import { unescape as decode } from 'node:querystring'
import type { ConnectionOptions } from 'node:tls'
import { unbracketed } from '../../base/address.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { http } from '../../base/http.ts'
import { retryAfterMs } from '../retry-after.ts'
import type { QueueOptions } from './queue-fields.ts'
import { NotSent, type RecordSender, Rejected, RejectedForGood, Throttled } from './record-queue.ts'
import type { ConnectionTimes } from './record-queues.ts'

export interface HttpSenderOptions extends ConnectionTimes {
  readonly endpoint: string
  readonly method: string
  /** Names and values, one after the other, besides `Content-Length` and the credentials of the endpoint. */
  readonly headers: readonly string[]
  /** Default: each record is a request, and up to 32 are open at once. */
  readonly queue?: QueueOptions
  /** The statuses after which `queue` sends the records again. Default: all but 2xx. */
  readonly retriedStatuses?: readonly number[]
  readonly clock: Clock
}

/** Higher values help with distant receivers; each is a connection from every worker of every node. */
const requestsMax = 32

/** Makes the body of one request. */
export type BodyOf = (records: readonly string[]) => Buffer

export const jsonList: BodyOf = (records) => Buffer.from(`[${records.join(',')}]`)

const singleRecord: BodyOf = ([record = '']) => Buffer.from(record)

/** Reads the body of a response with the status 2xx. @throws {Rejected} if the body says that records were refused */
export type ResponseCheck = (body: Buffer) => void

/** Limit of the body that is kept for a check. It holds a receiver's reason, and a wrong endpoint cannot fill the memory. */
const checkedBytesMax = 64 * 1024

export class HttpSender implements RecordSender {
  readonly receiver: { readonly receiver: string }
  readonly concurrency: number
  readonly recordsPerSend: number
  readonly charsAtOnce = Number.POSITIVE_INFINITY
  readonly charsKept: number | undefined
  readonly policy: QueueOptions | undefined
  readonly #options: HttpSenderOptions
  readonly #endpoint: URL
  readonly #agent: Agent
  readonly #tls: () => ConnectionOptions
  readonly #bodyOf: BodyOf
  readonly #check: ResponseCheck | undefined
  readonly #requests = new Set<ClientRequest>()
  #closed = false

  /**
   * @param tls     is only called for an encrypted endpoint
   * @param bodyOf  default: the record itself; with batches a JSON list, also of one record
   * @param check   default: the bodies of responses are not read
   */
  constructor(
    options: HttpSenderOptions,
    tls: () => ConnectionOptions,
    bodyOf?: BodyOf,
    check?: ResponseCheck,
  ) {
    const { endpoint, keepaliveMs, queue } = options
    this.#options = options
    this.#tls = tls
    this.#check = check
    this.policy = queue
    this.charsKept = queue?.bytesMax
    this.concurrency = !queue || queue.isConcurrent ? requestsMax : 1
    this.recordsPerSend = queue?.batch ?? 1
    this.#bodyOf = bodyOf ?? (this.recordsPerSend === 1 ? singleRecord : jsonList)
    this.#endpoint = new URL(endpoint)
    // The path can contain a token, which must not be logged.
    this.receiver = { receiver: this.#endpoint.origin }
    const { Agent } = isEncrypted(this.#endpoint) ? https : http
    this.#agent = new Agent({ keepAlive: keepaliveMs > 0, timeout: keepaliveMs, scheduling: 'lifo' })
  }

  async send(records: readonly string[]): Promise<void> {
    const body = this.#bodyOf(records)
    const first = this.#open(body.length, this.#agent)
    try {
      await this.#send(first, body)
    } catch (error) {
      // The receiver can close an idle connection just as it is reused; it hardly ever has read the request then.
      const closed = codeOf(error) === 'ECONNRESET' || codeOf(error) === 'EPIPE'
      if (!closed || !first.reusedSocket || this.#closed) throw error
      await this.#send(this.#open(body.length, false), body)
    }
  }

  close(): void {
    this.#closed = true
    for (const request of this.#requests) request.destroy()
    this.#agent.destroy()
  }

  /**
   * Resolves once the response has ended, or at the time limit if its head has come.
   * @throws {Rejected} for any status but 2xx, and as the check does; redirects are not followed
   */
  async #send(request: ClientRequest, body: Buffer): Promise<void> {
    const { clock, timeoutMs } = this.#options
    const { promise, resolve, reject } = Promise.withResolvers<number>()
    let isReached = false
    let status: number | undefined
    let retryAfter: string | undefined
    let answer = Buffer.alloc(0)
    request.on('socket', (socket) => {
      const reached = () => {
        isReached = true
      }
      if (socket.connecting) socket.once('encrypted' in socket ? 'secureConnect' : 'connect', reached)
      else reached()
    })
    request.on('response', (response) => {
      status = response.statusCode ?? 0
      retryAfter = response.headers['retry-after']
      response.on('error', () => {})
      response.on('data', (chunk: Buffer) => {
        if (this.#check && answer.length < checkedBytesMax) answer = Buffer.concat([answer, chunk])
      })
    })
    request.on('error', (error) => status ?? reject(isReached ? error : new NotSent(error)))
    request.on('close', () => (status ? resolve(status) : reject(new Error('the connection was closed'))))
    const late = clock.after(timeoutMs, () => request.destroy(new Error(`no answer within ${timeoutMs} ms`)))
    this.#requests.add(request)
    request.end(body)
    try {
      const status = await promise
      if (status < 200 || status > 299) throw this.#refusalOf(status, retryAfter)
      this.#check?.(answer)
    } finally {
      late.cancel()
      this.#requests.delete(request)
    }
  }

  #refusalOf(status: number, retryAfter: string | undefined): Rejected {
    const { clock, retriedStatuses } = this.#options
    const message = `the receiver answered with status ${status}`
    if (retriedStatuses?.includes(status) === false) return new RejectedForGood(message)
    const isBusy = status === 429 || status === 503
    return isBusy ? new Throttled(message, retryAfterMs(retryAfter, clock.now())) : new Rejected(message)
  }

  /** @param agent  false for a new connection */
  #open(length: number, agent: Agent | false): ClientRequest {
    if (this.#closed) throw new NotSent(new Error('the log sender is closed'))
    const { method, headers: own } = this.#options
    const endpoint = this.#endpoint
    const host = unbracketed(endpoint.hostname)
    const headers = [...own, 'Content-Length', String(length), ...authorizationOf(endpoint)]
    const path = endpoint.pathname + endpoint.search
    const options = { host, method, path, headers, setHost: false, agent }
    if (!isEncrypted(endpoint)) return http.request({ ...options, port: endpoint.port || 80 })
    return https.request({
      ...this.#tls(),
      ...options,
      port: endpoint.port || 443,
      servername: isIP(host) === 0 ? host : '',
    })
  }
}

/** Returns the header for the credentials of the URL. */
function authorizationOf({ username, password }: URL): string[] {
  if (username === '' && password === '') return []
  const credentials = Buffer.from(`${decode(username)}:${decode(password)}`)
  return ['Authorization', `Basic ${credentials.toString('base64')}`]
}

function isEncrypted({ protocol }: URL): boolean {
  return protocol === 'https:'
}
