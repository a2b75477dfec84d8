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
import { api } from '../../../src/kong08/entities/api.ts'
import { plugin } from '../../../src/kong08/entities/plugin.ts'
import { keyauthCredential } from '../../../src/kong08/plugins/key-auth-credential.ts'
import { consumer } from '../../../src/model/tables/consumer.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { RecordingProjection } from '../../support/catalog/projection.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { insertRow, removeRow, updateRow } from '../../support/datastore/single-writes.ts'
import { openDatabase, parts } from '../../support/event-log/log.ts'
import { noKeys } from '../../support/permissive-options.ts'

const limitMs = 10_000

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
      entities: [api, consumer, plugin, keyauthCredential],
      projected: [api],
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
      projections: { apis: new RecordingProjection() },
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
   * Creates an API with a plugin and a consumer with a key. The worker looks all of them up, and some missing
   * rows too.
   */
  async function populated() {
    const apiId = idOf(
      await insertRow(store, api, { name: 'a', request_host: 'a.com', upstream_url: 'http://up' }),
    )
    const config = { z: 1.5, a: [true, null], 10: 'ten', nested: { b: 'é', a: 9007199254740991 } }
    const pluginId = idOf(await insertRow(store, plugin, { api_id: apiId, name: 'p', config }))
    const consumerId = idOf(await insertRow(store, consumer, { username: 'u:%' }))
    await insertRow(store, keyauthCredential, { consumer_id: consumerId, key: 'a:b%' })
    await look(apiId, consumerId)
    return { apiId, pluginId, consumerId }
  }

  async function look(apiId: string, consumerId: string) {
    const view = worker.view()
    await view.many(plugin, plugin.lookups[0], apiId, null)
    await view.many(plugin, plugin.lookups[0], apiId, consumerId)
    await view.one(consumer, consumer.lookups[0], consumerId)
    for (const key of ['a:b%', 'none']) {
      await view.one(keyauthCredential, keyauthCredential.lookups[0], key)
    }
  }

  it('finds cached rows equal to their tables, whether they were read or came with events', async () => {
    const { apiId, pluginId, consumerId } = await populated()
    const read = await catalog.verify(limitMs)
    // The node has read the consumer's plugins together with the key.
    expect(read).to.deep.include({ wrong: [], checked: { entries: 6, workerEntries: 5, rows: 1 } })
    await insertRow(store, plugin, { api_id: apiId, name: 'q', consumer_id: consumerId })
    await insertRow(store, plugin, { api_id: apiId, name: 'r' })
    await insertRow(store, api, { name: 'b', request_path: '/b', upstream_url: 'http://up' })
    const touch = (row: Row): Row => ({ ...row })
    await updateRow(store, plugin, { id: pluginId }, touch)
    await updateRow(store, consumer, { id: consumerId }, (row) => ({ ...row, custom_id: 'c' }))
    await updateRow(store, keyauthCredential, { key: 'a:b%' }, touch)
    await insertRow(store, keyauthCredential, { consumer_id: consumerId, key: 'none' })
    const changed = await catalog.verify(limitMs)
    expect(changed).to.deep.include({ wrong: [], checked: { entries: 6, workerEntries: 5, rows: 2 } })
    expect(changed).to.include(await new PostgresEventLog(database).head())
    expect(changed.digests).to.have.all.keys(
      'apis',
      'consumer_plugins',
      'consumers',
      'keyauth_credentials',
      'plugins',
    )
  })

  it('detects changes that bypassed the log, and corrects the served data', async () => {
    const { apiId, consumerId } = await populated()
    for (const table of ['apis', 'plugins', 'consumers', 'keyauth_credentials'])
      await test.query(`alter table ${table} disable trigger log_change`)
    await test.query(`update apis set upstream_url = 'http://other'`)
    await test.query(`insert into apis (name, request_path, upstream_url) values ('b', '/b', 'http://b')`)
    await test.query(`insert into plugins (api_id, name) values ($1, 'q')`, [apiId])
    await test.query(`update consumers set username = 'v'`)
    await test.query(`update keyauth_credentials set key = 'none'`)
    const report = await catalog.verify(limitMs)
    const counts = { apis: 2, plugins: 1, consumers: 1, keyauth_credentials: 2 }
    expect(report.wrong).to.have.deep.members(
      ['node', 'worker 1'].flatMap((where) =>
        Object.entries(counts).map(([family, count]) => ({ where, family, count })),
      ),
    )
    expect(report.repaired).to.equal(12)
    const view = worker.view()
    expect(await view.many(plugin, plugin.lookups[0], apiId, null)).to.have.length(2)
    expect(await view.one(consumer, consumer.lookups[0], consumerId)).to.include({ username: 'v' })
    expect(await view.one(keyauthCredential, keyauthCredential.lookups[0], 'a:b%')).to.equal(null)
    expect(await view.one(keyauthCredential, keyauthCredential.lookups[0], 'none')).to.include({
      key: 'none',
    })
    expect(catalog.rows(api).map(({ name }) => name)).to.have.members(['a', 'b'])
    expect((await catalog.verify(limitMs)).wrong).to.deep.equal([])
  })

  it('reports no mismatch under concurrent writes and lookups @slow', async () => {
    const { apiId, pluginId, consumerId } = await populated()
    let writing = true
    const write = async () => {
      for (let n = 0; n < 60; n++) {
        await updateRow(store, plugin, { id: pluginId }, (row) => ({ ...row, config: { n } }))
        await updateRow(store, api, { id: apiId }, (row) => ({ ...row, upstream_url: `http://up/${n}` }))
        if (n % 2 === 0) await removeRow(store, keyauthCredential, { key: 'a:b%' })
        else await insertRow(store, keyauthCredential, { consumer_id: consumerId, key: 'a:b%' })
      }
      writing = false
    }
    const lookUp = async () => {
      // Cached lookups resolve in the same tick, so the loop must yield to other tasks.
      for (; writing; await parts.clock.sleep(1)) await look(apiId, consumerId)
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
