// Plans of random configurations, written to Postgres.
import { expect } from 'chai'
import fc from 'fast-check'
import type { KyselyPlugin } from 'kysely'
import type { Entry } from '../../../src/admin/declarative/entry.ts'
import { type Plan, planChanges, writesOf } from '../../../src/admin/declarative/planning/plan.ts'
import type { Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { writeChanges } from '../../../src/datastore/rows/row-changes.ts'
import type { RowChange } from '../../../src/datastore/rows/store.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { configuration, entriesOf, kinds, model } from '../../support/admin/gateway-entries.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { until } from '../../support/wait.ts'

describe('many rows in one transaction', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  before(async () => {
    test = await testDatabase()
    database = openDatabase(test)
    store = new PostgresStore(database)
  })
  after(async () => {
    await database.stop()
    await test.drop()
  })

  const table = (kind: string) => tableOf(model.entities.get(kind) as Entity)

  async function plan(entries: readonly Entry[]): Promise<Plan & { readonly position: number }> {
    const stored = new Map<string, Row[]>(kinds.map((kind) => [kind, []]))
    const all = kinds.map((kind) => ({ ...table(kind), whole: true as const }))
    const { stamp } = await store.scan(all, ({ name }, rows) => {
      stored.get(name.replace('gateway_', ''))?.push(...rows)
    })
    const options = { entries, stored, scope: { prune: true }, nowMs: Date.now(), random: systemRandom }
    return { ...planChanges({ entities: model.entities, ...options }), position: stamp.position }
  }

  const changesOf = (plan: Plan): RowChange[] =>
    writesOf(plan).map(({ kind, before, after }) => ({ entity: table(kind), before, after }))

  it('makes the tables match any plan, with one event for each row @slow', async () => {
    const check = fc.asyncProperty(configuration, async (drafts) => {
      const entries = entriesOf(drafts)
      const planned = await plan(entries)
      expect(planned.conflicts).to.deep.equal([])
      const changes = changesOf(planned)
      const { stamp } = await store.write('t', (rows) => rows.writeAll(changes, planned.position))
      const replaced = changes.filter(({ before, after }) => before && after && before.id !== after.id)
      expect(stamp.position - planned.position).to.equal(changes.length + replaced.length)
      const again = await plan(entries)
      expect([again.changes, again.followers, again.kept]).to.deep.equal([[], [], entries.length])
    })
    await fc.assert(check, { numRuns: 20, seed: 1 })
  })

  const services = table('services')
  const service = (name: string, id: string = systemRandom.uuid()): Row => ({
    id,
    name,
    protocol: 'http',
    host: 'a.test',
    port: 80,
    retries: 5,
    enabled: true,
    created_at: 1,
    updated_at: 1,
  })
  const head = async () => (await store.scan([], () => undefined)).stamp.position
  const failure = (changes: readonly RowChange[], since: number) =>
    store
      .write(null, (rows) => rows.writeAll(changes, since))
      .then(
        () => expect.fail('it did not fail'),
        (error) => error,
      )

  it('rejects changes of a row that another transaction changed, deleted or referred to since', async () => {
    const before = service('old')
    await store.write(null, (rows) => rows.insert(services, before))
    const since = await head()
    const rename = [{ entity: services, before, after: { ...before, name: 'new' } }]
    const id = before.id as string
    const route = { protocols: ['http'], service: id }
    await store.write('oncall', (rows) => rows.insert(table('routes'), route))
    expect(await failure([{ entity: services, before }], since)).to.deep.include({ code: 'rows-changed' })
    await store.write(null, (rows) => rows.remove(table('routes'), { service: id }))
    await store.write('oncall', (rows) => rows.update(services, { id }, (row) => ({ ...row, port: 81 })))
    const refused = await failure(rename, since)
    expect(refused.event).to.deep.include({
      actor: 'oncall',
      operation: 'update',
      entity: 'gateway_services',
    })
    expect(refused.event.new).to.deep.include({ port: 81 })
    await store.write(null, (rows) => rows.remove(services, { id }))
    expect((await failure(rename, (await head()) - 1)).event.operation).to.equal('delete')
    expect((await failure(rename, 1e9)).event).to.equal(null)
  })

  it('writes everything or nothing, and reports a duplicate value', async () => {
    const since = await head()
    await store.write(null, (rows) => rows.insert(services, service('taken')))
    const names = Array.from({ length: 2500 }, (_, n) => `many-${n}`)
    const made = [...names, 'taken'].map((name) => ({ entity: services, after: service(name) }))
    expect(await failure(made, since)).to.deep.include({ code: 'already-exists', values: { name: 'taken' } })
    expect(await store.read(services, { name: 'many-0' })).to.equal(null)
    const { stamp } = await store.write(null, (rows) => rows.writeAll(made.slice(0, -1), since))
    expect(stamp.position).to.equal(since + 1 + names.length)
    const removed = made.slice(0, -1).map(({ entity, after }) => ({ entity, before: after }))
    await store.write(null, (rows) => rows.writeAll(removed, stamp.position))
  })

  it('waits for the deletion of a row that new rows refer to, instead of deadlocking', async () => {
    const owner = service('deleted')
    const plugins = table('plugins')
    const plugin = (name: string): Row => ({
      id: systemRandom.uuid(),
      name,
      service: owner.id as string,
      config: {},
      enabled: true,
      protocols: ['http'],
      created_at: 1,
      updated_at: 1,
    })
    const before = plugin('cors')
    await store.write(null, async (rows) => {
      await rows.insert(services, owner)
      await rows.insert(plugins, before)
    })
    const since = await head()
    const changes = [
      { entity: plugins, before, after: { ...before, enabled: false } },
      { entity: plugins, after: plugin('acl') },
    ]
    let refused: Promise<unknown> | undefined
    await store.write('oncall', (rows) =>
      rows.remove(services, { id: owner.id as string }, async () => {
        refused = failure(changes, since)
        const waiting =
          "select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
        await until(async () => (await test.query(waiting)).length > 0)
      }),
    )
    expect(await refused).to.deep.include({ code: 'rows-changed' })
  })

  it('deletes many rows in several messages, since each message has a time limit', async () => {
    const messages: string[] = []
    const recorder: KyselyPlugin = {
      transformQuery({ node }) {
        messages.push(JSON.stringify(node))
        return node
      },
      transformResult: async ({ result }) => result,
    }
    const changes = Array.from({ length: 2500 }, () => {
      return { entity: table('consumers'), before: { id: crypto.randomUUID() } }
    })
    const { position } = await plan([])
    await database.transaction(
      (trx, sealing) => writeChanges(trx.withPlugin(recorder), sealing, changes, position),
      {
        actor: 't',
      },
    )
    expect(messages.filter((text) => text.includes('delete from'))).to.have.length(3)
  })

  it('lets one of several plans for the same rows win', async () => {
    const before = service('shared')
    await store.write(null, (rows) => rows.insert(services, before))
    const since = await head()
    const writes = [81, 82, 83].map((port) =>
      store.write(null, (rows) =>
        rows.writeAll([{ entity: services, before, after: { ...before, port } }], since),
      ),
    )
    const results = await Promise.allSettled(writes)
    expect(results.map(({ status }) => status).sort()).to.deep.equal(['fulfilled', 'rejected', 'rejected'])
  })
})
