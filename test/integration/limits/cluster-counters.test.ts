// Tests the counters that all nodes share, in a real datastore.
import { MessageChannel } from 'node:worker_threads'
import { expect } from 'chai'
import { sql } from 'kysely'
import { type Period, periods } from '../../../src/base/calendar.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { ThreadRpc } from '../../../src/base/threads/thread-rpc.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { Sweeper } from '../../../src/features/maintenance/sweeper.ts'
import { decodeRequest, encodeResult } from '../../../src/hybrid/count-call.ts'
import { remoteCounters } from '../../../src/hybrid/remote-datastore.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { type CountAll, CounterQueue } from '../../../src/limits/counters/counter-queue.ts'
import { postgresCounters } from '../../../src/limits/counters/postgres-counters.ts'
import { PostgresMarker } from '../../../src/limits/counters/postgres-marker.ts'
import { entitiesOf } from '../../../src/node/host/plugins.ts'
import { type AgentClient, createAgentClient } from '../../../src/node/workers/agent-client.ts'
import type { Tally } from '../../../src/plugins/api/host.ts'
import {
  type CountFailure,
  type CountRequest,
  type CountResult,
  markerUpdatesMax,
} from '../../../src/plugins/kit/limits/batch.ts'
import { ClusterCounters } from '../../../src/plugins/kit/limits/cluster-counters.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase, parts } from '../../support/event-log/log.ts'
import { batchesOf } from '../../support/limits/counters.ts'
import { anApi, countingSuite, countRequestFor, otherApi } from '../../support/limits/counting-suite.ts'
import { freezeCountingTime } from '../../support/limits/counting-time.ts'
import {
  expectLowerBoundsApplied,
  expectPeriodAgreement,
  expectWindowAgreement,
} from '../../support/limits/store-agreement.ts'
import { nextEvent, until } from '../../support/wait.ts'

describe('cluster counters on Postgres', () => {
  let test: TestDatabase
  let database: Database
  /** The clock is frozen unless a test advances it, so nothing times out and nothing expires. */
  let clock: ManualClock
  let away: boolean

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
  })
  after(async () => {
    await database.stop()
    await test.drop()
  })
  beforeEach(async () => {
    await test.query('delete from ratelimiting_metrics; delete from counter_markers')
    clock = new ManualClock()
    clock.advance(Date.now())
    away = false
  })

  const agentOf = (on = database) =>
    new CounterQueue({ countAll: postgresCounters(on), isUnreachable: () => away, clock })
  const workerOf = (agent: CounterQueue) =>
    new ClusterCounters({ count: batchesOf(agent, clock), clock, logger: silentLogger })

  /** Moves the current counts into the previous window. */
  async function pass(period: Period): Promise<void> {
    for (const [i, shorter] of periods.slice(0, periods.indexOf(period) + 1).entries()) {
      await test.query(
        `update ratelimiting_metrics set windows[${i + 1}] = windows[${i + 1}] - interval '1 ${shorter}'`,
      )
    }
    clock.advance(1000)
  }

  describe('counting', () => {
    let thaw: () => Promise<unknown>
    before(async () => {
      thaw = await freezeCountingTime(test)
    })
    after(() => thaw())

    countingSuite(async () => ({ counting: workerOf(agentOf()), pass }))
  })

  it('grants exactly the limit to concurrent requests on several nodes', async () => {
    const others = [openDatabase(test, patientDatabase), openDatabase(test, patientDatabase)]
    const workers = [database, ...others].flatMap((on) => {
      const agent = agentOf(on)
      return [workerOf(agent), workerOf(agent)]
    })
    const tallies = await Promise.all(
      Array.from({ length: 600 }, (_, i) =>
        (workers[i % 6] as ClusterCounters).take(countRequestFor({ year: 100 })),
      ),
    )
    const places = tallies.filter(({ counted }) => counted).map(({ used }) => used.year)
    expect(places.sort((a, b) => a - b)).deep.equal(Array.from({ length: 100 }, (_, i) => i + 1))
    await Promise.all(others.map((one) => one.stop()))
  })

  it('counts a batch with several tables atomically', async () => {
    const common = { api: anApi, identifier: 'both', forced: 0 }
    const periodic = {
      ...common,
      table: 'ratelimiting_metrics',
      limits: [null, null, null, null, null, 9],
      wanted: 2,
    }
    const windowed = { ...common, table: 'windows', limits: [9], sizes: [1e9], slides: false, wanted: 3 }
    const count = postgresCounters(database)
    const invalid = await count([periodic, { ...windowed, api: 'no id' }]).catch((error) => error)
    expect(invalid).to.include({ sqlState: '22P02' })
    const [first, second] = await count([windowed, periodic])
    expect([first?.used[0], second?.used[5]]).to.deep.equal([3, 2])
  })

  for (const shape of ['periods', 'sizes'] as const)
    it(`restores the counts of ${shape} from a known lower bound, and counts each serial number once`, () => {
      const count = postgresCounters(database)
      return expectLowerBoundsApplied(async (request) => (await count([request]))[0] as CountResult, shape)
    })

  it('counts a request once if its retry is batched into the same statement', async () => {
    const counter = { ...countRequestFor({}), limits: [null, null, null, null, null, 9] }
    const serial = { sender: 'data plane', number: 1 }
    const results = await postgresCounters(database)([
      { ...counter, serial, wanted: 2, forced: 0 },
      { ...counter, serial, wanted: 0, forced: 2 },
    ])
    expect(results.map(({ used }) => used[5])).deep.equal([2, 2])
  })

  describe('the epoch, which changes when counts are lost', () => {
    const read = { ...countRequestFor({}), limits: [null, null, null, null, null, 9], wanted: 0, forced: 0 }
    const epochOf = async (count: CountAll) => (await count([read]))[0]?.epoch

    it('stays the same for a new node, and after the counters were deleted', async () => {
      const count = postgresCounters(database)
      const first = await epochOf(count)
      await test.query('truncate ratelimiting_metrics')
      expect([await epochOf(count), await epochOf(postgresCounters(database))]).deep.equal([first, first])
    })

    it('stays the same after an abandoned statement has arrived late', async () => {
      const marker = new PostgresMarker()
      const first = await marker.readEpoch(database.primary)
      const statement = () => sql`select ${marker.advance([])}`
      const abandoned = statement()
      for (let i = 0; i < 3; i++) {
        await statement().execute(database.primary)
        marker.confirm()
      }
      await abandoned.execute(database.primary)
      expect(await marker.readEpoch(database.primary)).equal(first)
    })

    it('changes if a data plane shows that the writes of a stopped control plane are lost', async () => {
      let controlPlane = postgresCounters(database)
      const call = async (_: string, [requests]: [never[]]) =>
        (await controlPlane(requests.map(decodeRequest))).map(encodeResult)
      const dataPlane = remoteCounters({ call } as never)
      const first = await epochOf(dataPlane)
      controlPlane = postgresCounters(database)
      expect([await epochOf(dataPlane), await epochOf(dataPlane)]).deep.equal([first, first])
      await test.query("update counter_markers set number = 1 where name like 'node %'")
      controlPlane = postgresCounters(database)
      expect(await epochOf(dataPlane)).not.equal(first)
    })

    it('stays the same when markers move to new rows, and still changes after a loss @slow', async () => {
      const [busy, other] = [postgresCounters(database), postgresCounters(database)]
      const dataPlane = () => {
        let controlPlane = busy
        const call = async (_: string, [requests]: [never[]]) =>
          (await controlPlane(requests.map(decodeRequest))).map(encodeResult)
        const count = remoteCounters({ call } as never)
        const failOver = () => {
          controlPlane = other
          return epochOf(count)
        }
        return { count, failOver }
      }
      const [idle, idleToo] = [dataPlane(), dataPlane()]
      const first = await epochOf(idle.count)
      const worker = workerOf(new CounterQueue({ countAll: busy, isUnreachable: () => false, clock }))
      for (let i = 0; i < markerUpdatesMax + 5; i++) await worker.take(countRequestFor({ year: 1e6 }))
      expect(await test.query("select from counter_markers where name like 'sender %'")).length(2)
      const retire = "delete from counter_markers where name like 'node %' and expires_at < now() + '1 day'"
      expect(await test.query(`${retire} returning name`)).length(1)
      expect([await epochOf(idleToo.count), await idle.failOver()]).deep.equal([first, first])
      await test.query("update counter_markers set number = number - 1 where name like 'node % 1'")
      expect(await idleToo.failOver()).not.equal(first)
    })

    for (const [loss, statement] of [
      ['an older marker', "update counter_markers set number = number - 1 where name like 'node %'"],
      ['missing markers', 'truncate counter_markers'],
    ] as const)
      it(`changes once for all nodes after ${loss}`, async () => {
        const [one, other] = [postgresCounters(database), postgresCounters(database)]
        const before = [await epochOf(one), await epochOf(other)]
        await test.query(statement)
        const next = await epochOf(one)
        expect(before).not.include(next)
        expect([await epochOf(other), await epochOf(one)]).deep.equal([next, next])
      })
  })

  it('deletes expired markers', async () => {
    await test.query("insert into counter_markers values ('sender old', 1, now() - interval '1 second')")
    await workerOf(agentOf()).take(countRequestFor({ year: 1 }))
    expect(await test.query("select from counter_markers where name = 'sender old'")).length(0)
  })

  it('keeps a counter for its longest period after a correction through a shorter limit', async () => {
    const worker = workerOf(agentOf())
    await worker.take({ ...countRequestFor({ year: 1000 }), cost: 900 })
    const expiry = () => test.query('select expires_at from ratelimiting_metrics')
    const before = await expiry()
    await worker.correct(countRequestFor({ second: 100 }), (used) => used.map((count) => count - 2))
    expect(await expiry()).deep.equal(before)
  })

  it('applies simultaneous, identical corrections only once', async () => {
    const ask = countRequestFor({ month: 9000, year: 9000 })
    const workers = [workerOf(agentOf()), workerOf(agentOf()), workerOf(agentOf())]
    await workers[0]?.take({ ...ask, cost: 5000 })
    await Promise.all(
      workers.map((one) => one.correct(ask, (used) => used.map((n) => n + 3000 - Number(used[5])))),
    )
    expect(await workers[1]?.read(ask)).include({ year: 3000 })
  })

  /** Counts with a copy of an SQL function whose clock is fixed at the `now` of the first request. */
  async function countingAt(name: string, ...before: string[]) {
    await test.query(`do $$ begin execute replace(
      replace(pg_get_functiondef('${name}'::regproc), '${name}', '${name}_at'),
      'clock_timestamp()', 'to_timestamp((asks -> 0 ->> ''now'')::numeric)'); end $$`)
    return async (nowMs: number, requests: readonly CountRequest[]) => {
      const asks = JSON.stringify(requests.map((request) => ({ ...request, now: nowMs / 1000 })))
      const args = [...before, asks].map((text) => `'${text}'`)
      const rows = await test.query(
        `select granted, used_now as used, left_ms as "leftMs" from ${name}_at(${args}) order by place`,
      )
      return rows as unknown as CountResult[]
    }
  }

  it('counts early and late calls in sliding windows as the reference model does @slow', async () => {
    await expectWindowAgreement(await countingAt('tally_windows'))
  })

  it('counts early and late calls in periods as the reference model does @slow', async () => {
    await expectPeriodAgreement(await countingAt('tally_periods', 'ratelimiting_metrics'))
  })

  it('counts in the table of a custom plugin as the reference model does @slow', async () => {
    await test.query('create table "order" (like ratelimiting_metrics including all)')
    await expectPeriodAgreement(await countingAt('tally_periods', 'order'))
  })

  it('finds its rows without a scan of the table', async () => {
    const asks = JSON.stringify([askOf({ wanted: 1 })])
    const scans = await database.primary.transaction().execute(async (own) => {
      await sql`insert into ratelimiting_metrics
        select ${anApi}, n, '{}', '{}', now() from generate_series(1, 2000) as n`.execute(own)
      const read = sql`select pg_stat_get_xact_numscans('ratelimiting_metrics'::regclass) as scans`
      const before = await read.execute(own)
      await sql`select tally_periods('ratelimiting_metrics', ${asks}::jsonb)`.execute(own)
      return { before: before.rows, after: (await read.execute(own)).rows }
    })
    expect(scans.after).deep.equal(scans.before)
  })

  it('does not deadlock on batches with the same callers in different orders @slow', async () => {
    const other = openDatabase(test, patientDatabase)
    const names = Array.from({ length: 40 }, (_, i) => `caller-${i}`)
    const counting = [
      { agent: agentOf(), order: names },
      { agent: agentOf(other), order: names.toReversed() },
    ].map(async ({ agent, order }) => {
      for (let round = 0; round < 20; round++) {
        const answers = await agent.count(order.map((identifier) => askOf({ identifier })))
        expect(answers.every(({ granted }) => granted === 1)).equal(true)
      }
    })
    await Promise.all(counting)
    const rows = await test.query('select used[6]::int as used from ratelimiting_metrics')
    expect(rows.map(({ used }) => used)).deep.equal(names.map(() => 40))
    await other.stop()
  })

  it('resolves in the order of the calls, also for one caller', async () => {
    const answers = await agentOf().count([
      askOf({ api: otherApi, identifier: 'z', wanted: 3 }),
      askOf({ identifier: 'a', wanted: 2 }),
      askOf({ identifier: 'a', wanted: 0, forced: 5 }),
      askOf({ identifier: 'b', limits: [null, null, null, null, null, 4], wanted: 9 }),
    ])
    expect(answers.map(({ granted, used }) => [granted, used[5]])).deep.equal([
      [3, 3],
      [2, 2],
      [0, 7],
      [4, 4],
    ])
    for (const { leftMs } of answers) {
      for (const [i, left] of leftMs.entries())
        expect(left)
          .greaterThan(0)
          .and.at.least(leftMs[i - 1] ?? 0)
    }
  })

  it('counts requests that were granted elsewhere even beyond the limits, and before new requests', async () => {
    const limits = [null, null, null, null, null, 5]
    const [answer] = await agentOf().count([askOf({ limits, forced: 7, wanted: 1 })])
    expect(answer).deep.include({ granted: 0, used: [7, 7, 7, 7, 7, 7] })
  })

  it('writes no events', async () => {
    const head = () => test.query('select max(position) from events')
    const before = await head()
    await agentOf().count([askOf({})])
    expect(await head()).deep.equal(before)
    expect(await test.query('select from ratelimiting_metrics')).length(1)
  })

  it('passes batches, failures and delays between a worker and the main thread', async () => {
    const { port1, port2 } = new MessageChannel()
    const batches = batchesOf(agentOf(), clock)
    const methods = {
      count: (requests: readonly CountRequest[], id: number) =>
        batches(requests, (failures) => rpc.notify('onCountLate', id, failures)),
    }
    const rpc: ThreadRpc<Pick<AgentClient, 'onCountLate'>> = new ThreadRpc(port1, methods, () => new Error())
    const onCountLate: AgentClient['onCountLate'] = (...args) => client.onCountLate(...args)
    const client = createAgentClient(port2, { onCountLate })
    await client.count([askOf({})], () => {})

    const release = await lockTable()
    const late = Promise.withResolvers<readonly CountFailure[]>()
    const outcomes = client.count([askOf({ wanted: 2 })], late.resolve)
    await until(async () => (await blockedStatements()).length > 0)
    clock.advance(2000)
    expect((await late.promise)[0]?.message).match(/within 2000 ms/)
    await release()
    expect((await outcomes)[0]).deep.include({ granted: 2 })

    away = true
    const [failure] = await client.count([askOf({})], () => {})
    expect(failure).include({ message: 'the database is not responding', isRepeatable: true })
    const closed = nextEvent(port1, 'close')
    port2.close()
    await closed
  })

  const blockedStatements = () =>
    test.query(
      `select pid from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`,
    )
  const outcomeOf = async (agent: CounterQueue, request = askOf({})) =>
    (await batchesOf(agent, clock)([request], () => {}))[0]

  it('rejects the batches queued behind a slow statement, and new ones until it has ended', async () => {
    const agent = agentOf()
    await agent.count([askOf({})])
    const release = await lockTable()
    const [slow, behind] = [outcomeOf(agent), outcomeOf(agent)]
    await until(async () => (await blockedStatements()).length > 0)
    clock.advance(2000)
    expect(await behind).include({ isRepeatable: true })
    expect(await outcomeOf(agent)).include({ isRepeatable: true })
    await release()
    expect(await slow).nested.include({ granted: 1, 'used[5]': 2 })
    expect(await outcomeOf(agent)).nested.include({ granted: 1, 'used[5]': 3 })
  })

  for (const [end, isRepeatable] of Object.entries({ pg_cancel_backend: true, pg_terminate_backend: false }))
    it(`${isRepeatable ? 'may' : 'must not'} retry a batch after ${end}`, async () => {
      const release = await lockTable()
      const outcome = outcomeOf(agentOf())
      await until(async () => (await blockedStatements()).length > 0)
      await test.query(`select ${end}(${(await blockedStatements())[0]?.pid})`)
      expect(await outcome).include({ isRepeatable })
      await release()
    })

  it('must not retry a batch that would fail again', async () => {
    for (const ask of [{ table: 'absent' }, { api: 'no id' }])
      expect(await outcomeOf(agentOf(), askOf(ask))).include({ isRepeatable: false })
  })

  it('runs one statement at a time per node', async () => {
    const agent = agentOf()
    await agent.count([askOf({})])
    const release = await lockTable()
    const asked = Array.from({ length: 50 }, () => agent.count([askOf({})]))
    await until(async () => (await blockedStatements()).length > 0)
    expect(await blockedStatements()).length(1)
    await release()
    const used = (await Promise.all(asked)).map(([answer]) => answer?.used[5])
    expect(used).deep.equal(Array.from({ length: 50 }, (_, i) => i + 2))
  })

  it('rejects only the batch whose statement failed', async () => {
    const agent = agentOf()
    const outcomes = await Promise.allSettled([
      agent.count([askOf({ table: 'absent' })]),
      agent.count([askOf({})]),
    ])
    expect(outcomes.map(({ status }) => status)).deep.equal(['rejected', 'fulfilled'])
  })

  it('grants the limit once to all workers of a node together', async () => {
    const agent = agentOf()
    const workers = [workerOf(agent), workerOf(agent), workerOf(agent)]
    const tallies = (await Promise.all(
      workers.flatMap((worker) => [
        worker.take(countRequestFor({ year: 4 })),
        worker.take(countRequestFor({ year: 4 })),
      ]),
    )) as Tally[]
    expect(tallies.filter(({ counted }) => counted)).length(4)
  })

  describe('expired counters', () => {
    const sweeper = () =>
      new Sweeper({ ...parts, clock: systemClock, database, entities: () => entitiesOf(kong08Plugins) })
    const left = async () =>
      (await test.query('select identifier from ratelimiting_metrics order by 1')).map(
        ({ identifier }) => identifier,
      )

    it('removes counters after the window of the longest limit', async () => {
      const agent = agentOf()
      await agent.count([
        askOf({ identifier: 'second', limits: [5, null, null, null, null, null] }),
        askOf({ identifier: 'year', limits: [5, null, null, null, null, 9] }),
      ])
      await until(
        async () =>
          (await test.query('select from ratelimiting_metrics where expires_at < now()')).length > 0,
      )
      await sweeper().sweep()
      expect(await left()).deep.equal(['year'])
    })

    it('keeps a counter as long as the limits of its last request need it', async () => {
      const agent = agentOf()
      const lifetime = async (limits: CountRequest['limits']) => {
        await agent.count([askOf({ identifier: 'changing', limits })])
        const [row] = await test.query(
          `select extract(epoch from expires_at - now())::float8 as s from ratelimiting_metrics
           where identifier = 'changing'`,
        )
        return Number(row?.s)
      }
      const day = [null, null, null, 9, null, null]
      const year = [null, null, null, null, null, 9]
      const [short, long] = [await lifetime(day), await lifetime(year)]
      expect(short).within(0, 86_400)
      // On the last day of the year both windows end at once.
      expect(long).least(short - 1)
      expect(await lifetime([9, null, null, null, null, null])).most(1)
      await test.query('delete from ratelimiting_metrics')
    })

    it('removes expired counters in bounded steps that skip locked rows @slow', async () => {
      await test.query(
        `insert into ratelimiting_metrics
         select '${anApi}', n::text, '{}', '{0,0,0,0,0,0}', now() - interval '1 hour' from generate_series(1, 2500) n`,
      )
      const release = await lockRow('77')
      await sweeper().sweep()
      expect(await left()).deep.equal(['77'])
      await release()
      await sweeper().sweep()
      expect(await left()).deep.equal([])
    })
  })

  function askOf(ask: Partial<CountRequest>): CountRequest {
    const limits = [null, null, null, null, null, 1_000_000]
    const { table, api, identifier } = countRequestFor({})
    return { table, api, identifier, limits, wanted: 1, forced: 0, ...ask }
  }

  /** Holds a lock until the function that it returns is called. */
  async function lock(statement: string): Promise<() => Promise<void>> {
    const other = openDatabase(test, { poolSize: 1 })
    const released = Promise.withResolvers<void>()
    const held = Promise.withResolvers<void>()
    const done = other.primary.transaction().execute(async (trx) => {
      await sql.raw(statement).execute(trx)
      held.resolve()
      await released.promise
    })
    await held.promise
    return async () => {
      released.resolve()
      await done
      await other.stop()
    }
  }

  const lockTable = () => lock('lock table ratelimiting_metrics in access exclusive mode')
  const lockRow = (identifier: string) =>
    lock(`select from ratelimiting_metrics where identifier = '${identifier}' for update`)
})
