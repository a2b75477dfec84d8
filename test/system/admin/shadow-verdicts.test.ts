// The results of shadow runs on a real node, for everyday changes of a shop's kong.yml.
import { expect } from 'chai'
import { parse, stringify } from 'yaml'
import { shadowReport } from '../../../src/reports/shadow-report.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { aiAndFunctionConfigs } from '../../support/plugins/ai-and-functions.ts'
import {
  type Change,
  harmless,
  mistakes,
  route,
  service,
  shopFile,
  traffic,
} from '../../support/proxy/shop-changes.ts'

describe('the result of a shadow run', () => {
  let group: NodeGroup
  let second: Upstream
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    second = await new Upstream().start()
    node = await group.start({ admin_listen: '127.0.0.1:0' })
    const { status, text } = await post('/config/apply', () => undefined)
    expect(status, text).to.equal(200)
    await sendRound()
  })
  after(() => Promise.all([group?.remove(), second?.stop()]))

  function post(path: string, edit: Change['edit'], fields = {}) {
    const portOf = ({ url }: Upstream) => Number(new URL(url).port)
    const ports = { first: portOf(group.upstream), second: portOf(second), closed: 1 }
    const file = parse(shopFile(ports))
    edit(file, ports)
    const files = [{ name: 'kong.yml', text: stringify(file) }]
    return node.askGateway('POST', path, { files, prune: true, ...fields })
  }

  async function sendRound(): Promise<void> {
    for (const { method, path, headers } of traffic)
      expect((await node.call(path, { method, headers })).status, path).to.equal(200)
  }

  /** Returns the codes of the reasons why the run has not passed. */
  async function reasonsFor(edit: Change['edit'], choices = {}): Promise<string> {
    let isDone = false
    const planning = post('/config/plan', edit, { shadow_ms: 1000, ...choices }).finally(() => {
      isDone = true
    })
    while (!isDone) await sendRound()
    const report = shadowReport.parse((await planning).body.shadow)
    expect(JSON.stringify(report)).not.to.include('test-key')
    return String(report.reasons?.map(({ code }) => code))
  }

  for (const { name, harm, edit } of mistakes) {
    const strict = harm === 'address' || harm === 'other'
    it(`blocks "${name}"${strict ? ' if it is strict' : ''}`, async () => {
      const expected = {
        opens: 'guard-changes',
        blocks: 'requests',
        address: 'differences',
        other: 'differences',
        slow: 'unjudged',
      }
      expect(await reasonsFor(edit, { strict })).to.include(expected[harm])
    })
  }

  for (const { name, touchesGuard = false, edit } of harmless)
    it(`passes "${name}"${touchesGuard ? ' if security plugins may change' : ''}`, async () => {
      expect(await reasonsFor(edit, { allow_guard_changes: touchesGuard })).to.equal('')
    })

  const withoutTargets: Record<string, Change['edit']> = {
    'targets without weight': (file) =>
      file.upstreams[0].targets.map((one: object) => Object.assign(one, { weight: 0 })),
    'a renamed upstream': (file) => Object.assign(file.upstreams[0], { name: 'other' }),
    'a move to an empty upstream': (file) => {
      file.upstreams.push({ name: 'empty' })
      service(file, 'catalog').host = 'empty'
    },
  }
  for (const [name, edit] of Object.entries(withoutTargets))
    it(`blocks ${name}, whatever the flags allow`, async () => {
      expect(await reasonsFor(edit, { allow_guard_changes: true, allow_unjudged: true })).to.equal('requests')
    })

  for (const name of ['aws-lambda', 'azure-functions'])
    it(`does not pass a new ${name}, and calls no function`, async () => {
      await using resources = new AsyncDisposableStack()
      const cloud = resources.adopt(await new Upstream().start(), (made) => made.stop())
      const plugin = { name, config: aiAndFunctionConfigs(cloud.port)[name] }
      const reasons = await reasonsFor((file) => file.plugins.push(plugin), { allow_guard_changes: true })
      expect([reasons, cloud.requests]).to.deep.equal(['unjudged', 0])
    })

  it('blocks a change that closes the route of a cloud function', async () => {
    await using resources = new AsyncDisposableStack()
    const cloud = resources.adopt(await new Upstream().start(), (made) => made.stop())
    const azure = { name: 'azure-functions', config: aiAndFunctionConfigs(cloud.port)['azure-functions'] }
    resources.defer(async () => void (await post('/config/apply', () => undefined)))
    expect((await post('/config/apply', (file) => file.plugins.push(azure))).status).to.equal(200)
    const closing: Change['edit'] = (file) => file.plugins.push(azure, { name: 'request-termination' })
    expect(await reasonsFor(closing, { allow_guard_changes: true })).to.equal('requests')
  })

  it('does not treat a random ID as a difference', async () => {
    expect(
      await reasonsFor((file) => Object.assign(service(file, 'cart'), { tags: ['new'] }), {
        strict: true,
      }),
    ).to.equal('')
  })

  it('does not pass a limit that the traffic would exceed after the run', async () => {
    const limit = (config: object) => (file: Parameters<Change['edit']>[0]) =>
      Object.assign(route(file, 'search').plugins[0], {
        config: { ...config, policy: 'local', limit_by: 'ip' },
      })
    expect(await reasonsFor(limit({ hour: 600 }))).to.equal('unjudged')
    expect(await reasonsFor(limit({ minute: 500_000 }))).to.equal('')
  })

  it('blocks a change that leaves too little healthy weight for the threshold', async () => {
    const pool =
      (...weights: number[]): Change['edit'] =>
      (file, { first, second, closed }) => {
        const targets = [first, second, closed].map((port, i) => ({
          target: `127.0.0.1:${port}`,
          weight: weights[i],
        }))
        Object.assign(file.upstreams[0], {
          healthchecks: { threshold: 60 },
          targets: targets.filter(({ weight }) => weight !== undefined),
        })
      }
    expect((await post('/config/apply', pool(100, 100, 100))).status).to.equal(200)
    const marked = await node.askGateway('PUT', '/upstreams/catalog-pool/targets/127.0.0.1:1/unhealthy')
    expect(marked.status).to.equal(204)
    expect(await reasonsFor(pool(0, 100, 100))).to.equal('requests')
    expect(await reasonsFor(pool(100, 100, 200))).to.equal('requests')
    expect(
      await reasonsFor((file, ports) => [
        pool(100, 100, 100)(file, ports),
        file.upstreams[0].targets.shift(),
      ]),
    ).to.equal('requests')
    expect(await reasonsFor(pool(60, 100, 100))).to.equal('')
    expect(await reasonsFor(pool(0, 100))).to.equal('')
    expect((await post('/config/apply', () => undefined)).status).to.equal(200)
  })

  it('blocks the removal of the last healthy target', async () => {
    const marked = await node.askGateway(
      'PUT',
      `/upstreams/catalog-pool/targets/${new URL(group.upstream.url).host}/unhealthy`,
    )
    expect(marked.status).to.equal(204)
    expect(await reasonsFor((file) => file.upstreams[0].targets.pop())).to.equal('requests')
    expect(await reasonsFor((file) => file.upstreams[0].targets.shift())).to.equal('')
  })
})
