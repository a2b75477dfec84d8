// A lock that holds across containers on one volume, where a process id proves nothing. It is the kernel's
// flock(2), so it belongs to an open file: child processes can inherit it, and it ends with the last of them,
// also after a kill. The record locks of fcntl(2), which SQLite uses, cannot be passed to a server that
// outlives its starter.
//
// Node has no call for flock(2). The program flock(1) locks a descriptor that it inherits, and the lock stays
// when the program exits. The file records where its holder runs, so that other processes can tell whether
// they share its pid and network namespaces.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { BigIntStats } from 'node:fs'
import { constants, type FileHandle, open, readFile, readlink, rm } from 'node:fs/promises'
import { hostname } from 'node:os'
import { codeOf, TroopError } from '../errors.ts'
import type { Logger } from '../logs/logger.ts'
import { ifExists } from './if-exists.ts'
import { isAt } from './process.ts'

/** The holder of a lock, as seen from this process. */
export interface LockHolder {
  /** Docker uses the container's id as its host name. */
  readonly hostName: string
  readonly sharesPids: boolean
  readonly sharesNetwork: boolean
}

/** `unsupported` is the reason why the system or the file system has no such locks. */
type Outcome = 'locked' | 'taken' | { readonly unsupported: string }

/**
 * An attempt fails if another process tests or releases the lock just then. After this many attempts, the
 * lock counts as taken.
 */
const maxAttempts = 50

export class ContainerLock {
  readonly #path: string
  readonly #handle: FileHandle
  readonly #file: BigIntStats
  readonly #unsupported: string | undefined

  private constructor(path: string, handle: FileHandle, file: BigIntStats, unsupported: string | undefined) {
    this.#path = path
    this.#handle = handle
    this.#file = file
    this.#unsupported = unsupported
  }

  /**
   * Returns undefined if the lock is held, also by this process. On a system without such locks every caller
   * succeeds, so callers keep their pid files as well.
   */
  static async acquire(path: string): Promise<ContainerLock | undefined> {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const lock = await ContainerLock.#tryAcquire(path)
      if (lock) return lock
      if (await lockHolder(path)) return undefined
    }
    return undefined
  }

  static async #tryAcquire(path: string): Promise<ContainerLock | undefined> {
    const { handle, isWritable } = await openOrCreate(path)
    let lock: ContainerLock | undefined
    try {
      const outcome = await flock(handle, 'exclusive')
      const file = await handle.stat({ bigint: true })
      // The last holder may have removed the file since it was opened.
      if (outcome === 'taken' || !(await isAt(path, file))) return undefined
      if (isWritable) {
        await handle.truncate()
        await handle.writeFile(`${(await ownIdentity()).join('\n')}\n`)
        lock = new ContainerLock(path, handle, file, outcome === 'locked' ? undefined : outcome.unsupported)
      } else await rm(path)
      return lock
    } finally {
      if (!lock) await handle.close()
    }
  }

  /** A child process that gets this descriptor holds the lock too, and so do its own children. */
  get descriptor(): number {
    return this.#handle.fd
  }

  /** Systems other than Linux run containers in a virtual machine, so no lock could reach them. */
  warnIfUnsupported(logger: Logger): void {
    if (this.#unsupported === undefined || process.platform !== 'linux') return
    logger.warn('other containers are not locked out', { path: this.#path, reason: this.#unsupported })
  }

  /** False once the file has been deleted or replaced. */
  isInPlace(): Promise<boolean> {
    return isAt(this.#path, this.#file)
  }

  /** Leaves the lock to the child processes that have inherited it. Without any, the lock is free. */
  close(): Promise<void> {
    return this.#handle.close()
  }

  /** Frees the lock and removes its file. Keeps a file that another process has put there since. */
  async release(): Promise<void> {
    if (await this.isInPlace()) await rm(this.#path, { force: true })
    await this.close()
  }
}

/** Returns undefined if the lock is free. */
export async function lockHolder(path: string): Promise<LockHolder | undefined> {
  const handle = await ifExists(open(path, 'r'))
  if (!handle) return undefined
  try {
    // A shared lock conflicts with the holder, but not with other processes that only test.
    if ((await flock(handle, 'shared')) !== 'taken') return undefined
    const own = await ownIdentity()
    const text = await handle.readFile('utf8')
    // A new holder has not written its identity yet.
    const [hostName = '', boot, pids, network] = text === '' ? own : text.split('\n')
    // A service can see no boot id or another one, as with systemd's ProcSubset and ProtectProc.
    const isHere = hostName === own[0] || boot === own[1]
    return { hostName, sharesPids: isHere && pids === own[2], sharesNetwork: isHere && network === own[3] }
  } finally {
    await handle.close()
  }
}

/** True if the holder has ended without a release, as in a crash. False if the system has no such locks. */
export async function isAbandoned(path: string): Promise<boolean> {
  const handle = await ifExists(open(path, 'r'))
  if (!handle) return false
  try {
    return (await flock(handle, 'shared')) === 'locked'
  } finally {
    await handle.close()
  }
}

/**
 * Returns this process's identity, as the lines of the lock file. Namespaces have unique numbers while they
 * are in use, but only within one running kernel.
 */
async function ownIdentity(): Promise<
  readonly [hostName: string, boot: string, pids: string, network: string]
> {
  const orUnknown = (read: Promise<string>) => read.catch(() => 'unknown')
  const boot = (await orUnknown(readFile('/proc/sys/kernel/random/boot_id', 'utf8'))).trim()
  const namespace = (kind: string) => orUnknown(readlink(`/proc/self/ns/${kind}`))
  return [hostname(), boot, await namespace('pid'), await namespace('net')]
}

/** A killed process of another user leaves a file that this one can only lock and remove. */
async function openOrCreate(path: string): Promise<{ handle: FileHandle; isWritable: boolean }> {
  try {
    return { handle: await open(path, constants.O_RDWR | constants.O_CREAT, 0o644), isWritable: true }
  } catch (error) {
    const handle = codeOf(error) === 'EACCES' ? await ifExists(open(path, 'r')) : undefined
    if (!handle) throw error
    return { handle, isWritable: false }
  }
}

/**
 * Does not wait. The flags and the silent exit code 1 of a conflict are the same in util-linux and BusyBox.
 */
async function flock(handle: FileHandle, mode: 'shared' | 'exclusive'): Promise<Outcome> {
  if (process.platform !== 'linux') return { unsupported: process.platform }
  const child = spawn('flock', [mode === 'shared' ? '-s' : '-x', '-n', '3'], {
    env: { PATH: ['/usr/bin', '/bin', process.env.PATH].filter(Boolean).join(':') },
    stdio: ['ignore', 'ignore', 'pipe', handle.fd],
    // Ctrl-C must not reach the program.
    detached: true,
  })
  let stderr = ''
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  try {
    const [code, signal] = await once(child, 'close')
    if (code === 0) return 'locked'
    if (stderr !== '') return { unsupported: stderr.trim() }
    if (code === 1) return 'taken'
    throw new Error(`it exited with ${signal ?? code}`)
  } catch (cause) {
    // EACCES also results from a missing program, if PATH includes a directory that this user may not enter.
    if (['ENOENT', 'EACCES'].includes(codeOf(cause) ?? '')) return { unsupported: 'flock is not installed' }
    throw new TroopError('lock-failed', 'could not run flock to lock a directory', { cause })
  }
}
