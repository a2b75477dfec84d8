// The Admin API over the local copy, and the snapshots that exports read.

import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { sql } from 'kysely'
import { describeError } from '../../../src/base/errors.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import type { StoredCopy } from '../../../src/catalog/local-copy/copy-storage.ts'
import { CopyStore } from '../../../src/catalog/local-copy/copy-store.ts'
import { ReceiptFile } from '../../../src/catalog/local-copy/receipt-file.ts'
import { SqliteStorage } from '../../../src/catalog/local-copy/sqlite-storage.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { DatastoreAway } from '../../../src/datastore/postgres/errors.ts'
import { PostgresRowSearch } from '../../../src/datastore/rows/row-search.ts'
import type { RowChange } from '../../../src/event-log/event.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { openConfiguration } from '../../../src/node/host/stored-configuration.ts'
import { configurationRequest } from '../../../src/reports/configuration-change.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { exportWholeCopy, readWholeSnapshot } from '../../support/admin/exports.ts'
import { type GatewayAdmin, patientDatabase, startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { CopyNode } from '../../support/catalog/copy-node.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { openDatabase, parts } from '../../support/event-log/log.ts'
import { markedFile } from '../../support/model/marked-secrets.ts'
import { noKeys } from '../../support/permissive-options.ts'

const requestOf = (text: string) => configurationRequest.parse({ files: [{ name: 'gateway.yml', text }] })
const reasonOf = (work: Promise<unknown>) => work.then(() => 'no error', describeError)

describe('reads of the local copy', () => {
  let test: TestDatabase
  let database: Database
  let dir: string
  let folder: string
  let node: CopyNode

  before(async () => {
    test = await testDatabase()
    database = openDatabase(test, patientDatabase)
    await openConfiguration(database, [], parts).apply(requestOf(JSON.stringify(markedFile())), 'test')
    // More rows than a page of the copy has.
    await test.query(`
      insert into gateway_consumers (username, custom_id, tags, created_at)
      select case when i % 5 > 0 then 'Üser-' || i end, case when i % 5 < 2 then 'id-' || i end,
        case when i % 4 > 0 then jsonb_build_array('t' || i % 3, 'u' || i % 7) end, 1 + i % 9
      from generate_series(1, 1200) i`)
    // More bytes, too.
    await test.query(
      `update gateway_consumers set custom_id = custom_id || repeat('x', 200000) where custom_id like 'id-_00'`,
    )
    await test.query(`insert into consumers (username) values ('old')`)
    dir = await mkdtemp(join(tmpdir(), 'troop-copy-'))
    folder = join(dir, 'copy')
    node = new CopyNode(database, folder)
    await node.start()
    await node.filled()
  })

  after(async () => {
    await node.stop()
    await database.stop()
    await test.drop()
    await rm(dir, { recursive: true })
  })

  /** Returns a folder with the files of the copy, as a kill would leave them. */
  const duplicate = async () => {
    const other = await mkdtemp(join(dir, 'other-'))
    await cp(folder, other, { recursive: true })
    return other
  }

  describe('through the Admin API', () => {
    let admin: GatewayAdmin
    let cutOff: GatewayAdmin

    before(async () => {
      const plugins = pluginTypes([])
      admin = await startGatewayAdmin({
        plugins,
        store: node.store,
        rowSearch: new PostgresRowSearch(database),
      })
      const away = new CopyStore(() => Promise.reject(new DatastoreAway(new Error('no answer'))))
      const store = new CopyStore((entity, read) => node.copy.read(entity, read))
      const copy = { store, position: () => node.copy.position, isDatastoreUnreachable: () => false }
      cutOff = await startGatewayAdmin({ plugins, store: away, rowSearch: away, copy })
    })
    after(() => Promise.all([admin.stop(), cutOff.stop()]))

    it('returns the same responses as with Postgres, on every page @slow', async () => {
      const [{ id }] = await test.query(`select id from gateway_services`)
      const paths = `
        /consumers?size=500 /consumers?tags=t1,u2 /consumers?tags=t1/u2&size=300 /consumers?custom_id=id-5 /consumers/mira
        /consumers/nobody /consumers/mira/key-auth /consumers/mira/plugins /key-auths/hushhush-key/consumer /certificates
        /certificates/shop.test /services/${id.toUpperCase()} /services/shop/routes /routes/side/plugins?size=4 /plugins/log
        /upstreams/pool/targets /upstreams/pool/health /tags?size=1000 /tags/u3 /tag-counts/consumers
        /consumers?sort=-username&size=500 /consumers?sort=custom_id&size=700 /consumers?sort=created_at&offset=1150
        /consumers?search=SER-11%20t2 /consumers?search=&tags=t0&size=250 /routes?search=/sid /routes?search=&service=${id}
        /routes?sort=traffic /plugins?search=side /plugins?sort=name&route=null /services?search=${id.slice(0, 8)}
        /certificates?search=shop /upstreams?search=127.0`
      for (const first of paths.trim().split(/\s+/))
        for (let path: string | null | undefined = first; path; ) {
          const [wanted, got] = [await fetch(admin.origin + path), await fetch(cutOff.origin + path)]
          const body = (await wanted.json()) as { next?: string | null }
          expect(wanted.status, path).to.equal(path.includes('nobody') ? 404 : 200)
          expect([got.status, await got.json()], path).to.eql([wanted.status, body])
          expect(got.headers.get('x-troop-copy-position'), path).to.equal(String(node.copy.position))
          path = body.next
        }
    })

    it('responds with 503 for an entity that the copy has only in part', async () => {
      // This snapshot of the copy lacks the columns of its keys. The fill that follows has to wait for the
      // lock.
      const unlock = Promise.withResolvers<void>()
      const locked = Promise.withResolvers<void>()
      const holding = database.transaction(
        async (trx) => {
          await sql`lock table gateway_jwt_secrets`.execute(trx)
          locked.resolve()
          await unlock.promise
        },
        { actor: null },
      )
      await locked.promise
      const { stamp } = (await node.storage.readState()) as StoredCopy
      const change = { entity: 'gateway_jwt_secrets', old: null, new: { id: 'x' } } as unknown as RowChange
      node.copy.apply([change], stamp)
      const paths = ['/jwts', '/jwts/absent', '/consumers/mira/jwt', '/consumers/mira']
      const responses = await Promise.all(paths.map((path) => fetch(cutOff.origin + path)))
      const reason = await reasonOf(readWholeSnapshot(folder, parts.clock, noKeys()))
      unlock.resolve()
      await holding
      await node.filled()
      expect(responses.map(({ status }) => status)).to.eql([503, 503, 503, 200])
      expect(reason)
        .to.include(folder)
        .and.include('incomplete and may be missing entities from gateway_jwt_secrets')
    })
  })

  describe('as a snapshot', () => {
    it('changes no file of a killed node @slow', async () => {
      const killed = await duplicate()
      const contents = async () =>
        Promise.all((await readdir(killed)).map((name) => readFile(join(killed, name))))
      const before = Buffer.concat(await contents())
      expect(
        (await readWholeSnapshot(killed, parts.clock, noKeys())).rows.get('gateway_consumers'),
      ).to.have.length(1201)
      expect(Buffer.concat(await contents()).equals(before)).to.equal(true)
    })

    it('returns the rows of a single log position while SQLite checkpoints its WAL @slow', async () => {
      const busy = await mkdtemp(join(dir, 'busy-'))
      const storage = new SqliteStorage(busy, parts.clock, noKeys())
      const entities = [{ name: 'rows', version: 1, columns: [], lookups: [], isComplete: true }]
      // Each commit rewrites one of the parts, and is large enough that SQLite begins a new WAL after it.
      const [partCount, partRows] = [4, 50]
      const stateAt = (position: number) => ({
        id: 'busy',
        stamp: { position, digest: '' },
        rows: 0,
        entities,
      })
      const commit = (position: number) => {
        const row = { image: JSON.stringify({ position, filling: 'x'.repeat(90_000) }), keys: [] }
        const ids = Array.from({ length: partRows }, (_, i) => `${position % partCount} ${i}`)
        const writes = ids.map((id) => ({ entity: 'rows', id, row }))
        return storage.commit(stateAt(position), writes, position > 1 ? stateAt(position - 1) : undefined)
      }
      let position = 0
      while (position < partCount) await commit(++position)
      for (let round = 0; round < 3; round++) {
        const commits = [commit(++position), commit(++position)]
        const [{ state, rows }] = await Promise.all([
          readWholeSnapshot(busy, parts.clock, noKeys()),
          ...commits,
        ])
        const ages = rows.get('rows')?.map((row) => state.stamp.position - Number(row.position))
        expect(ages?.sort()).to.eql([0, 1, 2, 3].flatMap((age) => Array(partRows).fill(age)))
      }
      await storage.stop()
    })

    it('rejects a damaged or missing copy, and reports its folder @slow', async () => {
      const damaged = await duplicate()
      // Closing moves the WAL into the main file.
      const storage = new SqliteStorage(damaged, parts.clock, noKeys())
      await storage.readState().finally(() => storage.stop())
      const path = join(damaged, 'rows.db')
      await writeFile(
        path,
        (await readFile(path, 'latin1')).replaceAll('hushhush-hmac', 'hushhush-hmaC'),
        'latin1',
      )
      expect(await reasonOf(readWholeSnapshot(damaged, parts.clock, noKeys()))).to.include(
        `${path}: an entity is corrupted`,
      )
      expect(await reasonOf(readWholeSnapshot(dir, parts.clock, noKeys()))).to.include(
        `${dir} cannot be used: rows.db does not exist`,
      )
    })

    it('reports that the copy is behind the changes that the node has acknowledged @slow', async () => {
      const behind = await duplicate()
      const { id: copyId, stamp } = (await node.storage.readState()) as StoredCopy
      const receipts = new ReceiptFile(
        join(behind, 'receipt'),
        { copyId, setCopyId: async () => {} },
        new Keyring([]),
      )
      const registration = {
        name: 'a',
        address: 'a:1',
        life: 1,
        credentials: { id: 'c', secret: 's' },
        peers: [],
      }
      const later = { ...stamp, position: stamp.position + 2 }
      await receipts.write({
        copyId,
        stamp: later,
        registration,
        writtenAt: 0,
        leaseEndsAt: null,
        circumstances: {},
      })
      receipts.stop()
      const { warnings } = await exportWholeCopy(behind, await loadConfig())
      expect(warnings.join()).to.include(
        `confirmed change ${later.position}, but the file is missing the changes after ${stamp.position}`,
      )
    })
  })

  describe('exported as a file', () => {
    let text: string
    let other: TestDatabase
    let successor: Database
    const configuration = () => openConfiguration(successor, [], parts)

    before(async () => {
      text = (await exportWholeCopy(folder, await loadConfig())).text
    })
    beforeEach(async () => {
      other = await testDatabase()
      successor = openDatabase(other, patientDatabase)
    })
    afterEach(async () => {
      await successor.stop()
      await other.drop()
    })

    it('can be applied, with a warning that counts the rows left out', async () => {
      const { outcome, warnings } = await configuration().plan(requestOf(text))
      expect(outcome).to.equal('planned')
      expect(warnings.map(({ message }) => message)).to.include('_rows is skipped: consumers (1)')
    })

    it('is imported into a database with entities only with force, and then writes nothing twice @slow', async () => {
      const importing = async (isForced: boolean) =>
        (await configuration().import(requestOf(text), 'test', isForced)).report
      expect((await importing(false)).outcome).to.equal('saved')
      expect((await importing(false)).errors[0]?.code).to.equal('datastore-not-empty')
      expect((await importing(true)).outcome).to.equal('unchanged')
    })

    it('is imported atomically @slow', async () => {
      const orphan = `  acls:\n    - '{"id":"${parts.random.uuid()}","consumer_id":"${parts.random.uuid()}","group":"g"}'\n`
      for (const more of [orphan, orphan.replace('acls', 'badges'), '  acls: [broken]\n']) {
        expect((await configuration().import(requestOf(text + more), 'test')).report.outcome).to.equal(
          'refused',
        )
        expect(await other.query('select from gateway_consumers')).to.eql([])
      }
    })

    it('is imported even above the size limit of an apply @slow', async () => {
      const consumers = Array.from({ length: 20_001 }, (_, i) => `  - username: u${i}\n`)
      const large = requestOf(`_format_version: "3.0"\nconsumers:\n${consumers.join('')}`)
      expect((await configuration().import(large, 'test')).report.create).to.equal(20_001)
    })
  })
})
