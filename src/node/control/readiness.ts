// Checks whether a node is serving. Health checks run every few seconds, so this client does not import
// control.ts, whose schemas take longer to load than Node takes to start.
import { readFile } from 'node:fs/promises'
import { connect, type Socket } from 'node:net'
import { type Clock, withTimeout } from '../../base/clock.ts'
import { parseAddress } from '../../base/net/address.ts'
import { ifExists } from '../../base/os/if-exists.ts'
import { encodeFrame, FrameDecoder } from '../../base/rpc/wire.ts'
import type { NodeStatus } from './control.ts'
import { ControlAway } from './errors.ts'
import type { ControlAccess } from './token.ts'

/** The node is on this machine, so it is hung if it takes longer. */
const replyTimeoutMs = 5000
/** A status has a few kilobytes, and more with many problems. */
const frameBytesMax = 8 << 20

interface Reply {
  readonly id: number
  readonly result?: NodeStatus
  readonly error?: { readonly message: string }
}

/**
 * @param file  address and token, written by the node
 * @returns  undefined if no node has written its address there
 * @throws {ControlAway} if the node does not respond
 */
export async function isServing(file: string, clock: Clock): Promise<boolean | undefined> {
  const text = await ifExists(readFile(file, 'utf8'))
  const { address = '', token }: Partial<ControlAccess> = JSON.parse(text ?? '{}')
  const target = parseAddress(address)
  if (!target) return undefined
  const socket = connect(target)
  try {
    const timeout = () => new Error(`no response within ${replyTimeoutMs} ms`)
    const { ready, workers } = await withTimeout(clock, replyTimeoutMs, readStatus(socket, token), timeout)
    return ready && workers.running > 0
  } catch (cause) {
    throw new ControlAway(address, cause)
  } finally {
    socket.destroy()
  }
}

async function readStatus(socket: Socket, token: string | undefined): Promise<NodeStatus> {
  socket.write(encodeFrame({ id: 0, method: 'hello', params: { token, protocol: 1 } }, frameBytesMax))
  socket.write(encodeFrame({ id: 1, method: 'status' }, frameBytesMax))
  const decoder = new FrameDecoder(frameBytesMax)
  for await (const chunk of socket) {
    for (const { id, result, error } of decoder.push(chunk) as Reply[]) {
      if (error) throw new Error(error.message)
      if (id === 1 && result) return result
    }
  }
  throw new Error('the connection was closed')
}
