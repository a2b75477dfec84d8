// Helpers for tests of the log, the follower and the store.

import { systemClock } from '../../../src/base/clock.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Stamp } from '../../../src/base/stamp.ts'
import { Database, type DatabaseOptions } from '../../../src/datastore/postgres/database.ts'
import { eventDigest } from '../../../src/event-log/digest.ts'
import { type LogEvent, parseChange, transactionsOf } from '../../../src/event-log/event.ts'
import type { EventLog, Page, Subscriber } from '../../../src/event-log/event-log.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { plainDatabase } from '../permissive-options.ts'

export const parts = { clock: systemClock, random: systemRandom, logger: silentLogger }

export function openDatabase(test: TestDatabase, options: Partial<DatabaseOptions> = {}): Database {
  const { host, port, user, password, database } = test
  return new Database(
    { ...plainDatabase, host, port, user, password, database, ...options },
    { logger: silentLogger },
  )
}

/** Records applied events and reloads. Like those of a store, loads are stamped with the log's head. */
export class Recorder implements Subscriber {
  /** The events of each call of `apply`. */
  readonly calls: (readonly LogEvent[])[] = []
  readonly loads: string[] = []
  readonly #log: EventLog
  /** Called before each load; may throw. */
  onLoad: () => void | Promise<void> = () => {}

  constructor(log: EventLog) {
    this.#log = log
  }

  apply(events: readonly LogEvent[]): void {
    this.calls.push(events)
  }

  /** A transaction that was split between two calls counts twice. */
  get transactions() {
    return this.calls.flatMap((events) => transactionsOf(events))
  }

  async load(reason: string): Promise<Stamp> {
    this.loads.push(reason)
    await this.onLoad()
    return this.#log.head()
  }

  positions(): number[] {
    return this.transactions.flat().map(({ position }) => position)
  }

  changes(): string[] {
    return this.transactions.flat().map((event) => {
      const { entity, operation } = changeOf(event)
      return `${operation} ${entity}`
    })
  }
}

/** A log in memory, with the rules of the Postgres one. */
export class MemoryLog implements EventLog {
  events: LogEvent[] = [event(0, 0, '', 'genesis')]
  /** Transactions per page. */
  pageTransactions = 100
  reads = 0
  /** Awaited between a read of the log and its response; may throw. */
  delay: () => void | Promise<void> = () => {}

  async head(): Promise<Stamp> {
    const head = this.at(this.events.length - 1)
    await this.delay()
    return head
  }

  async read(applied: Stamp): Promise<Page> {
    this.reads++
    const page = this.#page(applied)
    await this.delay()
    return page
  }

  async hasBoth(...stamps: readonly [Stamp, Stamp]): Promise<boolean> {
    const isHere = stamps.every(({ position, digest }) => this.events[position]?.digest === digest)
    await this.delay()
    return isHere
  }

  at(position: number): Stamp {
    const { digest } = this.events[position] as LogEvent
    return { position, digest }
  }

  /** Appends one transaction with an event per body. */
  append(...bodies: string[]): Stamp {
    const first = this.events.length
    for (const body of bodies) {
      const before = this.events.at(-1)?.digest ?? ''
      this.events.push(event(this.events.length, first, before, body))
    }
    return this.at(this.events.length - 1)
  }

  /** Deletes all events from `position` on. */
  cut(position: number): void {
    this.events = this.events.slice(0, position)
  }

  #page(applied: Stamp): Page {
    const here = this.events[applied.position]
    if (here?.digest !== applied.digest) return { kind: 'other-history' }
    const firsts = this.events.slice(applied.position + 1).map(({ first }) => first)
    const taken = [...new Set(firsts)].slice(0, this.pageTransactions)
    const events = this.events.filter(({ first }) => taken.includes(first))
    return { kind: 'events', events, more: events.length < firsts.length }
  }
}

function event(position: number, first: number, before: string, text: string): LogEvent {
  const body = text.startsWith('{') ? text : JSON.stringify({ entity: 'gateway_routes', operation: text })
  return { position, first, digest: eventDigest(before, position, body), body }
}

/** Parses an event as it is stored. */
export function changeOf(event: LogEvent) {
  return parseChange(event, new Keyring([]))
}
