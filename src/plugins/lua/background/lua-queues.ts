// The queues of one plugin in Lua. They use the same `RecordQueue` as the shipped loggers, with a Lua
// function as the sender. Entries wait outside of Lua, so that a dead receiver cannot use up the memory of
// security plugins.

import { isDeepStrictEqual } from 'node:util'
import { yieldToEventLoop } from '../../../base/event-loop.ts'
import type { QueueOptions } from '../../kit/logging/queue-fields.ts'
import { RecordQueue, type RecordSender } from '../../kit/logging/record-queue.ts'
import { LuaTable, type LuaValue } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import { type Background, type Callback, exiting } from './background.ts'

/**
 * A plugin usually has one queue for each of its configurations. Empty queues are closed when new ones need
 * their slots.
 */
const queuesMax = 1000
/** With `concurrency_limit: -1`, a queue has at most this many concurrent calls of its handler. */
const concurrencyMax = 64
/** A batch must fit into the memory of Lua several times, since handlers join and encode its entries. */
const batchBytesMax = 2 * 2 ** 20
/** This is about the memory that a value takes besides its text. */
const bytesPerValue = 32

export interface QueueSettings {
  readonly name: string
  /** The log shows this, since a name often has a URL with its password. */
  readonly tag: string
  readonly options: QueueOptions
}

interface Entry {
  readonly value: LuaValue
  readonly length: number
}

interface LuaQueue {
  readonly records: RecordQueue<Entry>
  readonly sender: HandlerSender
}

export class LuaQueues {
  readonly #background: Background
  readonly #queues = new Map<string, LuaQueue>()
  #isClosed = false

  constructor(background: Background) {
    this.#background = background
    background.closeQueues = () => {
      this.#isClosed = true
      return Promise.all([...this.#queues.keys()].map((name) => this.#close(name)))
    }
  }

  /** As in Kong, a queue exists only while it has work. */
  exists(name: string): boolean {
    return (this.#queues.get(name)?.records.chars ?? 0) > 0
  }

  hasCapacity(name: string, value: LuaValue): boolean {
    return !this.exists(name) || this.#queues.get(name)?.records.hasCapacity(sizeOf(value)) === true
  }

  /** @returns the reason if the entry is rejected */
  enqueue(settings: QueueSettings, handler: Callback, value: LuaValue): string | undefined {
    if (this.#isClosed || handler.runtime.exhausted) return exiting
    const length = sizeOf(value)
    const { bytesMax = Infinity } = settings.options
    if (length > bytesMax)
      return `string to be queued is longer (${length} bytes) than the queue's max_bytes (${bytesMax} bytes)`
    const queue = this.#queueFor(settings)
    if (!queue) return `the plugin has ${queuesMax} queues with entries`
    if (this.#exceeds(handler.thread.options.bounds.memoryBytes, queue, length))
      return 'the queues of the plugin hold more than lua.memory_max'
    queue.sender.use(handler)
    queue.records.append({ value, length })
    return undefined
  }

  /** A queue keeps its options until it is empty. */
  #queueFor(settings: QueueSettings): LuaQueue | undefined {
    const { name, options } = settings
    const known = this.#queues.get(name)
    if (known && (this.exists(name) || isDeepStrictEqual(known.sender.policy, options))) return known
    const replaced = this.#queues.size < queuesMax ? [name] : this.#queues.keys()
    for (const old of replaced) if (!this.exists(old)) void this.#close(old)
    if (this.#queues.size >= queuesMax) return undefined
    const sender = new HandlerSender(this.#background, settings)
    const queue = { sender, records: new RecordQueue(sender, this.#background.host) }
    this.#queues.set(name, queue)
    return queue
  }

  /** A queue within its equal share is never rejected, so dead receivers do not stop one that works. */
  #exceeds(bytesMax: number, queue: LuaQueue, length: number): boolean {
    const bytesOf = ({ records }: LuaQueue) => records.chars + records.waiting * bytesPerValue
    if (bytesOf(queue) + length <= bytesMax / queuesMax) return false
    return this.#queues.values().reduce((sum, each) => sum + bytesOf(each), length) > bytesMax
  }

  async #close(name: string): Promise<void> {
    const queue = this.#queues.get(name)
    this.#queues.delete(name)
    await queue?.records.close()
  }
}

class HandlerSender implements RecordSender<Entry> {
  readonly receiver: RecordSender['receiver']
  readonly policy: QueueOptions
  readonly concurrency: number
  readonly recordsPerSend: number
  readonly charsAtOnce = batchBytesMax
  readonly charsKept: number | undefined
  readonly #background: Background
  readonly #aborts = new Set<(error: Error) => void>()
  #handler: Callback | undefined

  constructor(background: Background, { tag, options }: QueueSettings) {
    this.#background = background
    this.receiver = { queue: tag }
    this.policy = options
    this.concurrency = options.isConcurrent ? concurrencyMax : 1
    this.recordsPerSend = options.batch
    this.charsKept = options.bytesMax
  }

  /** The newest handler and configuration also get the entries that are waiting. */
  use(handler: Callback | undefined): void {
    this.#handler?.fn.release()
    this.#handler = handler
  }

  async send(entries: readonly Entry[]): Promise<void> {
    // The handler must not run within `enqueue`, nor block the worker by enqueueing without end.
    await yieldToEventLoop()
    if (!this.#handler) throw new Error(exiting)
    if (this.#background.isOverloaded(this.#handler)) throw new Error('Lua is low on memory')
    const values = entries.map(({ value }) => value)
    const { promise, resolve, reject } = Promise.withResolvers<LuaValue[]>()
    this.#aborts.add(reject)
    this.#background.call(this.#handler, values).then(resolve, reject)
    const [failure] = await promise.finally(() => this.#aborts.delete(reject))
    if (failure !== undefined) throw new Error(toText(String(failure)))
  }

  close(): void {
    this.use(undefined)
    for (const abort of this.#aborts)
      abort(new Error('the handler did not finish in time for a reload or shutdown'))
  }
}

/** Returns at least 1, so that a queue with entries has a size. */
function sizeOf(value: LuaValue): number {
  if (!(value instanceof LuaTable)) return (typeof value === 'string' && value.length) || 1
  return value
    .entries()
    .reduce((sum, [key, item]) => sum + bytesPerValue + sizeOf(key) + sizeOf(item), bytesPerValue)
}
