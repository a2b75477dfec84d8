// Reads a worker's cache misses from the local copy through a reader thread, so they bypass the agent (the
// main thread).
//
// The copy's commits lag behind the applied position. A result is therefore used only if the worker knows
// every change since its stamp, none of them has touched the key, and the agent has withdrawn no table since
// the query was sent. Every other lookup goes to the agent, which waits for the copy or queries Postgres.

import type { Clock, Timer } from '../base/clock.ts'
import type { Row } from '../base/json.ts'
import { findSealed } from '../base/sealed-row.ts'
import type { Position, Stamp, Stamped } from '../base/stamp.ts'
import { Throttle } from '../base/throttle.ts'
import { byCreation, type CachedValue, toCachedValue } from './apply.ts'
import type { LoadAttempt } from './cache/cache.ts'
import { copyFirstLimitMs, type ReadableCopy } from './catalog-copy.ts'
import { copiedKeys, type Query } from './keys.ts'
import type { CopyQuery, ReaderPort } from './reader-protocol.ts'
import type { RecentChanges } from './recent-changes.ts'

type Attempt = LoadAttempt<CachedValue, Query>

export interface DirectReadsDeps {
  /** Applies all posted messages, and returns the position. Returns undefined if the agent is lost. */
  readonly catchUp: () => Position | undefined
  readonly recent: () => RecentChanges
  readonly sendToAgent: (attempt: Attempt) => void
  /** The agent may reply with a port for `connect`. */
  readonly requestReader: () => void
  /** Calls back after the current event loop iteration. */
  readonly defer: (call: () => void) => void
  readonly clock: Clock
}

interface Batch {
  /** Emptied when the lookups are handed over to the agent. */
  readonly attempts: Attempt[]
  readonly readable: ReadableCopy | undefined
  readonly timer: Timer
}

/** The reader takes a few milliseconds for a batch of this size, so other workers do not wait long for it. */
const batchMax = 200

const connectGapMs = 1000

export class DirectReads {
  /** The readable part of the copy, as last announced by the agent. */
  readable: ReadableCopy | undefined
  readonly #deps: DirectReadsDeps
  readonly #connecting: Throttle
  readonly #waiting: Attempt[] = []
  #port: ReaderPort | undefined
  /** One batch at a time: the misses that come meanwhile make the next one larger and cheaper. */
  #sent: Batch | undefined
  #isDeferred = false

  constructor(deps: DirectReadsDeps) {
    this.#deps = deps
    this.#connecting = new Throttle(deps.clock, connectGapMs, () => this.#port ?? deps.requestReader())
  }

  load(attempt: Attempt): void {
    const isReadable = this.#isReadable(attempt)
    if (isReadable && !this.#port) this.#connecting.call()
    const isLate = this.#sent?.attempts.length === 0
    if (isReadable && this.#port && !isLate) this.#waiting.push(attempt)
    else this.#deps.sendToAgent(attempt)
    this.#sendSoon()
  }

  /** The reader closes the port when it exits, for example before the copy is replaced. */
  connect(port: ReaderPort): void {
    if (this.#port) {
      port.close()
      return
    }
    this.#port = port
    port.on('message', (reply: string | null) => this.#onReply(reply))
    port.on('close', () => {
      this.#giveUp()
      this.#port = undefined
      this.#sent = undefined
    })
  }

  close(): void {
    this.#connecting.cancel()
    this.#port?.close()
  }

  #isReadable({ key, query }: Attempt): boolean {
    return this.readable?.lookups.has(query.lookup.prefix) === true && !this.readable.purgedKeys.has(key)
  }

  #sendSoon(): void {
    if (this.#isDeferred || this.#sent || this.#waiting.length === 0) return
    this.#isDeferred = true
    this.#deps.defer(() => {
      this.#isDeferred = false
      this.#send()
    })
  }

  #send(): void {
    const { readable } = this
    const attempts: Attempt[] = []
    for (const attempt of this.#waiting.splice(0, batchMax)) {
      if (this.#isReadable(attempt)) attempts.push(attempt)
      else this.#deps.sendToAgent(attempt)
    }
    if (attempts.length === 0) {
      this.#sendSoon()
      return
    }
    const queries = attempts.map(
      ({ key, query: { entity, lookup } }): CopyQuery => [
        entity.name,
        readable?.lookups.get(lookup.prefix) as number,
        copiedKeys(lookup, key),
        !lookup.many,
      ],
    )
    this.#sent = { attempts, readable, timer: this.#deps.clock.after(copyFirstLimitMs, () => this.#giveUp()) }
    this.#port?.postMessage(JSON.stringify(queries))
  }

  #onReply(reply: string | null): void {
    const position = this.#deps.catchUp()
    const { attempts, readable, timer } = this.#sent as Batch
    const found = reply === null ? undefined : (JSON.parse(reply) as Stamped<Row[][]>)
    timer.cancel()
    this.#sent = undefined
    for (const [i, attempt] of attempts.entries()) {
      if (!found || position === undefined) this.#deps.sendToAgent(attempt)
      else if (readable !== this.readable) this.load(attempt)
      else this.#settle(attempt, found.value[i] as Row[], found.stamp, position)
    }
    this.#sendSoon()
  }

  #settle(attempt: Attempt, rows: Row[], stamp: Stamp, position: Position): void {
    const { key, query } = attempt
    const { lookup } = query
    const recent = this.#deps.recent()
    const isCurrent = recent.includes(stamp) && recent.isUnchanged(key, lookup.prefix, stamp.position)
    // The agent reports a value that it could not decrypt, and a key that is not unique.
    const isInvalid = rows.some(findSealed) || (!lookup.many && rows.length > 1)
    if (isCurrent && !isInvalid) attempt.resolve(toCachedValue(key, lookup, rows.sort(byCreation)), position)
    else this.#deps.sendToAgent(attempt)
  }

  /** Hands all open lookups to the agent. Later ones go there too, until the reader has replied. */
  #giveUp(): void {
    this.#sent?.timer.cancel()
    for (const attempt of [...(this.#sent?.attempts.splice(0) ?? []), ...this.#waiting.splice(0)])
      this.#deps.sendToAgent(attempt)
  }
}
