// Reader threads alongside the writer's thread, on real files.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { MessagePort } from 'node:worker_threads'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { Keyring } from '../../../../src/base/keyring.ts'
import { shapeOf, toDeletion, toWrite } from '../../../../src/catalog/local-copy/copied-rows.ts'
import type { RowWrite, StoredCopy } from '../../../../src/catalog/local-copy/copy-storage.ts'
import { SqliteStorage } from '../../../../src/catalog/local-copy/sqlite-storage.ts'
import { testKey } from '../../../support/node/keyring.ts'
import { credential, rowOf, uuid } from '../world.ts'

const entities = [{ ...shapeOf(credential), isComplete: true }]
const key = (n: number) => rowOf(n, { key: `key${n}`, note: `note "${n}" é` })

async function ask(port: MessagePort, ...numbers: number[]) {
  port.postMessage(JSON.stringify(numbers.map((n) => [credential.name, 0, [`keyauth_credentials:key${n}`]])))
  const [reply] = await once(port, 'message')
  return JSON.parse(reply)
}

describe('the readers of the local copy', () => {
  let folder: string
  let storage: SqliteStorage
  let keyring: Keyring
  let keyId: string | undefined
  let last: StoredCopy | undefined

  async function commit(position: number, writes: readonly RowWrite[]): Promise<void> {
    const state = { id: 'copy', keyId, stamp: { position, digest: 'd' }, rows: 0, entities }
    await storage.commit(state, writes, last)
    last = state
  }
  const connect = () => storage.connect() as MessagePort

  async function replaceCopy(position: number, ...numbers: number[]): Promise<void> {
    await storage.beginNextCopy()
    last = undefined
    await commit(
      position,
      numbers.map((n) => toWrite(credential, key(n))),
    )
    await storage.promote(false)
  }

  beforeEach(async () => {
    // These characters have a meaning in the URI by which SQLite opens the file.
    folder = await mkdtemp(join(tmpdir(), 'troop readers ?#%20-'))
    keyring = new Keyring([])
    keyId = undefined
    storage = new SqliteStorage(folder, systemClock, keyring)
    await replaceCopy(1, 1, 2)
  })

  afterEach(async () => {
    await storage.stop()
    await rm(folder, { recursive: true, force: true })
  })

  it('read each batch from one commit while the writer continues @slow', async () => {
    const ports = Array.from({ length: 5 }, connect)
    let isWriting = true
    const reading = ports.map(async (port) => {
      while (isWriting) {
        const { stamp, value } = await ask(port, 1, 2, 3)
        const isOdd = stamp.position % 2 === 1
        expect(value).to.deep.equal(isOdd ? [[key(1)], [key(2)], []] : [[], [key(2)], [key(3)]])
      }
    })
    for (let position = 2; position < 200; position++) {
      const [gone, added] = position % 2 === 1 ? [3, 1] : [1, 3]
      await commit(position, [toDeletion(credential, uuid(gone)), toWrite(credential, key(added))])
    }
    isWriting = false
    await Promise.all(reading)
    expect(await readdir(folder), 'no mapped index').to.have.members(['rows.db', 'rows.db-wal'])
  })

  it('let the write-ahead log restart although one of them is always reading @slow', async () => {
    const batch = Array.from({ length: 2000 }, () => 1)
    const ports = Array.from({ length: 8 }, connect)
    await Promise.all(ports.map((port) => ask(port, 1)))
    let isWriting = true
    const reading = ports.map(async (port) => {
      while (isWriting) await ask(port, ...batch)
    })
    const sizes: number[] = []
    for (let position = 2; position < 42; position++) {
      const note = String(position % 10).repeat(2 ** 20)
      await commit(position, [toWrite(credential, { ...key(3), note })])
      sizes.push((await stat(join(folder, 'rows.db-wal'))).size)
    }
    isWriting = false
    await Promise.all(reading)
    expect(Math.max(...sizes)).to.be.below(24 * 2 ** 20)
  })

  it('exit before the copy is replaced, and new readers read its encrypted replacement @slow', async () => {
    const port = connect()
    await commit(2, [])
    await ask(port, 1)
    const closed = once(port, 'close')
    keyring.replace([testKey('first').text])
    keyId = testKey('first').id
    await replaceCopy(3, 4)
    await closed
    expect(await ask(connect(), 1, 4)).to.deep.equal({
      stamp: { position: 3, digest: 'd' },
      value: [[], [key(4)]],
    })
    await storage.stop()
    expect(await readdir(folder)).to.deep.equal(['rows.db'])
  })

  it('reply with null for a damaged row', async () => {
    const path = join(folder, 'rows.db')
    await writeFile(path, (await readFile(path, 'latin1')).replace('note \\"1', 'nose \\"1'), 'latin1')
    expect(await ask(connect(), 1)).to.equal(null)
  })

  it('keep other processes out of the file @slow', async () => {
    await commit(2, [])
    await ask(connect(), 1)
    const script = `new (require('node:sqlite').DatabaseSync)(process.argv[1]).exec('delete from state')`
    const { stderr } = spawnSync(process.execPath, ['-e', script, join(folder, 'rows.db')])
    expect(String(stderr)).to.include('database is locked')
  })
})
