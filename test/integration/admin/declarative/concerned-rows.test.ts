// A job that reads only the consumers that it affects gets the same result as one that reads all rows.
//
// Random files take one database through many states. Their names, keys and ids come from small pools, so
// that entries often match, rename or collide with the rows of other consumers.
import { expect } from 'chai'
import fc from 'fast-check'
import { readAppliedFile } from '../../../../src/admin/declarative/applied-file.ts'
import { GatewayConfiguration } from '../../../../src/admin/declarative/configuration.ts'
import { deriveId } from '../../../../src/admin/declarative/planning/entity-ids.ts'
import { ChangeLog } from '../../../../src/admin/history/change-log.ts'
import { createRewind } from '../../../../src/admin/history/past.ts'
import { UndoPlanner } from '../../../../src/admin/history/undo-planner.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import type { Database } from '../../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../../src/datastore/rows/postgres-store.ts'
import type { OwnerSelection, TakeRows } from '../../../../src/datastore/rows/store.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import { uncheckedCapabilities as capabilities } from '../../../../src/model/row-needs.ts'
import type { Table } from '../../../../src/model/tables/define.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { configurationRequest } from '../../../../src/reports/configuration-change.ts'
import { withText } from '../../../support/admin/exports.ts'
import { describeWithKeyring, openWithKeys } from '../../../support/datastore/keyring-variants.ts'
import { type TestDatabase, testDatabase } from '../../../support/datastore/postgres.ts'
import { routeId as idOf } from '../../../support/proxy/routing.ts'

const clock = { ...systemClock, now: () => 1_700_000_000_000 }
const model = new GatewayModel({ plugins: pluginTypes([]), clock, random: systemRandom })

const pool = (prefix: string, size: number) => Array.from({ length: size }, (_, i) => `${prefix}${i}`)
const oneOf = <T>(values: readonly T[]) => fc.constantFrom(...values)
const seldom = <T>(value: fc.Arbitrary<T>, oneIn: number) =>
  fc.oneof({ arbitrary: fc.constant(undefined), weight: oneIn - 1 }, { arbitrary: value, weight: 1 })
const few = <T>(value: fc.Arbitrary<T>, oneIn: number, maxLength = 1) =>
  seldom(fc.array(value, { minLength: 1, maxLength }), oneIn)

const names = pool('Name', 12)
const consumerIds = [...pool('1', 8).map(idOf), ...names.map((name) => deriveId('consumers', name))]
const tags = seldom(oneOf([['a'], ['b'], ['a', 'b']]), 3)
const group = oneOf(pool('plan', 3))
const owner = fc.oneof(oneOf(names), oneOf(names), oneOf(consumerIds))
const key = {
  id: seldom(oneOf(pool('2', 6).map(idOf)), 6),
  key: oneOf([undefined, ...pool('key', 12)]),
  tags,
}
const ban = fc.constant({ name: 'request-termination' })

const consumer = fc.record({
  id: seldom(oneOf(consumerIds), 3),
  username: oneOf([undefined, ...names]),
  custom_id: seldom(oneOf(pool('custom', 12)), 2),
  tags,
  keyauth_credentials: few(fc.record(key), 2),
  hmacauth_credentials: few(fc.record({ username: oneOf(names), secret: oneOf(['s', 't']) }), 6),
  mtls_auth_credentials: few(fc.record({ subject_name: oneOf(names) }), 6),
  acls: few(fc.record({ group: oneOf(['staff', 'banned']), tags }), 3),
  plugins: few(ban, 20),
})

const guard = fc.oneof(
  fc.record({ name: fc.constant('key-auth'), config: fc.record({ anonymous: owner }) }),
  oneOf([
    { name: 'acl', config: { deny: ['banned', 'plan0'], include_consumer_groups: true } },
    { name: 'session' },
  ]),
)

const content = fc.record({
  consumers: fc.array(consumer, { maxLength: 2 }),
  keyauth_credentials: few(fc.record({ ...key, consumer: owner }), 6),
  consumer_groups: few(
    fc.record({
      id: seldom(oneOf(pool('3', 4).map(idOf)), 3),
      name: group,
      tags,
      consumers: few(fc.record({ username: oneOf(names) }), 2),
    }),
    3,
  ),
  plugins: few(guard, 4),
})

const step = fc.record({
  content,
  isDeck: fc.boolean(),
  tags: oneOf([[], [], [], ['a'], ['b']]),
  prune: oneOf([true, ...Array<boolean>(40).fill(false)]),
  /** The number of changes by which `at` and the undo reach back. */
  back: fc.integer({ min: 1, max: 6 }),
})

type Step = typeof step extends fc.Arbitrary<infer Drawn> ? Drawn : never

function requestOf({ content, isDeck, tags, prune }: Step) {
  const header = isDeck ? { _info: { select_tags: tags } } : { _transform: true }
  return fileRequest({ ...header, ...content }, { tags: isDeck ? [] : tags, prune })
}

function fileRequest(file: object, scope: object = {}) {
  const text = JSON.stringify({ _format_version: '3.0', ...file })
  return configurationRequest.parse({ files: [{ name: 'kong.yml', text }], ...scope })
}

class CountingStore extends PostgresStore {
  rows = 0
  isSelective = true

  override async scan(tables: readonly Table[], take: TakeRows, selection?: OwnerSelection) {
    const scanned = await super.scan(tables, take, this.isSelective ? selection : undefined)
    this.rows = scanned.value
    return scanned
  }
}

describeWithKeyring('an admin job that reads only the affected consumers', (keys) => {
  let test: TestDatabase
  let database: Database
  let store: CountingStore
  /** The results of all compared jobs. */
  let results: string
  let generated = 0

  beforeEach(async () => {
    test = await testDatabase()
    database = await openWithKeys(test, keys)
    store = new CountingStore(database)
    results = ''
  })
  afterEach(async () => {
    await database?.stop()
    await test?.drop()
  })

  function configuration(changeLog = new ChangeLog(database)): GatewayConfiguration {
    const history = {
      rewind: createRewind({ changeLog, model }),
      undoPlanner: new UndoPlanner({ changeLog, model, clock }),
    }
    const random = { ...systemRandom, hex: () => `generated${generated++}` }
    return new GatewayConfiguration({ model, clock, random, store, capabilities, ...history })
  }

  async function compare<T>(label: string, job: (gateway: GatewayConfiguration) => Promise<T>): Promise<T> {
    const first = generated
    store.isSelective = false
    const whole = await job(configuration())
    generated = first
    store.isSelective = true
    expect(await job(configuration()), label).to.deep.equal(whole)
    results += JSON.stringify(whole)
    return whole
  }

  async function apply(file: object) {
    const request = fileRequest(file)
    await compare('plan', (gateway) => gateway.plan(request))
    const { report } = await configuration().apply(request, 'test')
    expect(report.errors).to.deep.equal([])
    return report.position as number
  }

  const undoOf = (position: number) => ({ position, timeout_ms: 0, allow_opening: false })

  it('gives the same plan, shadow run, undo and export as a job that reads all rows @slow', async function () {
    this.timeout(600_000)
    const positions = [await apply({ consumers: names.slice(0, 8).map((username) => ({ username })) })]
    for (const drawn of fc.sample(step, { numRuns: Number(process.env.PLAN_STEPS ?? 120), unbiased: true })) {
      const request = requestOf(drawn)
      const label = JSON.stringify(drawn)
      const at = positions.at(-drawn.back) ?? (positions[0] as number)
      await compare(`plan and shadow of ${label}`, (gateway) => gateway.planShadow(request))
      await compare(`masked plan of ${label}`, (gateway) => gateway.plan(request, true))
      await compare(`plan at ${at} of ${label}`, (gateway) => gateway.plan({ ...request, at }))
      const { report } = await configuration().apply(request, 'test')
      if (report.outcome !== 'saved') continue
      positions.push(report.position as number)
      for (const position of [at, report.position as number])
        await compare(`undo of ${position} after ${label}`, (gateway) => gateway.undo(undoOf(position)))
      const selection = { tags: ['a'], format: drawn.isDeck ? 'deck' : 'kong' } as const
      await compare(`export after ${label}`, (gateway) =>
        withText((write) => gateway.export(selection, write)),
      )
    }
    const cases = [
      'has the same key',
      'which would be deleted',
      'untagged-child',
      'with different tags',
      '"username":{"old":"',
      '"id":{"old":"',
      '"action":"delete"',
      'rows-changed',
      'may be admitted as',
    ]
    expect(cases.filter((text) => !results.includes(text))).to.deep.equal([])
  })

  it('reads the named consumer with its credentials, and no other', async () => {
    await apply({
      consumers: names.map((username) => ({ username, keyauth_credentials: [{ key: username }] })),
    })
    await apply({ consumers: [{ username: 'Name3', acls: [{ group: 'staff' }] }] })
    expect(store.rows).to.equal(2)
  })

  it("prunes what a node's configuration file has created, and stops at a credential that the file did not create", async () => {
    await apply({ consumers: [{ username: 'ann', keyauth_credentials: [{ key: 'by-hand' }] }] })
    const request = fileRequest({ consumers: [{ username: 'bob' }] })
    const before = {
      ...(await readAppliedFile(store)),
      created: [`consumers ${deriveId('consumers', 'ann')}`],
    }
    const { report } = await compare('apply', (gateway) =>
      gateway.apply(request, 'test', { before, digest: 'new', node: 'one' }),
    )
    expect(report.errors[0]?.message).to.include('depends on consumer ann, which would be deleted')
  })

  it('reports the consumer that had a key at an earlier moment', async () => {
    const withKey = (username: string) => ({ consumers: [{ username, keyauth_credentials: [{ key: 'k' }] }] })
    const at = await apply({ consumers: [...withKey('ann').consumers, { username: 'cy' }] })
    await apply(withKey('cy'))
    const request = fileRequest(withKey('bob'), { at })
    const { changes } = await compare('plan', (gateway) => gateway.plan(request))
    expect(changes.map(({ label }) => label)).to.include('keyauth credential of consumer ann')
  })

  for (const [anonymous, username] of [
    ['guest', 'Guest'],
    ['ärger', 'ÄRGER'],
    ['ΟΔΟΣ', 'Οδος'],
    ['İpek', 'İpek'],
    ['İpek', 'i\u0307pek'],
    ['straße', 'STRAẞE'],
    ['kim', '\u212aim'],
    ['\u212aim', 'Kim'],
    ['haÿ', 'HAŸ'],
  ])
    it(`requires confirmation for an undo if a security plugin refers to the consumer ${username} as ${anonymous} @slow`, async () => {
      await apply({
        consumers: [{ username, acls: [{ group: 'staff' }] }, { username: 'ann' }, { username: 'Öther' }],
        plugins: [
          { name: 'key-auth', config: { anonymous } },
          { name: 'acl', config: { allow: ['staff'] } },
        ],
      })
      const position = await apply({ keyauth_credentials: [{ consumer: 'ann', key: 'k' }] })
      const { report } = await compare('undo', (gateway) => gateway.undo(undoOf(position)))
      expect(report.openings[0]?.message).to.include(`its callers may be admitted as ${username}`)
      expect(store.rows).to.equal(6)
    })

  it('reads the recent events of the consumer that an undo restores, and of no other', async () => {
    const consumers = names.map((username) => ({ username, acls: [{ group: 'banned' }] }))
    await apply({ consumers, plugins: [{ name: 'acl', config: { deny: ['banned'] } }] })
    const id = deriveId('consumers', 'Name3')
    await test.query(`delete from gateway_acls where consumer = '${id}'`)
    await test.query(`delete from gateway_consumers where id = '${id}'`)
    const changeLog = new ChangeLog(database)
    const { head } = await changeLog.ends()
    const { parse } = changeLog
    const owners = new Set<unknown>()
    Object.assign(changeLog, {
      parse(row: Parameters<typeof parse>[0]) {
        const event = parse(row)
        if (event.entity !== 'gateway_plugins') owners.add(event.new?.consumer ?? event.new?.id ?? id)
        return event
      },
    })
    const { report } = await configuration(changeLog).undo(undoOf(head))
    expect(report.openings[0]?.message).to.include('is restored without its previous group banned')
    expect([...owners]).to.deep.equal([id])
  })

  it('requires confirmation for an undo if any other consumer is in a group with a security plugin', async () => {
    const gold = {
      name: 'gold',
      consumers: [{ username: 'ann' }],
      plugins: [{ name: 'request-termination' }],
    }
    await apply({ consumers: [{ username: 'ann' }], consumer_groups: [gold], plugins: [{ name: 'session' }] })
    const position = await apply({ consumers: [{ username: 'bob' }] })
    const { report } = await compare('undo', (gateway) => gateway.undo(undoOf(position)))
    expect(report.openings[0]?.message).to.include('may identify its callers as someone else')
  })
})
