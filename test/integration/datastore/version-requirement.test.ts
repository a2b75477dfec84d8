import { expect } from 'chai'
import fc from 'fast-check'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import {
  matches,
  otherThan,
  type Pattern,
  present,
  toPredicate,
} from '../../../migrations/gateway/row-patterns.ts'
import { markerOf, versionRequirement } from '../../../migrations/gateway/version-requirement.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { SealingKey } from '../../../src/base/keyring.ts'
import { sealValue } from '../../../src/base/sealed-row.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { testKey } from '../../support/node/keyring.ts'
import { itHolds } from '../../support/property.ts'

const signing = versionRequirement({
  version: '0.100.0',
  subject: "a guard's signature",
  condition: {
    plugins: [{ name: 'guard', config: { others: { kind: 'a', url: /\/signed$/ } } }],
    routes: [{ protocols: ['tcp', 'tls'], expression: otherThan() }],
  },
})
const status = versionRequirement({
  version: '0.101.0',
  subject: 'status of guard',
  condition: { plugins: [{ name: 'guard', config: { status: present } }] },
})
const signed = { others: [{ kind: 'b' }, { kind: 'a', url: 'http://a.test/signed' }] }
const unsigned = { others: [{ kind: 'a' }, { kind: 'b', url: 'http://a.test/signed' }] }

describe('a migration from versionRequirement', () => {
  let owned: TestDatabase
  let db: Kysely<unknown>

  before(async () => {
    owned = await testDatabase()
    db = new Kysely({ dialect: new PostgresDialect({ pool: new pg.Pool({ ...owned, max: 1 }) }) })
    for (const { up } of [signing, status]) await up(db)
  })
  afterEach(() => owned.query('delete from gateway_plugins; delete from gateway_routes; delete from nodes'))
  after(async () => {
    await db.destroy()
    await owned.drop()
  })

  /** Resolves with the error message, or with an empty string. */
  const attempt = (text: string, ...values: unknown[]) =>
    owned.query(text, values).then(
      () => '',
      (error) => error.message,
    )
  const register = (version: string) =>
    attempt(
      `insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version)
       values ($1, '10.0.0.1:7946', 'alive', 60, $1)`,
      version,
    )
  const requirements = async () =>
    (await owned.query(`select name from migrations_core where name like 'requires-0.10_.0' order by 1`)).map(
      ({ name }) => name.slice('requires-'.length),
    )
  const addRoute = (protocol: string, expression: string | null) =>
    attempt(
      'insert into gateway_routes (protocols, expression) values ($1, $2)',
      `["${protocol}"]`,
      expression,
    )

  for (const isSealed of [false, true])
    describe(isSealed ? 'with a keyring' : 'without a keyring', () => {
      const marks = markerOf([signing.requirement, status.requirement])
      const [table, column] = ['gateway_plugins', 'config']
      const key = new SealingKey(testKey('first').text)
      const stored = (config: JsonObject) =>
        isSealed ? sealValue(key, { table, column }, config, false, marks(table, column, config)) : config
      const add = (config: JsonObject, name = 'guard') =>
        attempt(
          `insert into gateway_plugins (name, config, protocols) values ($1, $2, '[]')`,
          name,
          stored(config),
        )
      const change = (config: JsonObject) =>
        attempt(`update gateway_plugins set config = $1 where name = 'guard'`, stored(config))

      it('rejects a row that has or gets the feature while an older node is registered, and no other row', async () => {
        await register('0.99.0')
        await register('0.100.0')
        const message = "nodes with a version before 0.100.0 cannot serve a guard's signature: 0.99.0"
        expect(await add(signed)).to.equal(message)
        expect([await add(signed, 'other'), await add(unsigned)]).to.deep.equal(['', ''])
        expect(await change(signed)).to.equal(message)
        expect(await change({ status: null })).to.match(
          /before 0.101.0 cannot serve status of guard: 0.100.0, 0.99.0$/,
        )
        expect(await requirements()).to.deep.equal([])
      })

      it('locks older nodes out until the last such row of each version is gone', async () => {
        await add({ ...signed, status: 200 })
        expect(await requirements()).to.deep.equal(['0.100.0', '0.101.0'])
        await change(signed)
        expect(await register('0.100.0')).to.equal('')
        expect(await register('0.99.0')).to.include('requires troop 0.100.0 or newer')
        await addRoute('tls', 'tls.sni == "a"')
        await owned.query('delete from gateway_plugins')
        expect(await requirements()).to.deep.equal(['0.100.0'])
        await owned.query('update gateway_routes set expression = null')
        expect(await register('0.99.0')).to.equal('')
      })

      it('lets a row that predates it be changed, but not gain another feature', async () => {
        await add(signed)
        await owned.query(`delete from migrations_core where name = 'requires-0.100.0'`)
        await register('0.99.0')
        expect(await change({ ...signed, timeout: 1 })).to.equal('')
        expect(await change({ ...signed, status: 200 })).to.include('status of guard')
      })
    })

  it('rejects a combination of columns, also in a bulk write or with another search path', async () => {
    await register('0.99.0')
    expect([await addRoute('http', 'http.path == "/"'), await addRoute('tcp', null)]).to.deep.equal(['', ''])
    const insert = `insert into public.gateway_routes (protocols, expression) values ('["udp", "tcp"]', 'x')`
    for (const setting of ['troop.bulk = on', `search_path = ''`])
      expect(await attempt(`set local ${setting}; ${insert}`)).to.include('before 0.100.0 cannot serve')
  })

  it('makes a write fail with a code and a hint, until the older node has left or expired', async () => {
    const database = openDatabase(owned)
    const plugins = storedEntities.find(({ name }) => name === 'gateway_plugins') as Table
    const row = { name: 'guard', config: signed, protocols: [] }
    const write = () => new PostgresStore(database).write(null, (rows) => rows.insertMany(plugins, [row]))
    for (const version of ['0.98.0', '0.99.9-rc.1']) await register(version)
    const error = await write().catch((error) => error)
    expect(error).to.include({ code: 'nodes-too-old' })
    expect(error.message).to.include('0.98.0, 0.99.9-rc.1')
    expect(error.hint).to.include('troop cluster force-leave')
    await owned.query(`update nodes set status = 'left' where name = '0.98.0'`)
    await owned.query(`update nodes set last_seen = now() - interval '61 s' where name <> '0.98.0'`)
    await write().finally(() => database.stop())
    expect(await requirements()).to.deep.equal(['0.100.0'])
  })

  it('keeps the form of its marks, which are stored', () => {
    const pem: Pattern = { a: [null, present, /b/i, otherThan(1)], '*': true }
    const marks = markerOf([{ ...status.requirement, condition: { keys: [{ pem }] } }])
    expect(marks('gateway_keys', 'pem', { a: true })).to.deep.equal(['matches:0bd2a6429cb4'])
  })

  itHolds('matches the same values in Postgres as in a node', 1000, async (numRuns) => {
    const scalar = fc.constantFrom('a', 'ab', 'A', '"\\', 1, 2, true, false, null)
    const objectOf = <T>(names: string[], member: fc.Arbitrary<T>) =>
      fc.dictionary(fc.constantFrom(...names), member, { maxKeys: 2, noNullPrototype: true })
    const jsonOf = (depth: number): fc.Arbitrary<unknown> => {
      const single = depth === 0 ? scalar : fc.oneof(scalar, objectOf(['x', 'y'], jsonOf(depth - 1)))
      return fc.oneof(single, fc.array(single, { maxLength: 2 }))
    }
    const patternOf = (depth: number): fc.Arbitrary<Pattern> => {
      const leaf = fc.oneof(
        scalar,
        scalar.map((value) => otherThan(value)),
        fc.constantFrom<Pattern>(present, /^a/, /a$/i),
      )
      const single = depth === 0 ? leaf : fc.oneof(leaf, objectOf(['x', 'y', '*'], patternOf(depth - 1)))
      return fc.oneof(single, fc.array(single, { minLength: 1, maxLength: 2 }))
    }
    const cases = fc.sample(fc.tuple(patternOf(2), jsonOf(2)), { numRuns: numRuns * 3, seed: 1 })
    const found = await owned.query(
      'select value @@ predicate as "isMatch" from unnest($1::jsonpath[], $2::jsonb[]) given (predicate, value)',
      [cases.map(([pattern]) => toPredicate(pattern)), cases.map(([, value]) => JSON.stringify(value))],
    )
    for (const [index, [pattern, value]] of cases.entries())
      expect(found[index].isMatch, `${toPredicate(pattern)} for ${JSON.stringify(value)}`).to.equal(
        matches(pattern, [value]),
      )
  })

  it('adds no trigger for a further requirement of a table', async () => {
    const count = `select from pg_trigger where tgname like 'require_newer%' and tgrelid = 'gateway_plugins'::regclass`
    expect(await owned.query(count)).to.have.length(3)
  })
})
