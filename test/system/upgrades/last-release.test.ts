// A rolling upgrade from the last release, on the data that it has written and under traffic.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { adminClientOf, filesOf } from '../../support/admin/users.ts'
import { extractReleasedList, readReleasedList } from '../../support/compatibility/field-list.ts'
import { withoutChangedDefaults } from '../../support/compatibility/older-export.ts'
import { addMarkedRows, markedFileWith } from '../../support/model/marked-secrets.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type Launch, NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { version } from '../../support/sources.ts'
import { eventually } from '../../support/wait.ts'

describe(`an upgrade from ${lastRelease.version}`, () => {
  const resources = new AsyncDisposableStack()
  let released: Launch
  let nodes: [NodeProcess, NodeProcess]
  let original: string[]

  before(async function () {
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    released = { checkout: release.dir }
    await group.database.query('drop schema public cascade; create schema public')
    for (let count = 0; count < 2; count++) {
      const node = await NodeProcess.prepare(group.database, { cluster: patientCluster }, released)
      group.nodes.push(node)
      await node.launch()
    }
    nodes = group.nodes as typeof nodes
    await untilVersions([lastRelease.version, lastRelease.version])
    await fill(nodes[0], group.upstream.url)
    original = await readConfiguration(nodes[0])
  })
  after(() => resources.disposeAsync())

  it('is checked against the fields that this release really has', async () => {
    expect(readReleasedList()).to.deep.equal(await extractReleasedList())
  })

  const steps = [
    ['updates the first node', 0, [version, lastRelease.version]],
    ['takes the first node back', 0, [lastRelease.version, lastRelease.version]],
    ['updates the second node', 1, [lastRelease.version, version]],
    ['updates the remaining node', 0, [version, version]],
  ] as const

  for (const [title, index, versions] of steps)
    it(`${title} while the other serves, and both then have all data and each change`, async () => {
      const traffic = new Traffic(nodes[1 - index] as NodeProcess, ['/keyed?apikey=lasting', '/keyed'])
      resources.defer(async () => void (await traffic.stop()))
      await restart(nodes[index], versions[index] === version ? {} : released)
      await untilVersions(versions)
      for (const node of nodes) {
        await expectRevocation(node)
        expect(await readConfiguration(node)).to.deep.equal(original)
      }
      if (versions[0] !== versions[1]) await expectVerified(nodes[0])
      expect([...(await traffic.stop()).values()].map(Object.keys)).to.deep.equal([['200'], ['401']])
      if (versions[0] === version && versions[1] !== version) await expectEditable(...nodes)
    })

  /** The command fails unless all nodes agree with Postgres. */
  async function expectVerified({ configPath }: NodeProcess): Promise<void> {
    const output = await runProgram(process.execPath, troopProgram, 'cluster', 'verify', '-c', configPath)
    expect(output.match(/of its local copy at change \d+: all right$/gm), output).to.have.length(2)
  }

  /** A node rejects changes to a plugin whose stored `config` has a field that its version lacks. */
  async function expectEditable(current: NodeProcess, old: NodeProcess): Promise<void> {
    const { data } = (await current.askGateway('GET', '/plugins?size=1000')).body
    expect(data).to.not.be.empty
    for (const { id, name } of data)
      for (const node of [current, old]) {
        const { status, text } = await node.askGateway('PATCH', `/plugins/${id}`, { config: {} })
        expect(status, `${name}: ${text}`).to.equal(200)
      }
  }

  /** Waits until each node lists both as alive, and no further node. */
  async function untilVersions(versions: readonly string[]): Promise<void> {
    for (const node of nodes)
      await eventually(async () => {
        const { data } = (await node.askGateway('GET', '/cluster')).body
        const members = data.map(({ version, status }: JsonObject) => `${version} ${status}`)
        expect(members).to.have.members(versions.map((version) => `${version} alive`))
      })
  }

  /** Adds and revokes a key through `writer`. The next request on each node must show each change. */
  async function expectRevocation(writer: NodeProcess): Promise<void> {
    for (const [request, body, status] of [
      ['POST /consumers/ada/key-auth', { key: 'brief' }, 200],
      ['DELETE /consumers/ada/key-auth/brief', undefined, 401],
    ] as const) {
      const { headers, text } = await adminClientOf(writer, '')(request, body)
      expect(headers.get('x-troop-applied'), `${request}: ${text}`).to.equal('2/2')
      for (const node of nodes) expect((await node.call('/keyed?apikey=brief')).status).to.equal(status)
    }
  }
})

/** Writes entities of all kinds, and a route that needs a key. */
async function fill(node: NodeProcess, url: string): Promise<void> {
  const { enabled_plugins } = (await node.askGateway('GET', '/plugins/enabled')).body
  const { services, consumers, ...others } = markedFileWith(enabled_plugins) as Record<string, JsonObject[]>
  const route = { paths: ['/keyed'], plugins: [{ name: 'key-auth' }] }
  const file = {
    ...others,
    services: [...(services ?? []), { name: 'keyed', url, routes: [route] }],
    consumers: [...(consumers ?? []), { username: 'ada', keyauth_credentials: [{ key: 'lasting' }] }],
  }
  const { status, text } = await node.askGateway('POST', '/config/apply', filesOf(file))
  expect(status, text).to.equal(200)
  await addMarkedRows(adminClientOf(node, ''), adminClientOf(node, '', 'ask'))
}

async function readConfiguration(node: NodeProcess): Promise<string[]> {
  const replies = await Promise.all([
    ...['/config', '/plugins?size=1000', '/oauth2_tokens'].map((path) => node.askGateway('GET', path)),
    ...['/apis', '/plugins', '/consumers/mira/key-auth'].map((path) => node.ask('GET', path)),
  ])
  for (const { status, text } of replies) expect(status, text).to.equal(200)
  const [exported, plugins, ...others] = replies
  const file = withoutChangedDefaults(exported?.body.config)
  const configs = plugins?.body.data.map(({ config }: JsonObject) =>
    JSON.stringify(config, ['hide_credentials', 'redis', 'ssl_verify']),
  )
  return [file, ...configs, ...others.map(({ text }) => text)]
}

/** The node keeps its working directory, and so its name and its local copy. */
async function restart(node: NodeProcess, how: Launch): Promise<void> {
  node.signal('SIGQUIT')
  expect(await node.ended()).to.equal(0)
  node.how = how
  await node.launch()
}
