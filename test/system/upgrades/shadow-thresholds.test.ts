// Shadow runs of changed targets, in a cluster with a node of the last release.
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
    node = await group.start()
    await untilAllNodesCounted([old, node])
  })
  after(() => group?.remove().then(() => release?.remove()))

  function post(asked: NodeProcess, path: string, threshold: number, weight: number, fields = {}) {
    const targets = [{ target: new URL(group.upstream.url).host, weight }]
    const text = JSON.stringify({
      _format_version: '3.0',
      upstreams: [{ name: 'pool', healthchecks: { threshold }, targets }],
      services: [{ name: 'shop', host: 'pool', routes: [{ name: 'shop', paths: ['/'] }] }],
    })
    return asked.askGateway('POST', path, { files: [{ name: 'kong.json', text }], ...fields })
  }

  /** Returns the reasons of a run that `asked` leads, while only `busy` has traffic. */
  async function reasons(asked: NodeProcess, busy: NodeProcess, threshold: number, weight: number) {
    expect((await post(node, '/config/apply', threshold, 100)).status).to.equal(200)
    let isDone = false
    const planning = post(asked, '/config/plan', threshold, weight, { shadow_ms: 1000 }).finally(() => {
      isDone = true
    })
    while (!isDone) expect((await busy.call('/')).status).to.equal(200)
    const report = shadowReport.parse((await planning).body.shadow)
    expect(report.answered).to.equal(2)
    return String(report.reasons?.map(({ code }) => code))
  }

  it('finds the loss of the last target, whichever version leads the run', async () => {
    expect(await reasons(node, old, 0, 0)).to.equal('requests')
    expect(await reasons(old, node, 0, 0)).to.equal('requests')
  })

  it('passes a changed weight above a threshold, whichever version leads the run', async () => {
    expect(await reasons(old, node, 60, 50)).to.equal('')
    expect(await reasons(node, old, 60, 50)).to.equal('')
  })
})
