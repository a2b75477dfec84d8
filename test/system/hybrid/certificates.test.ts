// Certificates of links change under running nodes. test/integration/hybrid has the rules themselves.
import { appendFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { OpensslIssuer } from '../../support/network/issuing.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, Planes, sharedPair } from '../../support/node/planes.ts'
import { eventually } from '../../support/wait.ts'

describe('the certificates of running control planes and data planes @slow', () => {
  let planes: Planes
  beforeEach(async () => {
    planes = await Planes.make()
  })
  afterEach(() => planes.remove())

  let writes = 0
  async function write(hub: NodeProcess) {
    const { headers } = await hub.askGateway('POST', '/consumers', { username: `caller-${++writes}` })
    return headers.get('x-troop-applied')
  }

  it('are replaced without any write listing a data plane as lagging', async () => {
    const hub = await planes.startControlPlane()
    const nodes = [hub, await planes.startDataPlane([hub])]
    const next = sharedPair()
    const { cluster_cert: cert, cluster_cert_key: key } = planes.certificate as Record<string, string>
    const seen = new Set<string | null>()
    for (const step of [
      () => appendFile(cert as string, next.certificate),
      () => writeFile(key as string, next.key),
      () => writeFile(cert as string, next.certificate),
    ]) {
      const from = nodes.map(({ output }) => output.length)
      await step()
      await eventually(async () => {
        seen.add(await write(hub))
        for (const [i, { output }] of nodes.entries()) expect(output.slice(from[i])).to.include('read again')
      })
    }
    expect([...seen.add(await write(hub))]).to.deep.equal(['2/2'])
    expect(nodes[1]?.output).not.to.include('link to the control plane lost')
  })

  it('lock out a data plane when a reload removes its name from the allowed names, and the data plane logs why', async () => {
    const issuing = new OpensslIssuer()
    const root = issuing.authority('Shop')
    const settingsOf = async (name: string) => {
      const { cert: certificate, key } = issuing.issue(`/CN=${name}`, { by: root })
      const files = await planes.writePair(name, { certificate, key })
      return { ...files, cluster_mtls: 'pki_check_cn', cluster_ca_cert: join(planes.dir, 'ca') }
    }
    const [ofHub, ofEdge] = [await settingsOf('hub'), await settingsOf('edge')]
    issuing.stop()
    await writeFile(ofHub.cluster_ca_cert, root.cert)
    const hub = await planes.startControlPlane({ ...ofHub, cluster_allowed_common_names: ['edge', 'other'] })
    const edge = await planes.startDataPlane([hub.clusterAddress, linkAddress(hub)], {
      ...ofEdge,
      cluster_server_name: 'hub',
    })
    expect(await write(hub)).to.equal('2/2')
    await hub.configure({ cluster_allowed_common_names: ['other'] })
    hub.signal('SIGHUP')
    await hub.logged(/"reloaded"/)
    expect(await write(hub)).to.equal('1/2')
    await edge.logged(/rejected this node: .* not in cluster_allowed_common_names/)
    await edge.logged(/the wrong port, such as cluster_listen/)
  })
})
