// Two queues of frames for one stream. A small urgent frame waits for one large frame at most.
import type { Writable } from 'node:stream'

/** A FIFO queue of two stacks, so that removing a frame takes constant time. */
interface FrameQueue {
  arriving: Buffer[]
  /** Newest first. */
  leaving: Buffer[]
  bytes: number
}

/** Writes only while the stream accepts data, since frames in its own buffer cannot be overtaken any more. */
export class SendQueue {
  readonly #stream: Writable
  readonly #queueBytesMax: number
  readonly #urgent: FrameQueue = { arriving: [], leaving: [], bytes: 0 }
  readonly #ordered: FrameQueue = { arriving: [], leaving: [], bytes: 0 }
  #pumping = false

  /** @param queueBytesMax  limit of each queue, without the stream's buffer */
  constructor(stream: Writable, queueBytesMax: number) {
    this.#stream = stream
    this.#queueBytesMax = queueBytesMax
    stream.on('drain', () => this.#pump())
    stream.once('close', () => this.#clear())
  }

  /** Returns false if the queue is full; then nothing is sent. */
  send(frame: Buffer, urgent: boolean): boolean {
    const queue = urgent ? this.#urgent : this.#ordered
    if (queue.bytes + frame.length > this.#queueBytesMax) return false
    queue.arriving.push(frame)
    queue.bytes += frame.length
    this.#pump()
    return true
  }

  /** Sends all queued frames, then ends the stream. */
  end(): void {
    for (let frame = this.#next(); frame; frame = this.#next()) this.#stream.write(frame)
    this.#stream.end()
  }

  #pump(): void {
    // An in-process stream can deliver a reply before `write` returns, which calls this again.
    if (this.#pumping) return
    this.#pumping = true
    while (!this.#stream.writableNeedDrain) {
      const frame = this.#next()
      if (!frame) break
      this.#stream.write(frame)
    }
    this.#pumping = false
  }

  #next(): Buffer | undefined {
    return takeFrame(this.#urgent) ?? takeFrame(this.#ordered)
  }

  #clear(): void {
    for (const queue of [this.#urgent, this.#ordered])
      Object.assign(queue, { arriving: [], leaving: [], bytes: 0 })
  }
}

function takeFrame(queue: FrameQueue): Buffer | undefined {
  if (queue.leaving.length === 0) {
    queue.leaving = queue.arriving.reverse()
    queue.arriving = []
  }
  const frame = queue.leaving.pop()
  if (frame) queue.bytes -= frame.length
  return frame
}
