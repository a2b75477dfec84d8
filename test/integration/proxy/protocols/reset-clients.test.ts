import { execFileSync } from 'node:child_process'
import { expect } from 'chai'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { eventually } from '../../../support/wait.ts'

/** The client is another process, so that the gateway accepts the connection only after the reset. */
function sendAndReset(port: number, head: string): void {
  const script = `const socket = require('node:net').connect(${port}, '127.0.0.1')
    socket.write(${JSON.stringify(head)}, () => socket.resetAndDestroy())`
  execFileSync(process.execPath, ['-e', script])
}

describe('a client that resets its connection after its request', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('request-termination')
  })
  after(() => plugin?.stop())

  it('cannot bypass a route that matches its address', async () => {
    const { gateway, upstream } = plugin
    const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port }).id as string
    gateway.add('routes', { paths: ['/'], service })
    gateway.add('routes', { expression: 'http.path == "/inner" && net.src.ip not in 10.0.0.0/8' })
    // This leaves an open connection to the service, on which the next request would be sent at once.
    await plugin.send('/before')
    sendAndReset(gateway.port, 'GET /inner HTTP/1.1\r\nHost: a.test\r\n\r\n')
    await plugin.send('/after')
    await eventually(() => expect(new ProxyCounters(gateway.counters).get('active')).equal(0))
    expect(upstream.seen.map(({ url }) => url)).deep.equal(['/before', '/after'])
  })
})
