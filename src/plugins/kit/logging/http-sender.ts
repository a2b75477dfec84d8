// Sends each record as the body of an HTTP request, over persistent connections.
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { unescape as decode } from 'node:querystring'
import type { ConnectionOptions } from 'node:tls'
import { unbracketed } from '../../../base/net/address.ts'
import { pieceReplacer, redacted, replaceSecrets, spellingsOf } from '../../../base/secret-text.ts'
import { type Exchange, HttpTransport } from '../http/http-transport.ts'
import { retryAfterMs } from '../retry-after.ts'
import type { QueueOptions } from './queue-fields.ts'
import { NotSent, type RecordSender, Rejected, RejectedForGood, Throttled } from './record-queue.ts'
import type { ConnectionTimes, SenderHost } from './record-queues.ts'

export interface HttpSenderOptions extends ConnectionTimes, SenderHost {
  readonly endpoint: string
  readonly method: string
  /** Alternating names and values, besides `Content-Length` and the credentials of the endpoint. */
  readonly headers: readonly string[]
  /** Default: each record is a request, and up to 32 are open at once. */
  readonly queue?: QueueOptions
  /** The statuses after which `queue` sends the records again. Default: all but 2xx and `invalidBody`. */
  readonly retriedStatuses?: readonly number[]
}

/** Higher values help with distant receivers; each is a connection from every worker of every node. */
const requestsMax = 32

/** These statuses reject the records themselves. Sending them again would hold up all later records. */
const invalidBody = [400, 413, 422]

/** Builds the body of one request. */
export type BodyOf = (records: readonly string[]) => Buffer

export const jsonList: BodyOf = (records) => Buffer.from(`[${records.join(',')}]`)

const singleRecord: BodyOf = ([record = '']) => Buffer.from(record)

/** Reads the bodies of responses in a receiver's protocol. */
export interface ResponseReader {
  /** Returns the receiver's explanation of a status other than 2xx. */
  reasonOf(body: Buffer, head: IncomingMessage): string | undefined
  /**
   * Reads the body of a response with the status 2xx.
   * @param loggable  shortens the receiver's text, and removes credentials from it
   * @throws {Rejected} if the body reports that records were rejected
   */
  check?(body: Buffer, loggable: (text: string) => string): void
}

/**
 * Limit of the body that is kept for a reader. It holds a receiver's reason, and a wrong endpoint cannot fill
 * the memory.
 */
const readBytesMax = 64 * 1024
const reasonCharsMax = 1024

export class HttpSender implements RecordSender {
  readonly receiver: { readonly receiver: string }
  readonly concurrency = requestsMax
  readonly recordsPerSend: number
  readonly charsAtOnce = Number.POSITIVE_INFINITY
  readonly charsKept: number | undefined
  readonly policy: QueueOptions | undefined
  readonly #options: HttpSenderOptions
  readonly #endpoint: URL
  readonly #transport: HttpTransport
  readonly #tls: () => ConnectionOptions
  readonly #bodyOf: BodyOf
  readonly #reader: ResponseReader | undefined
  #closed = false

  /**
   * @param tls     is only called for an encrypted endpoint
   * @param bodyOf  default: the record itself; with batches a JSON list, also of one record
   * @param reader  default: the bodies of responses are not read
   */
  constructor(
    options: HttpSenderOptions,
    tls: () => ConnectionOptions,
    bodyOf?: BodyOf,
    reader?: ResponseReader,
  ) {
    const { endpoint, keepaliveMs, queue } = options
    this.#options = options
    this.#tls = tls
    this.#reader = reader
    this.policy = queue
    this.charsKept = queue?.bytesMax
    this.recordsPerSend = queue?.batch ?? 1
    this.#bodyOf = bodyOf ?? (this.recordsPerSend === 1 ? singleRecord : jsonList)
    this.#endpoint = new URL(endpoint)
    // The path can contain a token, which must not be logged.
    this.receiver = { receiver: this.#endpoint.origin }
    this.#transport = new HttpTransport(options.clock, keepaliveMs, options.lookup)
  }

  /**
   * Resolves once the response has ended, or at the time limit if its head has come.
   * @throws {Rejected} for any status but 2xx, and as the reader does; redirects are not followed
   */
  async send(records: readonly string[]): Promise<void> {
    if (this.#closed) throw new NotSent(new Error('the log sender is closed'))
    const { head, body } = await this.#transport.send(this.#exchangeOf(this.#bodyOf(records)))
    const status = head.statusCode ?? 0
    if (status < 200 || status > 299) throw this.#rejectionOf(status, head, body)
    this.#reader?.check?.(body, (text) => this.#loggable(text))
  }

  close(): void {
    this.#closed = true
    this.#transport.close()
  }

  #rejectionOf(status: number, head: IncomingMessage, body: Buffer): Rejected {
    const { clock, retriedStatuses } = this.#options
    const reason = this.#reader?.reasonOf(body, head)
    const message = `the receiver returned status ${status}${reason ? `: ${this.#loggable(reason)}` : ''}`
    const isRetried = retriedStatuses?.includes(status) ?? !invalidBody.includes(status)
    if (!isRetried) return new RejectedForGood(message)
    if (status !== 429 && status !== 503) return new Rejected(message)
    return new Throttled(message, retryAfterMs(head.headers['retry-after'], clock.now()))
  }

  /** A receiver can quote credentials from the headers or the URL, whole or in part. */
  #loggable(reason: string): string {
    const { username, password, pathname, searchParams } = this.#endpoint
    const headers = [...this.#options.headers, ...authorizationOf(this.#endpoint)]
    const values = headers.filter(
      (_, at) => at % 2 === 1 && !/^(?:host|content-type)$/i.test(String(headers[at - 1])),
    )
    const withoutSchemes = values.map((value) => value.replace(/^\w+ /, ''))
    const secrets = spellingsOf([
      ...withoutSchemes,
      decode(username),
      decode(password),
      ...searchParams.values(),
    ])
    const cleaned = replaceSecrets(reason, secrets, redacted).trim().slice(0, reasonCharsMax)
    return pieceReplacer([...secrets, pathname], redacted)(cleaned)
  }

  #exchangeOf(body: Buffer): Exchange {
    const { method, headers: configured, timeoutMs } = this.#options
    const { protocol, hostname, port, pathname, search } = this.#endpoint
    const host = unbracketed(hostname)
    const headers = [...configured, 'Content-Length', String(body.length), ...authorizationOf(this.#endpoint)]
    return {
      request: { host, port, method, path: pathname + search, headers, setHost: false },
      body,
      tls: protocol === 'https:' ? { ...this.#tls(), servername: isIP(host) === 0 ? host : '' } : undefined,
      // A record that arrives twice does less harm than one that is lost.
      isRepeatable: true,
      timeout: { attemptMs: timeoutMs },
      bodyBytesMax: this.#reader ? readBytesMax : 0,
      acceptsPartialBody: true,
      wrapUnsent: (cause) => new NotSent(cause),
    }
  }
}

/** Returns the header for the credentials of the URL. */
function authorizationOf({ username, password }: URL): string[] {
  if (username === '' && password === '') return []
  const credentials = Buffer.from(`${decode(username)}:${decode(password)}`)
  return ['Authorization', `Basic ${credentials.toString('base64')}`]
}
