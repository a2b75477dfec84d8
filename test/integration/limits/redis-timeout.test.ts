import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { RoutePlugin } from '../../support/plugins/route-plugin.ts'
import { inTime, nextEvent } from '../../support/wait.ts'

describe('the Redis timeout', () => {
  it('limits the total time that one request waits for Redis', async () => {
    const timeout = 600_000
    const clock = new ManualClock()
    const server = createServer().listen(0, '127.0.0.1')
    await nextEvent(server, 'listening')
    const { port } = server.address() as AddressInfo
    const plugin = await RoutePlugin.start('rate-limiting', { pluginClock: clock })
    await plugin.configure({ hour: 5, policy: 'redis', redis: { host: '127.0.0.1', port, timeout } })
    const response = plugin.send('/')
    const [socket] = (await nextEvent(server, 'connection')) as [Socket]
    try {
      // The login succeeds just in time, and the script gets no reply.
      await nextEvent(socket, 'data')
      clock.advance(timeout - 1)
      socket.write('+OK\r\n')
      await nextEvent(socket, 'data')
      clock.advance(1)
      expect((await inTime(response, 'the response at the timeout')).status).equal(200)
    } finally {
      socket.destroy()
      server.close()
      await plugin.stop()
    }
  })
})
