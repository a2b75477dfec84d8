// The common part of all replies over HTTP/1.1: when their writes are flushed, and how their request is
// aborted.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { deliveredBytes } from '../../base/node-internals/accepted-bytes.ts'
import { resetSocket } from '../../base/os/socket-reset.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import type { Flushable, WriteBatch } from '../../base/write-batch.ts'
import type { Headers } from '../http/headers.ts'
import type { GatewayResponse } from '../http/request.ts'
import type { DateLine } from './date-line.ts'
import { noObserver, type ReplyObserver } from './inbound.ts'

/** Shared by all replies of an `HttpInbound`. */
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
   * The monotonic time at which the response completed while the client was still sending its body (the start
   * of a lingering close). Otherwise Infinity.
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

  /**
   * Writes the pending output: the head with the chunks of this event loop iteration, or the end of the
   * response.
   */
  protected abstract writeBuffered(): void

  upgrade(_protocol: string, _headers: Headers): Socket | undefined {
    return undefined
  }

  abortRequest(response: GatewayResponse): void {
    this.isRequestAborted = true
    if (this.isOpen) this.observer.onRequestAborted(response)
    else this.socket.destroy()
  }

  afterFlush(callback: () => void): void {
    this.flush()
    this.socket.write('', 'latin1', callback)
  }

  reset(): void {
    resetSocket(this.socket)
  }

  flush(): void {
    if (!this.isFlushScheduled) return
    this.isFlushScheduled = false
    this.writeBuffered()
  }

  /**
   * TLS starts a queued write only at the end of the event loop iteration, so closing at once would lose that
   * write.
   */
  protected abortSocket(close: (socket: Socket) => void = (socket) => socket.destroy()): void {
    const { socket } = this
    this.isAborted = true
    if ('encrypted' in socket && socket.writableLength > 0)
      this.context.writes.add({ flush: () => close(socket) })
    else close(socket)
  }

  protected scheduleFlush(): void {
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    if (this.isBatched) this.context.writes.add(this)
    else queueMicrotask(() => this.flush())
  }

  /** Like `scheduleFlush`, for the end of the response. */
  protected scheduleEnd(isAllWritten: boolean): void {
    if (this.isBatched) {
      this.scheduleFlush()
      // The client can send its next request now, which must not find this one open.
      if (isAllWritten) this.context.writes.exempt(this)
      return
    }
    this.isFlushScheduled = false
    this.writeBuffered()
  }
}
