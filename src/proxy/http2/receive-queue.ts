// Buffers the data of an HTTP/2 stream that is not being read. It is copied into few blocks: with a buffer
// for each frame, a window full of tiny frames would take a hundred times its size.

/** Blocks double up to this size. */
const blockBytesMax = 64 * 1024

export class ReceiveQueue {
  readonly #blocks: Buffer[] = []
  /** Unused bytes of the last block. */
  #freeBytes = 0
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  push(data: Buffer): void {
    const last = this.#blocks.at(-1)
    const copied = last ? data.copy(last, last.length - this.#freeBytes) : 0
    this.#freeBytes -= copied
    if (copied < data.length) {
      const block = Buffer.allocUnsafe(Math.max(data.length - copied, Math.min(this.#bytes, blockBytesMax)))
      this.#freeBytes = block.length - data.copy(block, 0, copied)
      this.#blocks.push(block)
    }
    this.#bytes += data.length
  }

  /** Removes the oldest block. The queue must not be empty. */
  shift(): Buffer {
    const block = this.#blocks.shift() as Buffer
    const data = block.length > this.#bytes ? block.subarray(0, this.#bytes) : block
    this.#bytes -= data.length
    return data
  }
}
