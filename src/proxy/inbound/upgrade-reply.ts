// The reply to an upgrade request. node:http releases such a connection, so this reply is the last one on it:
// either the protocol switches, or an HTTP response is sent and the connection closes.

import type { Socket } from 'node:net'
import { tunnelledBytes } from '../../base/node-internals/accepted-bytes.ts'
import type { Headers } from '../http/headers.ts'
import { FastReply } from './fast-reply.ts'
import { headText } from './head.ts'
import type { ReplyContext } from './socket-reply.ts'

export class UpgradeReply extends FastReply {
  isUpgraded = false
  readonly #writtenBefore: number

  constructor(socket: Socket, context: ReplyContext) {
    super(socket, context, { method: 'GET', keepsAlive: false }, null, () => {})
    this.#writtenBefore = socket.bytesWritten
    socket.on('drain', () => this.onSocketDrain())
    socket.once('close', () => this.onSocketClose())
  }

  /** Includes the bytes sent after the upgrade. */
  override get bytesSent(): number {
    return this.socket.bytesWritten - this.#writtenBefore
  }

  override get movedBytes(): number | undefined {
    return this.isUpgraded ? tunnelledBytes(this.socket) : super.movedBytes
  }

  endOnHalfClose(): void {
    const end = () => {
      if (this.state === 'open') this.abort()
    }
    if (this.socket.readableEnded) end()
    else this.socket.once('end', end)
  }

  override upgrade(protocol: string, headers: Headers): Socket | undefined {
    if (!this.isOpen) return undefined
    const sent = headers.copy()
    sent.append('Connection', 'Upgrade')
    sent.append('Upgrade', protocol)
    this.state = 'ended'
    this.isUpgraded = true
    // node:http allows half-open connections on all its sockets, but node:https ends a socket as soon as the
    // client ends its side.
    this.socket.allowHalfOpen = true
    this.socket.write(headText(101, undefined, sent), 'latin1')
    return this.socket
  }
}
