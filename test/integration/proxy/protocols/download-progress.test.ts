// The progress that keeps the HTTP/1.1 connection of a slow reader open. The tests control the clock.
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { acceptedBytes } from '../../../../src/base/node-internals/accepted-bytes.ts'
import { ClientConnection, type ClientReply } from '../../../../src/proxy/inbound/client-connection.ts'
import type { ConnectionLimit } from '../../../../src/proxy/inbound/connection-limit.ts'
import { defaultLimits } from '../../../../src/proxy/inbound/limits.ts'
import { connect } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent } from '../../../support/wait.ts'

describe('a client that is slow to read a large write', () => {
  const noLimit = { admit: () => {} } as unknown as ConnectionLimit
  let client: Socket
  let socket: Socket
  let connection: ClientConnection

  const sweepAfter = (graces: number) =>
    connection.expiredTimeout(graces * defaultLimits.download.graceMs, defaultLimits)

  beforeEach(async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await nextEvent(server, 'listening')
    const accepted = nextEvent(server, 'connection')
    client = await connect((server.address() as AddressInfo).port)
    socket = (await accepted)[0]
    server.close()
    connection = new ClientConnection(socket, 0, noLimit)
  })
  afterEach(() => {
    socket.destroy()
    client.destroy()
  })

  it('stays connected only while it keeps reading parts of the write', async () => {
    socket.write(Buffer.alloc(100_000_000))
    sweepAfter(0)
    const before = acceptedBytes(socket)
    client.on('data', () => acceptedBytes(socket) > before && client.pause())
    await eventually(() => expect(acceptedBytes(socket)).above(before))
    expect([sweepAfter(1), sweepAfter(2)]).deep.equal([undefined, 'slow-download'])
  })

  it('gains no time by pipelining an invalid request', () => {
    connection.reply = {} as ClientReply
    connection.rejection = 'syntax'
    socket.cork()
    socket.write('unread')
    expect([sweepAfter(0), sweepAfter(1)]).deep.equal([undefined, 'expired'])
  })

  for (const isUpgraded of [true, false])
    it(isUpgraded ? 'stays while it sends on a WebSocket' : 'gains no time by sending HTTP', async () => {
      connection.reply = { isUpgraded } as ClientReply
      // The OS receives nothing from a corked socket.
      socket.cork()
      socket.write('unread')
      sweepAfter(0)
      client.write('heartbeat')
      await nextEvent(socket, 'data')
      expect(sweepAfter(1)).equal(isUpgraded ? undefined : 'slow-download')
      expect(sweepAfter(2)).equal('slow-download')
    })
})
