// Failed and live requests in a cluster with a frozen node and a viewer's node that dies.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { eventually, until } from '../../support/wait.ts'

describe('request reports in a cluster', () => {
  const resources = new AsyncDisposableStack()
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

  before(async () => {
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    // This node waits three seconds for a frozen one.
    asked = await group.start({ cluster: { ...patientCluster, ack_timeout: '3s' } })
    other = await group.start()
    names = new Map()
    for (const node of group.nodes) {
      await eventually(async () => expect((await read(node, '/cluster?status=alive')).total).to.equal(2))
      names.set(node, (await read(node, '/cluster')).node)
    }
  })
  after(() => resources.disposeAsync())

  it('stream live requests, and list a frozen node as missing', async () => {
    const tail = await watch(asked)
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
