// The lock, the pid file and the control file, by which commands find a node. Cleaners of temporary
// directories delete files that have not changed for days, so the node writes them again.
import { mkdir, rm, stat } from 'node:fs/promises'
import type { Clock, Timer } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type ContainerLock, isAbandoned } from '../../base/os/container-lock.ts'
import type { PidLockFile } from '../../base/os/pid-lock-file.ts'
import { syncFolder } from '../../base/os/sync-folder.ts'
import type { Random } from '../../base/random.ts'
import type { CopyIdStore } from '../../catalog/local-copy/receipt-file.ts'
import { type ControlAccess, readCopyId, writeControlAccess } from '../control/token.ts'
import { acquirePidFile, lockWorkingDir, removeStalePidFile, type WorkingDir } from './working-dir.ts'

/** Commands miss the node for at most this long. A check costs a few system calls. */
const checkIntervalMs = 1000

interface Services {
  readonly clock: Clock
  readonly logger: Logger
}

export class NodeFiles implements CopyIdStore {
  readonly #dir: WorkingDir
  readonly #random: Random
  #lock: ContainerLock
  #pidFile: PidLockFile
  #timer: Timer | undefined
  #check: Promise<void> | undefined
  #access: ControlAccess | undefined
  /** False until the control file contains the address. */
  #isPublished = false
  #copyId: string | undefined
  /** Writes of the control file run one after the other. */
  #writing: Promise<unknown> = Promise.resolve()

  private constructor(dir: WorkingDir, random: Random, lock: ContainerLock, pidFile: PidLockFile) {
    this.#dir = dir
    this.#random = random
    this.#lock = lock
    this.#pidFile = pidFile
  }

  /**
   * Locks the directory and writes the pid file.
   * @throws {NodeRunning} {NodeElsewhere} if a node runs or starts in the directory
   */
  static async acquire(dir: WorkingDir, random: Random): Promise<NodeFiles> {
    const hasCrashed = await isAbandoned(dir.lockFile)
    const lock = await lockWorkingDir(dir)
    try {
      if (hasCrashed) await removeStalePidFile(dir)
      return new NodeFiles(dir, random, lock, await acquirePidFile(dir.pidFile, random))
    } catch (error) {
      await lock.release()
      throw error
    }
  }

  get copyId(): string | undefined {
    return this.#copyId
  }

  /**
   * Removes the address that a killed node has left, since commands should not try it. The id of the copy
   * stays.
   */
  async takeOver(): Promise<void> {
    this.#copyId = await readCopyId(this.#dir.controlFile)
    await this.#clearAccess()
  }

  async setCopyId(id: string | undefined): Promise<void> {
    const before = this.#copyId
    this.#copyId = id
    try {
      await this.#write()
      await syncFolder(this.#dir.path)
    } catch (error) {
      this.#copyId = before
      throw error
    }
  }

  /**
   * Writes the control file, and keeps all three files in place until `withdraw`. A failed write is repeated
   * and does not prevent startup: the local copy may have filled the disk by now, and the node can serve
   * without both.
   */
  async publish(access: ControlAccess, { clock, logger }: Services): Promise<void> {
    this.#lock.warnIfUnsupported(logger)
    this.#access = access
    const throttle = new LogThrottle(clock)
    const onError = (error: unknown) =>
      throttle.log('failed', (suppressed) =>
        logger.warn('commands cannot find this node', { error, keptBack: suppressed }),
      )
    const schedule = () => {
      this.#timer = clock.after(checkIntervalMs, () => {
        this.#check = this.#restore(logger).catch(onError).then(schedule)
      })
    }
    await this.#writeAccess().catch(onError)
    schedule()
  }

  /** Removes the address from the control file, unless another node has taken the directory. */
  async withdraw(): Promise<void> {
    this.#timer?.cancel()
    await this.#check
    // A check that was under way has set a new timer.
    this.#timer?.cancel()
    if (await this.#pidFile.isInPlace()) await this.#clearAccess()
  }

  /** Removes the pid file, and then the lock. */
  release(): Promise<void> {
    return this.#pidFile.release().finally(() => this.#lock.release())
  }

  async #writeAccess(): Promise<void> {
    this.#isPublished = false
    await this.#write()
    this.#isPublished = true
  }

  /**
   * On a full disk the address stays, as after a kill, since the node needs the id to start from its copy.
   */
  async #clearAccess(): Promise<void> {
    this.#access = undefined
    await this.#write().catch(() => undefined)
  }

  #write(): Promise<void> {
    const written = this.#writing.then(() => {
      const contents = { ...this.#access, ...(this.#copyId !== undefined && { copy: this.#copyId }) }
      if (Object.keys(contents).length === 0) return rm(this.#dir.controlFile, { force: true })
      return writeControlAccess(this.#dir.controlFile, contents, this.#random)
    })
    this.#writing = written.catch(() => undefined)
    return written
  }

  /** @throws {NodeRunning} {NodeElsewhere} if another node has taken the directory, whose files then stay */
  async #restore(logger: Logger): Promise<void> {
    const { path, pidFile, controlFile } = this.#dir
    // Checks that run together wake this thread once.
    const [hasLock, hasPidFile, hasControlFile] = await Promise.all([
      this.#lock.isInPlace(),
      this.#pidFile.isInPlace(),
      stat(controlFile).catch(() => undefined),
    ])
    const wasPublished = this.#isPublished
    if (hasLock && hasPidFile && hasControlFile && wasPublished) return
    if (!hasLock) {
      await mkdir(path, { recursive: true })
      const lost = this.#lock
      this.#lock = await lockWorkingDir(this.#dir)
      await lost.release()
    }
    if (!hasPidFile) {
      const lost = this.#pidFile
      this.#pidFile = await acquirePidFile(pidFile, this.#random)
      await lost.release()
    }
    await this.#writeAccess()
    if (wasPublished) logger.warn('deleted files of the working directory were written again', { path })
    else logger.info('commands can find this node now')
  }
}
