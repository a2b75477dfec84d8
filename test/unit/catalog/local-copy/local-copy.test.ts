// The catalog with a copy in the real SQLite, and a datastore whose replies the tests release.

import { existsSync } from 'node:fs'
import {
  copyFile,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  utimes,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { codeOf } from '../../../../src/base/errors.ts'
import type { Row } from '../../../../src/base/json.ts'
import { Keyring } from '../../../../src/base/keyring.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { DatastoreMarkedDown } from '../../../../src/catalog/errors.ts'
import { cacheKey } from '../../../../src/catalog/keys.ts'
import type { CopyStorage, StoredCopy } from '../../../../src/catalog/local-copy/copy-storage.ts'
import { LocalCopy, type LocalCopyOptions } from '../../../../src/catalog/local-copy/local-copy.ts'
import { rangeOf } from '../../../../src/catalog/local-copy/row-range.ts'
import { SqliteFolder } from '../../../../src/catalog/local-copy/sqlite-folder.ts'
import { commonFields, defineEntity, type Table } from '../../../../src/model/tables/define.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { testKey } from '../../../support/node/keyring.ts'
import { logOf } from '../stepped-copy.ts'
import {
  byKey,
  create,
  credential,
  Datastore,
  makeWorld,
  remove,
  route,
  rowOf,
  settle,
  type Write,
} from '../world.ts'

/** SQLite in this thread, so that `settle` is enough to wait for it. Its commits can stall or fail. */
class Disk implements CopyStorage {
  readonly file: SqliteFolder
  commitFails: Error | undefined
  commits = 0
  lastState: StoredCopy | undefined
  #stall: Promise<void> | undefined

  constructor(path: string) {
    this.file = new SqliteFolder(path)
  }

  /** Returns a function that ends the stall. */
  stall(): () => Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#stall = promise
    return () => {
      resolve()
      return settle()
    }
  }

  readState: CopyStorage['readState'] = async () => this.file.readState()
  findTampering: CopyStorage['findTampering'] = async () => this.file.findTampering()
  connect: CopyStorage['connect'] = () => expect.fail('these tests have no worker')
  beginNextCopy: CopyStorage['beginNextCopy'] = async () => this.file.beginNextCopy()
  promote: CopyStorage['promote'] = async (keepsPrevious, which) => this.file.promote(keepsPrevious, 0, which)
  clearIncoming: CopyStorage['clearIncoming'] = async () => this.file.clearIncoming()
  incoming: CopyStorage['incoming'] = {
    commit: async (...commit) => this.file.commit('incoming', ...commit),
    find: async (...query) => this.file.find('incoming', ...query),
    page: async (...query) => this.file.page('incoming', ...query),
  }
  previous: CopyStorage['previous'] = {
    commit: async (...commit) => this.file.commit('former', ...commit),
    find: async (...query) => this.file.find('former', ...query),
    page: async (...query) => this.file.page('former', ...query),
  }
  find: CopyStorage['find'] = async (...query) => this.file.find('newest', ...query)
  page: CopyStorage['page'] = async (...query) => this.file.page('newest', ...query)
  commit: CopyStorage['commit'] = async (state, writes, follows) => {
    this.commits++
    this.lastState = state
    await this.#stall
    const error = this.commitFails
    this.commitFails = undefined
    if (error) throw error
    this.file.commit('newest', state, writes, follows)
  }
}

function canRead(copy: LocalCopy, table: Table): Promise<boolean> {
  return copy.read(table, async () => true).catch(() => false)
}

const key = (n: number, text = `k${n}`) => rowOf(n, { key: text, consumer_id: null })
const token = defineEntity({
  name: 'tokens',
  fields: { ...commonFields, value: { type: 'string' } },
  lookups: [{ prefix: 'tokens', by: ['value'] }],
})

describe('the local copy', () => {
  let folder: string
  let disk: Disk
  let datastore: Datastore

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-copy-'))
    disk = new Disk(join(folder, 'rows.db'))
    datastore = new Datastore()
    datastore.commit(...[1, 2, 3, 4, 5].map((n) => create(credential, key(n))))
  })

  afterEach(async () => {
    disk.file.close()
    for (const path of [folder, `${folder}-set-aside`]) await rm(path, { recursive: true, force: true })
  })

  function makeNode(options: Partial<LocalCopyOptions> = {}, filterKeysMax = 0) {
    const clock = new ManualClock()
    const services = { clock, random: systemRandom, logger: silentLogger }
    /** The history of each comparison, followed by its differences. */
    const compared: string[] = []
    const onCompared: LocalCopyOptions['onCompared'] = async (comparison) => {
      if (!comparison) return
      compared.push(comparison.history)
      for await (const { operation, old, new: row } of comparison.differences())
        compared.push(`${operation} ${(row ?? old)?.key}`)
    }
    const copy = new LocalCopy({
      storage: disk,
      keyring: new Keyring([]),
      pageRows: 2,
      onCompared,
      ...logOf(datastore),
      ...options,
      ...services,
    })
    const { catalog, follower } = makeWorld({ datastore, copy, clock, filterKeysMax, pageRows: 1000 })
    /** Returns the number of the row, null if there is no such row, or the code of the error. */
    const find = (text: string) =>
      catalog
        .find(credential, byKey, [text])
        .then(({ value }) => value && Number(String((value as Row).id).slice(-12)), codeOf)
    const pass = async (ms: number) => {
      await settle()
      clock.advance(ms)
      await settle()
    }
    const write = (...writes: readonly Write[]) => {
      datastore.commit(...writes)
      follower.apply()
    }
    return { copy, catalog, follower, find, pass, write, compared }
  }

  async function filledNode(options: Partial<LocalCopyOptions> = {}) {
    const node = makeNode(options)
    await node.follower.load('start')
    await settle()
    expect(node.copy.status.state).to.equal('complete')
    return node
  }

  /** Starts a node whose fill waits for the reply with its first page of credentials. */
  async function fillingNode(options: Partial<LocalCopyOptions> = {}) {
    datastore.answers = undefined
    const node = makeNode(options)
    await node.follower.load('start')
    while (!datastore.questions[0]?.key.includes(credential.name)) await datastore.questions.shift()?.answer()
    return node
  }

  function goAway(): void {
    datastore.isUnreachable = true
    datastore.answers = () => new DatastoreMarkedDown()
  }

  function comeBack(): void {
    datastore.isUnreachable = false
    datastore.answers = () => undefined
  }

  it('reuses the same list of entities in each commit while no table changes its state', async () => {
    const node = await filledNode()
    const before = disk.lastState
    node.write(create(credential, key(6)))
    await settle()
    expect(disk.lastState?.rows).to.equal(6)
    expect(disk.lastState?.entities).to.equal(before?.entities)
  })

  describe('that loses its file', () => {
    const path = () => join(folder, 'rows.db')
    const losses = {
      'a deletion': () => Promise.all([path(), `${path()}-wal`].map((file) => rm(file, { force: true }))),
      'a deletion of the folder': () => rm(folder, { recursive: true }),
      'an older copy': () => rename(join(folder, 'backup'), path()),
    }

    /** The backup has the key k1, and the node's new copy has had no read or write yet. */
    async function nodeWithBackup() {
      await (await filledNode()).copy.stop()
      disk.file.close()
      await copyFile(path(), join(folder, 'backup'))
      datastore.commit(remove(credential, key(1)))
      return filledNode()
    }

    for (const notice of ['write', 'heartbeat'])
      it(`fails at the next ${notice} after a backup is copied over it, and never reads the backup`, async () => {
        const { copy, catalog, write, find, pass } = await nodeWithBackup()
        expect(await find('k2')).to.equal(2)
        await copyFile(join(folder, 'backup'), path())
        await utimes(path(), 0, 0)
        if (notice === 'write') write(create(credential, key(6)))
        else copy.onHeartbeat()
        await settle()
        expect(copy.status).to.include({ state: 'failed', reason: 'the file was deleted or replaced' })
        expect(catalog.read(cacheKey(byKey, ['k2'])), 'the cached entry').to.equal(undefined)
        expect(await find('k1')).to.equal(null)
        await pass(2000)
        expect([copy.status.state, await find('k1'), await find('k2')]).to.deep.equal(['complete', null, 2])
      })

    for (const notice of ['write', 'heartbeat'])
      it(`fails at the next ${notice} after a backup that differs only in its write-ahead log`, async () => {
        const { copy, write, find, pass } = await filledNode()
        const [wal, backup] = [`${path()}-wal`, join(folder, 'backup')]
        write(create(credential, key(7)))
        await settle()
        await copyFile(wal, backup)
        write(remove(credential, key(1)))
        await settle()
        await copyFile(backup, wal)
        if (notice === 'write') write(create(credential, key(6)))
        else copy.onHeartbeat()
        await settle()
        expect(copy.status).to.include({ state: 'failed', reason: 'the file was deleted or replaced' })
        await pass(2000)
        expect([copy.status.state, await find('k1'), await find('k2')]).to.deep.equal(['complete', null, 2])
      })

    it('fails at the next heartbeat after a deletion of only its write-ahead log', async () => {
      const { copy } = await filledNode()
      await rm(`${path()}-wal`)
      copy.onHeartbeat()
      await settle()
      expect(copy.status).to.include({ state: 'failed', reason: 'the file was deleted or replaced' })
    })

    for (const [loss, lose] of Object.entries(losses)) {
      it(`stays correct after ${loss}, fails at the next heartbeat, and is rebuilt`, async () => {
        const { copy, write, find, pass } = await nodeWithBackup()
        const id = copy.completeId
        await lose()
        write(create(credential, key(6)))
        goAway()
        expect(await Promise.all(['k1', 'k2', 'k6'].map(find))).to.deep.equal([null, 2, 6])

        comeBack()
        copy.onHeartbeat()
        await settle()
        expect(copy.status).to.include({ state: 'failed', reason: 'the file was deleted or replaced' })
        await pass(2000)
        copy.onHeartbeat()
        await settle()
        expect(copy.status).to.include({ state: 'complete', rows: 5 })
        expect(disk.file.readState()?.id).to.equal(copy.completeId).and.not.equal(id)
      })

      it(`commits nothing after ${loss} while the file is closed`, async () => {
        const { copy, write, find } = await nodeWithBackup()
        disk.file.close()
        await lose()
        write(create(credential, key(6)))
        await settle()
        expect(copy.status.state).to.equal('failed')
        expect(await Promise.all(['k1', 'k2', 'k6'].map(find))).to.deep.equal([null, 2, 6])
      })
    }
  })

  describe('with large rows among small ones', () => {
    const padded = (n: number) => ({ ...key(n), note: 'x'.repeat(n % 3 === 0 ? 400_000 : 1) })
    const numbers = Array.from({ length: 30 }, (_, i) => 10 + i)
    const all = { after: null, size: 1000 }
    let largestPage: number

    beforeEach(() => {
      datastore.commit(...numbers.map((n) => create(credential, padded(n))))
      largestPage = 0
      const page = disk.file.page.bind(disk.file)
      disk.file.page = (...query) => {
        const rows = page(...query)
        largestPage = Math.max(largestPage, JSON.stringify(rows).length)
        return rows
      }
    })

    it('cuts a page only on request, and sponsors a complete copy with such pages @slow', async () => {
      const { copy } = await filledNode({ pageRows: 1000 })
      const uncut = await copy.readPage(credential, all)
      expect([uncut.value.length, uncut.isCut]).to.deep.equal([35, undefined])
      largestPage = 0
      await copy.receive({
        entities: [credential],
        stamp: uncut.stamp,
        keyId: undefined,
        purged: [],
        page: (...query) => copy.readPage(...query),
        eventsAfter: async () => [],
      })
      expect(largestPage).to.be.within(2 ** 20, 1.5 * 2 ** 20)
      const received = await disk.incoming.page(credential.name, null, 1000)
      expect(received.map(({ image }) => JSON.parse(image))).to.deep.equal(uncut.value)
    })

    it('reports the losses on all pages of the previous copy @slow', async () => {
      const { copy, write } = await filledNode({ pageRows: 1000 })
      write(...[6, 9, 42, 45, 46].map((n) => create(credential, padded(n))))
      await copy.stop()
      datastore.rewind(35, 'restored')
      largestPage = 0
      const { compared } = await filledNode({ pageRows: 1000 })
      expect(compared).to.have.members(['other', ...[6, 9, 42, 45, 46].map((n) => `create k${n}`)])
      expect(largestPage).to.be.within(2 ** 20, 1.5 * 2 ** 20)
    })

    it('gives the key filter all keys @slow', async () => {
      const { copy } = await filledNode({ pageRows: 1000 })
      await copy.stop()
      largestPage = 0
      const { catalog, follower, find } = makeNode({ pageRows: 1000 }, 1000)
      await follower.loadFromCopy()
      await settle()
      expect(catalog.filter).to.include({ inUse: true, keys: 35 })
      expect(await find('k39')).to.equal(39)
      expect(largestPage).to.be.within(2 ** 20, 1.5 * 2 ** 20)
    })

    it('scans all rows at startup @slow', async () => {
      const { copy, catalog } = await filledNode({ pageRows: 1000 })
      const uncut = await copy.readPage(credential, all)
      await copy.stop()
      largestPage = 0
      const scanned: Row[] = []
      const restarted = makeNode({ pageRows: 1000 }).copy
      await restarted.scan(catalog.copySource, [credential], (_, rows) => scanned.push(...rows))
      expect(scanned).to.deep.equal(uncut.value)
      expect(largestPage).to.be.within(2 ** 20, 1.5 * 2 ** 20)
    })
  })

  describe('while the next copy is being built', () => {
    const isSetAside = () => existsSync(`${folder}-set-aside`)
    const endFill = async () => {
      comeBack()
      await datastore.questions.shift()?.answer()
    }

    beforeEach(async () => {
      const { copy, write } = await filledNode()
      write(remove(credential, key(5)), create(credential, key(4, 'renamed')), create(credential, key(6)))
      await copy.stop()
    })

    it('serves lookups that include the changes before, during and after its read of the log', async () => {
      datastore.commit(remove(credential, key(1)))
      const { promise: answered, resolve: answer } = Promise.withResolvers<void>()
      const { log } = logOf(datastore)
      const { find, write, compared } = await fillingNode({
        log: { read: (stamp) => answered.then(() => log.read(stamp)) },
      })
      write(remove(credential, key(2)))
      goAway()
      const early = Promise.all(['k1', 'k2', 'k6'].map(find))
      await settle()
      answer()
      expect(await early).to.deep.equal([null, null, 6])
      write(remove(credential, key(3)), create(credential, key(7)))
      expect([await find('k3'), await find('k7')]).to.deep.equal([null, 7])
      expect(disk.file.readState()?.stamp).to.deep.equal(datastore.head)
      await endFill()
      expect([compared, isSetAside()]).to.deep.equal([['same'], false])
    })

    it('serves no lookups after a database restore, and reports each difference but no later change', async () => {
      datastore.rewind(5, 'restored')
      const { find, write, compared } = await fillingNode()
      goAway()
      expect(await find('k6')).to.equal('unknown')
      write(remove(credential, key(1)), create(credential, key(5, 'later')), create(credential, key(7)))
      await endFill()
      expect(compared).to.have.members(['other', 'update renamed', 'delete k5', 'create k6'])
      expect(isSetAside()).to.equal(true)
    })

    it('serves no lookups after a reset, which may have changed any row', async () => {
      const [event] = datastore.transaction(datastore.commit(remove(credential, key(1))))
      Object.assign(event ?? {}, { body: '{"entity":"log","operation":"reset","old":null,"new":null}' })
      const { find } = await fillingNode()
      goAway()
      expect(await find('k1')).to.equal('unknown')
    })

    describe('with a keyring', () => {
      const { text, id } = testKey('copy')
      const keyring = new Keyring([text])
      keyring.assumeActive(id)
      const sealedKey = (n: number, text: string) =>
        key(n, keyring.active?.seal({ table: credential.name, column: 'key' }, text))

      /** Commits a row whose event has the image `logged`. */
      function commitAs(row: Row, logged: Row): void {
        const [event] = datastore.transaction(datastore.commit(create(credential, row)))
        Object.assign(event ?? {}, {
          body: JSON.stringify({ ...JSON.parse(event?.body ?? ''), new: logged }),
        })
      }

      beforeEach(() => disk.file.addKey(text))

      function commitActivation(): void {
        const [event] = datastore.transaction(datastore.commit(create(credential, key(1))))
        const change = { entity: 'log', operation: 'reset', old: { key: null }, new: { key: id } }
        Object.assign(event ?? {}, { body: JSON.stringify(change) })
      }

      it('serves lookups after an activation, but not for rows that have changed since', async () => {
        commitActivation()
        datastore.commit(remove(credential, key(2)))
        commitAs(key(7), sealedKey(7, 'k7'))
        const { find, write } = await fillingNode({ keyring })
        await settle()
        write(remove(credential, key(3)))
        goAway()
        expect(await Promise.all(['k1', 'k9'].map(find))).to.deep.equal([1, null])
        for (const text of ['k2', 'k3', 'k7']) expect(await find(text), text).to.equal('unknown')
      })

      it('writes no plaintext secret from after an activation to disk', async () => {
        commitActivation()
        commitAs(key(7, 's3cret'), sealedKey(7, 's3cret'))
        const { write } = await fillingNode({ keyring })
        write(create(credential, key(8, 's3cret-2')))
        await settle()
        expect(await readdir(folder)).to.include.members(['rows.db', 'next.db-wal'])
        for (const name of await readdir(folder))
          expect((await readFile(join(folder, name))).includes('s3cret'), name).to.equal(false)
      })

      it('decrypts the events that it reads from the log, and stops at one that it cannot decrypt', async () => {
        await (await filledNode({ keyring })).copy.stop()
        commitAs(key(7), sealedKey(7, 'k7'))
        const opening = await fillingNode({ keyring })
        goAway()
        expect(await opening.find('k7')).to.equal(7)
        await endFill()
        await opening.copy.stop()

        commitAs(key(8), key(8, `${sealedKey(8, 'k8').key}damaged`))
        const stopping = await fillingNode({ keyring })
        goAway()
        expect(await stopping.find('k8')).to.equal('unknown')
      })
    })

    it('is not kept as a backup for another history with the same rows', async () => {
      const rows = datastore.rowsAt(datastore.head.position, credential)
      datastore.rewind(0, 'imported')
      datastore.commit(...rows.map((row) => create(credential, { ...row, updated_at: 1 })))
      expect([(await filledNode()).compared, isSetAside()]).to.deep.equal([['other'], false])
    })

    it('reports missing rows that no event has deleted, even if it could not follow the log', async () => {
      datastore.commit(remove(credential, key(1)))
      datastore.hide(datastore.commit(remove(credential, key(2))))
      const { compared } = await filledNode({
        log: { read: async () => ({ kind: 'jump', reason: 'too-big' }) },
      })
      expect([compared, isSetAside()]).to.deep.equal([['same', 'create k2'], true])
    })

    it('is kept as a backup if the events that could explain a missing row are pruned', async () => {
      const { compared } = await filledNode(logOf(datastore, datastore.commit(remove(credential, key(1)))))
      expect([compared[0], isSetAside()]).to.deep.equal(['unknown', true])
    })

    it('stays and serves lookups if the disk has no space for both copies', async () => {
      const { copy, find, write } = await fillingNode()
      disk.commitFails = new Error('disk is full')
      await endFill()
      expect(copy.status.reason).to.include('disk is full; the previous copy is kept')
      write(remove(credential, key(1)))
      goAway()
      expect([await find('k1'), await find('k2')]).to.deep.equal([null, 2])
      expect(await readdir(folder)).to.not.include('next.db')
    })

    it('stays in place if it cannot be moved to a backup', async () => {
      const before = disk.file.readState()
      datastore.rewind(5, 'restored')
      await writeFile(`${folder}-set-aside`, '')
      const { copy } = await fillingNode()
      await endFill()
      expect([copy.status.state, disk.file.readState()]).to.deep.equal(['failed', before])
    })
  })

  describe('in an outage', () => {
    it('finds keys that were never used, and reports absent keys as absent', async () => {
      const { find } = await filledNode()
      goAway()
      expect([await find('k1'), await find('k5'), await find('other')]).to.deep.equal([1, 5, null])
    })

    it('has its results reread from the datastore once that is back, if it was purged', async () => {
      const { catalog } = await filledNode()
      goAway()
      catalog.purgeAll()
      expect(await catalog.find(credential, byKey, ['k1'])).to.include({ isStale: true })
      expect(catalog.read('keyauth_credentials:k1')).to.equal(undefined)
      comeBack()
      expect(await catalog.find(credential, byKey, ['k1'])).to.include({ isStale: false })
    })

    it('ranks below an up-to-date replica and above a lagging one, if it was purged', async () => {
      const { catalog, write, find } = await filledNode()
      datastore.isUnreachable = true
      datastore.hasReplica = true
      catalog.purgeAll()
      expect(await catalog.find(credential, byKey, ['k1'])).to.include({ isStale: false })
      const before = datastore.head.position
      write(remove(credential, key(2)))
      datastore.answers = undefined
      const found = find('k2')
      await settle()
      expect(datastore.questions.map(({ source }) => source)).to.deep.equal(['replica-only'])
      await datastore.questions[0]?.answer(before)
      expect(await found).to.equal(null)
    })

    it('serves a lookup whose connection breaks before the datastore is marked down', async () => {
      const { find } = await filledNode()
      datastore.answers = () => new DatastoreMarkedDown()
      expect(await find('k1')).to.equal(1)
    })

    it('serves a lookup that the datastore leaves unanswered', async () => {
      const { find, pass } = await filledNode()
      datastore.answers = undefined
      const found = find('k1')
      await pass(5000)
      expect(await found).to.equal(1)
    })

    it('serves a key whose entry is ahead of a log that can no longer be read', async () => {
      const { find, follower, pass } = await filledNode()
      follower.pulls = false
      datastore.commit(create(credential, key(6)))
      const first = find('k1')
      await settle()
      goAway()
      const second = find('k1')
      await pass(500)
      expect([await first, await second]).to.deep.equal([1, 1])
    })

    it('serves a lookup that fails with any error', async () => {
      const { find } = await filledNode()
      datastore.answers = () => new Error('permission denied')
      expect(await find('k1')).to.equal(1)
    })

    it('never finds a key whose deletion is applied but not committed', async () => {
      const { find, write, pass } = await filledNode()
      const endStall = disk.stall()
      write(remove(credential, key(1)), remove(credential, key(2)))
      goAway()
      const first = find('k1')
      await pass(4000)
      expect([await first, await find('k3')]).to.deep.equal(['unknown', 'unknown'])
      await endStall()
      expect([await find('k2'), await find('k3')]).to.deep.equal([null, 3])
    })

    it('serves from the old history until the node has loaded the new one, and no longer', async () => {
      const { copy, find, follower } = await filledNode()
      goAway()
      datastore.rewind(0, 'restored')
      datastore.scanFails = new DatastoreMarkedDown()
      await follower.load('other-history').catch(() => undefined)
      expect([await find('k1'), copy.completeId]).to.deep.equal([1, undefined])
      datastore.scanFails = undefined
      await follower.load('other-history')
      expect(await find('k1')).to.equal('unknown')
    })
  })

  describe('while it is filled', () => {
    it('returns unknown for an incomplete entity, and resumes where an outage stopped it', async () => {
      const { copy, find, pass } = await fillingNode()
      await datastore.questions.shift()?.answer()
      goAway()
      await datastore.questions.shift()?.fail(new DatastoreMarkedDown())
      expect([await find('k1'), await find('other'), copy.status.state]).to.deep.equal([
        'unknown',
        'unknown',
        'filling',
      ])
      comeBack()
      await pass(100)
      expect(copy.status).to.deep.equal({ state: 'complete', rows: 5, differences: 0 })
    })

    it('continues with the other tables if the read of one hangs', async () => {
      datastore.answers = undefined
      const { copy, follower } = makeNode()
      await follower.load('start')
      comeBack()
      await datastore.questions.shift()?.fail(new DatastoreMarkedDown())
      expect([await canRead(copy, route), await canRead(copy, credential)]).to.deep.equal([false, true])
    })

    it('keeps the changes that a page has missed', async () => {
      const { find, write } = await fillingNode()
      const before = datastore.head.position
      write(remove(credential, key(1)), create(credential, key(2, 'renamed')), create(credential, key(0)))
      comeBack()
      await datastore.questions.shift()?.answer(before)
      goAway()
      const found = await Promise.all(['k0', 'k1', 'k2', 'renamed', 'k3'].map(find))
      expect(found).to.deep.equal([0, null, null, 2, 3])
    })

    it('reads no further page until the disk has stored the last one', async () => {
      const { copy } = await fillingNode()
      const endStall = disk.stall()
      await datastore.questions.shift()?.answer()
      expect(datastore.questions).to.deep.equal([])
      comeBack()
      await endStall()
      expect(copy.status.state).to.equal('complete')
    })

    it('fills an entity that a reload adds, and is complete only once that is durable', async () => {
      const { copy, catalog, write } = await filledNode()
      const id = copy.completeId
      const announced: unknown[] = []
      copy.onCompleteId((completeId) => announced.push(completeId))
      write(create(token, rowOf(1, { value: 't' })))
      const endStall = disk.stall()
      catalog.addEntities([token])
      await settle()
      expect(announced).to.deep.equal([undefined])
      await endStall()
      expect(announced).to.deep.equal([undefined, id])
      goAway()
      expect((await catalog.find(token, token.lookups[0], ['t'])).value).to.include({ value: 't' })
    })

    it('leaves out entities without events', async () => {
      const { copy, catalog } = await filledNode()
      const unlogged = { ...token, logged: false }
      catalog.addEntities([unlogged])
      await settle()
      goAway()
      expect(await catalog.find(unlogged, token.lookups[0], ['t']).catch(codeOf)).to.equal('unknown')
      expect(copy.status.state).to.equal('complete')
    })

    it('gives up only the entity whose rows lack the column of a key', async () => {
      const { copy, find, write } = await filledNode()
      write({ ...create(credential, rowOf(1, { hash: 'h' })), schema: 2 })
      expect(copy.completeId).to.equal(undefined)
      await settle()
      goAway()
      expect([await find('k1'), await canRead(copy, route)]).to.deep.equal(['unknown', true])
      expect(copy.status).to.include({
        state: 'failed',
        reason: 'entities in keyauth_credentials are missing the column key',
      })
    })

    it('returns unknown for an entity whose ids are numbers, and reports that entity', async () => {
      datastore.commit(create(token, { ...rowOf(6, { value: 'v' }), id: 1000 }))
      const { copy, catalog, find } = await filledNode()
      catalog.addEntities([token])
      await settle()
      goAway()
      expect([await canRead(copy, token), await find('k1')]).to.deep.equal([false, 1])
      expect(copy.status).to.include({ state: 'failed', reason: 'the ids of tokens are not UUIDs' })
    })

    it('raises the size limit for transactions that are applied instead of causing a reload @slow', async () => {
      datastore.commit(...Array.from({ length: 9300 }, (_, n) => create(credential, key(n + 6))))
      const { catalog } = await filledNode({ pageRows: 10_000 })
      expect(catalog.eventsMax()).to.be.above(3100).and.satisfy(Number.isInteger)
    })
  })

  describe('while the datastore is reachable', () => {
    const loseDeletion = (n: number) => datastore.hide(datastore.commit(remove(credential, key(n))))

    describe('in a comparison with the digests of another node', () => {
      /** Returns the ranges of three rows that the datastore has now. */
      async function readRanges({ catalog }: Awaited<ReturnType<typeof filledNode>>) {
        const ranges = []
        for (
          let after: string | null = null;
          ranges.length === 0 || after;
          after = ranges.at(-1)?.end ?? null
        ) {
          const page = await catalog.copySource.read(credential, { after, size: 3 })
          ranges.push(rangeOf({ entity: credential.name, after }, page, 3))
        }
        return ranges
      }

      it('reads nothing from the datastore if they are equal', async () => {
        const node = await filledNode()
        const ranges = await readRanges(node)
        datastore.answers = () => new Error('must not be asked')
        expect(await Promise.all(ranges.map((range) => node.copy.verify(range)))).to.deep.equal([0, 0])
      })

      it('does not count later changes as differences', async () => {
        const node = await filledNode()
        const ranges = await readRanges(node)
        node.write(
          remove(credential, key(1)),
          create(credential, key(4, 'renamed')),
          create(credential, key(6)),
        )
        expect(await Promise.all(ranges.map((range) => node.copy.verify(range)))).to.deep.equal([0, 0])
      })

      it('compares a table although another one cannot be copied', async () => {
        datastore.commit(create(token, { ...rowOf(6, { value: 'v' }), id: 1000 }))
        const node = await filledNode()
        node.catalog.addEntities([token])
        await settle()
        loseDeletion(5)
        node.follower.apply()
        const counts = await Promise.all((await readRanges(node)).map((range) => node.copy.verify(range)))
        expect([counts, await node.find('k5')]).to.deep.equal([[0, 1], null])
      })

      const edits = {
        deleted: (n: number) => remove(credential, key(n)),
        changed: (n: number) => create(credential, key(n, 'other')),
      }
      for (const [kind, edit] of Object.entries(edits))
        for (const n of [1, 3, 4, 5])
          it(`counts row ${n} once if it was ${kind} without an event, and stops serving it`, async () => {
            const node = await filledNode()
            datastore.hide(datastore.commit(edit(n)))
            node.follower.apply()
            expect(await node.find(`k${n}`)).to.equal(n)
            const ranges = await readRanges(node)
            const counts = await Promise.all(ranges.map((range) => node.copy.verify(range)))
            expect([counts.sort(), await node.find(`k${n}`)]).to.deep.equal([[0, 1], null])
          })
    })

    it('serves lookups without the datastore, and its results are cached', async () => {
      const { find, catalog } = await filledNode()
      datastore.answers = () => new Error('must not be asked')
      expect([await find('k1'), await find('other')]).to.deep.equal([1, null])
      expect(catalog.read('keyauth_credentials:k1')).to.deep.equal(key(1))
    })

    for (const cause of ['purgeAll', 'dropKey', 'verify'] as const) {
      it(`is read again after ${cause}, and is not the first choice for lookups until then`, async () => {
        const { copy, catalog, follower, find, pass } = await filledNode()
        loseDeletion(1)
        loseDeletion(5)
        follower.apply()
        expect(await find('k1')).to.equal(1)
        const endStall = disk.stall()
        if (cause === 'verify') void catalog.verify(1000)
        else catalog[cause]('keyauth_credentials:k1')
        while (catalog.read('keyauth_credentials:k1')) await pass(1)
        expect([await find('k1'), await find('k5')]).to.deep.equal([null, null])
        await endStall()
        expect([copy.isFirstFor(credential), existsSync(`${folder}-set-aside`)]).to.deep.equal([true, true])
        expect(copy.status).to.include({ rows: 3, differences: 2 })
      })
    }

    it('is read once more if a purge comes while it is read', async () => {
      const { copy, catalog, follower } = await filledNode()
      datastore.answers = undefined
      catalog.dropKey('keyauth_credentials:k1')
      await datastore.questions.shift()?.answer()
      loseDeletion(1)
      follower.apply()
      catalog.purgeAll()
      comeBack()
      await datastore.questions.shift()?.answer()
      expect(copy.status.differences).to.equal(1)
    })

    it('delays only the first lookups if the disk stalls', async () => {
      const { find, write, pass } = await filledNode()
      disk.stall()
      write(remove(credential, key(1)))
      const first = find('k1')
      await pass(200)
      expect([await first, await find('k2')]).to.deep.equal([null, 2])
    })
  })

  describe('when the disk fails', () => {
    it('commits nothing after a failed commit, and is filled again later under another id', async () => {
      const { copy, find, write, pass } = await filledNode()
      const id = copy.completeId
      const endStall = disk.stall()
      disk.commitFails = new Error('disk is full')
      write(remove(credential, key(1)))
      await settle()
      write(remove(credential, key(2)))
      const { commits } = disk
      await endStall()
      expect([disk.commits, await find('k3'), copy.status.state]).to.deep.equal([commits, 3, 'failed'])
      expect(copy.status.reason).to.include('disk is full')
      await pass(1000)
      expect(copy.completeId).to.be.a('string').and.not.equal(id)
      goAway()
      expect([await find('k1'), await find('k2'), await find('k4')]).to.deep.equal([null, null, 4])
    })

    it('waits longer after each failure', async () => {
      const { pass, write } = await filledNode()
      disk.commitFails = new Error('disk is full')
      write(remove(credential, key(1)))
      const { commits } = disk
      for (let seconds = 0; seconds < 60; seconds++) {
        disk.commitFails = new Error('disk is full')
        await pass(1000)
      }
      expect(disk.commits - commits).to.be.within(5, 8)
    })

    it('is discarded if changes pile up', async () => {
      const { copy, write } = await filledNode({ queueBytesMax: 1000 })
      disk.stall()
      for (let n = 10; n < 20; n++) write(create(credential, key(n)))
      expect(copy.status).to.include({ state: 'failed', reason: 'the disk cannot keep up with changes' })
    })
  })

  describe('at a start', () => {
    async function leaveCopy(): Promise<string | undefined> {
      const { copy, write } = await filledNode()
      write(create(route, rowOf(1, { name: 'shop' })), remove(credential, key(1)))
      await copy.stop()
      disk.file.close()
      return copy.completeId
    }

    it('loads the catalog without the datastore, and keeps following the log', async () => {
      const id = await leaveCopy()
      goAway()
      const { copy, catalog, follower, find, write } = makeNode()
      expect(await copy.inspect()).to.deep.include({ id, stamp: datastore.head })
      await follower.loadFromCopy()
      expect([copy.completeId, catalog.applied]).to.deep.equal([id, datastore.head])
      expect(catalog.rows(route).map(({ name }) => name)).to.deep.equal(['shop'])
      write(remove(credential, key(2)))
      expect([await find('k1'), await find('k2'), await find('k3')]).to.deep.equal([null, null, 3])
      expect(await copy.inspect()).to.deep.include({ id, stamp: datastore.head })
    })

    it('rejects a copy that lacks an entity, or has other lookups', async () => {
      await leaveCopy()
      for (const entity of [token, { ...credential, lookups: [{ prefix: 'keys', by: ['id'] }] }]) {
        const { catalog, follower } = makeNode()
        catalog.addEntities([entity])
        expect(await follower.loadFromCopy().catch(String)).to.include(
          `the local copy is missing ${entity.name}`,
        )
      }
    })

    const damages = {
      overwritten: (path: string) => writeFile(path, 'x'.repeat(9000)),
      'cut off': (path: string) => truncate(path, 9000),
    }
    for (const [name, damage] of Object.entries(damages)) {
      it(`rejects a file that is ${name}, and replaces it after a load from the datastore`, async () => {
        await leaveCopy()
        await damage(join(folder, 'rows.db'))
        expect(await makeNode().follower.loadFromCopy().catch(codeOf)).to.equal('copy-unusable')
        await filledNode()
      })
    }

    it('creates no file when it only checks for one, and creates only files that other users cannot read', async () => {
      expect([await makeNode().copy.inspect(), await readdir(folder)]).to.deep.equal([undefined, []])
      const { write } = await filledNode()
      write(remove(credential, key(1)))
      await settle()
      const modes = (await readdir(folder)).map(async (name) => (await stat(join(folder, name))).mode & 0o777)
      expect(await Promise.all(modes)).to.deep.equal([0o600, 0o600])
    })
  })
})
