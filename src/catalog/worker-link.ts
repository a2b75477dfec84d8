// Carries every change from the agent (the main thread) to one worker, and the worker's lookups back. The
// agent counts its messages in shared memory, and the worker reads all of them before each lookup. So once a
// node has acknowledged a change, every later lookup on it sees the change.

import { endianness } from 'node:os'
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { codeOf, describeError } from '../base/errors.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Position } from '../base/stamp.ts'
import type { AgentCatalog } from './agent-catalog.ts'
import type { CachedValue } from './apply.ts'
import type { KeyHash, TableName } from './cache-inspector.ts'
import type { ChangeMessage } from './change-broadcaster.ts'
import { LinkLost } from './errors.ts'
import type { KeyValues } from './keys.ts'
import type { ReaderPort } from './reader-protocol.ts'

/** A port of a MessageChannel; the simulation has its own. */
export type LinkPort = Pick<MessagePort, 'on' | 'postMessage' | 'close'>

/** One end of a link. Put the worker's into `workerData`, and its port into `transferList`. */
export interface LinkEnd<Port extends LinkPort = MessagePort> {
  readonly port: Port
  /** Two 64-bit counters: messages posted to the worker, and messages that it has received. */
  readonly counts: SharedArrayBuffer
}

type TakeNext = () => { readonly message: CatalogMessage } | undefined

/** `takeNext` receives a message without the event loop. A MessagePort needs none. */
export type WorkerEnd =
  | (LinkEnd & { readonly takeNext?: undefined })
  | (LinkEnd<LinkPort> & { readonly takeNext: TakeNext })

export type CatalogMessage =
  | ChangeMessage
  | {
      readonly kind: 'found'
      readonly id: number
      readonly value: CachedValue | null
      readonly position: Position
      readonly isStale: boolean
    }
  | { readonly kind: 'failed'; readonly id: number; readonly code: string; readonly message: string }
  | { readonly kind: 'reader'; readonly port: ReaderPort }
  /** The worker replies once all rows that it has are in its tables. */
  | { readonly kind: 'build'; readonly id: number }
  /** `list` calls `CacheInspector.page`, and `inspect` calls `CacheInspector.inspect`. */
  | { readonly kind: 'list'; readonly id: number; readonly table: TableName; readonly isFirst: boolean }
  | {
      readonly kind: 'inspect'
      readonly id: number
      readonly table: TableName
      readonly keys: readonly string[]
    }

export type CatalogRequest =
  | LookupRequest
  /** Requests are waiting for this log position. There is no reply other than the changes themselves. */
  | { readonly kind: 'wait'; readonly position: Position }
  /** Requests that all later change messages include the changed rows of this table. */
  | { readonly kind: 'watch'; readonly table: string }
  /** Requests a `reader` of the local copy. There is no reply unless workers may read it. */
  | { readonly kind: 'connect' }
  /** The reply to `build`, `list` or `inspect`, with the same id. */
  | { readonly kind: 'reply'; readonly id: number; readonly reply: Reply }

export type Reply = readonly string[] | readonly KeyHash[]

/** The reply is `found` or `failed` with the same id. There is none if a snapshot comes first. */
interface LookupRequest {
  readonly kind: 'find'
  readonly id: number
  /** The prefix of the lookup, which is the same in both threads. */
  readonly prefix: string
  readonly values: KeyValues
}

/** Indices of the counters. */
const posted = 0
const taken = 1

/** The index of the lower half of `posted` in 32-bit numbers. */
const postedLow = endianness() === 'LE' ? 0 : 1

/**
 * A worker with more unread messages hangs or can't catch up, and is replaced. At 1,000 changes a second,
 * that takes 100 seconds.
 */
const behindMax = 100_000

export function openLink(): { readonly agent: LinkEnd; readonly worker: LinkEnd } {
  const { port1, port2 } = new MessageChannel()
  const counts = new SharedArrayBuffer(2 * BigInt64Array.BYTES_PER_ELEMENT)
  return { agent: { port: port1, counts }, worker: { port: port2, counts } }
}

export interface AgentLinkOptions {
  readonly end: LinkEnd<LinkPort>
  readonly catalog: AgentCatalog
  readonly logger: Logger
  /** Called when the worker is too far behind and must be replaced. */
  readonly onLost: (reason: string) => void
}

export class AgentLink {
  readonly #options: AgentLinkOptions
  readonly #counts: BigInt64Array
  readonly #detach: () => void
  /** Counts snapshots: after each, the worker repeats its open lookups. */
  #snapshots = 0
  /**
   * The requests that are waiting for the worker's reply, by id. They resolve to undefined if the worker
   * exits.
   */
  readonly #pendingRequests = new Map<number, (reply: Reply | undefined) => void>()
  #lastId = 0
  #closed = false

  constructor(options: AgentLinkOptions) {
    this.#options = options
    this.#counts = new BigInt64Array(options.end.counts)
    const { port } = options.end
    port.on('message', (message: CatalogRequest) => this.#handle(message))
    port.on('close', () => this.close())
    this.#detach = options.catalog.attach({
      receive: (message) => {
        if (message.kind === 'snapshot') this.#snapshots++
        this.#post(message)
      },
      build: () => this.#request((id) => ({ kind: 'build', id })),
      thread: {
        page: (table, isFirst) =>
          this.#request<readonly string[]>((id) => ({ kind: 'list', id, table, isFirst })),
        inspect: (table, keys) =>
          this.#request<readonly KeyHash[]>((id) => ({ kind: 'inspect', id, table, keys })),
      },
    })
  }

  /**
   * Closes the link, and raises the `posted` counter without posting a message. A worker that still runs then
   * finds a message missing, and serves nothing.
   */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#detach()
    Atomics.add(this.#counts, posted, 1n)
    this.#options.end.port.close()
    for (const resolve of this.#pendingRequests.values()) resolve(undefined)
    this.#pendingRequests.clear()
  }

  #post(message: CatalogMessage): void {
    if (this.#closed) return
    this.#options.end.port.postMessage(
      message,
      message.kind === 'reader' ? [message.port as MessagePort] : [],
    )
    // The count rises after the message is posted, so a worker that sees the count finds the message.
    const count = Atomics.add(this.#counts, posted, 1n) + 1n
    if (count - Atomics.load(this.#counts, taken) <= behindMax) return
    const reason = `more than ${behindMax} unread messages`
    this.#options.logger.error('worker disconnected', { reason })
    this.close()
    this.#options.onLost(reason)
  }

  /** Posts the message in this tick. Resolves with undefined if the worker exits first. */
  #request<R extends Reply>(messageOf: (id: number) => CatalogMessage): Promise<R | undefined> {
    if (this.#closed) return Promise.resolve(undefined)
    const id = ++this.#lastId
    return new Promise((resolve) => {
      this.#pendingRequests.set(id, resolve as (reply: Reply | undefined) => void)
      this.#post(messageOf(id))
    })
  }

  #handle(message: CatalogRequest): void {
    switch (message.kind) {
      case 'find':
        void this.#find(message)
        break
      case 'wait':
        this.#options.catalog.requestPosition(message.position)
        break
      case 'watch':
        this.#options.catalog.watchedTables.add(message.table)
        break
      case 'connect': {
        const port = this.#closed ? undefined : this.#options.catalog.connectReader()
        if (port) this.#post({ kind: 'reader', port })
        break
      }
      case 'reply':
        this.#pendingRequests.get(message.id)?.(message.reply)
        this.#pendingRequests.delete(message.id)
        break
    }
  }

  async #find({ id, prefix, values }: LookupRequest): Promise<void> {
    const snapshots = this.#snapshots
    const isWaiting = () => !this.#closed && snapshots === this.#snapshots
    try {
      const known = this.#options.catalog.findLookup(prefix)
      if (!known) throw new TypeError(`the agent has no lookup ${prefix}`)
      const found = await this.#options.catalog.find(known.entity, known.lookup, values, isWaiting)
      if (isWaiting()) this.#post({ kind: 'found', id, ...found })
    } catch (error) {
      if (isWaiting()) this.#post({ kind: 'failed', id, ...reasonOf(error) })
    }
  }
}

/** Receives each message once, in order, and before the next lookup. */
export class WorkerLink {
  readonly #port: LinkPort
  readonly #takeNext: TakeNext
  readonly #counts: BigInt64Array
  /** The same memory as 32-bit numbers. */
  readonly #halves: Int32Array
  readonly #receive: (message: CatalogMessage) => void
  #taken = 0n
  /** The lower 32 bits of `#taken`. */
  #takenLow = 0
  #lost: LinkLost | undefined

  constructor(
    { port, counts, takeNext = () => receiveMessageOnPort(port as MessagePort) }: WorkerEnd,
    receive: (message: CatalogMessage) => void,
    onLost: (error: LinkLost) => void,
  ) {
    this.#port = port
    this.#takeNext = takeNext
    this.#counts = new BigInt64Array(counts)
    this.#halves = new Int32Array(counts)
    this.#receive = receive
    port.on('message', (message: CatalogMessage) => this.#take(message))
    port.on('close', () => {
      this.#lost ??= new LinkLost('port closed')
      onLost(this.#lost)
    })
  }

  /**
   * Receives all messages that are posted by now.
   * @throws {LinkLost} if the agent has disconnected, in which case cached data may be stale
   */
  catchUp(): void {
    if (this.isCaughtUp) return
    const target = Atomics.load(this.#counts, posted)
    while (this.#taken < target) {
      const next = this.#lost ? undefined : this.#takeNext()
      if (!next) {
        this.#lost ??= new LinkLost('disconnected by the main thread')
        throw this.#lost
      }
      this.#take(next.message)
    }
    if (this.#lost) throw this.#lost
  }

  get isCaughtUp(): boolean {
    // Every lookup calls this, and a BigInt would be allocated each time. The lower half is enough: the agent
    // disconnects a worker long before 2^32 messages are unread.
    return !this.#lost && Atomics.load(this.#halves, postedLow) === this.#takenLow
  }

  send(message: CatalogRequest): void {
    this.#port.postMessage(message)
  }

  close(): void {
    this.#port.close()
  }

  #take(message: CatalogMessage): void {
    this.#taken++
    this.#takenLow = Number(BigInt.asIntN(32, this.#taken))
    Atomics.store(this.#counts, taken, this.#taken)
    try {
      this.#receive(message)
    } catch (error) {
      // The change may be partially applied, so the thread exits and is replaced.
      this.#lost ??= new LinkLost('a message was not applied')
      queueMicrotask(() => {
        throw error
      })
      throw this.#lost
    }
  }
}

/** Returns the cause of a LookupUnavailable: the worker throws a new one. */
function reasonOf(error: unknown): { code: string; message: string } {
  const reason = codeOf(error) === 'unknown' ? (error as Error).cause : error
  return { code: codeOf(reason) ?? 'lookup-failed', message: describeError(reason) }
}
