import { expect } from 'chai'
import { callAdmin } from '../../../src/cli/admin-client.ts'
import { Upstream } from '../../../src/testing/upstream.ts'

describe('a truncated Admin API response', () => {
  it('is reported as a closed connection @slow', async () => {
    const node = await new Upstream().start()
    node.answer = ({ socket }, response) => void response.write('\n', () => socket.end())
    const outcome = await callAdmin({ url: node.url, token: undefined }, '/').catch(String)
    await node.stop()
    expect(outcome).to.include('the connection closed early')
  })
})
