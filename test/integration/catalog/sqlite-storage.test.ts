import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { StoredCopy } from '../../../src/catalog/local-copy/copy-storage.ts'
import { SqliteStorage } from '../../../src/catalog/local-copy/sqlite-storage.ts'
import { noKeys } from '../../support/permissive-options.ts'

describe('the storage of the local copy', () => {
  let folder: string
  let storage: SqliteStorage

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-copy-'))
    storage = new SqliteStorage(folder, systemClock, noKeys())
  })

  afterEach(async () => {
    await storage.stop()
    await rm(folder, { recursive: true })
  })

  const statesWith = (name: string) => {
    const entities = [{ name, version: 1, columns: ['id'], lookups: [], isComplete: true }]
    return (position: number): StoredCopy => ({
      id: name,
      stamp: { position, digest: 'a' },
      rows: 0,
      entities,
    })
  }

  it('keeps the entities of the current copy and of the next copy apart while their commits alternate', async () => {
    const [former, successor] = [statesWith('keys'), statesWith('tokens')]
    await storage.commit(former(1), [])
    await storage.beginNextCopy()
    await Promise.all([
      storage.commit(successor(2), []),
      storage.previous.commit(former(2), [], former(1)),
      storage.previous.commit(former(3), [], former(2)),
      storage.commit(successor(3), [], successor(2)),
      storage.commit(successor(4), [], successor(3)),
    ])
    expect(await storage.readState()).to.deep.equal(former(3))
    await storage.promote(false)
    expect(await storage.readState()).to.deep.equal(successor(4))
  })
})
