// A sealed (encrypted) value that cannot be decrypted makes the affected routes reject requests. It is
// reported, and can be replaced or deleted.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type Ask, adminClientOf, filesOf } from '../../support/admin/users.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { damageStatement, testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { connectTls } from '../../support/proxy/raw-http.ts'
import { eventually } from '../../support/wait.ts'

const [key, other] = [testKey('first'), testKey('second')]
const custom_plugins = [fileURLToPath(new URL('../../support/plugins/safes.ts', import.meta.url))]
const certificateId = '00000000-0000-4000-8000-000000000001'

describe('a node with encrypted values that cannot be decrypted', () => {
  let group: NodeGroup
  let node: NodeProcess
  let ask: Ask
  let askApis: Ask

  const statusOf = async (path: string, headers = {}) => (await node.call(path, { headers })).status
  const problems = async (): Promise<JsonObject[]> => (await ask('GET /cluster/problems')).body.data
  const explained = async (path: string, headers = {}) =>
    (await ask('POST /explain', { url: `http://localhost${path}`, headers })).body.message
  const troop = async (...words: string[]) =>
    (await promisify(execFile)(process.execPath, [troopProgram, ...words, '-c', node.configPath])).stdout

  async function write(request: string, body?: JsonObject, through = ask) {
    const answer = await through(request, body)
    expect(answer.status, `${request}: ${answer.text}`).to.be.below(300)
    return answer.body
  }

  /** Adds a service and a route with the path `/<name>`. */
  async function addRoute(name: string, service: JsonObject = {}): Promise<void> {
    await write(`PUT /services/${name}`, { url: group.upstream.url, ...service })
    await write(`PUT /routes/${name}`, { paths: [`/${name}`], service: { name } })
  }

  /** Resolves with the problem, once the node has loaded the row and reports it. */
  async function damage(table: string, column: string, id: string, type = 'jsonb'): Promise<JsonObject> {
    await group.database.query(damageStatement(table, column, `id = '${id}'`, type))
    await write('PUT /consumers/marker', { custom_id: `${table} ${id}` })
    return named(id)
  }

  async function named(id: string): Promise<JsonObject> {
    await eventually(async () => expect((await problems()).map((one) => one.id)).to.include(id))
    await node.logged(new RegExp(`${id}.*is corrupted: it cannot be decrypted with the key ${key.id}`))
    expect(await statusOf('/open')).to.equal(200)
    return (await problems()).find((one) => one.id === id) as JsonObject
  }

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start({
      custom_plugins,
      trusted_ips: ['127.0.0.1'],
      keyring_keys: [key.text, other.text],
    })
    ask = adminClientOf(node, '')
    askApis = adminClientOf(node, '', 'ask')
    await addRoute('open')
  })
  afterEach(() => eventually(async () => expect(await problems()).to.deep.equal([])))
  after(() => group?.remove())

  it('blocks the route of a damaged plugin, rejects a PATCH and an export, and accepts a PUT without storing a mask', async () => {
    await addRoute('shop')
    const plugin = { name: 'session', route: { name: 'shop' } }
    const { id } = await write('POST /plugins', plugin)
    const problem = await damage('gateway_plugins', 'config', id)
    expect(problem).to.include({ entity: 'plugins', name: 'session', field: 'config', closes: true })
    expect(await statusOf('/shop')).to.equal(503)
    expect(await explained('/shop')).to.contain(id)
    expect(await troop('status').catch(({ stdout }) => stdout)).to.contain(id)
    await eventually(async () => {
      const args = [troopProgram, 'config', 'export', '--copy', '-c', node.configPath]
      const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
      expect([stdout.includes('$sealed'), stderr.includes(id)], stderr).to.deep.equal([true, true])
    })
    expect((await write('GET /plugins')).data[0].config).to.have.property('$sealed')
    for (const answer of [
      await ask(`PATCH /plugins/${id}`, { config: { $sealed: null } }),
      await ask('GET /config'),
    ])
      expect([answer.status, answer.text.includes(id)], answer.text).to.deep.equal([409, true])
    expect((await write(`PUT /plugins/${id}`, plugin)).config.secret).to.match(/^[^*]{16,}$/)
    expect(await statusOf('/shop')).to.equal(200)

    await damage('gateway_plugins', 'config', id)
    const file = filesOf({ plugins: [{ id, name: 'session', route: 'shop' }] })
    expect(await write('POST /config/apply', file)).to.deep.include({ update: 1, errors: [] })
    expect((await write(`GET /plugins/${id}`)).config.secret).to.match(/^[^*]{16,}$/)
  })

  it('lets requests pass if a logger is damaged, but blocks all routes if the code of a global rewrite is', async () => {
    const logger = await write('POST /plugins', { name: 'file-log', config: { path: `${node.dir}/log` } })
    expect(await damage('gateway_plugins', 'config', logger.id)).to.include({ closes: false })
    await write(`DELETE /plugins/${logger.id}`)

    await write('POST /routes/open/plugins', { name: 'pre-function', config: { access: ['return'] } })
    const { id } = await write('POST /plugins', { name: 'pre-function', config: { rewrite: ['return'] } })
    await group.database.query(damageStatement('gateway_plugins', 'config', `id = '${id}'`, 'jsonb'))
    await eventually(async () => expect(await statusOf('/open')).to.equal(503))
    await write(`DELETE /plugins/${id}`)
  })

  it('blocks a Kong 0.8 API whose URL or plugin is damaged', async () => {
    const api = { name: 'old', request_path: '/old', upstream_url: group.upstream.url }
    const { id, created_at } = await write('POST /apis', api, askApis)
    expect(await damage('apis', 'upstream_url', id, 'text')).to.include({ entity: 'apis', name: 'old' })
    expect([await statusOf('/old'), await explained('/old')]).to.deep.equal([
      503,
      `api old (${id}): upstream_url is sealed and cannot be opened`,
    ])
    expect((await askApis('PATCH /apis/old', { preserve_host: true })).status).to.equal(409)
    await write('PUT /apis', { ...api, id, created_at }, askApis)

    const plugin = await write('POST /apis/old/plugins', { name: 'key-auth' }, askApis)
    expect(await damage('plugins', 'config', plugin.id)).to.include({ entity: 'api_plugins' })
    expect(await statusOf('/old')).to.equal(503)
    expect(await explained('/old')).to.contain(plugin.id)
    expect((await write('GET /apis/old/plugins', undefined, askApis)).total).to.equal(1)
    expect((await askApis(`PATCH /apis/old/plugins/${plugin.id}`, { enabled: false })).status).to.equal(409)
    expect((await ask('GET /config')).status).to.equal(200)
    await write(`DELETE /apis/old/plugins/${plugin.id}`, undefined, askApis)
    expect(await statusOf('/old')).to.equal(200)
  })

  it('blocks an upstream with a damaged value', async () => {
    const { id } = await write('POST /upstreams', { name: 'pool' })
    await write('POST /upstreams/pool/targets', { target: new URL(group.upstream.url).host })
    await addRoute('pooled', { url: 'http://pool' })
    await damage('gateway_upstreams', 'healthchecks', id)
    expect(await statusOf('/pooled')).to.equal(503)
    expect(await explained('/pooled')).to.contain(id)
    await write('GET /upstreams')
    await write('GET /upstreams/pool/health')
    await write('PUT /upstreams/pool', {})
    expect(await statusOf('/pooled')).to.equal(200)
  })

  it('blocks the routes whose plugins refer to a damaged vault', async () => {
    const { id } = await write('POST /vaults', { name: 'env', prefix: 'own', config: { prefix: 'PA' } })
    await addRoute('vaulted')
    const config = { secret: '{vault://own/th}' }
    await write('POST /routes/vaulted/plugins', { name: 'session', config })
    expect(await statusOf('/vaulted')).to.equal(200)
    await damage('gateway_vaults', 'config', id)
    expect(await statusOf('/vaulted')).to.equal(503)
    expect(await explained('/vaulted')).to.contain(id)
    await write('DELETE /routes/vaulted')
    await write('DELETE /vaults/own')
  })

  it('fails the handshakes for a damaged certificate, and blocks the services that present it', async () => {
    const pair = { cert: certificate, key: certificateKey, snis: ['shop.test'] }
    await write(`PUT /certificates/${certificateId}`, pair)
    await addRoute('mutual', {
      url: group.upstream.url.replace('http', 'https'),
      client_certificate: { id: certificateId },
    })
    const shakes = (servername: string) =>
      connectTls(node.tlsPort, { servername, rejectUnauthorized: false }).then(
        (socket) => Boolean(socket.destroy()),
        () => false,
      )
    await damage('gateway_certificates', 'key', certificateId, 'text')
    expect([await shakes('shop.test'), await shakes('other.test')]).to.deep.equal([false, true])
    expect(await statusOf('/mutual')).to.equal(503)
    expect(await explained('/mutual')).to.contain(certificateId)
    await write(`PATCH /certificates/${certificateId}`, { key: certificateKey })
    expect(await shakes('shop.test')).to.equal(true)
  })

  it('reports a credential whose key is damaged, and does not accept its ciphertext as a key', async () => {
    await addRoute('keyed')
    await write('POST /routes/keyed/plugins', { name: 'key-auth' })
    await write('PUT /consumers/ann', {})
    const { id } = await write('POST /consumers/ann/key-auth', { key: 'of-ann' })
    await damage('gateway_keyauth_credentials', 'key', id, 'text')
    const [{ key: text }] = (await write('GET /key-auths')).data
    for (const apikey of ['of-ann', text]) expect(await statusOf('/keyed', { apikey })).to.equal(401)
    await write(`DELETE /key-auths/${id}`)
  })

  it('returns 503 for a refresh token that is damaged without an event, and reports such a credential', async () => {
    await addRoute('oauth')
    const config = {
      enable_authorization_code: true,
      provision_key: 'p',
      accept_http_if_already_terminated: true,
    }
    await write('POST /routes/oauth/plugins', { name: 'oauth2', config })
    const client = { client_id: 'app', client_secret: 'secret' }
    await write('PUT /consumers/bob', {})
    await write('POST /consumers/bob/oauth2', { name: 'app', redirect_uris: ['http://app.test'], ...client })
    const post = (path: string, form: Record<string, string>) =>
      node.call(`/oauth/oauth2/${path}`, {
        method: 'POST',
        body: new URLSearchParams({ ...client, ...form }),
        headers: { 'x-forwarded-proto': 'https' },
      })
    const consent = await post('authorize', {
      provision_key: 'p',
      authenticated_userid: 'u',
      response_type: 'code',
    })
    expect(consent.status, consent.text).to.equal(200)
    const code = new URL(consent.body.redirect_uri).searchParams.get('code') as string
    const { refresh_token } = (await post('token', { grant_type: 'authorization_code', code })).body
    const silently = async (table: string, column: string) => {
      await group.database.query(`alter table ${table} disable trigger log_change;
        ${damageStatement(table, column, 'true')}; alter table ${table} enable always trigger log_change`)
      return (await group.database.query(`select id from ${table}`))[0].id as string
    }
    const token = await silently('gateway_oauth2_tokens', 'access_token')
    const refresh = () => post('token', { grant_type: 'refresh_token', refresh_token })
    expect((await refresh()).status).to.equal(503)
    await named(token)
    await write(`DELETE /oauth2_tokens/${token}`)

    expect((await refresh()).status).to.equal(400)
    const credential = await silently('gateway_oauth2_credentials', 'client_secret')
    await troop('cluster', 'verify').catch(() => undefined)
    await named(credential)
    await write(`DELETE /consumers/bob`)
  })

  it('hides a damaged row from a job, and starts no job with a damaged configuration', async () => {
    const untilReported = (text: string) =>
      eventually(async () => expect((await problems()).map(({ reason }) => reason).join()).to.contain(text))
    const { id } = await write('POST /consumers/ann/safes', { code: 'open-sesame' })
    await damage('safes', 'code', id, 'text')
    const plugin = await write('POST /plugins', { name: 'safes' })
    await untilReported('the job got row-unopened and row-unopened')
    await write(`DELETE /consumers/ann/safes/${id}`)
    await group.database.query(damageStatement('gateway_plugins', 'config', `id = '${plugin.id}'`, 'jsonb'))
    await untilReported(`its job exited: config of the entity ${plugin.id}`)
    await write(`DELETE /plugins/${plugin.id}`)
  })

  it("keeps serving with a damaged cluster secret, which rotate-key and a node's start replace", async () => {
    const spoil = async () => {
      await group.database.query(damageStatement('cluster', 'secret', 'true'))
      return named((await group.database.query('select id from cluster'))[0].id)
    }
    expect((await spoil()).reason).to.contain('troop cluster rotate-key')
    const { status, text } = await ask('POST /keyring/activate', { key: other.id })
    expect([status, text.includes('rotate-key')], text).to.deep.equal([409, true])
    await troop('cluster', 'rotate-key')
    await eventually(async () => expect(await problems()).to.deep.equal([]))
    await spoil()
    const second = await group.start({ keyring_keys: [key.text, other.text] })
    await eventually(async () => expect((await ask('GET /cluster?status=alive')).body.total).to.equal(2))
    second.signal('SIGTERM')
    await second.ended()
    expect(node.output).to.not.contain('heartbeat not written')
  })

  it('warns of an active key that was removed from the settings, and of configured keys of which none is active', async () => {
    const reasonsWith = async (keyring_keys: string[]) => {
      const from = node.output.length
      await node.configure({ keyring_keys })
      node.signal('SIGHUP')
      await node.logged(/reloaded/, from)
      return (await problems()).map(({ reason }) => reason).join()
    }
    expect(await reasonsWith([other.text])).to.contain(`the active key ${key.id} is missing`)
    expect(await statusOf('/open')).to.equal(200)
    expect(await reasonsWith([key.text])).to.equal('')
    await write('POST /keyring/activate', { key: 'none' })
    expect((await problems())[0]?.reason).to.contain(`troop keyring activate ${key.id}`)
    await node.logged(/no key is active/)
    expect(await reasonsWith([])).to.equal('')
  })
})
