// A count can reach Postgres after its request has timed out. It must use up the limit only if the request
// was served.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { CounterQueue } from '../../../src/limits/counters/counter-queue.ts'
import { LocalCounters, localCountersBuffer } from '../../../src/limits/counters/local-counters.ts'
import { postgresCounters } from '../../../src/limits/counters/postgres-counters.ts'
import { ClusterCounters } from '../../../src/plugins/kit/limits/cluster-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { batchesOf } from '../../support/limits/counters.ts'
import { countRequestFor } from '../../support/limits/counting-suite.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { api, type Model, ModelSetup, route } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

describe('a request whose count times out in the wait for a connection', () => {
  const upstream = new Upstream()
  const clock = new ManualClock()
  let test: TestDatabase
  let database: Database
  let gateway: TestGateway
  let isUnreachable = false
  let cluster: ClusterCounters

  before(async () => {
    clock.advance(Date.now())
    test = await testDatabase()
    database = openDatabase(test, { ...patientDatabase, poolSize: 1 })
    await upstream.start()
  })
  after(async () => {
    await Promise.all([upstream.stop(), database.stop()])
    await test.drop()
  })
  beforeEach(async () => {
    await test.query('delete from ratelimiting_metrics')
    const queue = new CounterQueue({
      countAll: postgresCounters(database),
      isUnreachable: () => isUnreachable,
      clock,
    })
    const common = { clock, logger: silentLogger }
    const local = new LocalCounters({ ...common, buffer: localCountersBuffer(64), owner: 1 })
    const records = { table: local, storeName: 'cluster' }
    cluster = new ClusterCounters({ ...common, records, count: batchesOf(queue, clock) })
    const counting = { local, cluster }
    gateway = await new TestGateway({ counting, pluginClock: clock }).start()
  })
  afterEach(() => gateway.stop())

  const limit = (model: Model, config: JsonObject) =>
    new ModelSetup(model, gateway, upstream).add('rate-limiting', { year: 2, policy: 'cluster', ...config })
  const get = () => ask(gateway.port, '/', { headers: ['Host', 'test'] })

  async function timeOut() {
    const { status } = await database.primary.connection().execute(async () => {
      const response = get()
      await until(() => database.pools().primary?.waiting === 1)
      clock.advance(2000)
      return response
    })
    return status
  }

  /** A call's count is settled before the result of the next call comes. */
  async function stored() {
    const probe = countRequestFor({ year: 1 })
    await until(() => Promise.resolve(cluster.read(probe)).then(Boolean, () => false))
    await cluster.stop()
    return (await test.query('select sum(used[6])::int as sum from ratelimiting_metrics'))[0]?.sum
  }

  for (const [field, model] of Object.entries({ fault_tolerant: route, continue_on_error: api })) {
    it(`is counted if it is admitted with ${field}`, async () => {
      await limit(model, { [field]: true })
      expect([await timeOut(), await stored()]).deep.equal([200, 1])
    })

    it(`is refunded if it fails without ${field}`, async () => {
      await limit(model, { [field]: false })
      expect([await timeOut(), await stored()]).deep.equal([500, 0])
    })
  }

  it("is counted until the node's local count rejects it", async () => {
    await limit(route, {})
    isUnreachable = true
    await get()
    isUnreachable = false
    expect([await timeOut(), await stored()]).deep.equal([200, 2])
    expect([(await get()).status, await stored()]).deep.equal([429, 2])
  })
})
