// Files that nodes apply by themselves, on Postgres.
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { GatewayConfiguration } from '../../../src/admin/declarative/configuration.ts'
import { type RunInChildProcess, serviceOf } from '../../../src/admin/declarative/configuration-service.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import type { LogFields, Logger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { DatastoreAway, DatastoreError } from '../../../src/datastore/postgres/errors.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { NotReached } from '../../../src/event-log/errors.ts'
import { FileApplier } from '../../../src/features/config-files/file-applier.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { uncheckedCapabilities as capabilities } from '../../../src/model/row-needs.ts'
import { gatewayTables } from '../../../src/model/stored.ts'
import { patientDatabase } from '../../support/admin/gateway-admin.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase } from '../../support/event-log/log.ts'
import { retryUntil, until } from '../../support/wait.ts'

const { services } = gatewayTables
/** The one-second intervals are sped up. */
const clock = {
  ...systemClock,
  sleep: (ms: number, signal?: AbortSignal) => systemClock.sleep(ms / 50, signal),
}

function fileOf(...names: string[]): string {
  const list = names.map((name) => `- name: ${name}\n  url: http://${name}.test\n`)
  return `_format_version: "3.0"\nservices:\n${list.join('')}`
}

class RecordingLogger implements Logger {
  readonly lines: (readonly [sentence: string, fields: LogFields])[] = []
  #added = Promise.withResolvers<void>()

  scope = () => this
  debug = () => undefined
  info = (...line: [string, LogFields?]) => this.#add(...line)
  warn = (...line: [string, LogFields?]) => this.#add(...line)
  error = (...line: [string, LogFields?]) => this.#add(...line)

  /** Waits for the next line with this prefix, and discards earlier lines. */
  async next(start: string): Promise<LogFields> {
    const find = () => this.lines.findIndex(([sentence]) => sentence.startsWith(start))
    const index = await retryUntil(find, (found) => found >= 0, {
      claim: `the line "${start}"`,
      pause: () => this.#added.promise,
      seen: () => JSON.stringify(this.lines),
    })
    return this.lines.splice(0, index + 1)[index]?.[1] as LogFields
  }

  #add(sentence: string, fields: LogFields = {}): void {
    this.lines.push([sentence, fields])
    this.#added.resolve()
    this.#added = Promise.withResolvers()
  }
}

describe('files that a node applies', () => {
  let test: TestDatabase
  let database: Database
  let store: PostgresStore
  let dir: string
  const running: FileApplier[] = []
  beforeEach(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    store = new PostgresStore(database)
    dir = await mkdtemp(join(tmpdir(), 'troop-apply-'))
  })
  afterEach(async () => {
    for (const applier of running.splice(0)) applier.stop()
    await database.stop()
    await test.drop()
    await rm(dir, { recursive: true })
  })

  /** A node with its own file. */
  const prepare = async (
    node: string,
    text: string,
    own = store,
    onPublish = () => {},
    runInChildProcess?: RunInChildProcess,
  ) => {
    const path = join(dir, `${node}.yml`)
    await writeFile(path, text)
    const logger = new RecordingLogger()
    const applier = new FileApplier({
      capabilities,
      names: [path],
      reading: { env: false, skip_unknown: true },
      plugins: () => [],
      store: own,
      ...(runInChildProcess && { runInChildProcess }),
      publish: async () => {
        onPublish()
        return { applied: 1, of: 1, lagging: [] }
      },
      log: { watch: () => ({ end: () => undefined }) },
      node,
      services: { clock, random: systemRandom, logger },
    })
    running.push(applier)
    const write = async (next: string) => {
      // The file is replaced atomically, since a partly written file could cause a log line.
      await writeFile(`${path}.new`, next)
      await rename(`${path}.new`, path)
    }
    return { applier, logger, write }
  }
  const names = async () =>
    (await store.list(services, {}, { page: 1, size: 100 })).rows.map(({ name }) => name).sort()
  const insert = (row: Row) => store.write(null, (rows) => rows.insert(services, row))
  const head = async () => (await store.page(services, { columns: ['id'], after: null, size: 1 })).stamp

  it('delete the entities that they created and no longer contain, and nothing else @slow', async () => {
    await insert({ name: 'by-hand', protocol: 'http', host: 'a', port: 80 })
    await insert({ name: 'adopted', protocol: 'http', host: 'a', port: 80 })
    const { applier, logger, write } = await prepare('one', fileOf('a', 'b', 'adopted'))
    await applier.start()
    expect(await names()).to.deep.equal(['a', 'adopted', 'b', 'by-hand'])
    await write(fileOf('b', 'c'))
    expect(await logger.next('files applied')).to.include({ create: 2, delete: 0, update: 1 })
    expect(await logger.next('files applied')).to.include({ create: 1, delete: 1 })
    expect(await names()).to.deep.equal(['adopted', 'b', 'by-hand', 'c'])
    // An entity that left the file and was then created by hand no longer belongs to the file.
    await insert({ name: 'a', protocol: 'http', host: 'a', port: 80 })
    await write(fileOf('d'))
    await logger.next('files applied')
    expect(await names()).to.deep.equal(['a', 'adopted', 'by-hand', 'd'])
  })

  it('cause a warning about routes that run without a skipped plugin, at startup and in the log @slow', async () => {
    const routes = 'routes: [{name: bays, paths: [/bays], plugins: [{name: opa}]}]'
    const { applier, logger } = await prepare('one', `_format_version: "3.0"\n${routes}`)
    const omitted = await applier.start()
    expect(omitted.join()).to.match(/one\.yml:2: plugin opa: skipped .*; route bays runs without it$/)
    expect(await logger.next('parts of the files were left out')).to.deep.include({ omitted })
  })

  it('are compared in a separate thread if they are large @slow', async () => {
    const model = new GatewayModel({ plugins: [], clock, random: systemRandom })
    const service = serviceOf(
      new GatewayConfiguration({ model, capabilities, clock, random: systemRandom, store }),
    )
    let runs = 0
    const runInChildProcess: RunInChildProcess = (ask) => {
      runs++
      return ask(service)
    }
    const { applier, logger, write } = await prepare('one', fileOf('a'), store, undefined, runInChildProcess)
    await applier.start()
    await logger.next('files applied')
    expect(runs).to.equal(0)
    await write(fileOf(...Array.from({ length: 2000 }, (_, i) => `many-${i}`)))
    expect(await logger.next('files applied')).to.include({ create: 2000, delete: 1 })
    expect(runs).to.equal(1)
    // YAML aliases let a short file expand to a large one.
    await write(`${fileOf('a')}\n_ignore: [&text x, ${Array(20).fill('*text')}]`)
    await logger.next('files applied')
    expect(runs).to.equal(2)
  })

  it('write nothing if nothing differs @slow', async () => {
    const one = await prepare('one', fileOf('a', 'b'))
    await one.applier.start()
    const before = await head()
    const [record] = await test.query('select * from applied_file')
    const other = await prepare('two', fileOf('a', 'b'))
    await other.applier.start()
    expect(await head()).to.deep.equal(before)
    expect(await test.query('select * from applied_file')).to.deep.equal([record])
  })

  it('are written once by nodes that start concurrently @slow', async () => {
    const same = await Promise.all(['one', 'two', 'three'].map((node) => prepare(node, fileOf('a', 'b'))))
    await Promise.all(same.map(({ applier }) => applier.start()))
    const written = await test.query(`select distinct first from events where body like '%start --apply%'`)
    expect(written).to.have.length(1)
  })

  it('replace each other even if both were planned before either was written @slow', async () => {
    const arrived = Promise.withResolvers<void>()
    let count = 0
    const gated = new PostgresStore(database)
    gated.write = async (...args) => {
      if (++count === 2) arrived.resolve()
      await arrived.promise
      return store.write(...args)
    }
    const both = await Promise.all(['x', 'y'].map((name) => prepare(name, fileOf(name), gated)))
    await Promise.all(both.map(({ applier }) => applier.start()))
    expect(count).to.equal(3)
    const [{ node = '' } = {}] = await test.query<{ node: string }>('select node from applied_file')
    expect(await names()).to.deep.equal([node])
  })

  it('change nothing if they are invalid, and the error is logged once @slow', async () => {
    const { applier, logger, write } = await prepare('one', fileOf('a'))
    await applier.start()
    const before = await head()
    await write(`${fileOf('a')}  prot: 5\n`)
    const { errors } = await logger.next('files refused')
    expect(errors).to.deep.equal([
      `${join(dir, 'one.yml')}:5: service a, prot: unknown field (did you mean port?)`,
    ])
    applier.retry()
    await logger.next('files refused')
    await write('')
    expect((await logger.next('files refused')).errors).to.deep.equal([`${join(dir, 'one.yml')} is empty`])
    await write(fileOf('b'))
    await logger.next('files applied')
    expect(logger.lines).to.deep.equal([])
    expect((await head()).position).to.equal(before.position + 2)
  })

  it('may contain no entities, unless that would delete some @slow', async () => {
    const { applier, logger, write } = await prepare('one', '_format_version: "2.1"\n_transform: true\n')
    await applier.start()
    await logger.next('files applied')
    await write(fileOf('a'))
    await logger.next('files applied')
    await write('_format_version: "3.0"\nservices: []\n')
    expect(String((await logger.next('files refused')).errors)).to.include('no entities were found')
    expect(await names()).to.deep.equal(['a'])
  })

  it('prevent startup if they are invalid @slow', async () => {
    const { applier } = await prepare('one', `${fileOf('a')}  prot: 5\n`)
    const error = await applier.start().catch((error) => error)
    expect(error).to.include({ code: 'files-refused' })
    expect(error.errors[0]).to.include({ line: 5, entity: 'service a', field: 'prot' })
  })

  it('are applied although another transaction has made the first attempt fail @slow', async () => {
    const own = new PostgresStore(database)
    let count = 0
    own.write = (...args) => {
      if (++count === 1) throw new DatastoreError('deadlock detected', undefined, '40P01')
      return store.write(...args)
    }
    const { applier } = await prepare('one', fileOf('a'), own)
    await applier.start()
    expect([count, await names()]).to.deep.equal([2, ['a']])
  })

  it('delay startup while the datastore is unreachable or busy, if the node may wait @slow', async () => {
    const timeout = new DatastoreError('canceling statement', undefined, '57014')
    const failures = [new DatastoreAway(new Error('refused')), ...Array(5).fill(timeout)]
    const own = new PostgresStore(database)
    own.write = (...args) => (failures.length > 0 ? Promise.reject(failures.shift()) : store.write(...args))
    const { applier } = await prepare('one', fileOf('a'), own)
    const waits: string[] = []
    await applier.start(async (error) => void waits.push((error as Error).message))
    expect(waits).to.deep.equal(['the database cannot be reached', 'the database is too busy'])
    expect(await names()).to.deep.equal(['a'])
  })

  it('are read again after an outage that has delayed startup @slow', async () => {
    const failures = [new DatastoreAway(new Error('refused'))]
    const own = new PostgresStore(database)
    own.write = (...args) => (failures.length > 0 ? Promise.reject(failures.shift()) : store.write(...args))
    const { applier, logger, write } = await prepare('one', fileOf('old'), own)
    await applier.start(() => write(fileOf('new', 'newer')))
    expect((await logger.next('files applied')).create).to.equal(2)
  })

  it('delay startup until this node has applied them', async () => {
    let count = 0
    const { applier, logger } = await prepare('one', fileOf('a'), store, () => {
      if (++count < 3) throw new NotReached(2, 1, 5000)
    })
    await applier.start()
    expect([count, (await logger.next('files applied')).create]).to.deep.equal([3, 1])
  })

  it('delay startup for over a minute until this node has applied them, if the node may wait @slow', async () => {
    const waits: string[] = []
    let publications = 0
    const { applier } = await prepare('one', fileOf('a'), store, () => {
      if (waits.length === 0) throw new NotReached(2, 1, 5000)
      publications++
    })
    await applier.start(async (error) => void waits.push((error as Error).message))
    expect([waits, publications]).to.deep.equal([['the database is too busy'], 1])
  })

  it('wait for an unreachable datastore, except during startup @slow', async () => {
    let isUnreachable = true
    let failures = 0
    const own = new PostgresStore(database)
    own.write = (...args) => {
      if (!isUnreachable) return store.write(...args)
      failures++
      throw new DatastoreAway(new Error('refused'))
    }
    const one = await prepare('one', fileOf('a'), own)
    expect(await one.applier.start().catch(({ code }) => code)).to.equal('datastore-away')
    isUnreachable = false
    const two = await prepare('two', fileOf('a'), own)
    await two.applier.start()
    isUnreachable = true
    await two.write(fileOf('b'))
    await two.logger.next('files not applied yet')
    // The newest version is applied once the datastore is back.
    await two.write(fileOf('c'))
    // The next attempt may have read the files before.
    const since = failures
    await until(() => failures >= since + 2)
    isUnreachable = false
    await two.logger.next('files applied')
    expect(await names()).to.deep.equal(['c'])
    expect(two.logger.lines).to.deep.equal([])
  })
})
