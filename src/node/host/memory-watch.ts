// Watches the memory of the whole process: returns free blocks to the system, and keeps it within its
// limit.
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { saveMemory } from '../../base/node-internals/thread-heap.ts'
import { loadTrim } from '../../base/os/allocator.ts'
import { anonymousBytes } from '../../base/os/process.ts'
import { once } from '../../base/packages.ts'
import { quietMs } from '../../base/threads/memory-release.ts'
import { programBytes, tightBytes } from '../../settings/memory-plan.ts'

/** A configuration that is far too large fills the memory within a few seconds of the start. */
const checkMs = 250
const warningEveryMs = 60_000

/** Loads nothing in a process that lives for a few seconds, and keeps no process alive. */
export function trimRegularly(clock: Clock, load = loadTrim): void {
  const loadOnce = once(load)
  const trim = () => {
    const release = loadOnce()
    release?.()
    if (release) clock.after(quietMs, trim)
  }
  clock.after(quietMs, trim)
}

export interface LimitWatchOptions {
  readonly limitBytes: number
  readonly clock: Clock
  readonly logger: Logger
  readonly usedBytes?: () => number | undefined
  readonly save?: (isOn: boolean) => void
}

/**
 * V8 sizes each heap as if it had the whole limit to itself, so it must be told when the process comes near.
 * The system ends a process at its limit without a word, so the warning is all that tells the cause.
 */
export function watchLimit(options: LimitWatchOptions): void {
  const { limitBytes, clock, logger, usedBytes = anonymousBytes, save = saveMemory } = options
  if (limitBytes === Number.POSITIVE_INFINITY) return
  const throttle = new LogThrottle(clock, warningEveryMs)
  let isSaving = false
  const check = () => {
    const used = usedBytes() ?? 0
    if (isSaving !== used > tightBytes(limitBytes)) {
      isSaving = !isSaving
      save(isSaving)
    }
    if (used > limitBytes - programBytes) throttle.log('memory', () => warn(logger, used, limitBytes))
    clock.after(checkMs, check)
  }
  check()
}

function warn(logger: Logger, usedBytes: number, limitBytes: number): void {
  logger.warn('the memory is nearly used up', {
    usedMb: Math.round(usedBytes / 2 ** 20),
    limitMb: Math.round(limitBytes / 2 ** 20),
    remedy: 'raise the limit, or the system may kill the node; the configuration or the traffic needs more',
  })
}
