// Lists and reports that are too large to hold in memory at once.

import { tmpdir } from 'node:os'
import { expect } from 'chai'
import { ChangeLog } from '../../../src/admin/history/change-log.ts'
import { readTransactions } from '../../../src/admin/history/transaction-search.ts'
import type { Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { type Memory, unlimitedMemory } from '../../../src/base/threads/memory-budget.ts'
import { Pressure } from '../../../src/base/threads/memory-pressure.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { PostgresRowSearch } from '../../../src/datastore/rows/row-search.ts'
import type { BatchedListing } from '../../../src/datastore/rows/store.ts'
import { ConfigurationProcesses } from '../../../src/features/config-files/configuration-processes.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { pluginTypes, shippedParts } from '../../../src/node/host/plugins.ts'
import { loadPlugins } from '../../../src/plugins/api/plugin-loader.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { describeWithKeyring, openWithKeys } from '../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { ampleJobMemory } from '../../support/node/job-memory.ts'
import { send } from '../../support/node/node-process.ts'
import { toArray } from '../../support/to-array.ts'
import { inTime, until } from '../../support/wait.ts'

const pluginCount = 9
const memberCount = 2500
const smallMemory: Memory = { ...unlimitedMemory, reservableBytes: 200 * 2 ** 20 }

describeWithKeyring('large pages @slow', (keys) => {
  const releases = new AsyncDisposableStack()
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let origin: string
  /** An Admin API that reads each page at once, and has no child processes. */
  let plainOrigin: string
  let start: number
  let children: ConfigurationProcesses
  let jobs = 0
  let lastJob: unknown
  const memory = { ...smallMemory }

  before(async () => {
    test = releases.adopt(await testDatabase(), (one) => one.drop())
    database = releases.adopt(await openWithKeys(test, keys), (one) => one.stop())
    store = new PostgresStore(database)
    const apiTimeouts = { connect_timeout: 1, write_timeout: 1, read_timeout: 1 }
    const setup = {
      database: database.options,
      customPlugins: [],
      pluginDir: '.',
      pluginVersions: {},
      apiTimeouts,
      workingDir: tmpdir(),
    }
    children = new ConfigurationProcesses(() => setup, standaloneAdminOptions.capabilities, ampleJobMemory())
    releases.defer(() => children.stop())
    const changeLog = new ChangeLog(database)
    const plugins = pluginTypes(await loadPlugins(shippedParts, [], '.', {}))
    const startAdmin = async (options: Partial<Parameters<typeof startGatewayAdmin>[0]>) => {
      const common = { plugins, store, changeLog, rowSearch: new PostgresRowSearch(database) }
      return releases.adopt(await startGatewayAdmin({ ...common, ...options }), (one) => one.stop()).origin
    }
    const counted = <T>(job: T) => {
      jobs++
      lastJob = job
      return job
    }
    origin = await startAdmin({
      memory,
      runInChildProcess: (...call) => counted(children.run(...call)),
      queryLogApart: (...call) => counted(children.queryLog(...call)),
    })
    plainOrigin = await startAdmin({
      store: Object.assign(new PostgresStore(database), { batched: undefined }),
    })

    await test.query(`
      insert into gateway_consumers (username) select 'caller-' || i from generate_series(1, ${memberCount}) i;
      insert into gateway_consumer_groups (name) values ('all');
      insert into gateway_consumer_group_consumers (consumer, consumer_group)
        select id, (select id from gateway_consumer_groups) from gateway_consumers`)
    start = (await changeLog.ends()).head
    for (let i = 1; i <= pluginCount; i++) {
      const plugin = { name: 'request-termination', config: { body: `é"${systemRandom.hex(200_000)}` } }
      expect((await send('POST', `${origin}/consumers/caller-${i}/plugins`, plugin)).status).to.equal(201)
    }
  })
  afterEach(() => void Object.assign(memory, smallMemory))
  after(() => releases.disposeAsync())

  const readBatches = ({ batches }: BatchedListing) => toArray(batches)
  const firstPage = { after: null, size: 100 }

  /** Returns the number of jobs that the request needed. */
  async function expectSame(path: string, body?: Row): Promise<number> {
    const before = jobs
    const method = body ? 'POST' : 'GET'
    const [actual, expected] = [
      await send(method, origin + path, body),
      await send(method, plainOrigin + path, body),
    ]
    expect(actual.status, path).to.equal(200)
    expect(actual.text === expected.text, `${path} is the same`).to.equal(true)
    expect(actual.text === `${JSON.stringify(actual.body)}\n`, `${path} is compact JSON`).to.equal(true)
    return jobs - before
  }

  it('are read in batches of about a megabyte', async () => {
    const batches = await readBatches(await store.batched.listById(gatewayTables.plugins, firstPage))
    expect(Math.max(...batches.map(({ length }) => length))).to.be.within(2, 3)
    expect(batches.flat()).to.deep.equal(await store.listById(gatewayTables.plugins, firstPage))
  })

  it('keep the order and the total of a list by creation time', async () => {
    await test.query(`create table notes as
      select gen_random_uuid() as id, i % 7 as created_at from generate_series(1, 21000) i`)
    const notes = { name: 'notes', fields: {}, lookups: [] }
    for (const page of [
      { size: 10_400, page: 1 },
      { size: 10_400, page: 2 },
      { size: 10_400, page: 4 },
      { size: 2 ** 31 - 1, page: 1 },
    ]) {
      const found = await store.batched.list(notes, {}, page)
      const batches = await readBatches(found)
      expect(Math.max(...batches.map(({ length }) => length))).to.be.below(2100)
      expect({ rows: batches.flat(), total: found.total }).to.deep.equal(await store.list(notes, {}, page))
    }
  })

  it('have the same bytes as pages that are read at once', async () => {
    for (const size of [1, 3, 4, pluginCount - 1, pluginCount, 100]) await expectSame(`/plugins?size=${size}`)
    await expectSame((await send('GET', `${origin}/plugins?size=4`)).body.next)
  })

  it('keep the order of a search', async () => {
    const { body } = await send('GET', `${origin}/plugins?sort=name&offset=1&size=7`)
    const all = await store.listById(gatewayTables.plugins, firstPage)
    expect(body.data.map(({ id }: Row) => id)).to.deep.equal(all.slice(1, 8).map(({ id }) => id))
    expect(body).to.include({ total: pluginCount, offset: '8' })
  })

  it('list all members of a group', async () => {
    const { body: group } = await send('GET', `${origin}/consumer_groups/all`)
    const { body: members } = await send('GET', `${origin}/consumer_groups/all/consumers`)
    expect(Object.keys(group).slice(-2)).to.deep.equal(['consumer_group', 'consumers'])
    expect(new Set(group.consumers.map(({ id }: Row) => id)).size).to.equal(memberCount)
    expect(members).to.deep.equal({ data: group.consumers, next: null })
  })

  it('move the history, a difference and an undo to a child process only if they are large', async () => {
    expect(await expectSame('/history?size=2')).to.equal(0)
    expect(await expectSame('/history?size=20&rows=0')).to.equal(0)
    expect(await expectSame(`/config/diff?from=${start}&to=${start + 2}`)).to.equal(0)
    expect(await expectSame('/history')).to.equal(1)
    expect(await expectSame(`/config/diff?from=${start}`)).to.equal(1)
    expect(await expectSame('/config/undo/plan', { since: start })).to.equal(1)
  })

  it('move an export of a few large rows to a child process', async () => {
    expect(await expectSame('/config?tags=none')).to.equal(1)
  })

  for (const [node, reservableBytes, pressure, expectedJobs] of [
    ['without a memory limit', Number.POSITIVE_INFINITY, Pressure.none, 0],
    ['with a high memory limit', 8 * 2 ** 30, Pressure.none, 0],
    ['that has filled a high memory limit', 8 * 2 ** 30, Pressure.moderate, 1],
  ] as const)
    it(`need ${expectedJobs ? 'a' : 'no'} child process on a node ${node}`, async () => {
      Object.assign(memory, { reservableBytes, pressure })
      for (const path of ['/history', `/config/diff?from=${start}`, '/config?tags=none'])
        expect(await expectSame(path), path).to.equal(expectedJobs)
      expect(await expectSame('/config/undo/plan', { since: start })).to.equal(expectedJobs)
    })

  it('leave the queue of jobs when their client gives up', async () => {
    const blocker = Promise.withResolvers<void>()
    const blocking = children.run(() => blocker.promise)
    const [client, before] = [new AbortController(), jobs]
    const response = fetch(`${origin}/history`, { signal: client.signal }).catch(() => {})
    try {
      await until(() => jobs > before)
      client.abort()
      const outcome = Promise.resolve(lastJob).catch((error: Error) => error.name)
      expect(await inTime(outcome, 'the end of the wait')).to.equal('AbortError')
    } finally {
      blocker.resolve()
      await Promise.all([blocking, response])
    }
  })

  it('return a whole page of transactions without a memory limit', async () => {
    const request = { before: undefined, size: 50, words: ['termination'], actor: undefined }
    expect((await readTransactions(database, request)).transactions).to.have.length(pluginCount)
  })

  it('end a page of transactions after a megabyte, and skip none', async () => {
    const pages: number[][] = []
    for (let before: number | null | undefined; before !== null; ) {
      const page = await readTransactions(database, {
        before,
        size: 50,
        words: ['termination'],
        actor: undefined,
        memory,
      })
      pages.push(page.transactions.map(({ position }) => position - start))
      before = page.before
    }
    expect(pages[0]?.length).to.be.within(2, 3)
    expect(pages.flat()).to.deep.equal([9, 8, 7, 6, 5, 4, 3, 2, 1])
  })

  it('leave out a row that loses its tag before its batch is read', async () => {
    const { plugins } = gatewayTables
    await test.query(`update ${plugins.name} set tags = '["team"]'`)
    const ids = (await store.listById(plugins, firstPage)).map(({ id }) => id)
    const found = await store.batched.listById(plugins, { ...firstPage, tags: { every: ['team'] } })
    await send('PATCH', `${origin}/plugins/${ids[5]}`, { tags: ['other'] })
    expect((await readBatches(found)).flat().map(({ id }) => id)).to.deep.equal(ids.toSpliced(5, 1))
  })

  it('leave out a row that is deleted before its batch is read', async () => {
    const ids = (await store.listById(gatewayTables.plugins, firstPage)).map(({ id }) => id)
    const found = await store.batched.listById(gatewayTables.plugins, firstPage)
    await send('DELETE', `${origin}/plugins/${ids[5]}`)
    expect((await readBatches(found)).flat().map(({ id }) => id)).to.deep.equal(ids.toSpliced(5, 1))
  })

  it('need no child process for the space that deleted rows have left behind', async () => {
    await test.query(`delete from ${gatewayTables.plugins.name} where id <> (
      select id from ${gatewayTables.plugins.name} limit 1)`)
    expect(await expectSame('/config?tags=none')).to.equal(0)
  })
})
