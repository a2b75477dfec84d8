// A file for bodies that keeps its blocks in memory, and fails on demand.
import assert from 'node:assert/strict'
import { BlockFile, blockBytes } from '../../../src/base/os/block-file.ts'

export class MemoryFile extends BlockFile {
  /** The code with which writes fail. */
  fault: string | undefined
  writes = 0
  readonly #bytes: Buffer

  constructor(blocks: number) {
    super(() => assert.fail('a file in memory has no path'))
    this.#bytes = Buffer.alloc(blocks * blockBytes)
  }

  override async write(block: number, offset: number, parts: readonly Buffer[]): Promise<void> {
    this.writes++
    await Promise.resolve()
    if (this.fault) throw Object.assign(new Error(this.fault), { code: this.fault })
    this.#bytes.set(Buffer.concat(parts), block * blockBytes + offset)
  }

  override async read(block: number, offset: number, target: Buffer): Promise<void> {
    await Promise.resolve()
    this.#bytes.copy(target, 0, block * blockBytes + offset)
  }
}
