// The Admin UI of a cluster with one node in the zone ams, and two in fra.
import { expect } from 'chai'
import { inspect, PageCluster, row, tokens, waitForHeadline } from '../support/admin/page.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { requireProgram } from '../support/programs/program.ts'

describe('Admin UI of a cluster with zones', () => {
  let cluster: PageCluster
  let ams: NodeProcess
  let near: string

  before(async function () {
    const zones = { ams: ['127.0.0.1'], fra: ['127.0.2.0/24'] }
    const settings = ['ams', 'fra', 'fra'].map((zone) => ({ zone, zones }))
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'), settings)
    const members: { zone: string; address: string }[] = (await cluster.ask('GET /cluster')).body.data
    const address = members.find(({ zone }) => zone === 'ams')?.address
    ams = cluster.nodes.find(({ clusterAddress }) => clusterAddress === address) as NodeProcess
    near = new URL(cluster.group.upstream.url).host
    const targets = [{ target: near }, { target: near.replace('127.0.0.', '127.0.2.') }]
    await cluster.apply({
      services: [{ name: 'shop', host: 'pool', routes: [{ name: 'orders', paths: ['/orders'] }] }],
      upstreams: [{ name: 'pool', tags: ['prefer-same-zone'], targets }],
    })
  })
  afterEach(() => cluster.closeTabs())
  after(() => cluster?.stop())

  const open = (view: string) => cluster.open(view, tokens.editor, `${ams.gatewayAdmin}/`)

  it('explains which zone a request prefers', async () => {
    const page = await open('/explain?url=http://shop.test/orders')
    await page.getByText(`zone ams (preferred): ${near}`).waitFor()
    await inspect(page, 'zones-explanation')
  })

  it('shows traffic shares by request count if the upstream prefers a zone, and by weight otherwise', async () => {
    const page = await open('/upstreams/pool')
    const line = row(page, 'zone ams')
    await page.getByText('Each node prefers targets in its own zone').waitFor()
    expect(await line.innerText()).to.not.include('%')
    await ams.call('/orders')
    await line.getByText(/^100\s?%$/).waitFor()
    await inspect(page, 'zones-upstream')
    await cluster.ask('PATCH /upstreams/pool', { tags: [] })
    await line.getByText(/^50\s?%$/).waitFor()
  })

  it('flags a zone whose nodes have all failed', async () => {
    const page = await open('/cluster')
    await waitForHeadline(page, '3 of 3 nodes in sync')
    for (const node of cluster.nodes) if (node !== ams) node.signal('SIGKILL')
    await waitForHeadline(page, /1 of 3 nodes in sync. Zone fra has failed/)
    await inspect(page, 'zones-failed')
    const advice = await page.getByRole('list', { name: 'What to do' }).innerText()
    expect(advice).to.include('Take all nodes in fra out of the load balancer')
  })
})
