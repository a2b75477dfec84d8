// Standard output and standard error as destinations of lines. They are written by their descriptors, since
// `/dev/stdout` cannot be opened if it is a socket or belongs to another user.
import { fstatSync, type Stats, statSync, writeSync, writev } from 'node:fs'
import { promisify } from 'node:util'
import { handleOf } from '../node-internals/stdio-handle.ts'
import { type LogDestination, newline } from './line-sink.ts'

const standardOutput = '/dev/stdout'
const standardError = '/dev/stderr'

const descriptors: ReadonlyMap<string, 1 | 2> = new Map([
  [standardOutput, 1],
  ['/dev/fd/1', 1],
  ['/proc/self/fd/1', 1],
  [standardError, 2],
  ['/dev/fd/2', 2],
  ['/proc/self/fd/2', 2],
])

/**
 * Linux's PIPE_BUF. A pipe write of up to this many bytes is atomic, so lines from other writers never land
 * inside ours.
 */
const atomicBytesMax = 4096

export class StandardStream implements LogDestination {
  readonly #fd: 1 | 2
  readonly #stream: NodeJS.WriteStream

  private constructor(fd: 1 | 2) {
    this.#fd = fd
    this.#stream = fd === 1 ? process.stdout : process.stderr
  }

  /** Returns undefined for the path of anything else. */
  static at(path: string): StandardStream | undefined {
    const fd = descriptors.get(path)
    return fd && new StandardStream(fd)
  }

  get isFile(): boolean {
    return fstatSync(this.#fd).isFile()
  }

  /**
   * Returns the stream as a destination that never blocks this thread: a file is written in the thread
   * pool.
   */
  asNonBlocking(): LogDestination {
    if (!this.isFile) return this
    return { write: async (chunks) => (await promisify(writev)(this.#fd, chunks)).bytesWritten }
  }

  write([first]: readonly Buffer[]): number {
    const handle = handleOf(this.#stream)
    // The mode is shared with other processes: starting a child that inherits the descriptor makes it
    // blocking again.
    handle?.setBlocking?.(false)
    try {
      return writeSync(this.#fd, handle ? firstLines(first as Buffer) : (first as Buffer))
    } finally {
      // A shell expects its terminal to block.
      if (this.#stream.isTTY) handle?.setBlocking?.(true)
    }
  }
}

/**
 * Returns one name for all names of a standard stream, and for both streams if they lead to the same reader.
 */
export function outputName(path: string): string {
  const fd = descriptors.get(path)
  if (fd === undefined) return path
  return fd === 1 || isSame(fstatSync(1), fstatSync(2)) ? standardOutput : standardError
}

/**
 * Like `outputName`, but also recognizes symlinks to a standard stream, which container images often have. It
 * blocks on disk I/O.
 */
export function resolveOutputName(path: string): string {
  try {
    const named = statSync(path)
    // A file is written by its name, so that it can be rotated.
    if (named.isFile()) return outputName(path)
    if (isSame(named, fstatSync(1))) return standardOutput
    return isSame(named, fstatSync(2)) ? standardError : path
  } catch {
    return outputName(path)
  }
}

function isSame(one: Stats, other: Stats): boolean {
  return one.dev === other.dev && one.ino === other.ino
}

/** Returns the lines that fit into one atomic write, or else the first line. */
function firstLines(bytes: Buffer): Buffer {
  if (bytes.length <= atomicBytesMax) return bytes
  const last = bytes.lastIndexOf(newline, atomicBytesMax - 1)
  return bytes.subarray(0, (last < 0 ? bytes.indexOf(newline) : last) + 1)
}
