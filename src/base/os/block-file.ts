// A temporary file that is divided into blocks, so that any number of users share one file descriptor. It is
// unlinked, so the system frees it no matter how the thread exits. It exists only while a block is in use.
import { constants, type FileHandle, open, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'

/** One read from a socket fills a block. */
export const blockBytes = 64 * 1024

/**
 * O_TMPFILE of Linux, for which Node has no constant. Other systems fail with these flags, since they cannot
 * open a directory for writing.
 */
const unnamedFlags = 0o20000000 | constants.O_DIRECTORY | constants.O_RDWR

export class BlockFile {
  readonly #newPath: () => string
  readonly #isUsed: boolean[] = []
  readonly #hasSpace: boolean[] = []
  /** All blocks before this index are in use. */
  #searchFrom = 0
  /** Reads and writes wait for this promise, so that they cannot overtake a truncation. */
  #handle: Promise<FileHandle> | undefined

  constructor(newPath: () => string) {
    this.#newPath = newPath
  }

  /** Returns the lowest free block, so that the file can shrink. */
  allocate(): number {
    const free = this.#isUsed.indexOf(false, this.#searchFrom)
    const block = free < 0 ? this.#isUsed.length : free
    this.#isUsed[block] = true
    this.#searchFrom = block + 1
    return block
  }

  /** All reads and writes of `blocks` must have ended, since their next user could get these bytes. */
  free(blocks: readonly number[]): void {
    for (const block of blocks) {
      this.#isUsed[block] = false
      this.#searchFrom = Math.min(this.#searchFrom, block)
    }
    if (this.#isUsed.at(-1) !== false) return
    this.#isUsed.length = this.#isUsed.lastIndexOf(true) + 1
    this.#hasSpace.length = this.#isUsed.length
    this.#shrink(this.#isUsed.length * blockBytes)
  }

  /** True if `block` was filled before, so that a write to it needs no additional disk space. */
  hasSpace(block: number): boolean {
    return this.#hasSpace[block] === true
  }

  /** Writes and reads can go on into the following blocks. */
  async write(block: number, offset: number, parts: readonly Buffer[]): Promise<void> {
    const handle = await this.#open()
    const bytes = parts.reduce((sum, part) => sum + part.length, 0)
    const position = block * blockBytes + offset
    // A disk that fills up accepts a partial write, and reports the error only at the next write.
    for (let at = (await handle.writev(parts, position)).bytesWritten; at < bytes; )
      at += (await handle.write(Buffer.concat(parts), at, bytes - at, position + at)).bytesWritten
    for (let full = block; (full + 1) * blockBytes <= position + bytes; full++) this.#hasSpace[full] = true
  }

  /** Fills `target`. */
  async read(block: number, offset: number, target: Buffer): Promise<void> {
    const handle = await this.#open()
    const { bytesRead } = await handle.read(target, 0, target.length, block * blockBytes + offset)
    if (bytesRead < target.length) throw new Error('the temporary file has lost data')
  }

  #open(): Promise<FileHandle> {
    return this.#handle ?? this.#use(openUnlinked(this.#newPath()))
  }

  #shrink(bytes: number): void {
    const opened = this.#handle
    this.#handle = undefined
    if (bytes === 0) opened?.then((handle) => handle.close()).catch(ignore)
    else if (opened)
      this.#use(opened.then((handle) => handle.truncate(bytes).catch(ignore)).then(() => opened))
  }

  /** A failure to open is forgotten, so that the next write tries again. */
  #use(handle: Promise<FileHandle>): Promise<FileHandle> {
    this.#handle = handle
    handle.catch(() => {
      if (this.#handle === handle) this.#handle = undefined
    })
    return handle
  }
}

async function openUnlinked(path: string): Promise<FileHandle> {
  const unnamed = await open(dirname(path), unnamedFlags, 0o600).catch(ignore)
  if (unnamed) return unnamed
  const handle = await open(path, 'wx+', 0o600)
  try {
    await unlink(path)
    return handle
  } catch (error) {
    await handle.close()
    throw error
  }
}

function ignore(): void {}
