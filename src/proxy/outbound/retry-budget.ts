// Bounds the retries of each service by a share of its recent requests, so that retries cannot multiply the
// load on a service that is slow already. The counts are in a hash table that all workers of a node share. It
// has no locks: a race can lose a few counts when a period begins, and a budget needs no more precision.
import type { Clock } from '../../base/clock.ts'

/** Retries may be this share of the requests. */
const retryRatio = 0.2
/** Retries that are always allowed, for services with few requests. */
const retriesMin = 10

/**
 * The cap on the "lead": how far successful retries outnumber failed ones. While the lead is positive,
 * retries may exceed the budget. With the cap, they stop doing so soon after the last healthy server has
 * failed.
 */
const leadMax = 6

/** Counts are kept for the last 10 s, in five periods. */
const periodMs = 2000
const periods = 5

/**
 * The number of services that can be tracked within these 10 s, which takes 1 MB. The operating system
 * allocates memory when it is first used.
 */
const entries = 2 ** 14
/**
 * The number of entries that linear probing searches for a key. A service that finds all of them in use has
 * no budget, and so keeps all its retries.
 */
const probesMax = 16

/** An entry is its key, and then these 32-bit words for each period. It fills one CPU cache line. */
const word = { period: 0, requests: 1, retries: 2 } as const
const periodWords = 3
const entryWords = 1 + periods * periodWords

const noEntry = -1

/**
 * After all entries, each entry has two more words about the requests that were retried after a status: the
 * lead of successes over failures, and the period of the last outcome.
 */
const leadsStart = entries * entryWords

export function retryBudgetBuffer(): SharedArrayBuffer {
  return new SharedArrayBuffer((leadsStart + 2 * entries) * Int32Array.BYTES_PER_ELEMENT)
}

/** Each method takes the `key` of a `ServiceConnection`. */
export class RetryBudget {
  readonly #words: Int32Array
  readonly #clock: Pick<Clock, 'monotonic'>

  constructor(buffer: SharedArrayBuffer, clock: Pick<Clock, 'monotonic'>) {
    this.#words = new Int32Array(buffer)
    this.#clock = clock
  }

  countRequest(key: number): void {
    const period = this.#period()
    const entry = this.#findEntry(key, period)
    if (entry !== noEntry) this.#add(entry, period, word.requests)
  }

  /** Counts retries, or returns false if the budget cannot cover them. An unused budget covers any count. */
  take(key: number, count = 1): boolean {
    const period = this.#period()
    const entry = this.#findEntry(key, period)
    if (entry === noEntry) return true
    const allowed = Math.max(retriesMin, count, this.#sum(entry, period, word.requests) * retryRatio)
    if (this.#sum(entry, period, word.retries) + count > allowed) return false
    this.#add(entry, period, word.retries, count)
    return true
  }

  /** Counts a retry even beyond the budget. */
  overdraw(key: number): void {
    const period = this.#period()
    const entry = this.#findEntry(key, period)
    if (entry !== noEntry) this.#add(entry, period, word.retries)
  }

  /** Returns true if retries after a status have mostly succeeded lately, or undefined if none has ended. */
  doRetriesSucceed(key: number): boolean | undefined {
    const period = this.#period()
    const entry = this.#findEntry(key, period)
    const lead = entry === noEntry ? undefined : this.#lead(entry, period)
    return lead === undefined ? undefined : lead > 0
  }

  /** Records the outcome of a request that was retried after a status. */
  countOutcome(key: number, isSuccess: boolean): void {
    const period = this.#period()
    const entry = this.#findEntry(key, period)
    if (entry === noEntry) return
    const lead = (this.#lead(entry, period) ?? 0) + (isSuccess ? 1 : -1)
    Atomics.store(this.#words, leadIndexOf(entry), Math.max(0, Math.min(leadMax, lead)))
    Atomics.store(this.#words, leadIndexOf(entry) + 1, period)
  }

  #lead(entry: number, period: number): number | undefined {
    const at = leadIndexOf(entry)
    return Atomics.load(this.#words, at + 1) > period - periods ? Atomics.load(this.#words, at) : undefined
  }

  /** Refunds one retry. */
  refund(key: number): void {
    const period = this.#period()
    const entry = this.#findEntry(key, period)
    if (entry === noEntry) return
    // Subtract the retry from a period in which one was counted. A negative count in a later period would
    // outlast the retry, and raise the budget.
    for (let past = period; past > period - periods; past--) {
      const at = periodIndexOf(entry, past)
      if (this.#at(at + word.period) !== past || this.#at(at + word.retries) <= 0) continue
      Atomics.sub(this.#words, at + word.retries, 1)
      return
    }
  }

  /** Periods are numbered from `periods`, so that the zeros of an unused entry lie in the past. */
  #period(): number {
    return Math.floor(this.#clock.monotonic() / periodMs) + periods
  }

  #findEntry(key: number, period: number): number {
    for (let i = 0; i < probesMax; i++) if (this.#at(entryOf(key + i)) === key) return entryOf(key + i)
    for (let i = 0; i < probesMax; i++) {
      const entry = entryOf(key + i)
      const owner = this.#at(entry)
      if (owner === key) return entry
      if (this.#sum(entry, period, word.period) > 0) continue
      const found = Atomics.compareExchange(this.#words, entry, owner, key)
      if (found === owner) this.#words[leadIndexOf(entry) + 1] = 0
      if (found === owner || found === key) return entry
    }
    return noEntry
  }

  #add(entry: number, period: number, counter: number, count = 1): void {
    const at = periodIndexOf(entry, period)
    const before = this.#at(at + word.period)
    if (before < period && Atomics.compareExchange(this.#words, at + word.period, before, period) === before)
      this.#words.fill(0, at + word.requests, at + periodWords)
    Atomics.add(this.#words, at + counter, count)
  }

  /** Adds up one word of the periods that still count. */
  #sum(entry: number, period: number, counter: number): number {
    let sum = 0
    for (let at = entry + 1; at < entry + entryWords; at += periodWords)
      if (this.#at(at + word.period) > period - periods) sum += this.#at(at + counter)
    return sum
  }

  #at(index: number): number {
    return this.#words[index] as number
  }
}

function entryOf(slot: number): number {
  return (slot & (entries - 1)) * entryWords
}

function leadIndexOf(entry: number): number {
  return leadsStart + 2 * (entry / entryWords)
}

function periodIndexOf(entry: number, period: number): number {
  return entry + 1 + (period % periods) * periodWords
}
