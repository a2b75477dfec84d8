import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect } from 'chai'
import { PortTaken } from '../../../src/node/host/errors.ts'
import { listenersOnOnePort, requireFreePorts } from '../../../src/node/host/ports.ts'
import { countAccepted } from '../../support/proxy/connection-spread.ts'

describe('shared proxy port', () => {
  it('spreads connections evenly over the workers', async () => {
    for (const connections of await countAccepted(4, 1000)) expect(connections).to.be.within(180, 320)
  })

  it("falls back to one listener where the platform can't share a port", async () => {
    expect(await listenersOnOnePort(4, async () => false)).to.equal(1)
    expect(await listenersOnOnePort(4, async () => true)).to.equal(4)
  })

  it('supports a shared port on this platform', async () => {
    expect(await listenersOnOnePort(2)).to.equal(2)
  })
})

describe('unavailable ports', () => {
  it('reports all unavailable ports at once, with the fix', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const used = { host: '127.0.0.1', port }
    const elsewhere = { host: '192.0.2.1', port: 8001 }
    const listeners = { proxy_listen: used, cluster_listen: used, admin_api_listen: elsewhere }
    const error = await requireFreePorts(listeners).catch((thrown) => thrown)
    server.close()
    expect(error.message).to.equal(
      `proxy_listen: 127.0.0.1:${port} is in use by another program, cluster_listen: 127.0.0.1:${port} is in use by another program, admin_api_listen: 192.0.2.1:8001 is not an address of this machine`,
    )
    expect(error.hint).to.equal("stop that program, or use a free port; use one of this machine's addresses")
  })

  it('reports a port below 1024 with the missing permission', () => {
    const { message, hint } = new PortTaken([
      { setting: 'proxy_listen', address: '0.0.0.0:80', code: 'EACCES' },
    ])
    expect(message).to.equal('proxy_listen: 0.0.0.0:80 requires permission to bind ports below 1024')
    expect(hint).to.contain('CAP_NET_BIND_SERVICE').and.contain('ip_unprivileged_port_start')
  })
})
