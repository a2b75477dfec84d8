// Connects the child process of a configuration job to the memory budget, which kills the job if the
// container runs out of memory.
import type { ChildProcess } from 'node:child_process'
import type { Clock } from '../../base/clock.ts'
import type { MemoryBudget } from '../../base/threads/memory-budget.ts'
import type { JobKind } from '../../base/threads/memory-ledger.ts'

/**
 * The YAML library takes 1.4 GB for a file of 16 MB with an anchor. A job for a read-only user must not use
 * up a node's memory.
 */
const heapMbMax = { writer: 4096, reader: 1024 }

/** 20,000 entities that all change take this much, and little of it is garbage. */
const initialHeapMb = 300

/**
 * With a heap of this size, an export still fits next to a busy node in 256 MB. It applies even if less is
 * free, because the node then returns its spare pages.
 */
const heapMbMin = 52

/** The memory of a job's process outside of its old generation. */
const overheadMb = 20

/**
 * A job grows by a few megabytes at most in this time. Without this timer, an idle node would not measure its
 * memory often enough.
 */
const checkEveryMs = 5

export interface WatchedJob {
  /** True once the process has exited because of `end` or the memory budget. */
  readonly wasEnded: boolean
  /** Kills the process. */
  end(): void
}

export class JobMemory {
  readonly #memory: MemoryBudget
  readonly #clock: Clock

  constructor(memory: MemoryBudget, clock: Clock) {
    this.#memory = memory
    this.#clock = clock
  }

  /** Returns V8 flags that fit the heap into the free memory. job-garbage.ts keeps it from filling up. */
  heapFlags(kind: JobKind): readonly string[] {
    const { usedBytes } = this.#memory.measure()
    const freeMb = Math.floor((this.#memory.thresholds.ceiling - usedBytes) / 2 ** 20) - overheadMb
    const mb = Math.min(heapMbMax[kind], Math.max(heapMbMin, freeMb))
    return [
      // V8 would let the heap quadruple between two collections.
      '--heap-growing-percent=50',
      `--initial-old-space-size=${Math.min(initialHeapMb, Math.floor(mb / 3))}`,
      `--max-old-space-size=${mb}`,
      // New objects take three times this size, which a small container cannot spare.
      `--max-semi-space-size=${mb < initialHeapMb ? 2 : 8}`,
    ]
  }

  /** The previous process of this kind must have exited. */
  watch(kind: JobKind, child: ChildProcess): WatchedJob {
    const { ledger } = this.#memory
    const job = { wasEnded: false, end: () => void ledger.killJob(kind) }
    // A process that could not be started has no id, and does not exit.
    if (child.pid === undefined) return job
    ledger.addJob(kind, child.pid)
    const check = () => {
      this.#memory.check()
      timer = this.#clock.after(checkEveryMs, check)
    }
    let timer = this.#clock.after(checkEveryMs, check)
    child.once('exit', () => {
      timer.cancel()
      job.wasEnded = ledger.hasEnded(kind)
      ledger.removeJob(kind)
    })
    return job
  }
}
