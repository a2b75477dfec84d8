// A file that is appended to synchronously, so that its last lines survive a crash of the process.
import { closeSync, constants, fstatSync, mkdirSync, openSync, writevSync } from 'node:fs'
import { dirname } from 'node:path'
import type { LogDestination } from './line-sink.ts'

/**
 * O_APPEND keeps writers from overwriting each other. With O_NONBLOCK, a named pipe never waits for its
 * reader.
 */
export const appendFlags = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK

/** Logs contain addresses and usernames, so only the node's user and group may read a new file. */
export const logFileMode = 0o640

export class BlockingFile implements LogDestination {
  readonly #path: string
  #fd: number

  /** @throws the system's error if the file can't be opened */
  constructor(path: string) {
    this.#path = path
    mkdirSync(dirname(path), { recursive: true })
    this.#fd = openSync(path, appendFlags, logFileMode)
  }

  get isFile(): boolean {
    return fstatSync(this.#fd).isFile()
  }

  write(chunks: readonly Buffer[]): number {
    return writevSync(this.#fd, chunks)
  }

  /** @throws the system's error, and keeps the old file */
  reopen(): void {
    const old = this.#fd
    this.#fd = openSync(this.#path, appendFlags, logFileMode)
    closeSync(old)
  }
}
