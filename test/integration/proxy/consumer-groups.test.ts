// Tests which plugin configuration runs for the member of a group. system/plugins/consumer-groups.test.ts has
// files, the Admin API and the cluster.
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { LookupUnavailable } from '../../../src/catalog/errors.ts'
import { credentialFields, defineEntity, definePlugin } from '../../../src/index.ts'
import { shippedParts } from '../../../src/node/host/plugins.ts'
import { joinPlugins } from '../../../src/plugins/api/plugin-loader.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route as model } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'

describe('consumer groups', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let ids: { service: string; route: string; consumer: string }

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    const service = add('services', { host: '127.0.0.1', port: upstream.port })
    const [consumer = ''] = ['ann', 'bob'].map((username) => {
      const consumer = add('consumers', { username })
      add('keyauth_credentials', { consumer, key: username })
      return consumer
    })
    ids = { service, consumer, route: add('routes', { service, paths: ['/'] }) }
    await configure('key-auth', {})
  })
  afterEach(() => Promise.all([gateway.stop(), upstream.stop()]))

  const add = (entity: string, row: Row) => String(gateway.add(entity, row).id)
  const configure = async (name: string, config: Row, scope: Row = {}) =>
    add('plugins', { name, config: await model.complete(name, config), ...scope })
  const answer = (message: string, scope: Row) =>
    configure('request-termination', { status_code: 402, message }, scope)
  const call = (key = 'ann') => ask(gateway.port, '/', { headers: ['Host', 'test', 'apikey', key] })
  const messageFor = async (key?: string) => JSON.parse((await call(key)).body).message

  function join(name: string): string {
    const consumer_group = add('consumer_groups', { name })
    add('consumer_group_consumers', { consumer: ids.consumer, consumer_group })
    return consumer_group
  }

  it('rank the twelve scopes of a plugin as Kong does', async () => {
    const all: Row = { ...ids, consumer_group: join('gold') }
    const scopes = [
      'consumer route service',
      'consumer_group route service',
      'consumer route',
      'consumer service',
      'consumer_group route',
      'consumer_group service',
      'route service',
      'consumer',
      'consumer_group',
      'route',
      'service',
      'all',
    ]
    for (const scope of scopes.toReversed()) {
      await answer(
        scope,
        Object.fromEntries(Object.entries(all).filter(([name]) => scope.split(' ').includes(name))),
      )
      expect(await messageFor()).to.equal(scope)
    }
    expect(await messageFor('bob')).to.equal('route service')
  })

  it('do not serve a consumer the responses that were cached for its previous groups, including acl groups', async () => {
    upstream.answer = (_, response) => response.writeHead(200, { 'Content-Type': 'text/plain' }).end('plan')
    await configure('proxy-cache', { strategy: 'memory' })
    await configure('acl', { deny: ['banned'] })
    const status = async () => (await call()).headers['x-cache-status']
    const { consumer } = ids
    const [gold = '', free = ''] = ['gold', 'free'].map((name) => add('consumer_groups', { name }))
    const id = add('consumer_group_consumers', { consumer, consumer_group: gold })
    expect([await status(), await status()]).to.deep.equal(['Miss', 'Hit'])
    add('consumer_group_consumers', { id, consumer, consumer_group: free })
    expect([await status(), await status()]).to.deep.equal(['Miss', 'Hit'])
    add('acls', { consumer, group: 'staff' })
    expect([await status(), await status()]).to.deep.equal(['Miss', 'Hit'])
  })

  it('choose the group with the first name between equal scopes, also after a rename', async () => {
    const silver = join('silver')
    await answer('silver', { consumer_group: silver })
    await answer('gold', { consumer_group: join('gold') })
    expect(await messageFor()).to.equal('gold')
    add('consumer_groups', { id: silver, name: 'argent' })
    expect(await messageFor()).to.equal('silver')
    expect((await call('bob')).status).to.equal(200)
  })

  it('respond with 503 if a membership cannot be looked up, and look up none if no groups exist', async () => {
    const view = gateway.catalog.view.bind(gateway.catalog)
    gateway.catalog.view = (...given) => {
      const opened = view(...given)
      const many = opened.many.bind(opened)
      opened.many = (table, ...rest) =>
        table.needs ? Promise.reject(new LookupUnavailable('key', new Error('away'))) : many(table, ...rest)
      return opened
    }
    expect((await call()).status).to.equal(200)
    await answer('gold', { consumer_group: join('gold') })
    expect((await call()).status).to.equal(503)
  })

  it('do not apply their plugins to non-members if a service has the same id', async () => {
    await answer('gold', { consumer_group: add('consumer_groups', { id: ids.service, name: 'gold' }) })
    expect((await call('bob')).status).to.equal(200)
  })

  it('have their own slots in limit-conn', async () => {
    await configure('limit-conn', { conn: 1 })
    await configure('limit-conn', { conn: 1 }, { consumer_group: join('gold') })
    const arrival = Promise.withResolvers<() => void>()
    upstream.answer = (_request, response) => arrival.resolve(() => response.end())
    const held = call('bob')
    const end = await arrival.promise
    upstream.answer = (_request, response) => void response.end()
    const statuses = [(await call('ann')).status, (await call('bob')).status]
    end()
    await held
    expect(statuses).to.deep.equal([200, 503])
  })

  it('count for acl only with include_consumer_groups', async () => {
    join('gold')
    const id = await configure('acl', { allow: ['gold'] })
    const statuses = async () => [(await call('ann')).status, (await call('bob')).status]
    expect(await statuses()).to.deep.equal([403, 403])
    await configure('acl', { allow: ['gold'], include_consumer_groups: true }, { id })
    expect(await statuses()).to.deep.equal([200, 403])
    expect(JSON.parse((await call()).body).headers['x-consumer-groups']).to.equal('gold')
    await configure('acl', { deny: ['gold'], include_consumer_groups: true }, { id })
    expect(await statuses()).to.deep.equal([403, 200])
  })

  it('reserve their name, so that no custom entity has it', () => {
    const table = defineEntity({ name: 'consumer_groups', fields: credentialFields, lookups: [] })
    const plugin = definePlugin({ name: 'plans', entities: [table], phases: {} })
    expect(() => joinPlugins(shippedParts, [{ name: 'plans', plugin }])).to.throw('consumer_groups')
  })
})
