// Computes how much memory and disk space a worker may use for bodies, from its settings, the free memory and
// the file system of `working_dir`.

import { type StatsFs, statfsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { admits } from '../../base/admission.ts'
import { BlockFile } from '../../base/os/block-file.ts'
import { freeMemory, type MemoryReading, usableMemory } from '../../base/os/container-memory.ts'
import { systemRandom } from '../../base/random.ts'
import type { BodyBudgetOptions, DiskSpace } from '../../proxy/http/body-budget.ts'
import type { PublicConfig } from '../../settings/config.ts'

/** The types of tmpfs and ramfs, see statfs(2). */
const memoryTypes: readonly number[] = [0x01021994, 0x858458f6]

const shareBytesDefault = 2 ** 30

/** A quarter of the space, within these bounds, stays free for the local copy, logs and embedded Postgres. */
const reservedBytes = { min: 8 * 2 ** 20, max: 2 ** 30 }

/** Files on a tmpfs leave this fraction of the memory to sockets and to the program's own pages. */
const reservedMemoryFraction = 0.2

export function bodyCapacityOf(
  config: Pick<PublicConfig, 'working_dir' | 'workers' | 'proxy.body_budget' | 'proxy.body_disk_budget'>,
  readMemory: () => MemoryReading,
): Required<Pick<BodyBudgetOptions, 'bytesMax' | 'file' | 'uploadBytesMax' | 'space'>> {
  const { working_dir: folder, workers } = config
  const { 'proxy.body_budget': bytesMax, 'proxy.body_disk_budget': diskBudget } = config
  const isMemory = isInMemory(folder)
  const stats = tryStatfs(folder)
  const freeBytes = stats ? freeBytesOf(stats, readMemory) : Number.POSITIVE_INFINITY
  const shareBytes = isMemory
    ? Math.min(diskBudget ?? shareBytesDefault, bytesMax)
    : (diskBudget ?? Math.min(shareBytesDefault, Math.floor(freeBytes / 2 / workers)))
  const newFile = () => new BlockFile(() => join(folder, `bodies.${systemRandom.hex(8)}`))
  const rule = spaceRule(
    async () => freeBytesOf(await statfs(folder), readMemory),
    freeBytes,
    shareBytes * workers,
  )
  const space = { shareBytes, isMemory, streamableFile: newFile(), admits: rule }
  const uploadBytesMax = diskBudget ?? Number.POSITIVE_INFINITY
  return { bytesMax, uploadBytesMax, file: newFile(), space }
}

/**
 * Returns a function that admits bodies to disk based on the current free space, which reflects the files of
 * all workers.
 * @param sharesBytes  the sum of all workers' disk shares, which streamable bodies must leave free
 */
export function spaceRule(
  readFreeBytes: () => Promise<number>,
  startBytes: number,
  sharesBytes: number,
): DiskSpace['admits'] {
  let peakFreeBytes = Number.isFinite(startBytes) ? startBytes : 0
  let reading: Promise<number> | undefined
  return async (canStream, heldBytes, bytes) => {
    reading ??= readFreeBytes().finally(() => {
      reading = undefined
    })
    const freeBytes = await reading
    peakFreeBytes = Math.max(peakFreeBytes, freeBytes)
    const capacity = Math.max(
      0,
      peakFreeBytes - Math.max(reservedBytes.min, Math.min(reservedBytes.max, peakFreeBytes / 4)),
    )
    const reserve = Math.min(capacity / 5, reservedBytes.max)
    const usedBytes = peakFreeBytes - freeBytes + bytes
    if (canStream) return usedBytes + Math.min(sharesBytes, peakFreeBytes / 2) <= capacity - reserve
    return admits({ limit: capacity - reserve, reserve }, usedBytes, heldBytes, 0)
  }
}

/** True if the files in `folder` take memory rather than disk space. */
export function isInMemory(folder: string): boolean {
  return memoryTypes.includes(tryStatfs(folder)?.type ?? 0)
}

function tryStatfs(folder: string): StatsFs | undefined {
  try {
    return statfsSync(folder)
  } catch {
    // The first write reports the error.
    return undefined
  }
}

function freeBytesOf({ type, blocks, bavail, bsize }: StatsFs, readMemory: () => MemoryReading): number {
  // Some network file systems report no size.
  if (!memoryTypes.includes(type)) return blocks === 0 ? Number.MAX_SAFE_INTEGER : bavail * bsize
  const reading = readMemory()
  // A job (a child process) is terminated before a body is rejected, so its memory counts as free.
  const memoryBytes =
    freeMemory(reading) + reading.jobBytes - usableMemory(reading.limitBytes) * reservedMemoryFraction
  return Math.min(bavail * bsize, memoryBytes)
}
