// A node between `quit` and its exit. The drain delay is an hour, so that only the test ends it.

import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { NodeClient } from '../../../src/node/host/node-client.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually } from '../../support/wait.ts'

describe('a node that drains', () => {
  let group: NodeGroup
  let node: NodeProcess
  let other: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    other = await group.start()
    node = await group.start({ stop_on_sigterm: 'quit', proxy: { drain_delay: '1h' } })
    await addRoute(other, 'a', group.upstream.url)
  })
  beforeEach(() => group.revive())
  after(() => group?.remove())

  async function beginDrain(): Promise<void> {
    node.signal('SIGTERM')
    await node.logged(/"msg":"draining"/)
  }

  /** Resolves once the upstream has the request. */
  async function openRequest() {
    const asked = Promise.withResolvers<ServerResponse>()
    group.upstream.answer = (_request, response) => asked.resolve(response)
    const outcome = node.call('/a').then(
      ({ text }) => text,
      () => 'cut',
    )
    const response = await asked.promise
    group.upstream.answer = undefined
    return { outcome, finish: () => response.end('finished') }
  }

  it('reports not ready, but keeps serving and applying changes, and finishes its requests after a second signal', async () => {
    await beginDrain()
    expect((await node.askGateway('GET', '/ready')).status).to.equal(503)
    expect((await node.askGateway('GET', '/health')).status).to.equal(200)
    await eventually(async () => expect((await node.call('/a')).headers.get('connection')).to.equal('close'))

    const written = await addRoute(other, 'late', group.upstream.url)
    expect([written.status, written.headers.get('x-troop-lagging')]).to.deep.equal([201, null])
    expect((await node.call('/late')).status).to.equal(200)
    expect(await group.database.query('select distinct status from nodes')).to.deep.equal([
      { status: 'alive' },
    ])

    const { outcome, finish } = await openRequest()
    node.signal('SIGTERM')
    await node.logged(/"msg":"finishing open requests"/)
    finish()
    expect(await outcome).to.equal('finished')
    expect(await node.ended()).to.equal(0)
  })

  it('cuts the drain delay short and aborts its requests on a stop', async () => {
    await beginDrain()
    const { outcome } = await openRequest()
    node.signal('SIGINT')
    expect(await node.ended()).to.equal(0)
    expect(await outcome).to.equal('cut')
  })

  it('keeps its full drain delay even if quit has a shorter time limit', async () => {
    await node.configure({ proxy: { drain_delay: '1s' } })
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    const client = (await NodeClient.find(join(node.dir, 'work'))) as NodeClient
    // The request keeps the node from ending by itself while the client gives up.
    const { outcome } = await openRequest()
    const beganMs = systemClock.monotonic()
    let gaveUpAtMs = beganMs
    await client.shutDown('quit', 1, (line) => {
      if (line.includes('still open')) gaveUpAtMs = systemClock.monotonic()
    })
    expect(gaveUpAtMs - beganMs).to.be.above(900)
    expect(await outcome).to.equal('cut')
    expect(await node.ended()).to.equal(0)
  })
})
