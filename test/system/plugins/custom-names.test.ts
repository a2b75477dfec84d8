// Custom plugins with the names of the plugins for AI and cloud functions.
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { aiAndFunctionConfigs } from '../../support/plugins/ai-and-functions.ts'

describe('custom plugins with the names of bundled ones @slow', () => {
  it('run in their place, also from KONG_PLUGINS', async () => {
    await using resources = new AsyncDisposableStack()
    const dir = resources.use(await mkdtempDisposable(join(tmpdir(), 'troop-names-'))).path
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    const names = Object.keys(aiAndFunctionConfigs(group.upstream.port))
    const node = await group.start({
      custom_plugins: await Promise.all(names.map((name) => writePlugin(dir, name))),
    })
    await configure(node, names)
    for (const name of names) expect((await node.call(`/${name}`)).status, name).to.equal(418)

    // The other eight names are Kong's own, for which no release has loaded a folder by this variable.
    const env = { KONG_PLUGINS: 'bundled,ai-budget', KONG_LUA_PACKAGE_PATH: `${dir}/?.lua` }
    const asKong = await group.start({ kong_env: true, admin_ssl_listen: '127.0.0.1:0' }, { env })
    expect((await asKong.call('/ai-budget')).status).to.equal(418)
    for (const name of names.filter((name) => name !== 'ai-budget'))
      expect((await asKong.call(`/${name}`)).status, name).to.equal(503)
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

async function configure(node: NodeProcess, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const { body } = await node.askGateway('POST', '/routes', { paths: [`/${name}`] })
    const { status, text } = await node.askGateway('POST', `/routes/${body.id}/plugins`, { name })
    expect(status, text).to.equal(201)
  }
}
