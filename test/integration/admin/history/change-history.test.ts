// The history of the configuration and earlier configurations, by the Admin API on Postgres.

import { expect } from 'chai'
import { ChangeLog } from '../../../../src/admin/history/change-log.ts'
import { searchChanges } from '../../../../src/admin/history/change-search.ts'
import type { Database } from '../../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../../src/datastore/rows/postgres-store.ts'
import { record, text } from '../../../../src/model/fields.ts'
import type { ReportedChange } from '../../../../src/reports/configuration-change.ts'
import type { HistoryPage } from '../../../../src/reports/history.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../../support/admin/gateway-admin.ts'
import { describeWithKeyring, openWithKeys } from '../../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../../support/datastore/postgres.ts'
import { withShippedEntities } from '../../../support/model/shipped-entities.ts'

const config = record({
  greeting: text({ default: 'hello' }),
  token: text({ encrypted: true }),
  password: text({ referenceable: true }),
})
const plugins = withShippedEntities([{ name: 'greeter', fields: { config } }])

const file = `_format_version: "3.0"
services:
- name: orders
  url: http://orders.test
  routes:
  - name: orders-read
    paths: [/orders]
    plugins:
    - name: greeter
      config: { token: s3cret-1, password: s3cret-2 }
- name: invoices
  url: http://invoices.test
  tags: [billing]
consumers:
- username: ann
  keyauth_credentials:
  - key: s3cret-3
`

describeWithKeyring('history of the configuration', (keys) => {
  let test: TestDatabase
  let database: Database
  let admin: GatewayAdmin
  /** The changes of `before`, by name. */
  const made: Record<string, { position: number; config: string }> = {}
  const at = (name: string) => made[name]?.position as number

  // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  async function ask(path: string, by = 'mira', method = 'GET', body?: object): Promise<any> {
    const response = await fetch(admin.origin + path, {
      method,
      headers: { 'content-type': 'application/json', authorization: `Bearer token-of-${by}` },
      ...(body && { body: JSON.stringify(body) }),
    })
    return { ...JSON.parse((await response.text()) || '{}'), status: response.status }
  }
  async function write(name: string, by: string, method: string, path: string, body?: object) {
    const answer = await ask(path, by, method, body)
    expect(answer.status, JSON.stringify(answer)).to.be.below(300)
    const { head } = await new ChangeLog(database).ends()
    made[name] = { position: head, config: (await ask('/config')).config }
  }
  const history = (query: string, by?: string): Promise<HistoryPage> => ask(`/history?${query}`, by)
  const names = async (query: string) =>
    (await history(query)).data.map(({ position }) => Object.keys(made).find((name) => at(name) === position))
  const labels = (changes: readonly ReportedChange[] = []) =>
    changes.map(({ action, label }) => `${action} ${label}`)

  before(async () => {
    test = await testDatabase()
    database = await openWithKeys(test, keys)
    admin = await startGatewayAdmin({
      plugins,
      store: new PostgresStore(database),
      changeLog: new ChangeLog(database),
      tokens: ['mira:token-of-mira', 'tom:token-of-tom'],
      readTokens: ['eve:token-of-eve'],
    })
    await write('applied', 'mira', 'POST', '/config/apply', {
      files: [{ name: 'kong.yml', text: file }],
      message: 'go live',
    })
    const plugin = (await ask('/plugins')).data[0].id
    await write('port', 'tom', 'PATCH', '/services/invoices', { port: 8080 })
    await write('renamed', 'tom', 'PATCH', '/routes/orders-read', { name: 'orders-get' })
    await write('secrets', 'mira', 'PATCH', `/plugins/${plugin}`, {
      config: { greeting: 'hi', token: 's3cret-4', password: 's3cret-5' },
    })
    await write('no route', 'mira', 'DELETE', '/routes/orders-get')
    await write('no consumer', 'tom', 'DELETE', '/consumers/ann')
    await write('new consumer', 'tom', 'POST', '/consumers', { username: 'ann' })
  })
  after(async () => {
    await admin.stop()
    await database.stop()
    await test.drop()
  })

  it('has one entry for each transaction, with its author, message and rows', async () => {
    const { data, until } = await history('')
    if (keys.length > 0) expect(labels(data.pop()?.changes)).to.deep.equal(['update keyring'])
    expect(data.map(({ position }) => position)).to.deep.equal(Object.keys(made).map(at).toReversed())
    expect(until).to.equal(null)
    expect(data.at(-1)).to.include({ actor: 'mira', message: 'go live', rows: 6, first: at('applied') - 5 })
    expect(data.at(-2)).to.include({ actor: 'tom', message: null, rows: 1 })
    expect(data.at(-2)?.changes[0]?.fields).to.deep.equal({ port: { old: 80, new: 8080 } })
  })

  it('names deleted rows and their deleted owners', async () => {
    const { data } = await history(`change=${at('no route') - 1}`)
    expect(labels(data[0]?.changes)).to.have.members([
      'delete route orders-get',
      'delete plugin greeter on route orders-get',
    ])
  })

  it('reports that a secret changed, and shows no secret to any token', async () => {
    expect(
      (await history(`change=${at('secrets')}&show_secrets=true`)).data[0]?.changes[0]?.fields,
    ).to.deep.equal({
      'config.greeting': { old: 'hello', new: 'hi' },
      'config.token': { old: '******', new: '******' },
      'config.password': { old: '******', new: '******' },
    })
    const paths = ['/history?all=true', `/config/diff?from=0&to=${at('secrets')}`].map(
      (path) => `${path}&show_secrets=true`,
    )
    for (const [path, by] of [
      ...paths.flatMap((path) => [
        [path, 'mira'],
        [path, 'eve'],
      ]),
      [`/config?at=${at('applied')}`, 'eve'],
    ])
      expect(JSON.stringify(await ask(path as string, by)))
        .to.include('greeter')
        .and.not.include('s3cret')
  })

  it('does not find a credential in a search for its secret', async () => {
    const [right, wrong] = await Promise.all(
      ['s3cret-3', 'other'].map((key) => history(`entity=keyauth_credentials&name=${key}`, 'eve')),
    )
    expect(right).to.deep.equal(wrong).and.include({ status: 404 })
  })

  it('finds the last change of a row itself despite newer changes of its child entities', async () => {
    const { id } = await ask('/services/orders')
    expect(await names(`entity=services&name=${id}&size=1`)).not.to.deep.equal(['applied'])
    expect(await names(`entity=services&id=${id}&size=1`)).to.deep.equal(['applied'])
    expect(await names('entity=services&id=no-uuid')).to.deep.equal([])
    expect(await history(`id=${id}`)).to.include({ status: 400 })
  })

  it('does not accept a name in place of a row id, which would also confirm a guessed secret', async () => {
    expect(await names('entity=services&id=orders')).to.deep.equal([])
  })

  it('follows an entity by each of its names and by its id, with its child entities', async () => {
    const id = (await history(`change=${at('renamed')}`)).data[0]?.changes[0]?.id
    for (const name of ['orders-read', 'orders-get', id])
      expect(await names(`entity=route&name=${name}`)).to.deep.equal([
        'no route',
        'secrets',
        'renamed',
        'applied',
      ])
  })

  it("includes the plugins of a service's routes in its history, but no other row of the same change", async () => {
    expect(await names('entity=services&name=orders')).to.deep.equal([
      'no route',
      'secrets',
      'renamed',
      'applied',
    ])
    const oldest = (await history('entity=services&name=orders')).data.at(-1)
    expect(oldest).to.include({ rows: 3, position: at('applied'), message: 'go live' })
  })

  it("continues an entity's history across a deletion and re-creation of its name", async () => {
    expect(await names('entity=consumer&name=ann')).to.deep.equal(['new consumer', 'no consumer', 'applied'])
  })

  it('filters by author, tags and positions', async () => {
    expect(await names('actor=MIR')).to.deep.equal(['no route', 'secrets', 'applied'])
    expect(await names('tags=billing')).to.deep.equal(['port', 'applied'])
    expect(await names(`since=${at('port')}&until=${at('secrets')}`)).to.deep.equal(['secrets', 'renamed'])
  })

  it('filters by time', async () => {
    const { data } = await history('')
    const time = data[3]?.at as string
    expect((await history(`since=${time}`)).data).to.deep.equal(data.filter(({ at }) => at > time))
    expect((await history(`until=${time}`)).data).to.deep.equal(data.filter(({ at }) => at <= time))
    expect((await history('since=2001-01-01T00:00:00Z')).data).to.deep.equal(data)
    expect((await history('until=2001-01-01T00:00:00Z')).data).to.deep.equal([])
  })

  it('paginates changes, and the rows of a single change', async () => {
    const { until } = await history('size=3')
    expect(await names(`size=2&until=${until}`)).to.deep.equal(['secrets', 'renamed'])
    const all = (await history(`change=${at('applied')}`)).data[0]?.changes
    const some = (await history(`change=${at('applied')}&skip=2&rows=3`)).data[0]
    expect(some).to.deep.include({ rows: 6, changes: all?.slice(2, 5) })
  })

  it('never ends a bounded search in the middle of a change', async () => {
    const filters = { ids: undefined, actor: undefined, hiddenActors: [], tags: [] }
    const search = {
      after: 0,
      until: at('port'),
      size: 5,
      slice: { skipped: 0, size: 9 },
      tables: ['gateway_services'],
    }
    const { changes, until } = await searchChanges(new ChangeLog(database), { ...search, ...filters }, 2)
    expect(changes.map(({ rows }) => rows)).to.deep.equal([1, 2])
    expect(until).to.equal(at('applied') - 6)
  })

  it('rejects invalid parameters, and reports what it cannot find', async () => {
    for (const query of [
      'by=tom',
      'entity=route',
      'since=yesterday',
      'size=100&rows=100',
      'actor=%00',
      'change=x',
    ])
      expect(await history(query), query).to.include({ status: 400 })
    expect(await history('entity=route&name=nope')).to.include({
      status: 404,
      message: 'the route nope was not found on the gateway or in its log',
    })
    expect((await ask('/history?entity=rout&name=x')).message).to.match(
      /^rout is not an entity type.* routes/,
    )
    expect(await history('change=99999')).to.include({ status: 404, code: 'past-unknown' })
  })

  it('rejects a multi-line change message', async () => {
    const body = { files: [{ name: 'kong.yml', text: file }], message: 'a\nb' }
    expect((await ask('/config/apply', 'mira', 'POST', body)).message).to.match(/^message: expected one line/)
  })

  it('exports the same configuration for each past position as it did at that time', async () => {
    for (const { position, config } of Object.values(made))
      expect((await ask(`/config?at=${position}`)).config).to.equal(config)
    expect((await ask(`/config?at=${at('applied') - 2}`)).config).to.equal(made.applied?.config)
    expect((await ask('/config?at=0')).config).to.not.include('services')
  })

  it('exports the configuration as of a given time', async () => {
    const { data } = await history('')
    const time = data[3]?.at as string
    const position = data.find(({ at }) => at <= time)?.position
    expect(await ask(`/config?at=${time}`)).to.deep.equal(await ask(`/config?at=${position}`))
  })

  it('compares two positions in both directions, without the steps between them', async () => {
    const forward = await ask(`/config/diff?from=${at('applied')}&to=${at('no route')}`)
    expect(labels(forward.changes)).to.deep.equal([
      'update service invoices',
      'delete route orders-read',
      'delete plugin greeter on route orders-get',
    ])
    const back = await ask(`/config/diff?from=${at('no route')}&to=${at('applied')}`)
    expect(back).to.include({ create: 2, update: 1, delete: 0 })
    expect(back.changes[0].fields).to.deep.equal({ port: { old: 8080, new: 80 } })
    expect(await ask('/config/diff?from=0')).to.include({ create: 3, delete: 0, to: at('new consumer') })
  })

  it('compares a file with an earlier configuration, and does not allow applying it to that configuration', async () => {
    const request = (name: string) => ({
      files: [{ name: 'kong.yml', text: file }],
      prune: true,
      at: at(name),
    })
    expect((await ask('/config/plan', 'mira', 'POST', request('applied'))).changes).to.deep.equal([])
    expect(labels((await ask('/config/plan', 'mira', 'POST', request('port'))).changes)).to.deep.equal([
      'update service invoices',
    ])
    expect(await ask('/config/apply', 'mira', 'POST', request('port'))).to.include({ status: 400 })
  })

  describe('after further writes', () => {
    it('hides the writes of plugins unless all changes are requested', async () => {
      await test.query(
        `update gateway_consumers set custom_id = 'x' where set_config('troop.actor', 'plugins', true) <> ''`,
      )
      expect((await history('size=1')).data[0]).to.include({ actor: 'tom' })
      expect((await history('size=1&all=true')).data[0]).to.include({ actor: 'plugins' })
    })

    it('finds the changes of an entity behind many other events', async () => {
      const filler = `insert into events select head + n, head + n, '', now(), '{"entity": "nodes"}'
        from (select max(position) as head from events) newest, generate_series(1, $1::int) n`
      // More than the two narrow windows of a search.
      await test.query(filler, [17_100])
      expect(await names('entity=route&name=orders-read')).to.deep.equal([
        'no route',
        'secrets',
        'renamed',
        'applied',
      ])
    })

    it('rejects a request for a state before a write that the log has missed', async () => {
      await test.query(`alter table gateway_consumers disable trigger log_change;
        update gateway_consumers set custom_id = 'y';
        alter table gateway_consumers enable always trigger log_change`)
      expect((await ask(`/config?at=${at('port')}`)).message).to.match(/in consumers does not match the log/)
    })

    it('rejects rows of another version of their table', async () => {
      const [{ position }] = await test.query(
        `select append_event('gateway_services', 'delete', '{"id": "gone"}', null, 2) as position`,
      )
      expect((await ask(`/config?at=${position - 1}`)).message).to.match(
        /^a migration has changed the format of services/,
      )
    })

    it('rejects a pruned position, and reports the oldest available position', async () => {
      await test.query('delete from events where position <= $1', [at('port')])
      for (const path of [
        `/config?at=${at('applied')}`,
        '/config?at=2001-01-01T00:00:00Z',
        '/config/diff?from=0',
      ]) {
        const { status, message } = await ask(path)
        expect([status, /its oldest change is (\d+)/.exec(message)?.[1]]).to.deep.equal([
          404,
          `${at('port')}`,
        ])
      }
      expect(await ask(`/config/diff?from=${at('port')}&to=${at('renamed')}`)).to.include({ update: 1 })
    })
  })
})
