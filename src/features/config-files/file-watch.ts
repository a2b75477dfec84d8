// Reads files again whenever they have changed, as soon as they are completely written.
import { stat } from 'node:fs/promises'
import { type NamedFile, readFiles } from '../../admin/declarative/reading/input-files.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { findWriter } from '../../base/os/process.ts'
import { FilesRefused } from '../../node/host/errors.ts'

/**
 * Files that stay the same for this long count as complete. They are polled, since container mounts
 * and network file systems send no notifications.
 */
const intervalMs = 1000

/**
 * The longest pause expected from a process that writes a file slowly. Older files are not checked for a
 * writer, which takes 0.1 s.
 */
const writerPauseMsMax = 60_000

type ReadResult = readonly NamedFile[] | FilesRefused

export class FileWatch {
  readonly #names: readonly string[]
  readonly #clock: Clock
  readonly #logger: Logger
  /** The last result of `next`. */
  #lastResult: ReadResult | undefined
  /** The id of the writing process that has already been logged. */
  #writerPid: number | undefined
  /** By file name, the number of consecutive reads that found the file unlinked. */
  readonly #unlinkedReads = new Map<string, number>()

  /** @param names  files and directories */
  constructor(names: readonly string[], clock: Clock, logger: Logger) {
    this.#names = names
    this.#clock = clock
    this.#logger = logger
  }

  /**
   * Waits until the files differ from the last result.
   * @returns  undefined once `signal` aborts
   * @throws {FilesRefused} once, if they cannot be read
   */
  async next(signal: AbortSignal): Promise<readonly NamedFile[] | undefined> {
    let before: ReadResult | undefined
    while (!signal.aborted) {
      const found = await this.#read()
      if (!isEqual(found, this.#lastResult) && (await this.#isComplete(found, before))) {
        this.#lastResult = found
        if (found instanceof FilesRefused) throw found
        return found
      }
      before = found
      await this.#reportReplaced()
      await this.#clock.sleep(intervalMs, signal)
    }
    return undefined
  }

  /** Makes `next` return the same files again. */
  repeat(): void {
    this.#lastResult = undefined
  }

  async #read(): Promise<ReadResult> {
    try {
      return await readFiles(this.#names, process.cwd())
    } catch (error) {
      return FilesRefused.unreadable(error)
    }
  }

  /**
   * A bind mount of a single file keeps the old inode after an editor has replaced the file. That file can be
   * opened although it is unlinked. Any file may look unlinked for an instant while it is replaced, so the
   * warning needs two consecutive reads.
   */
  async #reportReplaced(): Promise<void> {
    for (const file of this.#names) {
      const isUnlinked = (await stat(file).catch(() => undefined))?.nlink === 0
      const reads = isUnlinked ? (this.#unlinkedReads.get(file) ?? 0) + 1 : 0
      this.#unlinkedReads.set(file, reads)
      if (reads !== 2) continue
      const hint = 'restart the container; to avoid this, mount the directory that contains the file'
      this.#logger.warn('a mounted file was replaced, and the mount keeps the old one', { file, hint })
    }
  }

  /** @param before  what was found an interval ago; without it, the time of the last change decides */
  async #isComplete(found: ReadResult, before: ReadResult | undefined): Promise<boolean> {
    if (found instanceof FilesRefused) return isEqual(found, before)
    const names = found.map(({ name }) => name)
    const files = await Promise.all(names.map((name) => stat(name, { bigint: true }))).catch(() => [])
    const ageMs = this.#clock.now() - Math.max(...files.map(({ ctimeMs }) => Number(ctimeMs)))
    const isOld = before === undefined && ageMs > intervalMs
    if (!isOld && !isEqual(found, before)) return false
    const writer = ageMs < writerPauseMsMax ? await findWriter(...files) : undefined
    if (writer !== undefined && writer !== this.#writerPid)
      this.#logger.info('waiting for a process that has a file open for writing', { files: names, writer })
    this.#writerPid = writer
    // A writer may have finished since the files were read.
    return writer === undefined && isEqual(await this.#read(), found)
  }
}

function isEqual(one: ReadResult, other: ReadResult | undefined): boolean {
  if (one instanceof FilesRefused || other instanceof FilesRefused)
    return other instanceof FilesRefused && one instanceof FilesRefused && one.message === other.message
  return (
    one.length === other?.length &&
    one.every(
      ({ name, bytes }, at) => name === other[at]?.name && Buffer.compare(bytes, other[at].bytes) === 0,
    )
  )
}
