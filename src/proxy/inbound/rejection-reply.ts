// The reply to a rejected HTTP/1.1 request whose error response goes through the global plugins. It is the
// last response on its connection.
import type { Socket } from 'node:net'
import { FastReply } from './fast-reply.ts'
import type { ReplyContext } from './socket-reply.ts'

export class RejectionReply extends FastReply {
  constructor(socket: Socket, context: ReplyContext, method: string) {
    super(socket, context, { method, keepsAlive: false }, null, () => {})
    socket.once('close', () => this.onSocketClose())
  }

  /** The client may still be sending, so only this side of the connection is closed. */
  override get isRequestComplete(): boolean {
    return false
  }
}
