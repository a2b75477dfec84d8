// The plugin acme against pebble, with a control plane that has no proxy.
import { connect } from 'node:tls'
import { expect } from 'chai'
import { TcpProxy } from '../support/network/tcp-proxy.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { applyToAll, RemotePlanes, untilCurrent } from '../support/node/remote-planes.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { Pebble, writePebbleFiles } from '../support/programs/pebble.ts'
import { requireProgram } from '../support/programs/program.ts'
import { nextEvent, until } from '../support/wait.ts'

const domain = 'shop.example.com'

describe('acme with data planes', () => {
  it('orders a certificate on the control plane, and a data plane answers the challenge and serves the certificate', async function () {
    const go = requireProgram(this, 'go')
    await using resources = new AsyncDisposableStack()
    const far = resources.adopt(await RemotePlanes.make(this, 1), (made) => made.remove())
    const files = await writePebbleFiles(far.planes.dir)
    const program = await buildGoProgram(go, 'pebble', far.planes.dir)
    const proxy = { upstream_certificate_authority: files.certificate }
    const controlPlane = await far.planes.startControlPlane({ proxy })
    const dataPlane = await far.startDataPlane(controlPlane)
    await untilCurrent(controlPlane, 2)
    const { hostname, port } = new URL(dataPlane.proxy)
    const port80 = resources.adopt(await TcpProxy.to(hostname, Number(port)), (made) => made.stop())
    const options = { program, files, challengePort: port80.port, lifeSeconds: 90 * 86_400 }
    const pebble = await resources.adopt(new Pebble(options), (made) => made.stop()).start()

    const account = { account_email: 'ops@example.com', tos_accepted: true, api_uri: pebble.directory }
    const config = { ...account, cert_type: 'ecc', domains: [domain] }
    await applyToAll(controlPlane, { plugins: [{ name: 'acme', config }] })

    const ca = await pebble.root(0)
    await until(() => showsCertificate(dataPlane, ca))
    expect(pebble.orders).to.equal(1)
    expect(port80.connections).to.be.above(0)
    await far.cutOff(dataPlane)
    expect(await showsCertificate(dataPlane, ca)).to.equal(true)
  })
})

async function showsCertificate(node: NodeProcess, ca: string): Promise<boolean> {
  const socket = connect({ host: new URL(node.proxy).hostname, port: node.tlsPort, servername: domain, ca })
  return nextEvent(socket, 'secureConnect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy())
}
