// The log records that still wait in a worker when its node stops.
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

describe('the log records that are still queued when a node stops', () => {
  let group: NodeGroup
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start({ workers: 1 })
    const log = `require("kong.tools.queue").enqueue({ name = "q" }, function(_, seconds)
      ngx.sleep(seconds[1])
      kong.log.warn("the record is sent")
      return true
    end, nil, tonumber(ngx.var.arg_seconds))`
    await node.askGateway('POST', '/services', { name: 's', url: group.upstream.url })
    await node.askGateway('POST', '/services/s/routes', { paths: ['/'] })
    await node.askGateway('POST', '/plugins', { name: 'pre-function', config: { log: [log] } })
  })
  beforeEach(() => group.revive())
  after(() => group?.remove())

  it('are counted as dropped if their receiver is slower than the shutdown', async () => {
    for (const _ of [1, 2]) await node.call('/?seconds=50')
    node.signal('SIGINT')
    await node.logged(/"dropped":2.*log records dropped/)
    expect(await node.ended()).to.equal(0)
  })

  it('are sent for a request from before a reload', async () => {
    const arrived = Promise.withResolvers<void>()
    group.upstream.answer = () => arrived.resolve()
    const outcome = node.call('/?seconds=0.3').catch(() => 'cut')
    await arrived.promise
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    node.signal('SIGINT')
    await node.logged(/the record is sent/)
    expect([await outcome, await node.ended()]).to.deep.equal(['cut', 0])
  })
})
