// Changes that are undone through the Admin API, on Postgres.

import { expect } from 'chai'
import fc from 'fast-check'
import { sql } from 'kysely'
import { ChangeLog } from '../../../../src/admin/history/change-log.ts'
import type { Database } from '../../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../../src/datastore/rows/postgres-store.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import type { UndoReport } from '../../../../src/reports/undo.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../../support/admin/gateway-admin.ts'
import { describeWithKeyring, openWithKeys } from '../../../support/datastore/keyring-variants.ts'
import { testDatabase } from '../../../support/datastore/postgres.ts'
import { certificate, certificateKey, rootCertificate } from '../../../support/network/certificate.ts'

const shop = `
services:
- name: orders
  url: http://orders.test:8080
  routes:
  - { name: orders-read, paths: [/orders], plugins: [{ name: key-auth }, { name: cors }] }
consumers:
- username: ann
  keyauth_credentials: [{ key: k-ann }]
  acls: [{ group: staff }]
`

describeWithKeyring('undo', (keys) => {
  let test: Awaited<ReturnType<typeof testDatabase>>
  let database: Database
  let admin: GatewayAdmin

  before(async () => {
    test = await testDatabase()
    database = await openWithKeys(test, keys)
    admin = await startGatewayAdmin({
      plugins: pluginTypes([]),
      store: new PostgresStore(database),
      changeLog: new ChangeLog(database),
      publish: async () => ({ applied: 3, of: 3, lagging: [] }),
    })
  })
  after(async () => {
    await admin?.stop()
    await database?.stop()
    await test?.drop()
  })

  async function ask(method: string, path: string, body?: object) {
    const response = await fetch(admin.origin + path, {
      method,
      ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
    })
    const text = await response.text()
    const position = Number(response.headers.get('X-Troop-Position'))
    return { status: response.status, position, body: text && JSON.parse(text) }
  }
  /** Returns the position of a write that has to succeed. */
  async function write(method: string, path: string, body?: object): Promise<number> {
    const answer = await ask(method, path, body)
    expect(answer.status, JSON.stringify(answer.body)).to.be.below(300)
    return answer.position
  }
  const filesOf = (text: string) => [{ name: 'kong.yml', text: `_format_version: "3.0"\n${text}` }]
  const apply = (text: string) => write('POST', '/config/apply', { files: filesOf(text), prune: true })
  const exported = async (query = ''): Promise<string> => (await ask('GET', `/config${query}`)).body.config
  const plan = async (request: object): Promise<UndoReport> =>
    (await ask('POST', '/config/undo/plan', request)).body
  const undo = async (request: object): Promise<UndoReport> =>
    (await ask('POST', '/config/undo', { allow_opening: true, ...request })).body
  const run = async (statement: string) => (await sql.raw(statement).execute(database.primary)).rows
  const head = async () => (await new ChangeLog(database).ends()).head
  const labels = ({ changes }: UndoReport) => changes.map(({ action, label }) => `${action} ${label}`)
  const reasons = ({ errors }: UndoReport) =>
    errors.map(({ message }) => message.replace(/ at \d{4}-\S+Z/, '').replace('admin-api 127.0.0.1', 'X'))

  beforeEach(() => apply(shop))

  it('keeps a certificate that acme has obtained meanwhile, unless its SNI had another certificate before', async () => {
    const pair = { cert: certificate, key: certificateKey }
    const tags = ['managed-by-acme']
    const issue = (name: string) =>
      new PostgresStore(database).write('plugins', async (rows) => {
        const { id = null } = await rows.insert(gatewayTables.certificates, { ...pair, tags })
        await rows.insert(gatewayTables.snis, { name, certificate: id, tags })
      })
    await write('POST', '/certificates', { ...pair, snis: ['own.test'] })
    const position = await write('DELETE', '/snis/own.test')
    await issue('own.test')
    await issue('new.test')
    expect(reasons(await undo({ position, until: await head() }))).to.deep.equal([])
    const names = await run('select name, tags is null as own from gateway_snis order by name')
    await run('delete from gateway_snis; delete from gateway_certificates')
    expect(names).to.deep.equal([
      { name: 'new.test', own: false },
      { name: 'own.test', own: true },
    ])
  })

  it("reverts a file's change of a target to standby @slow", async () => {
    const pool = (more: string) => `upstreams: [{ name: pool, targets: [{ target: "a.test:80"${more} }] }]`
    await apply(pool(''))
    const position = await apply(pool(', failover: true'))
    expect(await exported()).to.include('failover: true')
    expect(labels(await undo({ position }))).to.deep.equal(['update target a.test:80 of upstream pool'])
    expect(await exported()).to.not.include('failover')
  })

  it('plans without writing, then writes the plan as one change', async () => {
    const before = await exported()
    const position = await apply(shop.replace('8080', '9090').replace(', { name: cors }', ''))
    const planned = await plan({ position })
    expect(labels(planned)).to.deep.equal([
      'update service orders',
      'create plugin cors on route orders-read',
    ])
    expect(planned.changes[0]?.fields).to.deep.equal({ port: { old: 9090, new: 8080 } })
    expect(planned.undoes).to.have.length(1)
    expect(planned.undoes[0]).to.include({ position, actor: 'admin-api 127.0.0.1' })
    expect(await head()).to.equal(position)

    const done = await undo({ position: position - 1, planned_at: planned.position, message: 'wrong port' })
    expect(done).to.include({ outcome: 'saved', applied: 3, nodes: 3 })
    expect(await exported()).to.equal(before)
    const changes = await new ChangeLog(database).read(position, await head())
    expect(changes.map(({ message }) => message)).to.deep.equal(['wrong port'])
  })

  it('restores rows with their ids, their hashes and everything that was deleted with them @slow', async () => {
    await write('POST', '/consumers/ann/basic-auth', { username: 'ann', password: 'open sesame' })
    await write('POST', '/consumers/ann/plugins', { name: 'rate-limiting', config: { minute: 5 } })
    const tables = ['consumers', 'basicauth_credentials', 'keyauth_credentials', 'acls', 'plugins']
    const rows = () => Promise.all(tables.map((name) => run(`select * from gateway_${name} order by id`)))
    const before = await rows()
    const report = await undo({ position: await write('DELETE', '/consumers/ann') })
    expect(report).to.include({ outcome: 'saved', create: 5 })
    expect(await rows()).to.deep.equal(before)
    expect(JSON.stringify(report)).not.to.match(/k-ann|argon/)
  })

  it('shows no previous or current value that the history masks @slow', async () => {
    const adding = (value: string) =>
      apply(`plugins: [{ name: request-transformer, config: { add: { headers: ["X-Key:${value}"] } } }]`)
    await adding('s3cret-1')
    const position = await adding('s3cret-2')
    for (const report of [await plan({ position }), await undo({ position })])
      expect(JSON.stringify(report)).to.include('config.add.headers').and.not.include('s3cret')
  })

  it("warns that a node's configuration file would reapply the change @slow", async () => {
    const rename = async (actor: string) => {
      const update = sql`update gateway_consumers set custom_id = ${actor}`
      const { stamp } = await database.transaction((trx) => update.execute(trx), { actor })
      return (await plan({ position: stamp.position })).warnings.map(({ code }) => code)
    }
    expect(await rename('deploy')).to.deep.equal([])
    expect(await rename('start --apply')).to.deep.equal(['undo-of-file'])
  })

  it('never restores a token @slow', async () => {
    const application = { name: 'app', redirect_uris: ['https://app.test/'] }
    const { id } = (await ask('POST', '/consumers/ann/oauth2', application)).body
    await write('POST', '/oauth2_tokens', { credential: { id }, expires_in: 3600 })
    const report = await undo({ position: await write('DELETE', '/consumers/ann') })
    expect(report.warnings[0]?.message).to.match(/^the entities in gateway_oauth2_tokens are left unchanged/)
    expect(await run('select from gateway_oauth2_credentials')).to.have.length(1)
    expect(await run('select from gateway_oauth2_tokens')).to.have.length(0)
  })

  it('finds the last change of an entity, also if that change deleted it @slow', async () => {
    const patched = await write('PATCH', '/routes/orders-read', { strip_path: false })
    await write('PATCH', '/consumers/ann', { custom_id: '7' })
    const request = { entity: 'route', name: 'orders-read' }
    expect((await plan(request)).undoes[0]?.position).to.equal(patched)
    await write('DELETE', '/routes/orders-read')
    expect(await undo(request)).to.include({ outcome: 'saved', create: 3 })
    const unknown = await ask('POST', '/config/undo', { entity: 'route', name: 'nope' })
    expect([unknown.status, unknown.body.errors[0].code]).to.deep.equal([400, 'undo-impossible'])
  })

  it('treats a column that an old event lacks as unset @slow', async () => {
    await run(`select append_event('gateway_routes', 'update', to_jsonb(r) - 'tags' || '{"name": "old"}',
      to_jsonb(r) - 'tags', 1) from gateway_routes r`)
    const position = await head()
    expect(labels(await plan({ position }))).to.deep.equal(['update route orders-read'])
    await write('PATCH', '/routes/orders-read', { tags: ['new'] })
    expect((await plan({ position })).errors[0]?.code).to.equal('rows-changed')
  })

  it('reverts a swap of two names @slow', async () => {
    await apply('consumers: [{ username: a, custom_id: "1" }, { username: b, custom_id: "2" }]')
    const before = await exported()
    const position = await apply(
      'consumers: [{ username: a, custom_id: "2" }, { username: b, custom_id: "1" }]',
    )
    expect(await undo({ position })).to.include({ outcome: 'saved', update: 2 })
    expect(await exported()).to.equal(before)
  })

  it('reverts the changes of one row one after the other, and each only once @slow', async () => {
    const first = await write('PATCH', '/services/orders', { port: 1 })
    const second = await write('PATCH', '/services/orders', { port: 2 })
    expect(await undo({ position: second })).to.include({ outcome: 'saved' })
    expect(await undo({ position: first })).to.include({ outcome: 'saved' })
    expect(await undo({ position: first })).to.include({ outcome: 'unchanged', keep: 1 })
    expect((await ask('GET', '/services/orders')).body.port).to.equal(8080)
  })

  it('commits only one of two concurrent undos @slow', async () => {
    const before = await exported()
    const position = await apply('consumers: [{ username: other }]')
    const reports = await Promise.all([undo({ position }), undo({ position })])
    const [saved, other] = reports.toSorted((one) => (one.outcome === 'saved' ? -1 : 1))
    expect(saved?.outcome).to.equal('saved')
    expect(other?.outcome).to.be.oneOf(['refused', 'unchanged'])
    expect(await exported()).to.equal(before)
    expect(await new ChangeLog(database).read(position, await head())).to.have.length(1)
  })

  describe('changes nothing, and reports the conflicting row, change and author,', () => {
    async function refusalOf(position: number): Promise<string[]> {
      const before = await head()
      const { status, body } = await ask('POST', '/config/undo', { position, allow_opening: true })
      expect([status, await head()]).to.deep.equal([409, before])
      return reasons(body)
    }

    it('if a row was changed since @slow', async () => {
      const position = await apply(shop.replace('8080', '1').replace('/orders]', '/o]'))
      const later = await write('PATCH', '/routes/orders-read', { name: 'renamed' })
      await write('POST', '/routes/renamed/plugins', { name: 'prometheus' })
      expect(await refusalOf(position)).to.deep.equal([`X changed route renamed in change ${later}`])
    })

    it('if a row was deleted since @slow', async () => {
      const position = await write('PATCH', '/consumers/ann', { custom_id: '7' })
      const later = await write('DELETE', '/consumers/ann')
      expect(await refusalOf(position)).to.deep.equal([`X deleted consumer ann in change ${later}`])
    })

    it('if a newer row would be deleted with its parent @slow', async () => {
      const position = await write('POST', '/consumers', { username: 'bob' })
      const later = await write('POST', '/consumers/bob/key-auth', { key: 'k-bob' })
      expect(await refusalOf(position)).to.deep.equal([
        `X created keyauth credential of consumer bob in change ${later}, and it depends on consumer bob, which the undo would delete`,
      ])
    })

    it('if the parent of a row to restore has been deleted @slow', async () => {
      const position = await write('DELETE', '/routes/orders-read')
      const later = await write('DELETE', '/services/orders')
      expect(await refusalOf(position)).to.deep.equal([
        `X deleted service orders in change ${later}, and the previous route orders-read depends on it`,
      ])
    })

    it('if a newer row has a unique value of a row to restore, which may be a secret', async () => {
      const position = await write('DELETE', '/consumers/ann/key-auth/k-ann')
      await write('POST', '/consumers', { username: 'bob' })
      const later = await write('POST', '/consumers/bob/key-auth', { key: 'k-ann' })
      expect(await refusalOf(position)).to.deep.equal([
        `X created keyauth credential of consumer bob in change ${later}, and it has the key of the previous keyauth credential of consumer ann`,
      ])
    })
  })

  describe('lists separately, and requires confirmation for,', () => {
    const openingsOf = async (position: number) =>
      (await plan({ position })).openings.map(({ kind, message }) => `${kind}: ${message}`)
    const withRoutes = (...routes: readonly string[]) =>
      apply(`services: [{ name: s, host: s.test, routes: [${routes.join(', ')}] }]`)
    const guarded = '{ name: admin, paths: [/admin], plugins: [{ name: key-auth }] }'
    const create = async (path: string, body: object): Promise<string> =>
      (await ask('POST', path, body)).body.id
    const by = (act: string, position: number) => `which admin-api 127.0.0.1 ${act} in change ${position}`

    // The rows are new, since the security plugins that an earlier test has removed from them would count.
    beforeEach(async () => {
      await apply('consumers: [{ username: other }]')
      await apply(shop)
    })

    it('the removal of a security plugin', async () => {
      const body = { name: 'ip-restriction', config: { allow: ['10.0.0.0/8'] } }
      const position = await write('POST', '/services/orders/plugins', body)
      expect(await openingsOf(position)).to.deep.equal([
        'guard: plugin ip-restriction on service orders is deleted',
      ])
      const refused = await ask('POST', '/config/undo', { position })
      expect([refused.status, refused.body.errors[0].code]).to.deep.equal([400, 'undo-opens'])
      expect(await head()).to.equal(position)
    })

    it('a security plugin that is disabled or gets other settings @slow', async () => {
      const versionOf = (fields: string) => apply(shop.replace('name: key-auth', `name: key-auth, ${fields}`))
      await versionOf('enabled: false')
      expect(await openingsOf(await apply(shop))).to.deep.equal([
        'guard: plugin key-auth on route orders-read is disabled',
      ])
      await versionOf('config: { anonymous: ann }')
      expect(await openingsOf(await apply(shop))).to.deep.equal([
        'guard: plugin key-auth on route orders-read reverts to its previous config',
      ])
    })

    it('a restored security plugin that overrides one with a wider scope @slow', async () => {
      await write('POST', '/plugins', { name: 'key-auth' })
      const position = await apply(`${shop.replace('{ name: key-auth }, ', '')}plugins: [{ name: key-auth }]`)
      expect(await openingsOf(position)).to.deep.equal([
        'guard: plugin key-auth on route orders-read overrides plugin key-auth',
      ])
    })

    it('a protected route whose requests fall to an unprotected route @slow', async () => {
      await withRoutes('{ name: all, paths: [/] }')
      expect(await openingsOf(await withRoutes('{ name: all, paths: [/] }', guarded))).to.deep.equal([
        'guard: route admin can let requests fall through to route all, which lacks its key-auth',
      ])
    })

    it('an unprotected route that takes requests from a protected route @slow', async () => {
      await withRoutes(guarded, '{ name: debug, paths: [/admin/debug] }')
      expect(await openingsOf(await withRoutes(guarded))).to.deep.equal([
        'guard: route debug can take requests from route admin, and lacks its key-auth',
      ])
    })

    it('an unprotected expression route next to a protected route, but not the reverse @slow', async () => {
      const expression = `expression: 'http.path == "/other"'`
      await withRoutes(guarded, `{ name: debug, ${expression} }`)
      expect(await openingsOf(await withRoutes(guarded))).to.deep.equal([
        'guard: route debug can take requests from route admin, and lacks its key-auth',
      ])
      const first = `{ name: first, ${expression}, plugins: [{ name: key-auth }] }`
      await withRoutes(first, '{ name: plain, paths: [/other] }')
      expect(await openingsOf(await withRoutes(first))).to.deep.equal([])
    })

    it('a route that moves back to a service without the security plugin @slow', async () => {
      await write('POST', '/services', { name: 'safe', host: 'safe.test' })
      await write('POST', '/services/safe/plugins', { name: 'jwt' })
      const position = await write('PATCH', '/routes/orders-read', { service: { name: 'safe' } })
      expect(await openingsOf(position)).to.deep.equal(['guard: route orders-read runs without its jwt'])
    })

    it('a protected route whose requests fall to a route whose security plugin has other settings @slow', async () => {
      const lax = '{ name: all, paths: [/], plugins: [{ name: key-auth, config: { anonymous: guest } }] }'
      await withRoutes(lax)
      expect(await openingsOf(await withRoutes(lax, guarded))).to.have.length(1)
    })

    it('a service that is disabled, so that an unprotected route gets its requests @slow', async () => {
      await write('POST', '/routes', { name: 'all', paths: ['/'] })
      await write('PATCH', '/services/orders', { enabled: false })
      expect(await openingsOf(await write('PATCH', '/services/orders', { enabled: true }))).to.deep.equal([
        'guard: service orders can let requests fall through to route all, which lacks its key-auth',
      ])
    })

    it('a protected TCP route whose connections fall to another TCP route @slow', async () => {
      const guard = '{ name: ip-restriction, config: { allow: [10.0.0.0/8] } }'
      const routeOf = (name: string, port: number, plugins = '') =>
        `{ name: ${name}, protocols: [tcp], destinations: [{ port: ${port} }], plugins: [${plugins}] }`
      const withPort = (port: number) =>
        apply(`routes: [{ name: web, paths: [/] }]
services: [{ name: db, url: "tcp://db.test:1", routes: [${routeOf('inner', port, guard)}, ${routeOf('open', 2)}] }]`)
      await withPort(1)
      expect(await openingsOf(await withPort(2))).to.deep.equal([
        'guard: route inner can let requests fall through to route open, which lacks its ip-restriction',
      ])
    })

    it('a route whose requests fall to a route that overrides a global security plugin @slow', async () => {
      const lax = '{ name: all, paths: [/], plugins: [{ name: key-auth, config: { anonymous: guest } }] }'
      await withRoutes(lax)
      await write('POST', '/plugins', { name: 'key-auth' })
      const position = await write('POST', '/services/s/routes', { name: 'admin', paths: ['/admin'] })
      expect(await openingsOf(position)).to.deep.equal([
        'guard: route admin can let requests fall through to route all, which has different settings for its key-auth',
      ])
    })

    it('a route that gets back a protocol for which its security plugin does not run @slow', async () => {
      await apply(shop.replace('name: key-auth', 'name: key-auth, protocols: [https]'))
      const position = await write('PATCH', '/routes/orders-read', { protocols: ['https'] })
      expect(await openingsOf(position)).to.deep.equal(['guard: route orders-read runs without its key-auth'])
    })

    for (const [owner, path] of [
      ['its service', '/services/orders/plugins'],
      ['the gateway', '/plugins'],
    ] as const) {
      it(`a route that is restored after ${owner} has lost a security plugin @slow`, async () => {
        const guard = `/plugins/${(await ask('POST', path, { name: 'jwt' })).body.id}`
        const position = await write('DELETE', '/routes/orders-read')
        const opening = 'guard: route orders-read is restored without its previous jwt'
        expect(await openingsOf(position)).to.deep.equal([])
        const changed = await write('PATCH', guard, { config: { anonymous: 'ann' } })
        expect(await openingsOf(position)).to.deep.equal([`${opening}, ${by('changed', changed)}`])
        const deleted = await write('DELETE', guard)
        expect(await openingsOf(position)).to.deep.equal([`${opening}, ${by('deleted', deleted)}`])
        await write('POST', path, { name: 'jwt' })
        expect(await openingsOf(position)).to.deep.equal([])
      })
    }

    for (const path of ['/routes/orders-read/plugins', '/services/orders/plugins', '/plugins']) {
      it(`a restored route whose security plugin in ${path} was deleted just before the route @slow`, async () => {
        const deleted = await write('DELETE', `/plugins/${await create(path, { name: 'jwt' })}`)
        await write('POST', '/consumers', { username: 'between' })
        const position = await write('DELETE', '/routes/orders-read')
        expect(await openingsOf(position)).to.deep.equal([
          `guard: route orders-read is restored without its previous jwt, ${by('deleted', deleted)}`,
        ])
        expect((await plan({ position: deleted, until: position })).openings).to.deep.equal([])
      })
    }

    it('a restored service whose security plugin was disabled just before the service was deleted @slow', async () => {
      const guard = await create('/services/orders/plugins', { name: 'jwt' })
      const changed = await write('PATCH', `/plugins/${guard}`, { enabled: false })
      await write('DELETE', '/routes/orders-read')
      expect(await openingsOf(await write('DELETE', '/services/orders'))).to.deep.equal([
        `guard: service orders is restored without its previous jwt, ${by('changed', changed)}`,
      ])
    })

    it('a restored consumer whose bans were deleted just before the consumer @slow', async () => {
      await write('POST', '/plugins', { name: 'acl', config: { deny: ['staff'] } })
      const ban = await create('/consumers/ann/plugins', { name: 'request-termination' })
      const unbanned = await write('DELETE', `/plugins/${ban}`)
      const left = await write('DELETE', '/consumers/ann/acls/staff')
      await write('DELETE', '/consumers/ann/key-auth/k-ann')
      expect(await openingsOf(await write('DELETE', '/consumers/ann'))).to.deep.equal([
        `credential: consumer ann is restored without its previous request-termination and group staff, which admin-api 127.0.0.1 deleted in changes ${unbanned} and ${left}`,
      ])
    })

    it('nothing if a security plugin was removed before the route existed, or while only an address was wrong @slow', async () => {
      await write('DELETE', `/plugins/${await create('/services/orders/plugins', { name: 'jwt' })}`)
      expect(await openingsOf(await write('PATCH', '/services/orders', { port: 1 }))).to.deep.equal([])
      await write('POST', '/services/orders/routes', { name: 'later', paths: ['/later'] })
      expect(await openingsOf(await write('DELETE', '/routes/later'))).to.deep.equal([])
    })

    it('a restored consumer that a client certificate can identify', async () => {
      const remove = async () => {
        await write('POST', '/consumers', { username: 'till-1' })
        return write('DELETE', '/consumers/till-1')
      }
      expect(await openingsOf(await remove())).to.deep.equal([])
      const ca_certificates = [await create('/ca_certificates', { cert: rootCertificate })]
      await write('POST', '/plugins', { name: 'mtls-auth', config: { ca_certificates } })
      expect(await openingsOf(await remove())).to.deep.equal([
        'credential: consumer till-1 is restored, and mtls-auth may identify callers as this consumer',
      ])
      expect(await openingsOf(await write('PATCH', '/consumers/ann', { username: 'gone' }))).to.deep.equal([
        'credential: consumer gone reverts to its previous username, and mtls-auth may identify callers as this consumer',
      ])
      expect(await openingsOf(await write('POST', '/consumers', { username: 'new' }))).to.deep.equal([])
    })

    it('a transformer that hides the input of a later security plugin @slow', async () => {
      await write('POST', '/plugins', { name: 'request-termination', config: { trigger: 'x-stop' } })
      const config = { remove: { headers: ['x-stop'] } }
      const transformer = await create('/services/orders/plugins', { name: 'request-transformer', config })
      expect(await openingsOf(await write('DELETE', `/plugins/${transformer}`))).to.deep.equal([
        'guard: plugin request-transformer on service orders can let requests bypass plugin request-termination',
      ])
    })

    it('a transformer combined with the bans of several consumers, of which one has a trigger @slow', async () => {
      await write('POST', '/consumers', { username: 'bob' })
      const ban = async (name: string, config: object) =>
        `/plugins/${await create(`/consumers/${name}/plugins`, { name: 'request-termination', config })}`
      const bans = [await ban('ann', {}), await ban('bob', {})]
      const transformer = await create('/plugins', { name: 'request-transformer' })
      const position = await write('DELETE', `/plugins/${transformer}`)
      expect(await openingsOf(position)).to.deep.equal([])
      for (const [at, path] of bans.entries()) {
        await write('PATCH', path, { config: { trigger: 'x-stop' } })
        await write('PATCH', bans[1 - at] as string, { config: { trigger: null } })
        expect(await openingsOf(position)).to.have.length(1)
      }
    })

    it('a protected route whose host an unprotected route spells with a trailing dot @slow', async () => {
      const open = '{ name: all, hosts: [shop.test.], paths: [/] }'
      await withRoutes(open)
      const position = await withRoutes(open, guarded.replace('paths', 'hosts: [shop.test], paths'))
      expect(await openingsOf(position)).to.deep.equal([
        'guard: route admin can let requests fall through to route all, which lacks its key-auth',
      ])
    })

    it('a TCP route that gets back its previous client addresses @slow', async () => {
      const withSource = (ip: string) =>
        apply(
          `services: [{ name: db, url: "tcp://db.test:1", routes: [{ name: db, protocols: [tcp], sources: [{ ip: ${ip} }] }] }]`,
        )
      await withSource('10.0.0.0/8')
      expect(await openingsOf(await withSource('10.1.0.0/16'))).to.deep.equal([
        'guard: route db reverts to its previous sources',
      ])
    })

    it('a service that gets its previous address after its route has lost a security plugin @slow', async () => {
      const position = await write('PATCH', '/services/orders', { host: 'public.test' })
      await run(`delete from gateway_plugins where name = 'key-auth'`)
      expect(await openingsOf(position)).to.deep.equal([
        `guard: service orders is reachable through route orders-read without its previous key-auth, which someone deleted in change ${await head()}`,
      ])
    })

    it('credentials and groups that become valid again @slow', async () => {
      expect(await openingsOf(await write('DELETE', '/consumers/ann'))).to.deep.equal([
        'credential: keyauth credential of consumer ann is valid again',
        'credential: acl staff of consumer ann is valid again',
      ])
    })

    it('the restoration of a key that was replaced @slow', async () => {
      const position = await write('PATCH', '/consumers/ann/key-auth/k-ann', { key: 'k-new' })
      expect(await openingsOf(position)).to.deep.equal([
        'credential: keyauth credential of consumer ann is valid with its previous key',
      ])
    })

    it('a ban that is lifted', async () => {
      await write('POST', '/plugins', { name: 'acl', config: { deny: ['banned'] } })
      expect(await openingsOf(await write('POST', '/consumers/ann/acls', { group: 'banned' }))).to.deep.equal(
        ['credential: acl banned of consumer ann is deleted, and an acl plugin denies this group'],
      )
    })

    it('nothing if the undo does not widen access @slow', async () => {
      const writes = [
        () => write('PATCH', '/services/orders', { port: 1 }),
        () => write('POST', '/plugins', { name: 'prometheus' }),
        () => write('POST', '/consumers/ann/key-auth', { key: 'k-2' }),
        () => write('PATCH', '/consumers/ann/key-auth/k-ann', { tags: ['old'] }),
        () => write('POST', '/upstreams', { name: 'pool' }),
        () => write('POST', '/upstreams/pool/targets', { target: 'wrong.test:1' }),
        () => write('DELETE', '/upstreams/pool'),
        () => write('POST', '/certificates', { cert: certificate, key: certificateKey, snis: ['a.test'] }),
        () => write('DELETE', '/snis/a.test'),
        () => write('POST', '/ca_certificates', { cert: rootCertificate }),
        () => write('POST', '/plugins', { name: 'request-transformer' }),
        () => write('POST', '/consumers', { username: 'bob' }),
        () => write('PATCH', '/routes/orders-read', { paths: ['/wrong'], strip_path: false }),
        () => write('PATCH', '/services/orders', { enabled: false }),
        () => write('DELETE', '/routes/orders-read'),
        () =>
          withRoutes('{ name: shop, paths: [/shop] }').then(() =>
            withRoutes('{ name: shop, paths: [/shop] }', guarded),
          ),
        () => withRoutes('{ name: all, paths: [/] }', guarded).then(() => withRoutes(guarded)),
      ]
      for (const change of writes) expect(await openingsOf(await change()), String(change)).to.deep.equal([])
    })
  })

  describe('of changes selected by history filters', () => {
    const writeAs = async (actor: string, statement: string) => {
      await run(`select set_config('troop.actor', '${actor}', true); ${statement}`)
      return head()
    }
    const addConsumer = (actor: string, name: string) =>
      writeAs(actor, `insert into gateway_consumers (id, username) values (gen_random_uuid(), '${name}')`)
    const setPort = (actor: string, port: number) =>
      writeAs(actor, `update gateway_services set port = ${port}`)

    it("reverts the changes of one author, and keeps other authors' changes between them @slow", async () => {
      const since = await head()
      const first = await setPort('deck 10.0.0.1', 1)
      await addConsumer('jon', 'between')
      const last = await addConsumer('deck 10.0.0.1', 'synced')
      await addConsumer('jon', 'later')
      const expected = ['update service orders', 'delete consumer synced']
      expect(labels(await plan({ position: first, until: await head(), actor: 'deck' }))).to.deep.equal(
        expected,
      )
      const report = await undo({ since, actor: 'DECK' })
      expect(labels(report)).to.deep.equal(expected)
      expect(report.undoes.map(({ position }) => position)).to.deep.equal([first, last])
      expect((await ask('GET', '/history?size=1')).body.data[0].message).to.equal(
        `undo of 2 changes of the range ${first}..${last}`,
      )
    })

    it('selects by time, and reverts an entire change if one of its rows has the tags @slow', async () => {
      const tagged = await write('PATCH', '/routes/orders-read', { tags: ['team'] })
      const since = new Date((await new ChangeLog(database).changeAt(tagged))?.atMs ?? 0).toISOString()
      await addConsumer('jon', 'untagged')
      await write('DELETE', '/routes/orders-read')
      expect(await plan({ since, tags: ['team'] })).to.include({ create: 3, delete: 0 })
      expect(await plan({ since })).to.include({ create: 3, delete: 1 })
      expect(await plan({ since, until: tagged + 1 })).to.include({ create: 0, delete: 1 })
    })

    it('warns of a security plugin that another author has added in between, and deleted afterwards @slow', async () => {
      const since = await head()
      await addConsumer('deck', 'synced')
      const guard = (await ask('POST', '/services/orders/plugins', { name: 'jwt' })).body.id
      await writeAs('deck', 'delete from gateway_routes')
      await write('DELETE', `/plugins/${guard}`)
      const { openings } = await plan({ since, actor: 'deck' })
      expect(openings.map(({ message }) => message).join()).to.include('is restored without its previous jwt')
    })

    it('changes nothing if another author has written one of the rows in between @slow', async () => {
      const since = await head()
      await setPort('deck', 1)
      const other = await writeAs('jon', 'update gateway_services set retries = 0')
      await setPort('deck', 2)
      expect(reasons(await undo({ since, actor: 'deck' }))).to.deep.equal([
        `jon changed service orders in change ${other}`,
      ])
    })

    it('prefers an exact name match anywhere in the history to a partial match @slow', async () => {
      await addConsumer('luc', 'earlier')
      const since = await head()
      const addresses = ['admin-api 10.0.0.1', 'admin-api 10.0.0.11']
      for (const [index, author] of ['ci', 'CI', 'lucia', 'user:mira', 'samira', ...addresses].entries())
        await addConsumer(author, `by-${index}`)
      for (const [actor, authors] of Object.entries({
        ci: ['ci'],
        Ci: ['ci', 'CI'],
        'token:ci': ['ci'],
        mira: ['user:mira'],
        'user:mira': ['user:mira'],
        'token:mira': [],
        'token:': [],
        '10.0.0.1': ['admin-api 10.0.0.1'],
        'admin-api 10.0.0.1': ['admin-api 10.0.0.1'],
        'admin-api': addresses,
        ira: ['user:mira', 'samira'],
        luc: [],
      })) {
        const matched = (await plan({ since, actor })).undoes.map((change) => change.actor)
        expect(matched, actor).to.deep.equal(authors)
      }
    })

    it('reports if no change matches', async () => {
      expect(reasons(await undo({ since: 0, actor: 'nobody' }))).to.deep.equal([
        'the log contains no matching configuration changes',
      ])
    })
  })

  it('restores any earlier configuration, and undoing that undo restores the newest one @slow', async () => {
    const name = fc.constantFrom('a', 'b')
    const entry = fc.record({ name, port: fc.integer({ min: 1, max: 3 }) })
    const fileOf = (entries: readonly { name: string; port: number }[]) =>
      JSON.stringify({
        _format_version: '3.0',
        services: entries.map(({ name, port }) => ({
          name,
          port,
          host: 'x.test',
          routes: [{ name, paths: [`/${port}`], plugins: [{ name: 'key-auth' }] }],
        })),
        consumers: entries.map(({ name, port }) => ({
          username: name,
          keyauth_credentials: [{ key: name + port }],
        })),
      })
    type Step = readonly [method: string, path: string, body?: object]
    const single = fc
      .tuple(name, name, fc.integer({ min: 1, max: 3 }))
      .chain(([one, other, port]) =>
        fc.constantFrom<Step>(
          ['PUT', `/services/${one}`, { host: 'x.test', port }],
          ['PATCH', `/routes/${one}`, { name: other, service: { name: other } }],
          ['PATCH', `/consumers/${one}`, { username: `${other}${port}` }],
          ['PUT', `/consumers/${one}`, { custom_id: String(port) }],
          ['POST', `/consumers/${one}/key-auth`, { key: other + port }],
          ['POST', `/consumers/${one}/plugins`, { name: 'rate-limiting', config: { minute: port } }],
          ['DELETE', `/consumers/${one}`],
          ['DELETE', `/routes/${one}`],
          ['DELETE', `/services/${one}`],
        ),
      )
    const file = fc
      .tuple(fc.uniqueArray(entry, { minLength: 1, selector: ({ name }) => name }), fc.boolean())
      .map(
        ([entries, prune]): Step => [
          'POST',
          '/config/apply',
          { files: [{ name: 'f', text: fileOf(entries) }], prune },
        ],
      )
    const steps = fc.array(fc.oneof({ arbitrary: single, weight: 3 }, { arbitrary: file, weight: 1 }), {
      minLength: 2,
      maxLength: 8,
    })

    const property = fc.asyncProperty(file, steps, fc.nat(), async (first, others, choice) => {
      const states = new Map([[await head(), await exported()]])
      // A step that is rejected is part of the sequence, too.
      for (const [method, path, body] of [first, ...others]) {
        await ask(method, path, body)
        states.set(await head(), await exported())
      }
      for (const [at, state] of states) expect(await exported(`?at=${at}`), `at ${at}`).to.equal(state)
      const positions = [...states.keys()]
      if (positions.length < 2) return
      const [back, newest] = [positions[choice % (positions.length - 1)], positions.at(-1)] as [
        number,
        number,
      ]
      const undone = await undo({ position: back + 1, until: newest })
      expect(undone.errors).to.deep.equal([])
      expect(await exported()).to.equal(states.get(back))
      if (undone.outcome === 'saved') await undo({ position: undone.position })
      expect(await exported()).to.equal(states.get(newest))
    })
    await fc.assert(property, { seed: 34, numRuns: Number(process.env.UNDO_RUNS ?? 8) })
  })

  describe('explains why it cannot revert', () => {
    const migrate = async () => {
      await run(`select append_event('log', 'reset', null, null, 1)`)
      return head()
    }

    it('a request that specifies no change, or two', async () => {
      for (const body of [
        {},
        { position: 1, name: 'a' },
        { position: 2, until: 1 },
        { position: 1, dry_run: true },
        { actor: 'admin' },
        { since: 1, actor: '' },
        { since: 1, tags: [] },
        { since: 1, position: 2 },
        { entity: 'route', name: 'orders-read', actor: 'admin' },
      ])
        expect((await ask('POST', '/config/undo', body)).status, JSON.stringify(body)).to.equal(400)
    })

    it('a change that a restore has dropped', async () => {
      const end = await head()
      const report = await undo({ position: end + 1 })
      expect(reasons(report)).to.deep.equal([`there is no change ${end + 1}: the log ends at ${end}`])
      expect(report.errors[0]?.hint).to.match(/^A Postgres restore/)
    })

    it('a different change that now has the position of a dropped one, if the request has the digest @slow', async () => {
      const applyPort = async (port: string) =>
        (await ask('POST', '/config/apply', { files: filesOf(shop.replace('8080', port)) })).body
      const { position, digest } = await applyPort('1')
      await run(`alter table gateway_services disable trigger log_change; update gateway_services set port = 8080;
        set constraints all immediate; alter table gateway_services enable always trigger log_change;
        alter table events disable trigger refuse_hole; delete from events where position = ${position};
        alter table events enable always trigger refuse_hole`)
      expect(await undo({ position, digest })).to.nested.include({ 'errors[0].code': 'change-lost' })

      const other = await applyPort('2')
      expect(other.position).to.equal(position)
      expect(await undo({ position, digest })).to.nested.include({ 'errors[0].code': 'change-lost' })
      expect(await head()).to.equal(position)
      expect(await undo({ position, digest: other.digest })).to.include({ outcome: 'saved', update: 1 })
    })

    it('a range with a migration, though it reverts the changes before it @slow', async () => {
      const position = await write('PATCH', '/services/orders', { port: 1 })
      const until = await migrate()
      expect(reasons(await undo({ position, until }))[0]).to.include(
        `change ${until} is a migration, a restore or a keyring change`,
      )
      expect(await undo({ position })).to.include({ outcome: 'saved' })
    })

    it('a row that a migration has changed without an event', async () => {
      const position = await write('PATCH', '/services/orders', { port: 1 })
      await run(`alter table gateway_services disable trigger log_change; update gateway_services set port = 2;
        set constraints all immediate; alter table gateway_services enable always trigger log_change`)
      expect(reasons(await undo({ position }))).to.deep.equal([
        'service orders was changed outside the log, for example by a migration or a restore',
      ])
    })

    it('a row from before its table got a required column', async () => {
      await run(
        `select append_event('gateway_acls', 'delete', to_jsonb(a) - 'group', null, 1) from gateway_acls a`,
      )
      expect(reasons(await undo({ position: await head() }))[0]).to.match(
        /^a migration has altered the table gateway_acls/,
      )
    })

    it('a plugin that this node lacks', async () => {
      await run(`update gateway_plugins set name = 'gone' where name = 'cors'`)
      expect(reasons(await undo({ position: await apply(shop) }))).to.deep.equal([
        'plugin gone on route orders-read cannot be restored because this node does not have that plugin',
      ])
    })

    it('a change to Kong 0.8 entities', async () => {
      await run(`insert into consumers (id, username) values (gen_random_uuid(), 'old')`)
      expect(reasons(await undo({ position: await head() }))[0]).to.match(
        /did not change the configuration .* only consumers$/,
      )
    })

    it('a change that was pruned @slow', async () => {
      const position = await write('PATCH', '/services/orders', { port: 1 })
      const next = await write('PATCH', '/services/orders', { port: 2 })
      await run(`delete from events where position <= ${position}`)
      expect(reasons(await undo({ position }))).to.deep.equal([
        `the log no longer contains change ${position}: its oldest change starts at ${next}`,
      ])
      const { errors } = await undo({ position })
      expect(errors[0]?.hint).to.match(/^The log reaches back to \d{4}-.* UTC/)
      await write('PATCH', '/services/orders', { port: 3 })
      const limitWith = async (keepEvents: number, keepDays: number) =>
        (await new ChangeLog(database, { keepEvents, keepDays }).reach()).limit
      const limits = [await limitWith(2, 90), await limitWith(3, 1e-9), await limitWith(3, 90)]
      expect(limits).to.deep.equal(['log.keep_events', 'log.keep_days', null])
      expect(reasons(await undo({ since: position - 1 }))[0]).to.match(/^the log does not go back to /)
    })
  })
})
