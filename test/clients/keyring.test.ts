// Tests failures that other programs have had with encrypted columns, on two nodes behind PgBouncer. To seal
// a value is to encrypt it with the keyring.
import { expect } from 'chai'
import pg from 'pg'
import type { JsonObject } from '../../src/base/json.ts'
import { type Ask, adminClientOf, filesOf } from '../support/admin/users.ts'
import { testKey } from '../support/node/keyring.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { PgBouncer } from '../support/programs/pgbouncer.ts'
import { requireProgram } from '../support/programs/program.ts'
import { retryUntil } from '../support/wait.ts'

const [first, second] = [testKey('first'), testKey('second')]

describe('a keyring behind PgBouncer', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let one: NodeProcess
  let other: NodeProcess
  let ask: Ask

  const activate = (node: NodeProcess, key: string) =>
    adminClientOf(node, '')('POST /keyring/activate', { key })
  const statusOf = async (headers: Record<string, string>, path = '/shop') =>
    (await other.call(path, { headers })).status
  const logHas = async (text: string) =>
    (await group.database.query('select from events where strpos(body, $1) > 0', [text])).length > 0

  async function write(request: string, body?: JsonObject, api = ask) {
    const answer = await api(request, body)
    expect(answer.status, answer.text).to.be.below(300)
    return answer.body
  }

  before(async function () {
    const program = requireProgram(this, 'pgbouncer')
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    const pooler = resources.adopt(await PgBouncer.start(program, group.database), (made) => made.stop())
    const start = async (settings: JsonObject) =>
      resources.adopt(
        await NodeProcess.start(pooler.address, { cluster: patientCluster, ...settings }),
        (made) => made.remove(),
      )
    const keyring_keys = [first.text, second.text]
    one = await start({ trusted_ips: ['127.0.0.1'] })
    ask = adminClientOf(one, '')
    const oauth2 = {
      name: 'oauth2',
      config: {
        enable_password_grant: true,
        provision_key: 'hush-provision',
        accept_http_if_already_terminated: true,
      },
    }
    const routes = [
      { name: 'shop', paths: ['/shop'], plugins: [{ name: 'key-auth' }] },
      { name: 'odd', paths: ['/odd'] },
      { name: 'tokens', paths: ['/tokens'], plugins: [oauth2] },
    ]
    const consumers = [
      { username: '$troop$fan', custom_id: 'fan', keyauth_credentials: [{ key: '$troop$ecret' }] },
      { username: 'mira' },
    ]
    const file = { services: [{ name: 'shop', url: group.upstream.url, routes }], consumers }
    expect((await write('POST /config/apply', filesOf(file))).errors).to.deep.equal([])
    await one.configure({ keyring_keys })
    one.signal('SIGHUP')
    await one.logged(/reloaded/)
    other = await start({ keyring_keys })
  })
  after(() => resources.disposeAsync())

  it('serves plain values that merely start like encrypted values, before and after the keyring is activated', async () => {
    expect(await statusOf({ apikey: '$troop$ecret' })).to.equal(200)
    await write('POST /keyring/activate', { key: first.id })
    await write('PATCH /consumers/$troop$fan', { tags: ['a'] })
    expect(await statusOf({ apikey: '$troop$ecret' })).to.equal(200)
  })

  it('encrypts a value only once, however often other fields are patched', async () => {
    const older = adminClientOf(one, '', 'ask')
    await write(
      'POST /apis',
      { name: 'old', request_path: '/old', upstream_url: 'http://a:hush@old.test' },
      older,
    )
    const config = { add: { headers: ['a:hush'] } }
    for (const [api, owner] of [
      [ask, '/routes/odd'],
      [older, '/apis/old'],
    ] as const) {
      const { id } = await write(`POST ${owner}/plugins`, { name: 'request-transformer', config }, api)
      await write(`PATCH ${owner}/plugins/${id}`, { enabled: false }, api)
      await write(`PATCH ${owner}/plugins/${id}`, { config: { remove: { headers: ['b'] } } }, api)
      expect((await write(`GET ${owner}/plugins/${id}`, undefined, api)).config.add.headers).to.deep.equal([
        'a:hush',
      ])
    }
    expect((await write('GET /apis?upstream_url=http://a:hush@old.test', undefined, older)).total).to.equal(1)
    expect(await logHas('a:hush')).to.equal(false)
  })

  it('deletes keys with their consumer, and restores them with an undo', async () => {
    await write('POST /consumers', { username: 'ben' })
    await write('PUT /consumers/ben/key-auth/hush-ben', {})
    const { headers } = await ask('DELETE /consumers/ben')
    expect(await statusOf({ apikey: 'hush-ben' })).to.equal(401)
    const position = Number.parseInt(headers.get('x-troop-position') ?? '', 10)
    expect((await write('POST /config/undo', { position, allow_opening: true })).errors).to.deep.equal([])
    expect([await statusOf({ apikey: 'hush-ben' }), await logHas('hush-ben')]).to.deep.equal([200, false])
  })

  it('keeps tokens valid and keys unique across two concurrent activations', async () => {
    const client = { client_id: 'app', client_secret: 'hush-client' }
    await write('POST /consumers/mira/oauth2', { name: 'app', ...client })
    const grant = async (fields: Record<string, string>) => {
      const body = new URLSearchParams({ ...client, ...fields })
      const init = { method: 'POST', body, headers: { 'x-forwarded-proto': 'https' } }
      const answer = await one.call('/tokens/oauth2/token', init)
      expect(answer.status, answer.text).to.equal(200)
      return answer.body
    }
    const token = await grant({
      grant_type: 'password',
      provision_key: 'hush-provision',
      authenticated_userid: 'u',
    })
    const answers = await Promise.all([activate(one, second.id), activate(other, second.id)])
    expect(answers.map(({ status }) => status)).to.deep.equal([200, 200])
    expect(await statusOf({ authorization: `Bearer ${token.access_token}` }, '/tokens')).to.equal(200)
    const renewed = await grant({ grant_type: 'refresh_token', refresh_token: token.refresh_token })
    expect(await statusOf({ authorization: `Bearer ${token.access_token}` }, '/tokens')).to.equal(401)
    expect(await logHas(renewed.access_token)).to.equal(false)
    const duplicate = await ask('POST /consumers/mira/key-auth', { key: 'hush-ben' })
    expect([duplicate.status, duplicate.text.includes('$troop$')]).to.deep.equal([409, false])
  })

  it('rejects a credential key that is too long once it is encrypted', async () => {
    const { status, text } = await ask('POST /consumers/mira/key-auth', { key: 'x'.repeat(2100) })
    expect([status, text.includes('longer than the datastore can index')]).to.deep.equal([400, true])
  })

  it('changes nothing if the activation is terminated after it has rewritten all rows', async () => {
    const holder = resources.adopt(new pg.Client({ ...group.database }), (made) => made.end())
    await holder.connect()
    await holder.query(`begin; select pg_advisory_xact_lock(hashtextextended('troop:public', 0))`)
    const activation = activate(one, first.id)
    const waiting = `select pid from pg_stat_activity where datname = current_database() and wait_event = 'advisory' and query like '%insert into datastore_keyring%'`
    const [{ pid }] = await retryUntil(
      () => group.database.query(waiting),
      ({ length }) => length > 0,
    )
    await group.database.query('select pg_terminate_backend($1)', [pid])
    await holder.query('rollback')
    expect((await activation).status).to.equal(503)
    expect((await ask('GET /keyring')).body.active).to.equal(second.id)
    await write('DELETE /key-auths/hush-ben')
    expect(await statusOf({ apikey: 'hush-ben' })).to.equal(401)
  })
})
