// Narrows the kernel's buffers of a worker's sockets while these buffers take much of the memory budget. The
// kernel lets each grow to megabytes, and a paused transfer keeps all of that.
import type { Socket } from 'node:net'
import { narrowBuffers, widenBuffers } from '../../base/node-internals/socket-buffers.ts'
import type { MemoryBudget } from '../../base/threads/memory-budget.ts'

/** The parts of the budget at which sockets are narrowed, and widened again. */
const narrowPart = 1 / 10
const widenPart = 1 / 100

/** Allows about 50 MB/s within a datacenter, and 1 MB/s at a round-trip time of 50 ms. */
const narrowBytes = 32 * 1024

export class SocketSqueeze {
  #isNarrow = false

  /** Call it after each measurement. */
  follow({ use, thresholds, sockets }: Pick<MemoryBudget, 'use' | 'thresholds' | 'sockets'>): void {
    const isNarrow = use.socketBytes > thresholds.high * (this.#isNarrow ? widenPart : narrowPart)
    if (isNarrow === this.#isNarrow) return
    this.#isNarrow = isNarrow
    for (const socket of sockets) {
      if (isNarrow) this.add(socket)
      else widenBuffers(socket)
    }
  }

  add(socket: Socket): void {
    if (!this.#isNarrow) return
    if (socket.connecting) socket.once('connect', () => this.add(socket))
    else narrowBuffers(socket, narrowBytes)
  }
}
