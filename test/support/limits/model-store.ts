// A store of counts that keeps every call with its time, and derives each answer from that history.
import { periods, windowEndsAt, windowStartsAt } from '../../../src/base/calendar.ts'
import { partMsOf, usedOf, windowParts } from '../../../src/base/window-count.ts'
import type { Counter, CountRequest, CountResult } from '../../../src/plugins/kit/limits/batch.ts'

export class ModelStore {
  readonly #calls = new Map<string, { at: number; times: number }[]>()

  /** The identifiers of all counters. */
  get identifiers(): string[] {
    return [...new Set(this.#calls.keys().map((key) => key.split('|')[0] as string))]
  }

  /** Returns the calls from `from` until before `to`. A counter with `sizes` has calls for each size. */
  sum(identifier: string, from: number, to: number, seconds?: number): number {
    const calls = this.#callsOf(identifier, seconds)
    return calls.reduce((sum, { at, times }) => sum + (at >= from && at < to ? times : 0), 0)
  }

  count(request: CountRequest, now: number): CountResult {
    const { identifier, limits, sizes, wanted, forced } = request
    const at = Math.min(request.at ?? now, now)
    const add = (times: number) => {
      for (const seconds of sizes ?? [undefined]) this.#callsOf(identifier, seconds).push({ at, times })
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
      this.sum(identifier, windowStartsAt(period, at), windowEndsAt(period, at)),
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

  #callsOf(identifier: string, seconds: number | undefined) {
    const key = `${identifier}|${seconds}`
    const calls = this.#calls.get(key) ?? []
    this.#calls.set(key, calls)
    return calls
  }
}
