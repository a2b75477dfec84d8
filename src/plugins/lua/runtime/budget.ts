// Limits the instructions and CPU time of one Lua call.
import { threadCpuUsage } from 'node:process'
import { systemClock } from '../../../base/clock.ts'
import type { LuaBound } from './errors.ts'

export interface LuaBounds {
  /**
   * Per call. Work that the host does for Lua, such as matching a pattern, is counted as instructions too.
   */
  readonly instructions: number
  /**
   * CPU time per call. It stops loops that move a lot of data with few instructions. Waiting does not count.
   */
  readonly cpuMs: number
  /** Per runtime. An instance starts with 16 MB, so a smaller limit has the same effect as 16 MB. */
  readonly memoryBytes: number
}

/**
 * An endless loop blocks its worker for about a tenth of a second. A typical plugin needs a few thousand
 * instructions.
 */
export const defaultBounds: LuaBounds = { instructions: 10_000_000, cpuMs: 1000, memoryBytes: 64 * 2 ** 20 }

/** The clock is read after this many instructions, which makes Lua about a tenth slower. */
export const instructionsPerCheck = 200
/** Reading the processor time is a system call, so calls that are shorter than this never do it. */
const cpuCheckIntervalMs = 5

export class BoundReached {
  readonly bound: LuaBound
  readonly reason: string

  constructor(bound: LuaBound, reason: string) {
    this.bound = bound
    this.reason = reason
  }
}

export class Budget {
  readonly #bounds: LuaBounds
  #instructions = 0
  #nextCheck = instructionsPerCheck
  #cpuMs = 0
  #checkedAtMs: number | undefined
  #threadCpuMs: number | undefined

  constructor(bounds: LuaBounds) {
    this.#bounds = bounds
  }

  /** @throws {BoundReached} */
  spend(instructions: number): void {
    this.#instructions += instructions
    if (this.#instructions < this.#nextCheck) return
    this.#nextCheck = this.#instructions + instructionsPerCheck
    if (this.#instructions > this.#bounds.instructions)
      throw new BoundReached(
        'instructions',
        `the code ran more than ${this.#bounds.instructions} instructions`,
      )
    this.#checkTime()
  }

  renew(): void {
    this.#instructions = 0
    this.#nextCheck = instructionsPerCheck
    this.#cpuMs = 0
  }

  /** Other requests use the thread while the call waits, and their time must not count. */
  pause(): void {
    this.#checkedAtMs = undefined
    this.#threadCpuMs = undefined
  }

  #checkTime(): void {
    const nowMs = systemClock.monotonic()
    this.#checkedAtMs ??= nowMs
    if (nowMs - this.#checkedAtMs < cpuCheckIntervalMs) return
    const { user, system } = threadCpuUsage()
    const threadCpuMs = (user + system) / 1000
    this.#cpuMs += threadCpuMs - (this.#threadCpuMs ?? threadCpuMs)
    this.#threadCpuMs = threadCpuMs
    this.#checkedAtMs = nowMs
    if (this.#cpuMs > this.#bounds.cpuMs)
      throw new BoundReached('time', `the code used more than ${this.#bounds.cpuMs} ms of CPU time`)
  }
}
