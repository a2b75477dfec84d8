import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import pg from 'pg'
import { codeOf } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import type { Query } from '../../../src/catalog/keys.ts'
import { loggedOf } from '../../../src/catalog/local-copy/copied-rows.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import { CopyNode, shippedTables } from '../../support/catalog/copy-node.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { byKey, credential } from '../../support/model/tables.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { until } from '../../support/wait.ts'

const tables = loggedOf(shippedTables).filter(({ lookups }) => lookups.length > 0)
const ids = ['0', '5', '9', 'a', 'f'].map((digit) => `${digit.repeat(8)}-0000-4000-8000-000000000000`)
/** Strings that look alike, or like parts of a cache key, or like numbers. */
const texts = ['a', 'A', '', '%', 'a:%', "é'🙂", '1', '01']

describe('local copy of Postgres', () => {
  let test: TestDatabase
  let proxy: TcpProxy
  let database: Database
  let folder: string
  let node: CopyNode

  beforeEach(async () => {
    test = await testDatabase()
    proxy = await TcpProxy.to(test.host, test.port)
    folder = await mkdtemp(join(tmpdir(), 'troop-copy-'))
    database = openDatabase(test, { port: proxy.port })
  })

  afterEach(async () => {
    await node.stop()
    await database.stop()
    await proxy.stop()
    await test.drop()
    await rm(folder, { recursive: true })
  })

  const addKeys = (count: number) =>
    test.query(`
      with bob as (insert into gateway_consumers (username) values ('bob') returning id)
      insert into gateway_keyauth_credentials (consumer, key) select id, 'k' || i from bob, generate_series(1, ${count}) i`)
  const find = (key: string) =>
    node.catalog
      .find(credential, byKey, [key])
      .then(({ value }) => (value as Row | null)?.key ?? null, codeOf)

  it('returns the same result as Postgres for every shipped lookup, after writes during and after the fill @slow', async () => {
    const rows = await RandomRows.open(test)
    const rounds = fc.sample(
      fc.array(fc.array(fc.nat(), { minLength: 8, maxLength: 8 }), { minLength: 300, maxLength: 300 }),
      {
        seed: Number(process.env.SEED ?? 31),
        numRuns: 3,
        unbiased: true,
      },
    )
    const [before = [], during = [], after = []] = rounds
    await rows.write(before)
    node = new CopyNode(database, folder, { pageRows: 2 })
    await node.start()
    await Promise.all([rows.write(during), node.filled().then(() => node.catalog.purgeAll())])
    await rows.write(after)
    await node.catchUp()
    await until(() => tables.every((entity) => node.copy.isFirstFor(entity)))

    const withRows = new Set<string>()
    for (const query of rows.queries()) {
      const { entity, lookup, values } = query
      const expected = await node.store.find(entity, lookup, [values], 'primary')
      expect(await node.copy.find(query, 60_000), `${lookup.prefix} ${values}`).to.deep.equal(expected)
      if (expected.value.length > 0) withRows.add(lookup.prefix)
    }
    expect([...withRows]).to.have.members(
      tables.flatMap(({ lookups }) => lookups.map(({ prefix }) => prefix)),
    )
    expect(node.copy.status).to.include({ state: 'complete', differences: 0 })
  })

  it('is filled and checked in pages of a megabyte if rows are large @slow', async () => {
    await test.query(`
      insert into gateway_consumers (username, tags)
      select 'c' || i, jsonb_build_array(repeat('x', case when i % 10 = 0 then 400000 else 1 end)) from generate_series(1, 150) i`)
    node = new CopyNode(database, folder)
    const readPage = node.store.page.bind(node.store)
    const sizes: number[] = []
    node.store.page = async (...query) => {
      const page = await readPage(...query)
      sizes.push(JSON.stringify(page.value).length)
      return page
    }
    await node.start()
    await node.filled()
    const table = gatewayTables.consumers
    await node.catalog.purgeAll()
    await until(() => node.copy.isFirstFor(table))

    expect(Math.max(...sizes)).to.be.within(2 ** 20, 1.5 * 2 ** 20)
    const all = { after: null, size: 1000 }
    expect((await node.copy.readPage(table, all)).value).to.deep.equal((await readPage(table, all)).value)
    expect(node.copy.status).to.include({ state: 'complete', differences: 0 })
  })

  it('serves the lookup during which the connection to Postgres breaks @slow', async () => {
    await addKeys(3)
    node = new CopyNode(database, folder)
    await node.start()
    await node.filled()
    proxy.onRequest = () => proxy.cut()
    expect([await find('k1'), await find('other')]).to.deep.equal(['k1', null])
  })

  it('sends nothing to Postgres for a first lookup @slow', async () => {
    await addKeys(3)
    node = new CopyNode(database, folder)
    await node.start()
    await node.filled()
    const { bytes } = proxy
    expect([await find('k1'), await find('other'), proxy.bytes]).to.deep.equal(['k1', null, bytes])
  })

  it('keeps everything that was applied before a stop for the next start @slow', async () => {
    await addKeys(2500)
    node = new CopyNode(database, folder)
    await node.start()
    await node.filled()
    await test.query(`delete from gateway_keyauth_credentials where key = 'k7'`)
    await node.catchUp()
    const { applied } = node.catalog
    await node.stop()

    node = new CopyNode(database, folder)
    node.isUnreachable = true
    expect(await node.catalog.loadFromCopy()).to.deep.equal(applied)
    expect([await find('k7'), await find('k2500')]).to.deep.equal([null, 'k2500'])
  })

  it('leaves lookups to Postgres while its folder cannot be written, and is filled afterwards @slow', async () => {
    await addKeys(3)
    const blocked = join(folder, 'copy')
    await writeFile(blocked, '')
    node = new CopyNode(database, blocked)
    await node.start()
    expect(await node.filled().catch(String)).to.include(blocked)
    expect(await find('k1')).to.equal('k1')
    await rm(blocked)
    await until(() => node.copy.completeId !== undefined)
  })

  it('is not needed for a key that the read replica has while the primary is unreachable', async () => {
    await addKeys(3)
    await database.stop()
    database = openDatabase(test, { port: proxy.port, readUrl: `postgres://${test.host}:${test.port}` })
    node = new CopyNode(database, folder)
    await node.copy.stop()
    await node.start()
    proxy.onRequest = () => proxy.cut()
    node.isUnreachable = true
    expect([await find('k1'), await find('other')]).to.deep.equal(['k1', null])
  })
})

/** Writes rows with few different keys to all tables that have lookups. */
class RandomRows {
  readonly #test: TestDatabase
  /** The columns of type uuid, as `table.column`. */
  readonly #idColumns: ReadonlySet<string>

  private constructor(test: TestDatabase, idColumns: ReadonlySet<string>) {
    this.#test = test
    this.#idColumns = idColumns
  }

  /** Drops the constraints that rows with nothing but keys would break. Unique values stay unique. */
  static async open(test: TestDatabase): Promise<RandomRows> {
    const names = tables.map(({ name }) => name)
    const drops = await test.query(
      `select format('alter table %s drop constraint %I', conrelid::regclass, conname) as statement from pg_constraint
       where conrelid::regclass::text = any($1) and contype in ('c', 'f')
       union all
       select format('alter table %I alter %I drop not null', table_name, column_name) from information_schema.columns
       where table_name = any($1) and column_name <> 'id' and is_nullable = 'NO'`,
      [names],
    )
    await test.query(drops.map(({ statement }) => statement).join(';'))
    const columns = await test.query(
      `select table_name || '.' || column_name as name from information_schema.columns where data_type = 'uuid'`,
    )
    return new RandomRows(test, new Set(columns.map(({ name }) => name)))
  }

  /** @param steps  each is a list of random numbers, and describes one write */
  async write(steps: readonly (readonly number[])[]): Promise<void> {
    const { host, port, user, password, database } = this.#test
    const client = new pg.Client({ host, port, user, password, database })
    await client.connect()
    try {
      for (const step of steps) await client.query(...this.#statementOf([...step])).catch(unlessDuplicate)
    } finally {
      await client.end()
    }
  }

  *queries(): Generator<Query> {
    for (const entity of tables) {
      for (const lookup of entity.lookups) {
        const choices = lookup.by.map((column) => this.#valuesOf(entity, column))
        const all = choices.reduce<(string | null)[][]>(
          (starts, values) => starts.flatMap((start) => values.map((value) => [...start, value])),
          [[]],
        )
        for (const values of all) yield { entity, lookup, values }
      }
    }
  }

  #statementOf(numbers: number[]): [string, unknown[]] {
    const pick = <T>(choices: readonly T[]) => choices[(numbers.pop() ?? 0) % choices.length] as T
    const entity = pick(tables)
    const kind = pick(['insert', 'insert', 'insert', 'update', 'update', 'delete'])
    const id = pick(ids)
    if (kind === 'delete') return [`delete from ${entity.name} where id = $1`, [id]]
    const columns = [...new Set(['id', ...entity.lookups.flatMap(({ by }) => by)])]
    const values = columns.map((column) => pick(this.#valuesOf(entity, column)))
    const places = columns.map((_, i) => `$${i + 1}`)
    if (kind === 'insert') return [`insert into ${entity.name} (${columns}) values (${places})`, values]
    return [`update ${entity.name} set (${columns}) = row(${places}) where id = '${id}'`, values]
  }

  #valuesOf({ name }: Table, column: string): readonly (string | null)[] {
    if (column === 'id') return ids
    return this.#idColumns.has(`${name}.${column}`) ? [...ids.slice(0, 2), null] : [...texts, null]
  }
}

function unlessDuplicate(error: unknown): void {
  if (codeOf(error) !== '23505') throw error
}
