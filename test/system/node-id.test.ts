import { expect } from 'chai'
import { NodeGroup } from '../support/node-group.ts'

describe('the id of a node', () => {
  let group: NodeGroup

  before(async () => {
    group = await NodeGroup.make()
  })
  after(() => group?.remove())

  it('is the same in the Admin API and in the echo of request-termination', async () => {
    const node = await group.start()
    await node.askGateway('POST', '/routes', { paths: ['/'] })
    await node.askGateway('POST', '/plugins', { name: 'request-termination', config: { echo: true } })
    const { node_id } = (await node.askGateway('GET', '/')).body
    expect(node_id).to.have.length(36)
    expect((await node.call('/')).body.kong.node_id).to.equal(node_id)
  })
})
