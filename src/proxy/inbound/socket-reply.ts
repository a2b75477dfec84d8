// The common part of all replies over HTTP/1.1: when their writes are flushed, and what ends their request.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { deliveredBytes } from '../../base/node-internals/accepted-bytes.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import type { Flushable, WriteBatch } from '../../base/write-batch.ts'
import type { Headers } from '../http/headers.ts'
import type { GatewayResponse } from '../http/request.ts'
import type { DateLine } from './date-line.ts'
import { noObserver, type ReplyObserver } from './inbound.ts'
import { resetSocket } from './socket-reset.ts'

/** Shared by all replies of an inbound. */
export interface ReplyContext {
  readonly clock: Clock
  readonly memory: Memory
  readonly writes: WriteBatch
  readonly date: DateLine
  /** The `Keep-Alive` header line, with CRLF. */
  readonly keepAlive: string
  /** False if connections close after the current response. */
  readonly keepsAlive: () => boolean
}

export abstract class SocketReply implements Flushable {
  observer: ReplyObserver = noObserver
  conversationIdleMs: number | undefined = undefined
  /**
   * When the response was complete while the client still sent its body, on the monotonic clock; else
   * Infinity.
   */
  lingersSince = Number.POSITIVE_INFINITY
  protected readonly socket: Socket
  protected readonly context: ReplyContext
  protected isRequestAborted = false
  protected isAborted = false
  protected isFlushScheduled = false

  constructor(socket: Socket, context: ReplyContext) {
    this.socket = socket
    this.context = context
  }

  abstract get isOpen(): boolean

  get movedBytes(): number | undefined {
    return this.socket.writableLength > 0 ? deliveredBytes(this.socket) : undefined
  }

  /** True if writes may wait for the end of this iteration of the event loop. */
  protected abstract get isBatched(): boolean

  /** Writes what waits: the head with the chunks of this turn, or the end of the response. */
  protected abstract writeWaiting(): void

  upgrade(_protocol: string, _headers: Headers): Socket | undefined {
    return undefined
  }

  abortRequest(answer: GatewayResponse): void {
    this.isRequestAborted = true
    if (this.isOpen) this.observer.onRequestAborted(answer)
    else this.socket.destroy()
  }

  afterFlush(act: () => void): void {
    this.flush()
    this.socket.write('', 'latin1', act)
  }

  reset(): void {
    resetSocket(this.socket)
  }

  flush(): void {
    if (!this.isFlushScheduled) return
    this.isFlushScheduled = false
    this.writeWaiting()
  }

  /** TLS starts a queued write only at the end of the turn, so closing at once would lose that write. */
  protected abortSocket(): void {
    const { socket } = this
    this.isAborted = true
    if ('encrypted' in socket && socket.writableLength > 0)
      this.context.writes.add({ flush: () => socket.destroy() })
    else socket.destroy()
  }

  protected scheduleFlush(): void {
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    if (this.isBatched) this.context.writes.add(this)
    else queueMicrotask(() => this.flush())
  }

  /** As `scheduleFlush`, when the response is complete. */
  protected scheduleEnd(isAllWritten: boolean): void {
    if (this.isBatched) {
      this.scheduleFlush()
      // The client can send its next request now, which must not find this one open.
      if (isAllWritten) this.context.writes.exempt(this)
      return
    }
    this.isFlushScheduled = false
    this.writeWaiting()
  }
}
