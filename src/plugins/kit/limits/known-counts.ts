// A node's records of the rate-limit counters in Redis, one per calendar period. Its workers share them.
//
// - A healthy Redis decides. The node adds only the calls that it has passed and not yet written.
// - During an outage, the node continues from the last count that Redis reported.
// - After a lost connection, or on another server, the next script for a key first raises it to that count.
// - Any other count that falls is a reset.
import { type Period, periods, windowEndsAt, windowStartsAt } from '../../../base/calendar.ts'
import type { Clock } from '../../../base/clock.ts'
import type { KnownCount, KnownCountTable } from '../../api/shipped.ts'
import type { Counter, CountRequest, CountResult } from './batch.ts'

/** A record outlives its window by this time, for the requests that still wait for Redis. */
const graceMs = 10_000

/** No server has this id, so the next script raises the count. */
const unconfirmed = -1

/** One connection to a store. */
export interface StoreSession {
  /** Differs after a restart or a failover. Never negative. */
  readonly serverId: number
  /** When this worker last lost a connection, in ms since 1970. */
  readonly lostAt: number
  /** False once another connection has taken its place. */
  isOpen(): boolean
}

export class KnownCounts {
  readonly #table: KnownCountTable
  readonly #storeName: string
  readonly #clock: Clock

  constructor(table: KnownCountTable, storeName: string, clock: Clock) {
    this.#table = table
    this.#storeName = storeName
    this.#clock = clock
  }

  /** Returns the record of each period in the windows of `at`, or undefined for one without a limit. */
  read(counter: Counter, at: number): (KnownCount | undefined)[] {
    return this.#change(counter, at, () => undefined)
  }

  /** Counts calls as passed if this node's calls alone leave room for them. Returns the new records if so. */
  reserve(counter: Counter, at: number, cost: number): (KnownCount | undefined)[] | undefined {
    let fullAt: number | undefined
    const records = this.#change(counter, at, (record, i) => {
      if (record.passed + cost > Math.ceil(counter.limits[i] as number)) fullAt ??= i
      if (fullAt === undefined) record.passed += cost
    })
    if (fullAt === undefined) return records
    this.add({ ...counter, limits: counter.limits.slice(0, fullAt) }, at, -cost)
    return undefined
  }

  /** Counts calls as passed, regardless of limits. A negative number gives calls back. */
  add(counter: Counter, at: number, times: number): void {
    this.#change(counter, at, (record) => {
      record.passed += times
    })
  }

  /** Notes calls whose reply was lost. Unlike a repetition, raising the count cannot count them twice. */
  lose(counter: Counter, at: number, times: number): void {
    this.#change(counter, at, (record) => {
      record.sent += times
      record.serverId = unconfirmed
    })
  }

  /** Runs `count` with the floors that `session` needs, and records its result. */
  async count(
    request: CountRequest,
    session: StoreSession,
    count: (request: CountRequest) => Promise<CountResult>,
  ): Promise<CountResult> {
    const sentAt = this.#clock.now()
    const { at = sentAt } = request
    const before = this.read(request, at)
    const floors = before.map((record) =>
      record && (record.serverId !== session.serverId || record.storedAt <= session.lostAt)
        ? floorOf(record)
        : 0,
    )
    const result = await count({ ...request, floors })
    this.#change(request, at, (record, i) => {
      const stored = result.used[i] as number
      // Replies reach the workers in any order, so only one that nothing has overtaken shows a fall.
      const isLatest =
        session.isOpen() && record.stored === before[i]?.stored && record.sent === before[i].sent
      record.sent += request.forced + result.granted
      if (!isLatest && stored < floorOf(record)) {
        record.stored = Math.max(record.stored, stored)
        return
      }
      const sent = Math.max(0, Math.min(record.sent, stored))
      record.passed += sent - record.sent
      Object.assign(record, { sent, stored, storedAt: sentAt, serverId: session.serverId })
    })
    return result
  }

  #change(
    { table, api, identifier, limits }: Counter,
    at: number,
    change: (record: KnownCount, i: number) => void,
  ): (KnownCount | undefined)[] {
    return limits.map((limit, i) => {
      if (limit === null) return undefined
      const period = periods[i] as Period
      const name = `${this.#storeName} ${table} ${api} ${identifier} ${period} ${windowStartsAt(period, at)}`
      return this.#table.changeKnown(name, windowEndsAt(period, at) + graceMs, (record) => change(record, i))
    })
  }
}

/** Returns the count by which a node decides while the store is away. */
export function estimateOf(record: KnownCount): number {
  return floorOf(record) + record.passed - record.sent
}

/** Returns the least count that the store has unless it has lost calls. */
function floorOf({ stored, sent }: KnownCount): number {
  return Math.max(stored, sent)
}
