// A reference model of a rate limit counter store. It records every call with its time, and derives each
// result from that history.
import { type Period, periods, windowEndsAt, windowStartsAt } from '../../../src/base/calendar.ts'
import { partMsOf, usedOf, windowParts } from '../../../src/base/window-count.ts'
import {
  type Counter,
  type CountRequest,
  type CountResult,
  lowerBoundFor,
} from '../../../src/plugins/kit/limits/batch.ts'

export class ModelStore {
  #calls = new Map<string, { at: number; times: number }[]>()
  /** The last serial number of each sender, and the time of the last correction of each identifier. */
  #markers = new Map<string, number>()
  #epoch = 1
  /** How often a correction has replaced a counter. */
  replacements = 0

  /** The identifiers of all counters. */
  get identifiers(): string[] {
    return [...new Set(this.#calls.keys().map((key) => key.split('|')[0] as string))]
  }

  /**
   * Returns the number of calls in [`from`, `to`). Each period and each window size is counted separately.
   */
  sum(identifier: string, from: number, to: number, size: number | Period): number {
    const calls = this.#callsOf(identifier, size)
    return calls.reduce((sum, { at, times }) => sum + (at >= from && at < to ? times : 0), 0)
  }

  /** Deletes all counters, as an operator does. */
  clear(): void {
    this.#calls.clear()
  }

  /** Returns a function that takes the store back to its present state, as a failover to a replica does. */
  snapshot(): () => void {
    const saved = structuredClone([this.#calls, this.#markers] as const)
    return () => {
      ;[this.#calls, this.#markers] = structuredClone(saved)
      this.#epoch++
    }
  }

  restartEmpty(): void {
    this.#calls.clear()
    this.#markers.clear()
    this.#epoch++
  }

  /**
   * Restores the counter if the store has lost data, and counts the request unless it was already counted.
   */
  answer(request: CountRequest, now: number, countsAll = true): CountResult {
    const { identifier, serial } = request
    this.#restore(request, now)
    const isRepeated = serial !== undefined && serial.number <= (this.#markers.get(serial.sender) ?? 0)
    if (serial && !isRepeated) this.#markers.set(serial.sender, serial.number)
    const result = this.count(isRepeated ? { ...request, wanted: 0, forced: 0 } : request, now, countsAll)
    return { ...result, epoch: this.#epoch, correctedAt: this.#markers.get(identifier) ?? 0 }
  }

  #restore(request: CountRequest, now: number): void {
    const { identifier, sizes, at = now } = request
    const floor = lowerBoundFor(request, this.#epoch)
    const correctedAt = this.#markers.get(identifier) ?? 0
    if (!floor || floor.correctedAt < correctedAt) return
    if (floor.correctedAt > correctedAt) this.replacements++
    this.#markers.set(identifier, floor.correctedAt)
    const { used } = this.count({ ...request, wanted: 0, forced: 0 }, now)
    for (const [i, count] of floor.counts.entries()) {
      const missing = count - (used[i] as number)
      const times = floor.correctedAt > correctedAt ? missing : Math.max(0, missing)
      this.#callsOf(identifier, sizes?.[i] ?? periods[i]).push({ at, times })
    }
  }

  /** @param countsAll  false for a store that counts only the periods with a limit */
  count(request: CountRequest, now: number, countsAll = true): CountResult {
    const { identifier, limits, sizes, wanted, forced } = request
    const at = Math.min(request.at ?? now, now)
    const add = (times: number) => {
      const counted = sizes ?? periods.filter((_, i) => countsAll || limits[i] !== null)
      for (const size of counted) this.#callsOf(identifier, size).push({ at, times })
    }
    const read = () => (sizes ? this.#windows(request, at, now) : this.#periods(identifier, at, now))
    add(forced)
    const rooms = read().counts.map((used, i) => Math.ceil((limits[i] ?? Infinity) - used))
    const granted = Math.max(0, Math.min(wanted, ...rooms))
    add(granted)
    const { used, leftMs } = read()
    return { granted, used, leftMs, now }
  }

  #periods(identifier: string, at: number, now: number) {
    const used = periods.map((period) =>
      this.sum(identifier, windowStartsAt(period, at), windowEndsAt(period, at), period),
    )
    return {
      counts: used,
      used,
      leftMs: periods.map((period) => Math.max(0, windowEndsAt(period, at) - now)),
    }
  }

  #windows({ identifier, sizes = [], slides }: Counter, at: number, now: number) {
    const counts = sizes.map((seconds) => {
      const sizeMs = seconds * 1000
      const start = Math.floor(at / sizeMs) * sizeMs
      const leftMs = Math.max(0, start + sizeMs - now)
      const sum = (from: number, lengthMs: number) => this.sum(identifier, from, from + lengthMs, seconds)
      const marks = Array.from({ length: windowParts }, (_, i) => {
        const endMs = (i + 1) * partMsOf(seconds)
        return sum(start + endMs <= now ? start : start - sizeMs, endMs)
      })
      const previous = slides && leftMs > 0 ? sum(start - sizeMs, sizeMs) : 0
      return { seconds, current: sum(start, sizeMs), previous, leftMs, marks }
    })
    return {
      counts: counts.map(usedOf),
      used: [
        ...counts.map(({ current }) => current),
        ...counts.map(({ previous }) => previous),
        ...counts.flatMap(({ marks }) => marks),
      ],
      leftMs: counts.map(({ leftMs }) => leftMs),
    }
  }

  #callsOf(identifier: string, size: number | Period | undefined) {
    const key = `${identifier}|${size}`
    const calls = this.#calls.get(key) ?? []
    this.#calls.set(key, calls)
    return calls
  }
}
