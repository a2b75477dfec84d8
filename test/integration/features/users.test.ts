// /rbac/users and /userinfo: input, responses and rejections.
import { expect } from 'chai'
import { usersUnknown } from '../../../src/admin/server/errors.ts'
import type { UserSource } from '../../../src/admin/server/user-request.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { accessRoutes } from '../../../src/features/users/users.ts'
import type { UserRow } from '../../../src/model/entities/users.ts'
import { usersTable } from '../../../src/model/stored.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const ownToken = 'a-token-that-a-person-has-chosen'
const longToken = 'a-long-token-from-the-settings-of-a-node'

describe('users at the Admin API', () => {
  let admin: GatewayAdmin
  let store: MemoryStore
  let clock: ManualClock
  let users: UserSource

  beforeEach(async () => {
    store = new MemoryStore()
    clock = new ManualClock()
    await clock.advance(1_000_000)
    users = {
      find: async (token_hash) => (await store.read(usersTable, { token_hash })) as UserRow | null,
      watch: () => ({ end() {} }),
    }
    const tokens = {
      tokens: ['ops:root'],
      readTokens: ['look', longToken],
      verifyUser: (signed: string) => signed,
    }
    admin = await startGatewayAdmin({
      store,
      plugins: [],
      clock,
      users,
      featureRoutes: accessRoutes,
      ...tokens,
    })
  })
  afterEach(() => admin.stop())

  /** @param body  a string is sent as a form */
  async function ask(request: string, body?: JsonObject | string, token = 'root', headers = {}) {
    const [method = '', path = ''] = request.split(' ')
    const type = typeof body === 'string' ? 'application/x-www-form-urlencoded' : 'application/json'
    const response = await fetch(`${admin.origin}${path}`, {
      method,
      headers: { 'kong-admin-token': token, 'content-type': type, ...headers },
      body: typeof body === 'object' ? JSON.stringify(body) : (body ?? null),
    })
    const text = await response.text()
    return { status: response.status, headers: response.headers, text, body: text && JSON.parse(text) }
  }

  it('shows a new token once, and stores only its hash', async () => {
    const { user_token, ...user } = (await ask('POST /rbac/users', 'name=mira&roles=admin&ttl=60')).body
    expect(user_token).to.match(/^[\da-f]{64}$/)
    expect(user).to.deep.include({ name: 'mira', enabled: true, roles: ['admin'], ttl: 60, issuer: null })
    expect((await ask('GET /rbac/users')).body).to.deep.equal({ data: [user], next: null })
    expect((await ask(`GET /rbac/users/${user.id}`)).body).to.deep.equal(user)
    expect(JSON.stringify(await store.read(usersTable, {}))).not.to.contain(user_token)
  })

  it("follows Kong's steps: a user with a given token, then its roles", async () => {
    const rights = async () => (await ask('GET /services', undefined, ownToken)).headers.get('x-troop-rights')
    expect((await ask('POST /rbac/users', `name=mira&user_token=${ownToken}`)).text).not.to.contain(ownToken)
    expect(await rights()).to.equal('none')
    const { status, body } = await ask('POST /rbac/users/mira/roles', 'roles=read-only, super-admin')
    expect([status, body.user.name, await rights()]).to.deep.equal([201, 'mira', null])
    expect((await ask('DELETE /rbac/users/mira/roles', 'roles=super-admin')).status).to.equal(204)
    const { roles } = (await ask('GET /rbac/users/mira/roles')).body
    expect([roles.map(({ name }: JsonObject) => name), await rights()]).to.deep.equal([['read-only'], 'read'])
  })

  it('reports the field of an invalid value, and stores nothing', async () => {
    const bad: JsonObject[] = [
      { name: null },
      { name: 'oidc:mira' },
      { name: 'two words' },
      { name: '..' },
      { name: '00000000-0000-4000-8000-000000000000' },
      { user_token: ownToken.slice(1) },
      { user_token: `${ownToken} x` },
      { user_token: '{vault://env/the-token-of-the-pipeline}' },
      { roles: ['root'] },
      { ttl: 0 },
      { subject: 'x' },
    ]
    for (const fields of bad) {
      const { status, body } = await ask('POST /rbac/users', { name: 'mira', ...fields })
      expect([status, Object.keys(body.fields ?? {})], body.message).to.deep.equal([400, Object.keys(fields)])
    }
    expect(await store.count(usersTable)).to.equal(0)
  })

  it('rejects a token that is already in use without showing the hash', async () => {
    await ask('POST /rbac/users', { name: 'mira', user_token: ownToken })
    const { status, text } = await ask('POST /rbac/users', { name: 'other', user_token: ownToken })
    expect([status, /[\da-f]{64}/.test(text)]).to.deep.equal([409, false])
  })

  it('changes only the fields in a PATCH, and never the name or the token', async () => {
    const { user_token, ...user } = (await ask('POST /rbac/users', { name: 'mira', roles: 'admin', ttl: 60 }))
      .body
    expect((await ask('PATCH /rbac/users/mira', 'comment=ops')).body).to.deep.equal({
      ...user,
      comment: 'ops',
    })
    expect((await ask('PATCH /rbac/users/mira', { ...user, ttl: null })).body).to.deep.equal({
      ...user,
      ttl: null,
    })
    for (const change of [{ name: 'other' }, { user_token: ownToken }, { roles: 'root' }])
      expect((await ask('PATCH /rbac/users/mira', change)).status).to.equal(400)
    expect((await ask('DELETE /rbac/users/mria')).status).to.equal(404)
  })

  it('rejects a token from the moment at which it expires', async () => {
    await ask('POST /rbac/users', { name: 'job', user_token: ownToken, ttl: 60 })
    await clock.advance(59_999)
    expect((await ask('GET /userinfo', undefined, ownToken)).body).to.deep.equal({
      kind: 'user',
      name: 'job',
      roles: [],
      ttl: 1,
    })
    await clock.advance(1)
    expect((await ask('GET /userinfo', undefined, ownToken)).status).to.equal(401)
    expect((await ask('GET /rbac/users')).body.data).to.deep.equal([])
  })

  it('replaces a user of the same name that has expired', async () => {
    await ask('POST /rbac/users', { name: 'job', ttl: 60 })
    clock.advance(60_000)
    expect((await ask('GET /rbac/users/job')).status).to.equal(404)
    const created = await ask('POST /rbac/users', { name: 'job' })
    expect(created.body).to.include({ ttl: null, created_at: 1060, updated_at: 1060 })
    expect(await store.count(usersTable)).to.equal(1)
    expect(created.headers.get('cache-control')).to.equal('no-store')
  })

  it("rejects a user's token that equals a token in the settings, since deleting the user would not revoke it", async () => {
    const { status, body } = await ask('POST /rbac/users', { name: 'mira', user_token: longToken })
    expect(status).to.equal(409)
    expect(body.message).to.include("defined in the node's settings")
  })

  it('lists users in pages', async () => {
    for (const name of ['a', 'b', 'c', 'd']) await ask('POST /rbac/users', { name })
    const { body: first } = await ask('GET /rbac/users?size=2')
    const { body: second } = await ask(`GET ${first.next}`)
    expect([...first.data, ...second.data].map(({ name }) => name)).to.have.members(['a', 'b', 'c', 'd'])
    expect([first.data.length, second.next]).to.deep.equal([2, null])
    expect(first.next).to.include('size=2')
  })

  it('hides unknown roles that a later version has stored', async () => {
    const { id } = (await ask('POST /rbac/users', { name: 'mira', user_token: ownToken })).body
    await store.write('test', (rows) =>
      rows.update(usersTable, { id }, async (row) => ({ ...row, roles: ['auditor', 'admin'] })),
    )
    expect((await ask('GET /userinfo', undefined, ownToken)).body.roles).to.deep.equal(['admin'])
    expect((await ask('GET /rbac/users/mira/roles')).body.roles).to.have.length(1)
  })

  it('gives the tokens in the settings their roles', async () => {
    expect((await ask('GET /userinfo')).body).to.deep.include({
      kind: 'token',
      name: 'ops',
      roles: ['super-admin'],
    })
    expect((await ask('GET /userinfo', undefined, 'look')).body).to.deep.include({
      name: null,
      roles: ['read-only'],
    })
    expect((await ask('GET /rbac/users', undefined, 'look')).status).to.equal(403)
  })

  it('records the user as the actor, whatever X-Troop-User says', async () => {
    await ask('POST /rbac/users', { name: 'plugins', user_token: ownToken, roles: 'admin' })
    await ask('POST /consumers', { username: 'a' }, ownToken, { 'x-troop-user': 'root on gw-1' })
    expect(store.actors).to.deep.equal(['ops', 'user:plugins'])
  })

  it('responds with 503 if the node cannot verify a user, but not to probes or to a token from the settings', async () => {
    users.find = () => Promise.reject(usersUnknown())
    const answers = [
      await ask('GET /', undefined, ownToken),
      await ask('GET /health', undefined, ownToken),
      await ask('GET /'),
    ]
    expect(answers.map(({ status }) => status)).to.deep.equal([503, 200, 200])
  })
})
