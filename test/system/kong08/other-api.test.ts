// Writes at Kong's default port, which has the Admin API of Kong 0.8.
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

describe('a write to the Admin API of Kong 0.8 @slow', () => {
  let group: NodeGroup
  let node: NodeProcess
  before(async () => {
    group = await NodeGroup.make()
    node = await group.start()
  })
  after(() => group?.remove())

  async function warningOf(...call: Parameters<NodeProcess['ask']>): Promise<string | null> {
    const { status, headers } = await node.ask(...call)
    expect(status).within(200, 204)
    return headers.get('x-troop-warning')
  }

  it('gets a warning only while the gateway has routes and no APIs', async () => {
    expect(await warningOf('POST', '/consumers', { username: 'bob' })).to.equal(null)
    await node.askGateway('POST', '/routes', { paths: ['/orders'] })
    expect(await warningOf('POST', '/plugins', { name: 'key-auth' })).to.include('does not concern routes')
    expect(await warningOf('DELETE', '/consumers/bob')).to.include('admin_listen')
    await node.logged(/DELETE.*does not concern routes/)
    expect(await warningOf('GET', '/plugins')).to.equal(null)
    const api = { name: 'old', request_path: '/old', upstream_url: group.upstream.url }
    expect(await warningOf('POST', '/apis', api)).to.equal(null)
    expect(await warningOf('POST', '/consumers', { username: 'eve' })).to.equal(null)
  })
})
