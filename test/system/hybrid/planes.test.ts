// Two control planes and two data planes as processes.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { eventually } from '../../support/wait.ts'

describe('control planes and data planes @slow', () => {
  let planes: Planes
  let one: NodeProcess
  let two: NodeProcess
  let edges: [NodeProcess, NodeProcess]

  before(async () => {
    planes = await Planes.make()
    one = await planes.startControlPlane()
    two = await planes.startControlPlane()
    edges = [await planes.startDataPlane([one]), await planes.startDataPlane([two, one])]
    await eventually(async () =>
      expect((await one.ask('GET', '/cluster?status=alive')).body.total).to.equal(4),
    )
    await admin('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
  })
  after(() => planes?.remove())

  async function admin(method: string, path: string, body?: JsonObject) {
    const answer = await one.askGateway(method, path, body)
    expect(answer.status, answer.text).to.be.below(300)
    expect(answer.headers.get('x-troop-applied')).to.equal('4/4')
    return answer.body
  }

  async function addRoute(name: string, plugin: string, config: JsonObject = {}) {
    await admin('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
    await admin('POST', `/routes/${name}/plugins`, { name: plugin, config })
  }

  const statuses = (path: string) => Promise.all(edges.map(async (edge) => (await edge.call(path)).status))

  it('opens only the ports of each role', () => {
    expect(one.listeners).to.include.keys('data_plane_listen', 'cluster_listen', 'admin_listen')
    expect(one.listeners).not.to.have.any.keys('proxy_listen', 'proxy_listen_ssl')
    expect(edges[0].listeners).to.include.keys('proxy_listen', 'proxy_listen_ssl')
    expect(edges[0].listeners).not.to.have.any.keys('admin_listen', 'admin_api_listen', 'cluster_listen')
  })

  it('has a key on all data planes when its write returns, and no longer after its revocation', async () => {
    await addRoute('keys', 'key-auth')
    await admin('POST', '/consumers', { username: 'ada' })
    const { id } = await admin('POST', '/consumers/ada/key-auth', { key: 'first' })
    expect(await statuses('/keys?apikey=first')).to.deep.equal([200, 200])
    await admin('DELETE', `/consumers/ada/key-auth/${id}`)
    expect(await statuses('/keys?apikey=first')).to.deep.equal([401, 401])
  })

  it('admits as many requests as a cluster-wide rate limit allows', async () => {
    await addRoute('limited', 'rate-limiting', { year: 100, policy: 'cluster', fault_tolerant: false })
    const all = await Promise.all(Array.from({ length: 80 }, () => statuses('/limited')))
    expect(Object.groupBy(all.flat(), String))
      .to.have.keys('200', '429')
      .and.have.property('200')
      .lengthOf(100)
  })

  it('serves probes and metrics on a data plane', async () => {
    const status = `http://${edges[0].listeners.status_listen}`
    expect((await fetch(`${status}/status/ready`)).status).to.equal(200)
    expect(await (await fetch(`${status}/metrics`)).text()).to.match(/^troop_log_applied_position \d+/m)
  })

  it('records the role of data planes in their rows', async () => {
    const { database } = planes.group
    expect(await database.query(`select from nodes where role = 'data_plane'`)).to.have.lengthOf(2)
  })
})
