import { hash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import type { StoredCopy } from '../../../../src/catalog/local-copy/copy-storage.ts'
import { SqliteFile } from '../../../../src/catalog/local-copy/sqlite-file.ts'

const lookups = [{ prefix: 'keys', by: ['key'] }]
const state: StoredCopy = {
  id: 'copy',
  stamp: { position: 1, digest: 'a' },
  rows: 0,
  entities: [{ name: 'keys', version: 1, columns: ['id', 'key'], lookups, isComplete: true }],
}
/** They are sorted by id, and fill several pages of each index. Two rows share each key. */
const rows = Array.from({ length: 120 }, (_, i) => ({
  id: hash('sha1', `id ${i}`),
  image: `{"number":${i}}`,
  key: hash('sha1', `key ${i % 60}`),
})).sort((a, b) => a.id.localeCompare(b.id))
const rowsByKey = Map.groupBy(rows, ({ key }) => key)

const pageBytes = 4096
const sectorBytes = 512

/** Yields copies of a file with the kinds of corruption that disks and file systems cause. */
function* damagesOf(intact: Buffer): Generator<readonly [name: string, bytes: Buffer]> {
  const changed = (byte: number, from: number, count: number) =>
    Buffer.from(intact).fill(byte, from, from + count)
  for (let at = pageBytes; at < intact.length; at += sectorBytes) {
    yield [`zeros at ${at}`, changed(0, at, sectorBytes)]
    yield [`letters at ${at + 400}`, changed(0x7a, at + 400, 4)]
    if (at >= intact.length - 2 * pageBytes) yield [`end at ${at}`, intact.subarray(0, at)]
  }
}

describe('SQLite file of the local copy', () => {
  let folder: string
  let path: string
  let intact: Buffer

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'troop-copy-'))
    path = join(folder, 'rows.db')
    const file = new SqliteFile(path)
    const writes = rows.map(({ id, image, key }) => ({ entity: 'keys', id, row: { image, keys: [key] } }))
    file.commit(state, writes)
    file.close()
    intact = readFileSync(path)
  })
  after(() => rmSync(folder, { recursive: true }))

  const orRefused = (isRight: () => boolean) => {
    try {
      return isRight()
    } catch {
      return 'refused'
    }
  }

  /**
   * Expects that `isRight` never returns false, and throws for some damages. Without `readState`, they count
   * as damages during a run.
   */
  const expectNoWrongAnswer = (isRight: (file: SqliteFile) => boolean) => {
    const results = [...damagesOf(intact)].map(([name, bytes]) => {
      const file = new SqliteFile(path)
      file.clear()
      writeFileSync(path, bytes)
      const result = orRefused(() => isRight(file))
      file.close()
      return { name, result }
    })
    expect(results.filter(({ result }) => result === false).map(({ name }) => name)).to.deep.equal([])
    expect(results.map(({ result }) => result)).to.include.members([true, 'refused'])
  }

  it('finds all rows of a key unchanged, or throws, if it is damaged @slow', () => {
    expectNoWrongAnswer((file) =>
      rowsByKey.entries().every(([key, own]) => {
        const images = own.map(({ image }) => image)
        return isDeepStrictEqual(file.find('keys', 0, [key]).value.toSorted(), images.sort())
      }),
    )
  })

  it('leaves no row out of a page, or throws, if it is damaged @slow', () => {
    expectNoWrongAnswer((file) =>
      rows.every(({ id }, i) => {
        const images = (some: readonly { image: string }[]) => some.map(({ image }) => image)
        return isDeepStrictEqual(images(file.page('keys', id, 2)), images(rows.slice(i + 1, i + 3)))
      }),
    )
  })

  it('deletes a row, or throws, if it is damaged @slow', () => {
    const deletions = rows.map(({ id }) => ({ entity: 'keys', id, row: null }))
    expectNoWrongAnswer((file) => {
      file.commit(state, deletions, state)
      return rowsByKey.keys().every((key) => file.find('keys', 0, [key]).value.length === 0)
    })
  })

  it('writes only the page with the log position for a commit that leaves many entities as they are', () => {
    const columns = Array.from({ length: 2000 }, (_, i) => `column ${i}`)
    const entities = state.entities.map((entity) => ({ ...entity, columns }))
    const file = new SqliteFile(join(folder, 'wide.db'))
    const [before, after] = [1, 2].map((position) => {
      file.commit({ ...state, entities, stamp: { position, digest: 'a' } }, [], file.readState())
      return statSync(`${file.path}-wal`).size
    }) as [number, number]
    expect(file.readState()).to.deep.equal({ ...state, entities, stamp: { position: 2, digest: 'a' } })
    file.close()
    expect(after - before).to.be.below(2 * pageBytes)
  })

  /** Returns the file after its last page has lost a row. */
  const withLostRow = () => {
    const pageStart = intact.length - pageBytes
    const bytes = Buffer.from(intact)
    // The header of a page counts its rows.
    bytes.writeUInt16BE(bytes.readUInt16BE(pageStart + 3) - 1, pageStart + 3)
    const file = new SqliteFile(path)
    file.clear()
    writeFileSync(path, bytes)
    return file
  }

  it('refuses to open if a page has lost a row', () => {
    expect(() => withLostRow().readState()).to.throw(/corrupted/)
  })

  it('checks only the requested tables, and all tables if a later call passes no list', () => {
    const file = withLostRow()
    const [keys] = state.entities
    const both = { ...state, entities: [keys, { ...keys, name: 'routes' }] } as StoredCopy
    file.commit(both, [], state)
    file.close()
    expect(file.readState([])).to.deep.equal(both)
    expect(file.readState(['routes'])).to.deep.equal(both)
    expect(() => file.readState()).to.throw(/corrupted/)
    expect(() => file.readState(['routes', 'keys'])).to.throw(/corrupted/)
  })
})
