// Creates the memory budgets of a node's threads. The main thread also returns free blocks to the system, and
// warns when the budget is full.
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { saveMemory } from '../../base/node-internals/thread-heap.ts'
import { loadTrim } from '../../base/os/allocator.ts'
import { groupSocketBytes } from '../../base/os/group-limits.ts'
import { anonymousBytes } from '../../base/os/process.ts'
import { once } from '../../base/packages.ts'
import { GarbageRelief } from '../../base/threads/garbage-relief.ts'
import { MemoryBudget, type MemoryBudgetOptions, type MemoryUse } from '../../base/threads/memory-budget.ts'
import { quietMs } from '../../base/threads/memory-release.ts'
import type { ProxyCounters } from '../../proxy/stats/proxy-counters.ts'
import { memoryLimit, memoryStages } from '../../settings/memory-plan.ts'

const warningEveryMs = 60_000

/** What the kernel keeps for an idle TCP socket, with its inode and its entry in epoll. */
const idleSocketBytes = 4096

/** Reading the statistics of a control group takes a lock that the whole machine shares. */
const groupReadEveryMs = 20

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

export interface MemoryMeterOptions {
  readonly clock: Clock
  /** Returns the counters of all workers. */
  readonly counters: () => readonly ProxyCounters[]
  /** True if the files of bodies are on a tmpfs. */
  readonly hasFilesInMemory: boolean
}

export function startMemoryBudget(
  options: MemoryMeterOptions,
  onMeasured: (memory: MemoryBudget) => void,
  onTracked?: MemoryBudgetOptions['onTracked'],
): MemoryBudget {
  const { clock } = options
  const relief = new GarbageRelief({ clock, transfers: () => memory.sockets.size })
  const memory: MemoryBudget = new MemoryBudget({
    measure: memoryMeter(options),
    stages: memoryStages(),
    clock,
    relieve: () => relief.relieve(memory),
    onDropped: () => relief.noteGarbage(),
    onMeasured: () => onMeasured(memory),
    onTracked,
  })
  memory.start()
  return memory
}

/** Measures the memory that the kernel cannot take back from the node. Other processes are left out. */
function memoryMeter({ clock, counters, hasFilesInMemory }: MemoryMeterOptions) {
  const readGroup = memoryLimit() < Number.POSITIVE_INFINITY ? groupSocketBytes() : undefined
  const sum = (name: Parameters<ProxyCounters['get']>[0]) =>
    counters().reduce((total, worker) => total + worker.get(name), 0)
  let group = { readAt: Number.NEGATIVE_INFINITY, bytes: 0 }
  return (): MemoryUse => {
    const now = clock.monotonic()
    if (readGroup && now >= group.readAt + groupReadEveryMs) group = { readAt: now, bytes: readGroup() }
    const kernelBytes = group.bytes + (sum('active') + sum('upstreamOpen')) * idleSocketBytes
    return {
      usedBytes: anonymousBytes() + kernelBytes + (hasFilesInMemory ? sum('diskBodyBytes') : 0),
      socketBytes: group.bytes,
      transfers: Math.max(sum('open'), sum('active')),
    }
  }
}

export interface LimitWatchOptions {
  readonly limitBytes: number
  readonly clock: Clock
  readonly logger: Logger
  readonly save?: (isOn: boolean) => void
}

/**
 * Returns a function for each measurement. V8 sizes each heap as if it had the whole limit to itself, so it
 * must be told when the process comes near. The system ends a process at its limit without a word, so the
 * warning is all that tells the cause.
 */
export function limitWatch({ limitBytes, clock, logger, save = saveMemory }: LimitWatchOptions) {
  const throttle = new LogThrottle(clock, warningEveryMs)
  let isSaving = false
  return ({ isTight, isFull, usedBytes }: Pick<MemoryBudget, 'isTight' | 'isFull' | 'usedBytes'>): void => {
    if (isSaving !== isTight) save(isTight)
    isSaving = isTight
    if (isFull) throttle.log('memory', () => warn(logger, usedBytes, limitBytes))
  }
}

function warn(logger: Logger, usedBytes: number, limitBytes: number): void {
  logger.warn('the memory is nearly used up', {
    usedMb: Math.round(usedBytes / 2 ** 20),
    limitMb: Math.round(limitBytes / 2 ** 20),
    remedy: 'raise the limit or add nodes; until then, requests for the busiest services get 503',
  })
}
