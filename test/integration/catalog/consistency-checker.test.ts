import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, openLink } from '../../../src/catalog/worker-link.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { Follower } from '../../../src/event-log/follower.ts'
import { PostgresEventLog } from '../../../src/event-log/postgres-event-log.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { RecordingProjection } from '../../support/catalog/projection.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { insertRow, removeRow, updateRow } from '../../support/datastore/single-writes.ts'
import { openDatabase, parts } from '../../support/event-log/log.ts'
import {
  byId,
  byKey,
  consumer,
  credential,
  service,
  plugin as storedPlugin,
} from '../../support/model/tables.ts'
import { noKeys } from '../../support/permissive-options.ts'

const limitMs = 10_000

/** A lookup by several columns, whose lists also have the rows for all services. */
const byService = { prefix: 'plugins', by: ['service', 'consumer'], many: true, everywhere: true }
const plugin = {
  name: storedPlugin.name,
  fields: storedPlugin.fields,
  lookups: [byService, ...storedPlugin.lookups],
}
const upstream = { protocol: 'http', host: 'up', port: 80 }

describe('consistency check on Postgres', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let follower: Follower
  let catalog: AgentCatalog
  let worker: WorkerCatalog
  let link: AgentLink

  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    store = new PostgresStore(database)
    catalog = new AgentCatalog({
      entities: [service, consumer, plugin, credential],
      projected: [service],
      keyring: noKeys(),
      store,
      follower: {
        waitForPosition: (position) => follower.waitForPosition(position, limitMs),
        checkHead: (sent, answered) => follower.checkHead(sent, answered),
        reset: (reason) => follower.reset(reason),
      },
      isUnreachable: () => false,
      clock: parts.clock,
      logger: silentLogger,
      maxBytes: 1_000_000,
    })
    follower = new Follower({ log: new PostgresEventLog(database), subscriber: catalog, ...parts })
    const ends = openLink()
    link = new AgentLink({ end: ends.agent, catalog, logger: silentLogger, onLost: expect.fail })
    worker = new WorkerCatalog({
      end: ends.worker,
      projections: { [service.name]: new RecordingProjection() },
      clock: parts.clock,
      maxBytes: 1_000_000,
    })
    await follower.start()
    await worker.ready
  })

  afterEach(async () => {
    worker.close()
    link.close()
    follower.stop()
    await database.stop()
    await test.drop()
  })

  const idOf = ({ row }: { row: Row }) => row.id as string

  /**
   * Creates a service with a plugin and a consumer with a key. The worker looks all of them up, and some
   * missing rows too.
   */
  async function populated() {
    const serviceId = idOf(await insertRow(store, service, { name: 'a', ...upstream }))
    const config = { z: 1.5, a: [true, null], 10: 'ten', nested: { b: 'é', a: 9007199254740991 } }
    const pluginId = idOf(
      await insertRow(store, plugin, { service: serviceId, name: 'p', protocols: [], config }),
    )
    const consumerId = idOf(await insertRow(store, consumer, { username: 'u:%' }))
    await insertRow(store, credential, { consumer: consumerId, key: 'a:b%' })
    await look(serviceId, consumerId)
    return { serviceId, pluginId, consumerId }
  }

  async function look(serviceId: string, consumerId: string) {
    const view = worker.view()
    await view.many(plugin, byService, serviceId, null)
    await view.many(plugin, byService, serviceId, consumerId)
    await view.one(consumer, byId, consumerId)
    for (const key of ['a:b%', 'none']) {
      await view.one(credential, byKey, key)
    }
  }

  it('finds cached rows equal to their tables, whether they were read or came with events', async () => {
    const { serviceId, pluginId, consumerId } = await populated()
    const read = await catalog.verify(limitMs)
    // The node has read the consumer's plugins together with the key.
    expect(read).to.deep.include({ wrong: [], checked: { entries: 6, workerEntries: 5, rows: 1 } })
    await insertRow(store, plugin, { service: serviceId, name: 'q', protocols: [], consumer: consumerId })
    await insertRow(store, plugin, { service: serviceId, name: 'r', protocols: [] })
    await insertRow(store, service, { name: 'b', ...upstream })
    const touch = (row: Row): Row => ({ ...row })
    await updateRow(store, plugin, { id: pluginId }, touch)
    await updateRow(store, consumer, { id: consumerId }, (row) => ({ ...row, custom_id: 'c' }))
    await updateRow(store, credential, { key: 'a:b%' }, touch)
    await insertRow(store, credential, { consumer: consumerId, key: 'none' })
    const changed = await catalog.verify(limitMs)
    expect(changed).to.deep.include({ wrong: [], checked: { entries: 6, workerEntries: 5, rows: 2 } })
    expect(changed).to.include(await new PostgresEventLog(database).head())
    expect(changed.digests).to.have.all.keys(
      'gateway_services',
      'gateway_plugins_consumer',
      'gateway_consumers_id',
      'gateway_keyauth_credentials_key',
      'plugins',
    )
  })

  it('detects changes that bypassed the log, and corrects the served data', async () => {
    const { serviceId, consumerId } = await populated()
    for (const table of [
      'gateway_services',
      'gateway_plugins',
      'gateway_consumers',
      'gateway_keyauth_credentials',
    ])
      await test.query(`alter table ${table} disable trigger log_change`)
    await test.query(`update gateway_services set host = 'other'`)
    await test.query(
      `insert into gateway_services (name, protocol, host, port) values ('b', 'http', 'a.test', 80)`,
    )
    await test.query(`insert into gateway_plugins (service, name, protocols) values ($1, 'q', '[]')`, [
      serviceId,
    ])
    await test.query(`update gateway_consumers set username = 'v'`)
    await test.query(`update gateway_keyauth_credentials set key = 'none'`)
    const report = await catalog.verify(limitMs)
    const counts = {
      gateway_services: 2,
      plugins: 1,
      gateway_consumers_id: 1,
      gateway_keyauth_credentials_key: 2,
    }
    expect(report.wrong).to.have.deep.members(
      ['node', 'worker 1'].flatMap((where) =>
        Object.entries(counts).map(([family, count]) => ({ where, family, count })),
      ),
    )
    expect(report.repaired).to.equal(12)
    const view = worker.view()
    expect(await view.many(plugin, byService, serviceId, null)).to.have.length(2)
    expect(await view.one(consumer, byId, consumerId)).to.include({ username: 'v' })
    expect(await view.one(credential, byKey, 'a:b%')).to.equal(null)
    expect(await view.one(credential, byKey, 'none')).to.include({
      key: 'none',
    })
    expect(catalog.rows(service).map(({ name }) => name)).to.have.members(['a', 'b'])
    expect((await catalog.verify(limitMs)).wrong).to.deep.equal([])
  })

  it('reports no mismatch under concurrent writes and lookups @slow', async () => {
    const { serviceId, pluginId, consumerId } = await populated()
    let writing = true
    const write = async () => {
      for (let n = 0; n < 60; n++) {
        await updateRow(store, plugin, { id: pluginId }, (row) => ({ ...row, config: { n } }))
        await updateRow(store, service, { id: serviceId }, (row) => ({ ...row, path: `/${n}` }))
        if (n % 2 === 0) await removeRow(store, credential, { key: 'a:b%' })
        else await insertRow(store, credential, { consumer: consumerId, key: 'a:b%' })
      }
      writing = false
    }
    const lookUp = async () => {
      // Cached lookups resolve in the same tick, so the loop must yield to other tasks.
      for (; writing; await parts.clock.sleep(1)) await look(serviceId, consumerId)
    }
    const audit = async () => {
      let audits = 0
      for (; writing; audits++) expect((await catalog.verify(limitMs)).wrong).to.deep.equal([])
      return audits
    }
    const [, , audits] = await Promise.all([write(), lookUp(), audit()])
    expect(audits).to.be.above(2)
    expect(await catalog.verify(limitMs)).to.deep.include({ wrong: [], unsettled: 0 })
  })
})
