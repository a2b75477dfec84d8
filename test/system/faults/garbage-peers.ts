// Programs that are not Troop nodes, but listen on or connect to cluster ports.
import { connect, createServer, type Socket } from 'node:net'
import { parseAddress } from '../../../src/base/net/address.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { nextEvent } from '../../support/wait.ts'

/** Long enough to be mistaken for a frame, or for the beginning of one. */
const garbageBytes = 4096

export interface GarbagePeer {
  /** The number of connections so far. */
  readonly met: number
  leave(): Promise<void>
}

/** Listens on the previous address of a node, and sends nothing, or garbage, on each connection. */
export async function listenAt(address: string, says: 'nothing' | 'garbage'): Promise<GarbagePeer> {
  const sockets = new Set<Socket>()
  let met = 0
  const server = createServer((socket) => {
    met++
    sockets.add(socket)
    socket.on('error', () => {}).on('close', () => sockets.delete(socket))
    if (says === 'garbage') socket.write(garbage())
  })
  const { host, port } = parseAddress(address) as { host: string; port: number }
  server.listen(port, host)
  await nextEvent(server, 'listening')
  return {
    get met() {
      return met
    },
    async leave() {
      for (const socket of sockets) socket.destroy()
      server.close()
      await nextEvent(server, 'close')
    },
  }
}

/** Connects repeatedly and sends garbage. One connection in four closely resembles what a node would send. */
export function sendGarbageTo(address: string): GarbagePeer {
  let isLeaving = false
  let met = 0
  const { host, port } = parseAddress(address) as { host: string; port: number }
  const pestering = (async () => {
    while (!isLeaving) {
      const socket = connect(port, host)
      socket.on('error', () => {})
      // The beginning of a TLS record, so that the garbage gets as far as it can.
      socket.write(met % 4 === 0 ? Buffer.concat([Buffer.from('160301', 'hex'), garbage()]) : garbage())
      socket.resume()
      await nextEvent(socket, 'close')
      met++
    }
  })()
  return {
    get met() {
      return met
    },
    async leave() {
      isLeaving = true
      await pestering
    },
  }
}

function garbage(): Buffer {
  return Buffer.from(systemRandom.hex(garbageBytes), 'hex')
}
