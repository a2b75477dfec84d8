// Shadow runs of an OpenAPI document that lacks some operations, beside a node of the last release.
import { expect } from 'chai'
import { shadowReport } from '../../../src/reports/shadow-report.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'
import { checkOutRelease, lastRelease, type ReleasedCheckout } from '../../support/node/released-checkout.ts'

describe('a shadow run in a cluster with a node of the last release', () => {
  let release: ReleasedCheckout
  let group: NodeGroup
  let old: NodeProcess
  let node: NodeProcess

  before(async function () {
    release = await checkOutRelease(this, lastRelease.commit)
    group = await NodeGroup.make()
    old = await group.start({}, { checkout: release.dir })
    node = await group.start({ workers: 2 })
    await untilAllNodesCounted([old, node])
    expect((await post(node, '/config/apply', [])).status).to.equal(200)
  })
  after(() => group?.remove().then(() => release?.remove()))

  function post(asked: NodeProcess, path: string, plugins: object[], fields = {}) {
    const services = [
      { name: 'shop', url: group.upstream.url, routes: [{ name: 'shop', paths: ['/'] }], plugins },
    ]
    const text = JSON.stringify({ _format_version: '3.0', services })
    return asked.askGateway('POST', path, { files: [{ name: 'kong.json', text }], ...fields })
  }

  /** Returns the report of a run that `asked` leads, while no request matches an operation. */
  async function shadow(asked: NodeProcess) {
    const api_spec = JSON.stringify({ openapi: '3.1.0', paths: { '/items': { get: {} } } })
    const plugins = [{ name: 'oas-validation', config: { api_spec } }]
    let isDone = false
    const planning = post(asked, '/config/plan', plugins, { shadow_ms: 1000 }).finally(() => {
      isDone = true
    })
    while (!isDone)
      await Promise.all([old.call('/old'), node.call('/health'), node.call('/items', { method: 'DELETE' })])
    const report = shadowReport.parse((await planning).body.shadow)
    expect([report.answered, report.outcome]).to.deep.equal([2, 'stopped'])
    expect(report.groups.reduce((sum, { share }) => sum + share, 0)).to.be.closeTo(1, 0.01)
    return report
  }

  it('lists the paths of both nodes, whichever version leads the run', async () => {
    for (const asked of [node, old]) {
      const { groups, not_judged } = await shadow(asked)
      const lines = groups.map(({ method, path }) => `${method} ${path}`)
      expect(lines).to.have.members(['GET /health', 'DELETE /items', 'GET /old'])
      expect(not_judged).to.deep.equal([])
    }
  })
})
