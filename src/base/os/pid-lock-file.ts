// A lock between processes that see each other: a file with the owner's pid. It is valid while that process
// runs and keeps the file open, so a crash needs no cleanup. It does not hold across containers;
// container-lock.ts does.
import type { BigIntStats } from 'node:fs'
import { type FileHandle, link, open, rename, rm } from 'node:fs/promises'
import { codeOf, TroopError } from '../errors.ts'
import type { Random } from '../random.ts'
import { ifExists } from './if-exists.ts'
import { hasOpenForWriting, isAt, isOfOtherUser, isRunning } from './process.ts'

/** After this many owner changes during an attempt, the lock counts as taken. */
const maxAttempts = 10

export class PidLockFile {
  readonly #path: string
  readonly #handle: FileHandle
  readonly #file: BigIntStats

  private constructor(path: string, handle: FileHandle, file: BigIntStats) {
    this.#path = path
    this.#handle = handle
    this.#file = file
  }

  /**
   * Acquires the lock at `path` and replaces the file of a dead process. Exactly one of several concurrent
   * callers succeeds.
   * @returns  undefined if another process has the lock, or is acquiring it
   */
  static async acquire(path: string, random: Random): Promise<PidLockFile | undefined> {
    if ((await lockHolderPid(path)) !== undefined) return undefined
    // The file is complete and open before it gets its name.
    const temporary = `${path}.${random.hex(4)}`
    const handle = await open(temporary, 'wx', 0o644)
    try {
      await handle.writeFile(`${process.pid}\n`)
      if (await installExclusively(temporary, path, random))
        return new PidLockFile(path, handle, await handle.stat({ bigint: true }))
    } catch (error) {
      await handle.close()
      throw error
    } finally {
      await rm(temporary, { force: true })
    }
    await handle.close()
    return undefined
  }

  /** False once the file has been deleted or replaced. */
  isInPlace(): Promise<boolean> {
    return isAt(this.#path, this.#file)
  }

  /** Keeps a file that another process has put there since. */
  async release(): Promise<void> {
    // The file is removed before it is closed, since a closed file counts as unlocked.
    if (await this.isInPlace()) await rm(this.#path, { force: true })
    await this.#handle.close()
  }
}

/**
 * The pid of the lock's owner; undefined if it is free.
 * @param isHeld  the result of another lock; used as the answer if the process's descriptors are not visible
 */
export async function lockHolderPid(path: string, isHeld?: boolean): Promise<number | undefined> {
  return (await inspectLockFile(path, isHeld))?.ownerPid
}

/** Locked while the file of a dead process is replaced. */
export function takeoverLockPath(path: string): string {
  return `${path}.takeover`
}

async function installExclusively(temporary: string, path: string, random: Random): Promise<boolean> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    if (await linkNew(temporary, path)) return true
    if ((await lockHolderPid(path)) !== undefined) return false
    const replaced = await replaceDead(temporary, path, random)
    if (replaced !== undefined) return replaced
  }
  return false
}

/**
 * Replaces the file of a dead process. A second lock protects the check and the replacement. After a crash at
 * this point, that lock is taken over in the same way.
 * @returns  false if another process is doing it; undefined if there is no such file any more
 */
async function replaceDead(temporary: string, path: string, random: Random): Promise<boolean | undefined> {
  const takeover = await PidLockFile.acquire(takeoverLockPath(path), random)
  if (!takeover) return false
  try {
    const found = await inspectLockFile(path)
    if (!found || found.ownerPid !== undefined) return undefined
    await rename(temporary, path)
    return true
  } finally {
    await takeover.release()
  }
}

/**
 * Returns undefined if there is no file. A file without an owner stays until it is replaced: a release
 * removes the file first.
 */
async function inspectLockFile(
  path: string,
  isHeld?: boolean,
): Promise<{ readonly ownerPid: number | undefined } | undefined> {
  const handle = await ifExists(open(path, 'r'))
  if (!handle) return undefined
  try {
    const file = await handle.stat({ bigint: true })
    const ownerPid = await ownerPidIn(await handle.readFile('utf8'), file, isHeld)
    if (ownerPid !== undefined) return { ownerPid }
    // The open handle prevents reuse of the inode.
    return (await isAt(path, file)) ? { ownerPid } : undefined
  } finally {
    await handle.close()
  }
}

/**
 * A process with this pid that does not hold the file open is a different one: pids are reused, and repeat in
 * containers. If that is unknown, a running process of the user who created the file counts as the owner.
 */
async function ownerPidIn(text: string, file: BigIntStats, isHeld?: boolean): Promise<number | undefined> {
  const pid = /^\d+$/.test(text.trim()) ? Number(text) : 0
  if (pid === 0 || !(await isRunning(pid))) return undefined
  const holds =
    (await hasOpenForWriting(pid, file)) ?? isHeld ?? !(await isOfOtherUser(pid, Number(file.uid)))
  // The descriptors of a process that has just ended are hidden, too.
  return holds && (await isRunning(pid)) ? pid : undefined
}

async function linkNew(temporary: string, path: string): Promise<boolean> {
  try {
    await link(temporary, path)
    return true
  } catch (error) {
    const code = codeOf(error) ?? ''
    if (code === 'EEXIST') return false
    if (withoutLinks.includes(code)) throw new LinksMissing(path, error)
    throw error
  }
}

/** Errors of link(2) on FAT, SMB and some FUSE file systems. */
const withoutLinks: readonly string[] = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS']

class LinksMissing extends TroopError {
  constructor(path: string, cause: unknown) {
    super('links-missing', `the file system of ${path} does not support hard links`, {
      cause,
      hint: 'set working_dir or postgres.embedded_dir to a directory on another file system',
    })
  }
}
