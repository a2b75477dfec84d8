import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { unlimitedMemory } from '../../../../src/base/threads/memory-budget.ts'
import { WriteBatch } from '../../../../src/base/write-batch.ts'
import {
  Http2UpstreamConnection,
  type Http2UpstreamDeps,
} from '../../../../src/proxy/outbound/http2-upstream-connection.ts'
import { counterCount, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'

describe('Http2UpstreamConnection', () => {
  it('survives being closed between the handshake and its first frames', async () => {
    const server = createServer()
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    const counters = new Float64Array(counterCount)
    const deps = {
      upstream: { isGrpc: true, encrypted: false, host: '127.0.0.1', port, authority: 'a' },
      counters: new ProxyCounters(counters),
      memory: unlimitedMemory,
      exactNow: () => 0,
      requests: new Set(),
      writes: new WriteBatch(systemClock),
    } as unknown as Http2UpstreamDeps
    const onSocket = (message: unknown) => {
      const { socket } = message as { readonly socket: Socket }
      socket.once('connect', () => process.nextTick(() => connection.destroy()))
    }
    subscribe('net.client.socket', onSocket)
    const { promise: closed, resolve: onClose } = Promise.withResolvers<Http2UpstreamConnection>()
    const owner = { onClose, onOpen: () => undefined, onRelease: () => undefined }
    const connection = new Http2UpstreamConnection(owner, deps)
    unsubscribe('net.client.socket', onSocket)
    expect((await closed).isConnected).to.equal(true)
    server.close()
  })
})
