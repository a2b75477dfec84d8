import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { crc32 } from 'node:zlib'
import { expect } from 'chai'
import { SealingKey } from '../../../../src/base/keyring.ts'
import type { StoredCopy } from '../../../../src/catalog/local-copy/copy-storage.ts'
import { SqliteFolder } from '../../../../src/catalog/local-copy/sqlite-folder.ts'

/** The bytes 0 to 31. */
const keyText = 'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8='
const keyId = new SealingKey(keyText).id
const image = '{"id":"1","key":"s3cret"}'
const write = { entity: 'keys', id: '1', row: { image, keys: ['keys:s3cret'] } }
const lookups = [{ prefix: 'keys', by: ['key'] }]
const sealed: StoredCopy = {
  id: 'copy',
  keyId,
  stamp: { position: 7, digest: 'd7' },
  rows: 1,
  entities: [{ name: 'keys', version: 1, columns: ['id', 'key'], lookups, isComplete: true }],
}
const clear = { ...sealed, keyId: undefined }

describe('an encrypted local copy', () => {
  let dir: string
  let path: string
  let folder: SqliteFolder

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-sealed-'))
    path = join(dir, 'rows.db')
    folder = new SqliteFolder(path)
    await folder.addKey(keyText)
  })
  afterEach(async () => {
    folder.close()
    await rm(dir, { recursive: true })
  })

  const find = (key: string) => folder.find('newest', 'keys', 0, [key]).value

  async function diskShowsSecret(): Promise<boolean> {
    const files = await Promise.all((await readdir(dir)).map((name) => readFile(join(dir, name))))
    return files.some((bytes) => bytes.includes('s3cret'))
  }

  function query(text: string, ...values: (string | number)[]) {
    folder.close()
    using database = new DatabaseSync(path)
    return { ...database.prepare(text).get(...values) }
  }

  it('has the released format', () => {
    folder.commit('newest', sealed, [write])
    expect(query('select * from "rows keys"')).to.deep.equal({
      checksum: 3804687825,
      id: '1',
      image:
        '$troop$1$40ea3131233fbb1d$tCJcipgwPjSrmKbLW1VJDdWXnopltV8xkWK_aMqOAIC78XoHY2iJJqGkXERkdE34JnuO1OE',
      key0: 'ti-mftgYMnyIcezA0uGL_j8Xw5xZS-vv-Qdw4xmD10E',
    })
    expect(query(`select state ->> 'keyId' as id from state`)).to.deep.equal({ id: '40ea3131233fbb1d' })
  })

  it('leaves a copy without a key in the format of earlier versions', () => {
    folder.commit('newest', clear, [write])
    const checksum = crc32(`1\n${image}\nkeys:s3cret`)
    expect(query('select * from "rows keys"')).to.deep.equal({
      checksum,
      id: '1',
      image,
      key0: 'keys:s3cret',
    })
    expect(query('select state from state').state).to.not.include('keyId')
  })

  it('finds and lists rows although no file has their plaintext, and finds no row by its stored hash', async () => {
    folder.commit('newest', sealed, [write])
    expect(await diskShowsSecret()).to.equal(false)
    expect([find('keys:s3cret'), find('keys:other')]).to.deep.equal([[image], []])
    expect(find(query('select key0 from "rows keys"').key0 as string)).to.deep.equal([])
    expect(folder.page('newest', 'keys', null, 10)).to.deep.equal([{ id: '1', image }])
  })

  it('replaces an unencrypted copy, which serves lookups until then', async () => {
    folder.commit('newest', clear, [write])
    folder.beginNextCopy()
    folder.commit('newest', sealed, [write])
    expect(folder.find('former', 'keys', 0, ['keys:s3cret']).value).to.deep.equal([image])
    expect(await diskShowsSecret()).to.equal(true)
    folder.promote(false, 0)
    expect([find('keys:s3cret'), await diskShowsSecret()]).to.deep.equal([[image], false])
  })

  it('never changes its key', async () => {
    folder.commit('newest', sealed, [])
    expect(() => folder.commit('newest', clear, [write], sealed)).to.throw('one key for life')
    expect(await diskShowsSecret()).to.equal(false)
  })

  it('reports its key while that is missing, and is intact when the key is added', async () => {
    folder.commit('newest', sealed, [write])
    folder.close()
    folder = new SqliteFolder(path)
    const uses = [
      () => folder.readState(),
      () => find('keys:s3cret'),
      () => folder.commit('newest', sealed, [], sealed),
    ]
    for (const use of uses) expect(use).to.throw(`sealed with the key ${keyId}`)
    await folder.addKey(keyText)
    expect([folder.readState(), find('keys:s3cret')]).to.deep.equal([sealed, [image]])
  })

  it('reports a row that cannot be decrypted as damage, even if its checksum matches', () => {
    folder.commit('newest', sealed, [write])
    const stored = query('select image, key0 from "rows keys"')
    const cut = String(stored.image).slice(0, -4)
    query('update "rows keys" set image = ?, checksum = ?', cut, crc32(`${keyId}1\n${cut}\n${stored.key0}`))
    expect(() => find('keys:s3cret')).to.throw('an entity is corrupted')
    expect(() => folder.page('newest', 'keys', null, 10)).to.throw('an entity is corrupted')
  })

  it('is damaged for a reader that ignores its key, as earlier versions do', () => {
    folder.commit('newest', sealed, [write])
    query(`update state set state = json_remove(state, '$.keyId')`)
    expect(() => find('keys:s3cret')).to.throw('an entity is corrupted')
  })
})
