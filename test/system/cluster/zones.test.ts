// The zones in the reports of real nodes.
import { expect } from 'chai'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { retryUntil } from '../../support/wait.ts'

describe('the reports of a cluster with zones', () => {
  let planes: Planes
  let hub: NodeProcess
  let edge: NodeProcess
  let upstream: string

  before(async () => {
    planes = await Planes.make()
    const zones = { ams: ['127.0.0.1'], fra: ['127.0.2.0/24'] }
    hub = await planes.startControlPlane({ zones })
    edge = await planes.startDataPlane([hub], { zones, zone: 'fra' })
    upstream = (await hub.askGateway('POST', '/upstreams', { name: 'pool', tags: ['prefer-same-zone'] })).body
      .id
    for (const target of [new URL(planes.group.upstream.url).host, '127.0.2.1:1'])
      await hub.askGateway('POST', '/upstreams/pool/targets', { target })
    await hub.askGateway('POST', '/services', { name: 'shop', host: 'pool' })
    await hub.askGateway('POST', '/services/shop/routes', { paths: ['/'] })
  })
  after(() => planes?.remove())

  const list = async (path: string): Promise<Record<string, unknown>[]> =>
    (await hub.askGateway('GET', path)).body.data

  it('give the zone of each address', async () => {
    expect((await list(`/cluster/targets?upstream=${upstream}`)).map(({ zone }) => zone)).to.have.members([
      'ams',
      'fra',
    ])
    const { body } = await hub.askGateway('POST', '/explain', { url: 'http://shop.test/' })
    expect(body.targets).to.deep.include({
      address: '127.0.2.1:1',
      isHealthy: true,
      zone: 'fra',
      isNear: true,
    })
  })

  it('count the requests that leave the zone', async () => {
    for (let i = 0; i < 3; i++) expect((await edge.call('/')).status).to.equal(200)
    const metrics = await (await fetch(`http://${edge.listeners.status_listen}/metrics`)).text()
    expect(metrics.split('\n').filter((line) => /^\w*zone|zone=/.test(line))).to.deep.equal([
      'troop_cross_zone_requests_total{upstream="pool"} 3',
      'troop_zone_info{zone="fra"} 1',
    ])
  })

  it('warn of an upstream that also hashes', async () => {
    const { headers } = await hub.askGateway('PATCH', '/upstreams/pool', {
      algorithm: 'consistent-hashing',
      hash_on: 'ip',
    })
    expect(headers.get('x-troop-warning')).to.include('prefer-same-zone has no effect')
  })

  it('show the zone of a node that has failed before anybody listed it', async () => {
    edge.signal('SIGKILL')
    await edge.ended()
    const members = await retryUntil(
      () => list('/cluster'),
      (all) => all.some(({ status }) => status === 'failed'),
    )
    expect(members.map(({ status, zone }) => `${status} ${zone}`)).to.have.members([
      'alive ams',
      'failed fra',
    ])
    expect((await list('/clustering/data-planes'))[0]?.labels).to.deep.equal({ zone: 'fra' })
  })
})
