// The history across a rotation of the keyring, with the previous key and without it.
import { expect } from 'chai'
import { ChangeLog } from '../../../../src/admin/history/change-log.ts'
import { activateKey } from '../../../../src/datastore/keyring/keyring.ts'
import type { Database } from '../../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../../src/datastore/rows/postgres-store.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../../support/admin/gateway-admin.ts'
import { openWithKeys } from '../../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../../support/datastore/postgres.ts'
import { testKey } from '../../../support/node/keyring.ts'

const [former, active] = [testKey('former'), testKey('active')]

describe('history across a rotation of the keyring @slow', () => {
  let test: TestDatabase
  let database: Database
  let admin: GatewayAdmin
  /** Positions of changes before the rotation. */
  let [created, changed] = [0, 0]
  let last: number

  async function ask(request: string, body?: object) {
    const [method = '', path] = request.split(' ')
    const init = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(admin.origin + path, { method, ...init })
    const text = await response.text()
    return { status: response.status, text, position: Number(response.headers.get('x-troop-position')) }
  }

  before(async () => {
    test = await testDatabase()
    database = await openWithKeys(test, [former.text, active.text])
    const [store, changeLog] = [new PostgresStore(database), new ChangeLog(database)]
    admin = await startGatewayAdmin({ plugins: pluginTypes([]), store, changeLog })
    await ask('POST /consumers', { username: 'ann' })
    const plugin = { name: 'key-auth', instance_name: 'door', config: { key_names: ['first-name'] } }
    created = (await ask('POST /plugins', plugin)).position
    await ask('POST /consumers/ann/key-auth', { key: 'key-of-ann' })
    changed = (await ask('PATCH /plugins/door', { config: { key_names: ['second-name'] } })).position
    await activateKey(database.options, { keyId: active.id, columns: {}, actor: 'test' })
    last = (await ask('POST /consumers', { username: 'bob' })).position
  })
  after(async () => {
    await admin?.stop()
    await database?.stop()
    await test?.drop()
  })

  it('shows, exports and undoes earlier changes while the previous key is still configured', async () => {
    expect((await ask('GET /history')).text).to.contain('first-name')
    expect((await ask(`GET /config?at=${changed}`)).text).to.contain('second-name')
    expect((await ask(`GET /config?at=${created}`)).text).to.contain('first-name')
    const { text } = await ask('POST /config/undo/plan', { position: changed })
    expect(JSON.parse(text), text).to.deep.include({ update: 1, errors: [] })
  })

  it('lists the key activation with its author and both keys, and not as a migration', async () => {
    const entries = async (query: string) => JSON.parse((await ask(`GET /history?${query}`)).text).data
    const [entry] = await entries('actor=test')
    expect(entry).to.include({ position: last - 1, actor: 'test', rows: 1 })
    expect(entry.changes[0].fields).to.deep.equal({ key: { old: former.id, new: active.id } })
    expect(await entries(`until=${created - 2}`)).to.have.length(1)
    const { text } = await ask('POST /config/undo/plan', { since: created })
    expect(JSON.parse(text).errors).to.deep.equal([])
  })

  it('undoes nothing across the activation', async () => {
    const { text } = await ask('POST /config/undo', { position: changed, until: last })
    expect(text).to.contain('a keyring change')
    expect((await ask('GET /consumers/bob')).status).to.equal(200)
  })

  describe('without the previous key', () => {
    before(() => database.changeKeys([active.text]))

    it('shows masked values, and no ciphertext', async () => {
      const { text } = await ask('GET /history')
      expect(text).to.not.match(/first-name|key-of-ann|\$troop\$|\$sealed/)
      expect(text).to.contain('"config":{"old":"******","new":"******"}')
    })

    it('rejects an undo and an export of an earlier state, and reports the id of the missing key', async () => {
      expect((await ask('POST /config/undo', { position: changed })).text).to.contain(former.id)
      const { status, text } = await ask(`GET /config?at=${created}`)
      expect([status, text.includes(former.id)], text).to.deep.equal([404, true])
      expect((await ask('GET /plugins/door')).text).to.contain('second-name')
      expect(database.keyring.unopened.all).to.deep.equal([])
    })
  })
})
