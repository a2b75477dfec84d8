// Holds strings that may not fit into memory. Beyond the first few megabytes, they go to an unlinked
// temporary file, which disappears with the process. The strings can contain secrets, so the file is
// encrypted with a key that exists only in memory.
import { createCipheriv, createDecipheriv } from 'node:crypto'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError, TroopError } from '../errors.ts'
import { systemRandom } from '../random.ts'
import { ContainerMemory, freeMemory, usableMemory } from './container-memory.ts'

interface Extent {
  readonly position: number
  readonly length: number
}

/** A typical configuration fits into this size, and needs no disk. */
const maxInMemoryBytes = 2 * 2 ** 20

/** Without a usable disk, strings may take this share of the memory. An export has several spools. */
const fallbackShare = 1 / 8

/** Without a usable disk, at least this much memory must also stay free. */
const freeBytesMin = 24 * 2 ** 20

const tagBytes = 16

export class Spool {
  readonly #dir: string
  readonly #memory: Pick<ContainerMemory, 'read'>
  readonly #key = Buffer.from(systemRandom.hex(32), 'hex')
  readonly #entries: (string | Extent)[] = []
  #file: FileHandle | undefined
  #fileBytes = 0
  #bytes = 0
  /** After a failed write, the end of the file is unknown, so nothing more is appended. */
  #failure: unknown

  constructor(dir: string, memory: Pick<ContainerMemory, 'read'> = new ContainerMemory()) {
    this.#dir = dir
    this.#memory = memory
  }

  get count(): number {
    return this.#entries.length
  }

  /** The size of all strings in UTF-8. */
  get bytes(): number {
    return this.#bytes
  }

  /**
   * Await each call before the next.
   * @throws {TroopError} `spool-failed`
   */
  async add(text: string): Promise<void> {
    this.#bytes += Buffer.byteLength(text)
    const extent = this.#bytes > maxInMemoryBytes && (await this.#tryWrite(text))
    this.#entries.push(extent || text)
    if (this.#failure && !this.#fitsInMemory()) {
      const message = `cannot write a temporary file in ${this.#dir}: ${describeError(this.#failure).split(',')[0]}`
      throw new TroopError('spool-failed', message, { hint: 'free up space on that disk and try again' })
    }
  }

  /** Yields the strings from index `start` up to, but not including, `end`. */
  async *read(start = 0, end = this.count): AsyncGenerator<string, undefined> {
    for (const text of this.#entries.slice(start, end))
      yield typeof text === 'string' ? text : await this.#read(text)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close()
  }

  #fitsInMemory(): boolean {
    const reading = this.#memory.read()
    const bytesMax = usableMemory(reading.limitBytes) * fallbackShare
    return this.#bytes - this.#fileBytes <= bytesMax && freeMemory(reading) >= freeBytesMin
  }

  async #tryWrite(text: string): Promise<Extent | undefined> {
    try {
      return this.#failure ? undefined : await this.#write(text)
    } catch (error) {
      this.#failure = error
      return undefined
    }
  }

  async #write(text: string): Promise<Extent> {
    if (!this.#file) {
      const path = join(this.#dir, `troop-spool-${systemRandom.uuid()}`)
      this.#file = await open(path, 'ax+', 0o600)
      await rm(path)
    }
    const position = this.#fileBytes
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonceOf(position))
    const sealed = Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()])
    this.#fileBytes += sealed.length
    await this.#file.appendFile(sealed)
    return { position, length: sealed.length }
  }

  /** The tag makes a short or damaged read throw. */
  async #read({ position, length }: Extent): Promise<string> {
    const sealed = Buffer.alloc(length)
    await this.#file?.read(sealed, 0, length, position)
    const decipher = createDecipheriv('aes-256-gcm', this.#key, nonceOf(position))
    const text = decipher.setAuthTag(sealed.subarray(-tagBytes)).update(sealed.subarray(0, -tagBytes))
    decipher.final()
    return text.toString()
  }
}

/** A nonce must not repeat under one key, and each string has a position of its own. */
function nonceOf(position: number): Buffer {
  const nonce = Buffer.alloc(12)
  nonce.writeBigUInt64BE(BigInt(position))
  return nonce
}
