// One direction of a WebSocket or a stream route. Unlike Node's `pipe`, it leaves no buffers to the garbage
// collector, and small messages are written with the worker's write batch.
import type { Socket } from 'node:net'
import { readInPlace } from '../../base/node-internals/in-place-reads.ts'
import { copyBytes, freeAfterWrite } from '../../base/spare-bytes.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import type { Flushable, WriteBatch } from '../../base/write-batch.ts'
import { readBuffer } from './upstream-connection.ts'

export interface PipeDeps {
  readonly memory: Pick<Memory, 'check'>
  readonly writes: WriteBatch
}

/** A smaller read is kept as a string, which is cheaper to allocate and to collect than a buffer. */
const bufferBytesMin = 8 * 1024

/** Copies all bytes of `from` to `to`, and then ends `to`. The caller handles errors and closes. */
export function pipeSocket(from: Socket, to: Socket, deps: PipeDeps): void {
  const pipe = new SocketPipe(from, to, deps)
  const pass = (bytes: Buffer) => pipe.pass(bytes)
  const resume = () => from.resume()
  to.on('drain', resume).on('close', resume)
  // The caller may destroy `to` when `from` closes.
  from.prependListener('close', () => pipe.flush())
  if (from.readableEnded) pipe.end()
  else from.on('end', () => pipe.end())
  readInPlace(from, readBuffer, pass)
  from.on('data', pass).resume()
}

class SocketPipe implements Flushable {
  readonly #from: Socket
  readonly #to: Socket
  readonly #deps: PipeDeps
  /** The small reads since the last write, one character for each byte. */
  #text = ''
  #isCorked = false

  constructor(from: Socket, to: Socket, deps: PipeDeps) {
    this.#from = from
    this.#to = to
    this.#deps = deps
  }

  /** @param bytes  are only valid during the call */
  pass(bytes: Buffer): void {
    const { memory, writes } = this.#deps
    memory.check()
    if (writes.isHolding && !this.#isCorked) this.#corkUntilFlush()
    if (this.#text.length + bytes.length >= bufferBytesMin) this.#writeText()
    if (bytes.length >= bufferBytesMin) this.#write(copyBytes(bytes))
    else {
      if (this.#text === '') writes.add(this)
      this.#text += bytes.toString('latin1')
    }
  }

  flush(): void {
    this.#writeText()
    if (this.#isCorked) this.#to.uncork()
    this.#isCorked = false
  }

  end(): void {
    this.flush()
    this.#to.end()
  }

  /** While the write batch delays its flush, a bulk transfer fills the socket's buffer and then pauses. */
  #corkUntilFlush(): void {
    this.#isCorked = true
    this.#to.cork()
    this.#deps.writes.add(this)
  }

  #writeText(): void {
    if (this.#text !== '') this.#write(this.#text)
    this.#text = ''
  }

  #write(chunk: Buffer | string): void {
    // Keep reading the source, and drop the data: closing it with unread input would reset it, and discard
    // its unsent output.
    if (!this.#to.writable) return
    const onWritten = typeof chunk === 'string' ? undefined : freeAfterWrite(chunk)
    if (!this.#to.write(chunk, 'latin1', onWritten)) this.#from.pause()
  }
}
