import { expect } from 'chai'
import { asReader, sharedCluster } from '../../support/node/shared-cluster.ts'

describe('the id of a node', () => {
  it('is the same in the Admin API and in the echo of request-termination', async () => {
    const cluster = await sharedCluster()
    await cluster.addRoute('echo')
    await cluster.write('POST', '/routes/echo/plugins', {
      name: 'request-termination',
      config: { echo: true },
    })
    const { node_id } = (await cluster.one.askGateway('GET', '/', undefined, asReader)).body
    expect(node_id).to.have.length(36)
    expect((await cluster.one.call('/echo')).body.kong.node_id).to.equal(node_id)
  })
})
