// A datastore with rows that this version can't run, as older releases or SQL have stored them: the affected
// requests are rejected, and the rows are reported.
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'

const dayMs = 24 * 60 * 60 * 1000
const working = `import { definePlugin } from 'troop'
  export default definePlugin({ name: 'porter', phases: { access: () => ({ status: 403 }) } })`

/** 0.2.0 accepted these. */
const unusableValues = `
  update gateway_routes set paths = '["~/shop/admin/(?:[^/]{1,300}){1,300}$", "/shop/staff"]' where name = 'admin';
  update gateway_routes set regex_priority = -1 where name = 'files';
  update gateway_keyauth_credentials set key = '{vault://env/shop-key}' where key = 'reference';
  update gateway_keyauth_credentials set key = '{{ key }}' where key = 'placeholder';
  update gateway_jwt_secrets set secret = '{vault://env/shop-secret}'`

describe('a datastore with rows that cannot run', () => {
  let dir: string
  let group: NodeGroup
  let node: NodeProcess
  let pluginPath: string

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-closed-'))
    group = await NodeGroup.make()
    pluginPath = join(dir, 'porter.ts')
    await writeFile(pluginPath, working)
    node = await group.start({ custom_plugins: [pluginPath] })
    await fill(node, group.upstream.url)
    node.signal('SIGTERM')
    await node.ended()
    await group.database.query(unusableValues)
    await writeFile(pluginPath, 'throw new Error("broken by an update")')
    await node.launch()
  })
  after(async () => {
    await group?.remove()
    await rm(dir, { recursive: true, force: true })
  })

  const statusOf = async (path: string, init?: RequestInit) => (await node.call(path, init)).status
  const problems = async (): Promise<JsonObject[]> =>
    (await node.askGateway('GET', '/cluster/problems')).body.data
  const troop = async (...words: string[]) => {
    const args = [troopProgram, ...words, '-c', node.configPath]
    return (await promisify(execFile)(process.execPath, args)).stdout
  }

  it('rejects the requests that an unusable path regex could match, and serves the other paths of its route', async () => {
    expect(await statusOf('/shop/admin/users')).to.equal(503)
    expect(await statusOf('/shop/staff')).to.equal(401)
    expect(await statusOf('/shop/cart')).to.equal(200)
  })

  it('gives a route with a negative regex_priority the lower precedence', async () => {
    expect(await statusOf('/files/secret/1')).to.equal(401)
    expect(await statusOf('/files/other')).to.equal(200)
  })

  it('does not accept a vault reference as an API key, but accepts normal keys', async () => {
    const withKey = (apikey: string) => statusOf('/shop/staff', { headers: { apikey } })
    expect([await withKey('{vault://env/shop-key}'), await withKey('plain')]).to.deep.equal([401, 200])
  })

  it('rejects the requests of routes and APIs whose plugin fails to load, and serves other APIs', async () => {
    expect([await statusOf('/gate'), await statusOf('/old-gate')]).to.deep.equal([503, 503])
    expect(await statusOf('/old-open')).to.equal(200)
  })

  it('reports these rows in the Admin API, the log, troop status, explain and the metrics', async () => {
    // The start waits only briefly for the check of the rows, whose findings all appear at once.
    await until(async () => (await problems()).length > 0)
    const found = await problems()
    expect(found.map(({ entity, name, closes }) => `${entity} ${name} ${closes}`)).to.have.members([
      'routes admin true',
      'plugins porter true',
      'api_plugins porter true',
      'keyauth_credentials null true',
      'keyauth_credentials null false',
      'jwt_secrets null true',
      'certificates null false',
      'settings null false',
    ])
    const status = await troop('status')
    for (const { id } of found) {
      expect(node.output).to.include(`"id":"${id}"`)
      expect(status).to.include(id)
    }
    expect(status).to.match(/Closed: routes admin .*repetitions are limited to 70000/)
    expect(status).to.match(/custom_plugins: .*broken by an update/)
    const explained = await node.askGateway('POST', '/explain', { url: 'http://localhost/shop/admin/users' })
    expect(explained.body.message).to.match(/^route admin .*\{1,300\}\$ cannot be run/)
    const { text } = await node.askGateway('GET', '/metrics')
    expect(text).to.include(`troop_closed_rows ${found.filter(({ closes }) => closes).length}\n`)
    expect(text).to.match(/^troop_certificate_expiry_timestamp_seconds\{entity="certificates".*\} \d{10}$/m)
  })

  it('stays ready, and lists the problems in /ready', async () => {
    const { status, body } = await node.askGateway('GET', '/ready')
    expect(status).to.equal(200)
    expect(body).to.deep.include({ ready: true, missing_plugins: ['porter'] })
  })

  it('serves again once a row is corrected or deleted, or a reload adds its plugin', async () => {
    expect(
      (await node.askGateway('PATCH', '/routes/admin', { paths: ['~/shop/admin/[^/]+$'] })).status,
    ).to.equal(200)
    expect(await statusOf('/shop/admin/users')).to.equal(401)
    const idOf = async (entity: string) => (await problems()).find((one) => one.entity === entity)?.id
    expect(await idOf('routes')).to.equal(undefined)
    expect((await node.ask('DELETE', `/apis/old-gate/plugins/${await idOf('api_plugins')}`)).status).to.equal(
      204,
    )
    expect(await statusOf('/old-gate')).to.equal(200)
    expect((await node.askGateway('DELETE', '/plugins/spare')).status).to.equal(204)
    await writeFile(pluginPath, working)
    await troop('reload')
    expect(await statusOf('/gate')).to.equal(403)
  })
})

async function fill(node: NodeProcess, url: string): Promise<void> {
  const post = async (path: string, body: JsonObject) => {
    const { status, text } = await (path.startsWith('/apis')
      ? node.ask('POST', path, body)
      : node.askGateway('POST', path, body))
    expect(status, text).to.equal(201)
  }
  const route = async (name: string, fields: JsonObject, plugin?: string) => {
    await post('/services/shop/routes', { name, ...fields })
    if (plugin) await post(`/routes/${name}/plugins`, { name: plugin })
  }
  await post('/services', { name: 'shop', url })
  await route('shop', { paths: ['/shop'] })
  await route('admin', { paths: ['/shop/staff'] }, 'key-auth')
  await route('files', { paths: ['~/files/.*'] })
  await route('secret', { paths: ['~/files/secret/\\d+'], regex_priority: 10 }, 'key-auth')
  await route('gate', { paths: ['/gate'] }, 'porter')
  await post('/routes/shop/plugins', { name: 'porter', instance_name: 'spare', enabled: false })
  for (const name of ['old-gate', 'old-open'])
    await post('/apis', { name, request_path: `/${name}`, upstream_url: url })
  await post('/apis/old-gate/plugins', { name: 'porter' })
  await post('/consumers', { username: 'ann' })
  for (const key of ['reference', 'placeholder', 'plain']) await post('/consumers/ann/key-auth', { key })
  await post('/consumers/ann/jwt', {})
  const now = Date.now()
  const pair = makeSelfSigned({ validFrom: now - 88 * dayMs, validTo: now + 2 * dayMs, serial: '01' })
  await post('/certificates', { cert: pair.certificate, key: pair.key })
}
