// The nine plugins that were added in 0.7.0, and custom plugins with their names, in a cluster with a 0.6.0
// node.
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type Launch, NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'
import { aiAndFunctionConfigs } from '../../support/plugins/ai-and-functions.ts'

describe('the plugins for AI and cloud functions in a cluster with a 0.6.0 node @slow', () => {
  let resources: AsyncDisposableStack
  let group: NodeGroup
  let checkout: string
  let configs: Record<string, JsonObject>

  beforeEach(async function () {
    resources = new AsyncDisposableStack()
    checkout = resources.adopt(await checkOutRelease(this, releases['0.6.0']), (made) => made.remove()).dir
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    configs = aiAndFunctionConfigs(group.upstream.port)
  })
  afterEach(() => resources.disposeAsync())

  async function start(settings: JsonObject, how: Launch): Promise<NodeProcess> {
    const node = await NodeProcess.prepare(group.database, { cluster: patientCluster, ...settings }, how)
    group.nodes.push(node)
    await node.launch()
    return node
  }

  async function stop(node: NodeProcess): Promise<void> {
    node.signal('SIGQUIT')
    await node.ended()
  }

  it('are rejected while the old node runs, and prevent it from starting while they are configured', async () => {
    const old = await start({}, { checkout })
    const current = await start({}, {})
    const add = (name: string) =>
      current.askGateway('POST', '/plugins', { name, config: configs[name] ?? {} })
    for (const name of Object.keys(configs))
      expect((await add(name)).text, name).to.include('before 0.7.0 cannot serve the plugins for AI')
    await stop(old)
    const added = await Promise.all(Object.keys(configs).map(add))
    for (const { status, text } of added) expect(status, text).to.equal(201)
    expect(await old.launch().catch(String)).to.include('0.7.0')
    for (const { body } of added) await current.askGateway('DELETE', `/plugins/${body.id}`)
    await old.launch()
  })

  it('leave custom plugins with the same names running and writable, also from KONG_PLUGINS', async () => {
    const dir = resources.use(await mkdtempDisposable(join(tmpdir(), 'troop-names-'))).path
    const names = Object.keys(configs)
    const custom_plugins = await Promise.all(names.map((name) => writePlugin(dir, name)))
    const old = await start({ custom_plugins }, { checkout })
    await configure(old, names, 'before')
    const current = await start({ custom_plugins }, {})
    await configure(current, names, 'during')
    await stop(old)
    await old.launch()
    for (const node of [old, current]) for (const name of names) await expectCustom(node, name)

    // The other eight names are Kong's own, for which no release has loaded a folder by this variable.
    const env = { KONG_PLUGINS: 'bundled,ai-budget', KONG_LUA_PACKAGE_PATH: `${dir}/?.lua` }
    const asKong = await start({ kong_env: true, admin_ssl_listen: '127.0.0.1:0' }, { env })
    await expectCustom(asKong, 'ai-budget')
    for (const name of names.filter((name) => name !== 'ai-budget'))
      expect((await asKong.call(`/${name}-before`)).status, name).to.equal(503)
  })
})

/** Returns the folder of a plugin that responds with the status of its configuration. */
async function writePlugin(dir: string, name: string): Promise<string> {
  const folder = join(dir, 'kong/plugins', name)
  const config = '{ type = "record", fields = { { status = { type = "number", default = 418 } } } }'
  const access = 'function(_, config) return kong.response.exit(config.status, {}) end'
  await mkdir(folder, { recursive: true })
  await writeFile(
    join(folder, 'schema.lua'),
    `return { name = "${name}", fields = { { config = ${config} } } }`,
  )
  await writeFile(join(folder, 'handler.lua'), `return { PRIORITY = 1, VERSION = "1", access = ${access} }`)
  return folder
}

async function configure(node: NodeProcess, names: readonly string[], time: string): Promise<void> {
  for (const name of names) {
    const { body } = await node.askGateway('POST', '/routes', { paths: [`/${name}-${time}`] })
    const { status, text } = await node.askGateway('POST', `/routes/${body.id}/plugins`, { name })
    expect(status, text).to.equal(201)
  }
}

async function expectCustom(node: NodeProcess, name: string): Promise<void> {
  for (const time of ['before', 'during'])
    expect((await node.call(`/${name}-${time}`)).status, name).to.equal(418)
}
