import { expect } from 'chai'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'

describe('the log level of all nodes', () => {
  let planes: Planes
  let hub: NodeProcess
  let edge: NodeProcess
  let calls = 0

  before(async () => {
    planes = await Planes.make()
    hub = await planes.startControlPlane()
    edge = await planes.startDataPlane([hub])
    const access = [
      'local path = kong.request.get_path() kong.log.debug("detail ", path) kong.log.err("end ", path) kong.response.exit(204)',
    ]
    await hub.askGateway('POST', '/routes', { paths: ['/'] })
    await hub.askGateway('POST', '/plugins', { name: 'pre-function', config: { access } })
  })
  after(() => planes?.remove())

  async function logsDetails(): Promise<boolean> {
    const path = `/call-${++calls}-`
    await edge.call(path)
    await edge.logged(new RegExp(`end ${path}`))
    return edge.output.includes(`detail ${path}`)
  }

  async function put(path: string, body?: { timeout: number }) {
    const answer = await hub.askGateway('PUT', `/debug/${path}`, body)
    return [answer.status, answer.body.message, answer.headers.get('x-troop-applied')]
  }

  it('has reached the workers when the call returns, and reverts after its timeout', async () => {
    expect(await logsDetails()).to.equal(false)
    expect(await put('cluster/log-level/debug')).to.deep.equal([200, 'log level changed', '2/2'])
    expect(await logsDetails()).to.equal(true)
    expect(await put('cluster/log-level/debug', { timeout: 1 })).to.deep.equal([
      200,
      'log level is already debug',
      '2/2',
    ])
    for (const node of [hub, edge]) await node.logged(/"from":"debug","to":"info"/)
    expect(await logsDetails()).to.equal(false)
  })

  it('is not changed on the data plane if the request path excludes data planes', async () => {
    for (const scope of ['node', 'cluster/control-planes-nodes']) {
      expect(await put(`${scope}/log-level/debug`)).to.deep.equal([200, 'log level changed', '1/1'])
      expect(await logsDetails()).to.equal(false)
      await put(`${scope}/log-level/debug?timeout=0`)
    }
  })

  it('rejects an invalid level or timeout, and changes nothing', async () => {
    expect(await put('cluster/log-level/loud')).to.deep.equal([400, 'unknown log level: loud', null])
    for (const timeout of ['-1', '5m', '1e10'])
      expect((await put(`cluster/log-level/debug?timeout=${timeout}`))[1]).to.match(/^timeout must be/)
    expect(await logsDetails()).to.equal(false)
  })

  it('follows the setting at a reload', async () => {
    await edge.configure({ log_level: 'debug' })
    edge.signal('SIGHUP')
    await edge.logged(/"applied":\["log_level"\]/)
    expect(await logsDetails()).to.equal(true)
  })
})
