// Failed and live requests in a cluster with a 0.4.0 node, a frozen node and a viewer's node that dies.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'
import { eventually, until } from '../../support/wait.ts'

describe('request reports in a cluster with version 0.4.0', () => {
  const resources = new AsyncDisposableStack()
  let older: NodeProcess
  let asked: NodeProcess
  let other: NodeProcess
  let names: Map<NodeProcess, string>

  const read = async (node: NodeProcess, path: string) => (await node.askGateway('GET', path)).body
  const watch = async (node: NodeProcess, query = '') =>
    resources.adopt(await EventClient.open(`${node.gatewayAdmin}/cluster/requests?${query}`), (tail) =>
      tail.cut(),
    )
  const hears = (tail: EventClient, node: NodeProcess, wanted: JsonObject) =>
    until(() =>
      tail.events.some(({ data }) =>
        Object.entries({ node: names.get(node), ...wanted }).every(([name, value]) => data[name] === value),
      ),
    )

  before(async function () {
    const release = resources.adopt(await checkOutRelease(this, releases['0.4.0']), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    older = await NodeProcess.prepare(group.database, { cluster: patientCluster }, { checkout: release.dir })
    group.nodes.push(older)
    await older.launch()
    // This node waits three seconds for a frozen one.
    asked = await group.start({ cluster: { ...patientCluster, ack_timeout: '3s' } })
    other = await group.start()
    names = new Map()
    for (const node of group.nodes) {
      await eventually(async () => expect((await read(node, '/cluster?status=alive')).total).to.equal(3))
      names.set(node, (await read(node, '/cluster')).node)
    }
  })
  after(() => resources.disposeAsync())

  it('find a request by its id on each version, whichever version rejected it', async () => {
    const idAt = async (node: NodeProcess) => (await node.call('/none')).headers.get('x-kong-request-id')
    await other.askGateway('POST', '/routes', { paths: ['/other'] })
    await eventually(async () => expect(await idAt(older)).to.be.a('string'))
    const [oldId, newId] = [await idAt(older), await idAt(other)]
    const { data } = await read(other, `/cluster/refusals?id=${oldId}`)
    expect(data).to.have.lengthOf(1)
    expect(data[0]).to.include({ node: names.get(older), status: 404, client: null })
    expect((await read(older, '/cluster/refusals')).data.map(({ id }: JsonObject) => id)).to.include(newId)
  })

  it('stream live requests, and list the older node and a frozen node as missing', async () => {
    const tail = await watch(asked)
    await hears(tail, older, { state: 'old' })
    await until(() => tail.events.some(({ name }) => name === 'ready'))
    other.signal('SIGSTOP')
    await hears(tail, other, { state: 'silent' })
    await asked.call('/meanwhile')
    await hears(tail, asked, { uri: '/meanwhile' })
    other.signal('SIGCONT')
    await hears(tail, other, { state: 'interrupted' })
    await other.call('/afterwards')
    await hears(tail, other, { uri: '/afterwards' })
  })

  it('stop watching requests for the viewers of a node that was killed', async () => {
    const ofOther = `node=${names.get(other)}`
    const fill = (node: NodeProcess, count: number) =>
      Promise.all(Array.from({ length: count }, () => watch(node, ofOther)))
    const isReady = ({ events }: EventClient) => events.some(({ name }) => name === 'ready')
    const first = await fill(asked, 7)
    await until(() => first.every(isReady))
    const next = await fill(other, 8)
    for (const tail of next) await hears(tail, other, { state: 'full' })
    asked.signal('SIGKILL')
    for (const tail of next) await hears(tail, other, { state: 'watched' })
  })
})
