// Switching the keyring on, rotating it and switching it off, on two nodes.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type Ask, adminClientOf, filesOf } from '../../support/admin/users.ts'
import { addMarkedRows, markedFile, showsSecret, uuidKey } from '../../support/model/marked-secrets.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

const [first, second, foreign] = [testKey('first'), testKey('second'), testKey('foreign')]

describe('an activation of the keyring', () => {
  let group: NodeGroup
  let nodes: NodeProcess[]
  let ask: Ask
  let exported: string

  /** Returns the tables that have a secret in plaintext. */
  async function tablesWithSecrets(): Promise<string[]> {
    const names = await group.database.query(`select tablename from pg_tables where schemaname = 'public'`)
    const found: string[] = []
    for (const { tablename } of names.filter(({ tablename }) => tablename !== 'events')) {
      const rows = await group.database.query(`select * from "${tablename}"`)
      if (showsSecret(JSON.stringify(rows))) found.push(tablename)
    }
    return found
  }

  const statuses = (apikey: string) =>
    Promise.all(nodes.map(async (node) => (await node.call('/open', { headers: { apikey } })).status))

  async function activate(key: string): Promise<JsonObject> {
    const { status, text, headers, body } = await ask('POST /keyring/activate', { key })
    expect([status, headers.get('x-troop-applied'), body.cluster_key_replaced], text).to.deep.equal([
      200,
      '2/2',
      true,
    ])
    expect((await ask('GET /config')).text).to.equal(exported)
    expect(await statuses(uuidKey)).to.deep.equal([200, 200])
    return body
  }

  before(async () => {
    group = await NodeGroup.make()
    const keyless = await group.start()
    ask = adminClientOf(keyless, '')
    expect((await ask('POST /config/apply', filesOf(markedFile()))).body.errors).to.deep.equal([])
    await addMarkedRows(ask, adminClientOf(keyless, '', 'ask'))
    const routes = [{ name: 'open', paths: ['/open'], plugins: [{ name: 'key-auth' }] }]
    await ask(
      'POST /config/apply',
      filesOf({ services: [{ name: 'open', url: group.upstream.url, routes }] }),
    )
    exported = (await ask('GET /config')).text
    nodes = [keyless, await group.start({ keyring_keys: [first.text, second.text] })]
  })
  after(() => group?.remove())

  it('is rejected while a node lacks the key, and reports that node', async () => {
    const { node: name } = (await ask('GET /cluster')).body
    const { status, body } = await adminClientOf(nodes[1] as NodeProcess, '')('POST /keyring/activate', {
      key: first.id,
    })
    expect([status, body.message]).to.deep.equal([
      409,
      `the key ${first.id} is missing on ${name}; add it to keyring_keys on all nodes`,
    ])
    const given = await ask('POST /keyring/activate', { key: foreign.text })
    expect([given.status, given.text.includes(foreign.text)]).to.deep.equal([400, false])
    expect(await tablesWithSecrets()).to.have.length.above(10)
  })

  it('encrypts the secrets of all tables and the cluster key, and changes no entity', async () => {
    const [node] = nodes as [NodeProcess]
    await node.configure({ keyring_keys: [first.text, second.text] })
    node.signal('SIGHUP')
    await node.logged(/reloaded/)
    await activate(first.id)
    expect(await tablesWithSecrets()).to.deep.equal([])
    expect((await group.database.query('select secret from cluster'))[0].secret).to.contain(first.id)
  })

  it('still lets rows be written, found, listed and revoked by their secrets', async () => {
    const created = await ask('POST /consumers/mira/key-auth', { key: 'later-key' })
    expect([created.body.key, await statuses('later-key')]).to.deep.equal(['later-key', [200, 200]])
    expect((await ask('POST /consumers/mira/key-auth', { key: 'later-key' })).body.fields).to.deep.equal({
      key: 'later-key',
    })
    expect((await ask('PATCH /key-auths/later-key', { tags: ['a'] })).body.key).to.equal('later-key')
    expect((await ask('GET /key-auths?sort=created_at')).text).to.contain('later-key')
    expect((await ask('DELETE /key-auths/later-key')).status).to.equal(204)
    expect(await statuses('later-key')).to.deep.equal([401, 401])
    expect(await group.database.query(`select from events where body like '%later-key%'`)).to.deep.equal([])
  })

  it('accepts neither ciphertext from a dump as an API key, nor a plaintext key written by SQL', async () => {
    const [{ key }] = await group.database.query('select key from gateway_keyauth_credentials')
    expect(await statuses(key)).to.deep.equal([401, 401])
    expect((await ask(`GET /key-auths/${encodeURIComponent(key)}`)).status).to.equal(404)
    expect((await ask('POST /consumers/mira/key-auth', { key })).status).to.equal(400)
    const refusal = await group.database
      .query(`update gateway_keyauth_credentials set key = id`)
      .catch(String)
    expect(refusal).to.contain('only values that the active key')
  })

  it('rotates the key, and reports how long the event log needs the previous key', async () => {
    await activate(second.id)
    const { active, keys } = (await ask('GET /keyring')).body
    const [{ id: position }] = await group.database.query('select max(id) as id from datastore_keyring')
    expect([
      active,
      keys.map(({ id, needed_until, nodes }: JsonObject) => [id, needed_until, (nodes as []).length]),
    ]).to.deep.equal([
      second.id,
      [
        [second.id, null, 2],
        [first.id, position - 1, 2],
      ],
    ])
    expect(await tablesWithSecrets()).to.deep.equal([])
  })

  it('can be reversed, which turns the keyring off', async () => {
    expect((await activate('none')).active).to.equal(null)
    expect(await tablesWithSecrets()).to.have.length.above(10)
    const event = (await ask('GET /cluster/events?since=0&operation=reset')).body.data.at(-1)
    expect(event).to.deep.include({ old: { key: second.id }, new: {} })
    await group.database.query(
      `update gateway_keyauth_credentials set key = 'by-sql' where key = '${uuidKey}'`,
    )
  })
})

describe('a new datastore', () => {
  it('takes the first key before its first row', async () => {
    await using releases = new AsyncDisposableStack()
    const group = releases.adopt(await NodeGroup.make(), (group) => group.remove())
    const keyring_keys = [second.text, first.text]
    const [node] = await Promise.all([group.start({ keyring_keys }), group.start({ keyring_keys })])
    expect(
      (await node.askGateway('POST', '/config/apply', filesOf(markedFile()))).headers.get('x-troop-applied'),
    ).to.equal('2/2')
    expect(await group.database.query('select key_id from datastore_keyring')).to.deep.equal([
      { key_id: second.id },
    ])
    expect(showsSecret(JSON.stringify(await group.database.query('select body from events')))).to.equal(false)
  })
})
