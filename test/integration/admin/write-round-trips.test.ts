// Each round trip to Postgres costs a write CPU on both sides, and time if the node is far away.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Database } from '../../../src/datastore/postgres/database.ts'
import { neededMigrations, ownModules } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { describeWithKeyring, openWithKeys } from '../../support/datastore/keyring-variants.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'

describeWithKeyring('round trips of a write to Postgres', (keys) => {
  it('do not exceed the expected number for each kind of write @slow', async () => {
    await using releases = new AsyncDisposableStack()
    const use = <T extends { stop(): Promise<unknown> }>(part: T) =>
      releases.adopt(part, async () => void (await part.stop()))
    const test = releases.adopt(await testDatabase(), (made) => made.drop())
    const { options } = use(await openWithKeys(test, keys))
    const relay = use(await TcpProxy.to(test.host, test.port))
    const deps = { logger: silentLogger, needed: () => neededMigrations(ownModules) }
    const database = use(new Database({ ...options, port: relay.port, poolSize: 1 }, deps))
    const { origin } = use(
      await startGatewayAdmin({ store: new PostgresStore(database), plugins: pluginTypes([]) }),
    )

    const count = (method: string, path: string, body: JsonObject = {}) =>
      relay.countRoundTrips(async () => {
        const headers = { 'content-type': 'application/json' }
        const response = await fetch(origin + path, { method, headers, body: JSON.stringify(body) })
        expect(response.ok, await response.text()).to.equal(true)
      })
    /** As decK creates a row. */
    const put = (path: string, body: JsonObject, id = systemRandom.uuid()) =>
      count('PUT', `${path}/${id}`, { id, ...body })
    const [consumer, service] = [{ id: systemRandom.uuid() }, { id: systemRandom.uuid() }]
    await count('POST', '/consumers', { username: 'first' })

    expect({
      post: await count('POST', '/consumers', { username: 'ann' }),
      patch: await count('PATCH', '/consumers/ann', { custom_id: '1' }),
      remove: await count('DELETE', '/consumers/ann'),
      consumer: await put('/consumers', { username: 'bob' }, consumer.id),
      key: await put(`/consumers/${consumer.id}/key-auth`, { key: 'secret' }),
      service: await put('/services', { name: 'shop', host: 'shop.test' }, service.id),
      route: await put('/routes', { name: 'shop', paths: ['/shop'], service }),
      plugin: await put('/plugins', { name: 'key-auth', service }),
    }).to.deep.equal({ post: 2, patch: 3, remove: 3, consumer: 3, key: 5, service: 6, route: 5, plugin: 4 })
  })
})
