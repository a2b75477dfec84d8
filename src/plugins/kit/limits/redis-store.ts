// Counts batches on one Redis server. Each request has a script and an outcome of its own.
import { describeError } from '../../../base/errors.ts'
import {
  type CountBatch,
  type CountFailure,
  type CountOutcome,
  type CountRequest,
  lifetimeOf,
  lowerBoundFor,
} from './batch.ts'
import { type RedisConnection, ScriptNotRun, ServerIsReplica, type Session } from './redis-connection.ts'
import type { RedisMarker } from './redis-marker.ts'
import { type CountInRedis, deniesKey, type RunScript, spansShards } from './redis-script.ts'
import { DigestRejected } from './redis-script-cache.ts'

export interface RedisStoreOptions {
  readonly connection: RedisConnection
  readonly count: CountInRedis
  /** Undefined outside of a node, which has no counts to restore. */
  readonly marker: RedisMarker | undefined
  /** Called when a batch has shown that the server has lost data. */
  readonly onLoss: () => void
}

export class RedisStore {
  readonly #options: RedisStoreOptions
  /**
   * The sessions on which the node's marker (redis-marker.ts), which detects data loss, has been checked,
   * with true if the last check has succeeded.
   */
  readonly #checked = new WeakMap<Session, boolean>()
  /** False once the server has rejected a script because of its markers' keys. */
  #hasMarkers = true

  constructor(options: RedisStoreOptions) {
    this.#options = options
  }

  readonly count: CountBatch = (requests, onLate) => {
    let isLate = false
    const onTimeout = (message: string) => {
      if (!isLate) onLate(requests.map(() => ({ message, isRepeatable: false })))
      isLate = true
    }
    return this.#options.connection
      .use((session) => this.#countOn(session, (...args) => session.run(...args, onTimeout), requests))
      .catch((error) => requests.map(() => ({ message: describeError(error), isRepeatable: true })))
  }

  /**
   * The marker follows the counts in the same round trip. A new connection checks it first as well, since a
   * restart or a failover usually closes the connections.
   * @throws only if nothing was counted
   */
  async #countOn(session: Session, run: RunScript, requests: readonly CountRequest[]) {
    const { marker, onLoss } = this.#options
    if (!this.#checked.get(session)) await this.#check(session, run, requests)
    const epoch = marker?.epoch ?? 0
    const counting = Promise.all(requests.map((request) => this.#countOne(run, request, epoch)))
    try {
      await this.#check(session, run, requests)
      if (epoch === (marker?.epoch ?? 0)) return await counting
      onLoss()
      throw new Error('Redis has lost data')
    } catch (error) {
      // The results may lack what the server has lost, so they must not decide anything.
      const failures = (await counting).map((outcome, i): CountFailure => {
        if ('message' in outcome) return outcome
        const hasCounted = outcome.granted > 0 || requests[i]?.forced !== 0
        return this.#failureOf(error, !hasCounted)
      })
      if (error instanceof ServerIsReplica && failures.every(({ isRepeatable }) => isRepeatable)) throw error
      return failures
    }
  }

  async #check(session: Session, run: RunScript, requests: readonly CountRequest[]): Promise<void> {
    const isNew = !this.#checked.has(session)
    try {
      await this.#options.marker?.advance(withRetry(run), isNew, Math.max(...requests.map(lifetimeOf)))
      this.#checked.set(session, true)
    } catch (error) {
      if (!isNew) this.#checked.set(session, false)
      throw error
    }
  }

  async #countOne(run: RunScript, original: CountRequest, epoch: number): Promise<CountOutcome> {
    const { count } = this.#options
    const request = { ...original, floor: lowerBoundFor(original, epoch) }
    if (this.#hasMarkers)
      try {
        return { ...(await count(run, request, true)), epoch }
      } catch (error) {
        // A retry here could follow a higher serial number of the batch, and would then count nothing.
        if (error instanceof DigestRejected)
          return { message: error.message, isRepeatable: true, isRetried: true }
        if (!spansShards(error) && !deniesKey(error)) return this.#failureOf(error)
      }
    try {
      const result = await count(withRetry(run), request, false)
      this.#hasMarkers = false
      return { ...result, epoch, lacksMarkers: true }
    } catch (error) {
      return { ...this.#failureOf(error), isNumbered: false }
    }
  }

  #failureOf(error: unknown, isRepeatable = error instanceof ScriptNotRun): CountFailure {
    return { message: describeError(error), isRepeatable, isNumbered: !isRepeatable && this.#hasMarkers }
  }
}

/** Retries a Lua script whose digest Redis has rejected. Use it only if the order does not matter. */
function withRetry(run: RunScript): RunScript {
  const retrying: RunScript = (...args) =>
    run(...args).catch((error) =>
      error instanceof DigestRejected ? retrying(...args) : Promise.reject(error),
    )
  return retrying
}
