// Loads a missing key once, however many callers wait for it, and never lets a late result replace a newer
// value. A load in progress, with its waiting callers, is called a flight.
//
// A result can be read before an event and arrive after it. If it were stored, the old value would stay
// forever: entries do not expire, and the event is not repeated. Log positions prevent that:
//
//   - Every result includes the position at which it was read.
//   - Every flight has a minimum position that it accepts. It starts at the position that this thread has
//   applied, and each event for the key raises it.
//   - The cache rejects a result below the minimum, and the flight loads again.
import type { Position } from '../../base/stamp.ts'
import type { Entry } from './entry.ts'
import { FloorNotReached, LoadAbandoned, LoadsBusy } from './errors.ts'
import type { MinPosition, MinPositions } from './min-position.ts'

export interface FlightCache<T> {
  readonly minPositions: MinPositions
  /** Returns undefined, and stores nothing, if `position` is below the minimum position. */
  fill(
    key: string,
    value: T | null,
    position: Position,
    minPosition: MinPosition,
    isStale: boolean,
  ): Entry<T> | undefined
  peekStale(key: string): Entry<T> | undefined
}

export interface SingleFlightOptions<T, Q> {
  /** Returns the position that this thread has applied. */
  readonly position: () => Position
  /** Starts a load, which has to end with `attempt.resolve` or `attempt.reject`. */
  readonly send: (attempt: LoadAttempt<T, Q>) => void
  /**
   * Bounds the loads that run at once. More fill a cold cache faster and leave the datastore less time for
   * writes.
   */
  readonly flightsMax: number
  /** Bounds the callers that wait, for all keys together. */
  readonly waitersMax: number
}

/** The value is correct at `position`. */
export interface FlightResult<T> extends Entry<T> {
  /** True if the datastore did not respond, and the value comes from a purged entry or the local copy. */
  readonly isStale: boolean
}

export interface LoadAttempt<T, Q> {
  readonly key: string
  readonly query: Q
  /** The first load of a flight has round 0. */
  readonly round: number
  resolve(value: T | null, position: Position, isStale?: boolean): void
  reject(error: unknown): void
}

interface Waiter<T> {
  readonly resolve: (result: FlightResult<T>) => void
  readonly reject: (error: unknown) => void
  readonly isWaiting: () => boolean
}

interface Flight<T, Q> {
  readonly key: string
  readonly query: Q
  readonly waiters: Waiter<T>[]
  minPosition: MinPosition
  round: number
  /** This is undefined while the flight queues. */
  attempt: LoadAttempt<T, Q> | undefined
}

/**
 * Bounds the loads of one flight. A load is repeated only if an event for its key came meanwhile, so this
 * many in a row mean that the source is far behind.
 */
const roundsMax = 6

const always = () => true

export class SingleFlight<T, Q> {
  readonly #cache: FlightCache<T>
  readonly #options: SingleFlightOptions<T, Q>
  readonly #flights = new Map<string, Flight<T, Q>>()
  readonly #queue = new Set<Flight<T, Q>>()
  #loading = 0
  #waiting = 0

  constructor(cache: FlightCache<T>, options: SingleFlightOptions<T, Q>) {
    this.#cache = cache
    this.#options = options
  }

  /**
   * Joins the flight of `key`, or starts one. The result is in the cache before any caller has it.
   *
   * @param isWaiting  checked before each load; a flight without waiting callers ends
   * @throws {LoadsBusy} if `waitersMax` callers wait; {FloorNotReached} after `roundsMax` results below the
   *   minimum position; otherwise the error that `attempt.reject` was given, unless a purged entry can be
   *   served
   */
  load(key: string, query: Q, isWaiting: () => boolean = always): Promise<FlightResult<T>> {
    const { waitersMax } = this.#options
    if (this.#waiting >= waitersMax) return Promise.reject(new LoadsBusy(waitersMax))
    const running = this.#flights.get(key)
    const flight = running ?? this.#open(key, query)
    this.#waiting++
    return new Promise((resolve, reject) => {
      flight.waiters.push({ resolve, reject, isWaiting })
      if (!running) this.#start(flight)
    })
  }

  /** Loads everything again after a reset of the cache. Results of earlier loads are ignored. */
  restart(): void {
    this.#loading = 0
    this.#queue.clear()
    const flights = [...this.#flights.values()]
    for (const flight of flights) flight.attempt = undefined
    for (const flight of flights) {
      flight.minPosition = this.#cache.minPositions.open(flight.key, this.#options.position())
      flight.round = 0
      this.#start(flight)
    }
  }

  rejectAll(error: unknown): void {
    for (const flight of [...this.#flights.values()]) this.#end(flight, (waiter) => waiter.reject(error))
  }

  #open(key: string, query: Q): Flight<T, Q> {
    const minPosition = this.#cache.minPositions.open(key, this.#options.position())
    const flight: Flight<T, Q> = { key, query, waiters: [], minPosition, round: 0, attempt: undefined }
    this.#flights.set(key, flight)
    return flight
  }

  #start(flight: Flight<T, Q>): void {
    if (!flight.waiters.some((waiter) => waiter.isWaiting())) {
      this.#end(flight, (waiter) => waiter.reject(new LoadAbandoned()))
    } else if (this.#loading >= this.#options.flightsMax) {
      this.#queue.add(flight)
    } else {
      this.#send(flight)
    }
  }

  #send(flight: Flight<T, Q>): void {
    const { key, query, round } = flight
    const attempt: LoadAttempt<T, Q> = {
      key,
      query,
      round,
      resolve: (value, position, isStale = false) => {
        if (flight.attempt === attempt) this.#resolve(flight, value, position, isStale)
      },
      reject: (error) => {
        if (flight.attempt === attempt) this.#reject(flight, error)
      },
    }
    this.#loading++
    flight.attempt = attempt
    this.#options.send(attempt)
  }

  #resolve(flight: Flight<T, Q>, value: T | null, position: Position, isStale: boolean): void {
    const entry = this.#cache.fill(flight.key, value, position, flight.minPosition, isStale)
    if (!entry) {
      this.#retry(flight)
      return
    }
    // An event for the key would have raised the minimum position, so the value is still correct at the
    // position applied by now.
    const correctAt = Math.max(entry.position, this.#options.position())
    const result = { value: entry.value, position: correctAt, isStale }
    this.#end(flight, (waiter) => waiter.resolve(result))
  }

  #retry(flight: Flight<T, Q>): void {
    this.#release(flight)
    flight.round++
    if (flight.round < roundsMax) this.#start(flight)
    else this.#end(flight, (waiter) => waiter.reject(new FloorNotReached(roundsMax)))
  }

  #reject(flight: Flight<T, Q>, error: unknown): void {
    const stale = this.#cache.peekStale(flight.key)
    if (stale) {
      const position = Math.max(stale.position, this.#options.position())
      this.#end(flight, (waiter) => waiter.resolve({ value: stale.value, position, isStale: true }))
    } else {
      this.#end(flight, (waiter) => waiter.reject(error))
    }
  }

  #end(flight: Flight<T, Q>, settle: (waiter: Waiter<T>) => void): void {
    this.#cache.minPositions.close(flight.key, flight.minPosition)
    this.#flights.delete(flight.key)
    this.#queue.delete(flight)
    this.#waiting -= flight.waiters.length
    for (const waiter of flight.waiters) settle(waiter)
    this.#release(flight)
  }

  /** Ends the flight's load, if one is running, and starts queued flights in its place. */
  #release(flight: Flight<T, Q>): void {
    if (flight.attempt === undefined) return
    flight.attempt = undefined
    this.#loading--
    for (const next of this.#queue) {
      if (this.#loading >= this.#options.flightsMax) break
      this.#queue.delete(next)
      this.#start(next)
    }
  }
}
