// A lock file that lets only one node of a machine or container at a time initialise or start the embedded
// server. Systems without flock(1) have this lock only. server-lock.ts keeps other containers out.

import type { Clock } from '../../../base/clock.ts'
import { lockHolderPid, PidLockFile } from '../../../base/os/pid-lock-file.ts'
import type { Random } from '../../../base/random.ts'
import { EmbeddedPostgresFailed, WaitInterrupted } from '../errors.ts'

export interface LockFileOptions {
  readonly path: string
  readonly clock: Clock
  readonly random: Random
  /** Cancels the wait. */
  readonly signal?: AbortSignal | undefined
}

/** Exceeds the longest initialisation and start. */
const waitMs = 300_000
const pollMs = 50

/**
 * Runs `act` with the lock. Takes over the lock of a process that has exited.
 * @throws {WaitInterrupted} if the signal aborts while another process holds it
 */
export async function withLockFile<T>(options: LockFileOptions, act: () => Promise<T>): Promise<T> {
  const lock = await take(options)
  try {
    return await act()
  } finally {
    await lock.release()
  }
}

async function take({ path, clock, random, signal }: LockFileOptions): Promise<PidLockFile> {
  const deadline = clock.monotonic() + waitMs
  while (!signal?.aborted) {
    const lock = await PidLockFile.acquire(path, random)
    if (lock) return lock
    if (clock.monotonic() > deadline) {
      throw new EmbeddedPostgresFailed(
        `${path} is still held by process ${await lockHolderPid(path)} after ${waitMs / 1000} s`,
        {
          hint: `remove ${path} if that process is not troop`,
        },
      )
    }
    await clock.sleep(pollMs, signal)
  }
  throw new WaitInterrupted(`the lock ${path}`)
}
