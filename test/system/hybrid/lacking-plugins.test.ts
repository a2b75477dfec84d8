// A control plane without a proxy has the plugin `stamp`, and its two data planes get it one after the other.
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { eventually } from '../../support/wait.ts'

const stamp = `import { definePlugin } from 'troop'
export default definePlugin({ name: 'stamp', priority: 1, config: {}, phases: { access() {} } })`

const gateway = '_format_version: "3.0"\nplugins: [{ name: stamp }]\n'

describe('a cluster with nodes that lack a configured plugin @slow', () => {
  let planes: Planes
  let control: NodeProcess
  let early: NodeProcess
  let late: NodeProcess
  let names: string[]
  let withPlugin: JsonObject

  before(async () => {
    planes = await Planes.make()
    await writeFile(join(planes.dir, 'stamp.ts'), stamp)
    withPlugin = { custom_plugins: [join(planes.dir, 'stamp.ts')] }
    control = await planes.startControlPlane(withPlugin)
    await control.askGateway('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
    await control.askGateway('POST', '/services/shop/routes', { name: 'shop', paths: ['/shop'] })
  })
  after(() => planes?.remove())

  async function troop(node: NodeProcess, ...words: string[]): Promise<string> {
    const args = [troopProgram, ...words, '-c', node.configPath]
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
    return stdout + stderr
  }

  const nameOf = async ({ dir }: NodeProcess) =>
    (await readFile(join(dir, 'work', 'node-name'), 'utf8')).trim()
  const addPlugin = (more = {}) => control.askGateway('POST', '/plugins', { name: 'stamp', ...more })
  const removePlugin = (id: string) => control.askGateway('DELETE', `/plugins/${id}`)
  const send = async (path: string, text: string) =>
    (await control.askGateway('POST', path, { files: [{ name: 'kong.yml', text }] })).body

  it('accepts a plugin while no node proxies, and shows the data planes that then lack it', async () => {
    const added = await addPlugin()
    expect([added.status, added.headers.get('x-troop-warning')]).to.deep.equal([201, null])
    early = await planes.startDataPlane([control], {}, { env: { LOG_TOKEN: 'secret' } })
    late = await planes.startDataPlane([control])
    names = await Promise.all([early, late].map(nameOf))
    const syncStatuses = async () =>
      (await control.askGateway('GET', '/clustering/data-planes')).body.data.map(
        (one: JsonObject) => one.sync_status,
      )
    await eventually(async () =>
      expect(await syncStatuses()).to.deep.equal(Array(2).fill('plugin_set_incompatible')),
    )
    for (const words of [['status'], ['cluster', 'members']])
      expect(await troop(control, ...words)).to.match(/503 on \S+, \S+ because a plugin is missing: stamp/)

    const removed = await removePlugin(added.body.id)
    expect(await syncStatuses()).to.deep.equal(['normal', 'normal'])
    const position = Number(removed.headers.get('x-troop-position'))
    const undone = await control.askGateway('POST', '/config/undo', {
      position,
      allow_opening: true,
    })
    expect(undone.body.outcome, undone.text).to.equal('saved')
    expect(undone.body.warnings[0].code).to.equal('plugin-unavailable')
    expect((await removePlugin(added.body.id)).status).to.equal(204)
  })

  it('rejects a plugin that all data planes lack, in both Admin APIs and in small and large files', async () => {
    for (const refused of [await addPlugin(), await control.ask('POST', '/plugins', { name: 'stamp' })]) {
      expect(refused.status).to.equal(409)
      for (const name of names) expect(refused.body.message).to.include(name)
    }
    for (const text of [gateway, `${gateway}#${'x'.repeat(50_000)}`])
      expect((await send('/config/apply', text)).errors[0].code).to.equal('plugin-unavailable')
    expect((await late.call('/shop')).status).to.equal(200)
  })

  it('stores a disabled plugin that all data planes lack, and refuses to enable it', async () => {
    const { status, body } = await addPlugin({ enabled: false })
    expect(status).to.equal(201)
    expect((await control.askGateway('PATCH', `/plugins/${body.id}`, { enabled: true })).status).to.equal(409)
    await removePlugin(body.id)
  })

  it('reports the node that cannot resolve a vault reference, even for a vault that the plan adds', async () => {
    const logger = (Authorization: string) => ({
      name: 'http-log',
      config: { http_endpoint: planes.group.upstream.url, headers: { Authorization } },
    })
    const added = await addPlugin(logger('{vault://env/log-token}'))
    expect(added.status).to.equal(201)
    expect(added.headers.get('x-troop-warning')).to.include(`has no value on ${names[1]};`)
    await removePlugin(added.body.id)
    const vaults = [{ name: 'env', prefix: 'logs', config: { prefix: 'LOG_' } }]
    const file = { _format_version: '3.0', vaults, plugins: [logger('{vault://logs/token}')] }
    const { warnings } = await send('/config/plan', JSON.stringify(file))
    expect(warnings[0].message).to.equal(`{vault://logs/token} has no value on ${names[1]}`)
  })

  it('waits longer for a busy node if cluster.ack_timeout is raised', async () => {
    const headers = { Authorization: '{vault://env/log-token}' }
    const config = { http_endpoint: planes.group.upstream.url, headers }
    late.signal('SIGSTOP')
    const adding = addPlugin({ name: 'http-log', config })
    // The pause is the fault. It outlasts the default timeouts of the query and of the checks.
    await sleep(1200)
    late.signal('SIGCONT')
    const added = await adding
    expect(added.headers.get('x-troop-warning')).to.include(`has no value on ${names[1]};`)
    await removePlugin(added.body.id)
  })

  it('remembers the plugins of a node that has failed', async () => {
    late.signal('SIGKILL')
    await late.ended()
    expect((await addPlugin()).status).to.equal(409)
  })

  it('starts with a file that needs the plugin, and applies it once a data plane has reloaded', async () => {
    await writeFile(join(planes.dir, 'kong.yml'), gateway)
    const second = await planes.startControlPlane({ ...withPlugin, apply: [join(planes.dir, 'kong.yml')] })
    expect((await early.call('/shop')).status).to.equal(200)
    await early.configure(withPlugin)
    await troop(early, 'reload')
    await second.logged(/files applied/)
    expect((await early.call('/shop')).status).to.equal(200)
  })

  it('lists the nodes that still lack the plugin', async () => {
    const lack = `the plugin stamp is missing on 1 of 2 proxy nodes: ${names[1]}`
    for (const added of [
      await addPlugin({ route: { name: 'shop' } }),
      await control.ask('POST', '/plugins', { name: 'stamp' }),
    ]) {
      expect(added.status).to.equal(201)
      expect(added.headers.get('x-troop-warning')).to.include(lack)
    }
    const { warnings } = await send('/config/plan', gateway.replace('stamp', 'stamp, service: shop'))
    expect(warnings[0]).to.include({ code: 'plugin-lacking', message: lack })
  })
})
