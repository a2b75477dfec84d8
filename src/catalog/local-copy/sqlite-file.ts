// The local copy (the node's on-disk copy of all rows) as a SQLite file, with one table per entity. All calls
// block, so only the copy's threads import this.
//
// SQLite has no checksums: it returns a damaged row, and a damaged index lets it miss rows without an error.
// So each row has a checksum, and each search checks the rows on both sides of its result. A binary search
// that a damaged entry has misled ends next to that entry. Only a unique key that was found needs no such
// check.

import assert from 'node:assert/strict'
import { type BigIntStats, existsSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { pathToFileURL } from 'node:url'
import { crc32 } from 'node:zlib'
import type { SealingKey } from '../../base/keyring.ts'
import { memoize } from '../../base/memoize.ts'
import type { Stamp, Stamped } from '../../base/stamp.ts'
import type { CopyQuery } from '../reader-protocol.ts'
import { CopySealing } from './copy-sealing.ts'
import type { CopiedEntity, CopyVersion, RowWrite, StoredCopy, StoredRow, Tampering } from './copy-storage.ts'
import { requireVersion } from './copy-version.ts'
import { CopyReplaced, CopyUnusable } from './errors.ts'

/** Has one key for each lookup. */
type FileRow = readonly [checksum: number, id: string, image: string, ...keys: string[]]

/** The fields of a row with a longer image are not joined for its checksum, since that copies the image. */
const joinedLengthMax = 64 * 1024

const idColumn = 1
const firstKeyColumn = 3

/** The statements for one indexed column. */
interface Search {
  /** Selects the last row below a value. */
  readonly before: StatementSync
  /** Selects all rows from a value on, in order. */
  readonly from: StatementSync
}

/** A connection waits for another one only to open, restart or close the write-ahead log. */
const busyMs = 2000

/** SQLite usually restarts the write-ahead log at 4 MB. */
const walBytesMax = 16 * 2 ** 20

/**
 * A checkpoint keeps waiting even if the reader has moved to the last commit. Only a new checkpoint notices
 * that, so each attempt is short.
 */
const checkpointWaitMs = 10

/** The cache holds the inner pages of the indexes for a million consumers. */
const readerSettings = 'pragma query_only = on; pragma cache_size = -6000'

const settings = `
  pragma journal_mode = wal;
  pragma synchronous = full;
  pragma journal_size_limit = ${walBytesMax};
  create table if not exists state (id integer primary key, stamp text not null, state text not null);`

/**
 * To check the entire file: instead of a table name, `quick_check` takes the number of errors at which it
 * stops.
 */
const entireFile = '1'

/**
 * Unlike `replace`, an update writes only the pages that change. The list of entities fills several pages.
 */
const storeState = `
  insert into state values (0, ?, ?)
  on conflict do update set stamp = excluded.stamp, state = excluded.state`

/** Returns the SQL for the tables and indexes of these entities, and the names of the complete ones. */
const layoutOf = memoize((entities: readonly CopiedEntity[]) => {
  const complete = entities.filter(({ isComplete }) => isComplete)
  return {
    tables: entities.map(tableOf),
    indexes: complete.map(indexesOf),
    complete: new Set(complete.map(({ name }) => name)),
  }
})

export class SqliteFile {
  readonly path: string
  readonly #keys: ReadonlyMap<string, SealingKey>
  readonly #role: 'writer' | 'reader'
  #database: DatabaseSync | undefined
  /** The stats of the SQLite file and its write-ahead log after this connection's last commit. */
  #knownStats: readonly (BigIntStats | undefined)[] = []
  /** Cached for the open file. */
  #cachedSealing: CopySealing | undefined
  readonly #statements = new Map<string, StatementSync>()
  /** By entity and column. */
  readonly #searches = new Map<string, Search[]>()
  /** The statements that have created tables and indexes since the file was opened. */
  readonly #defined = new Set<string>()
  /** True if `readState` has opened the file, and has not checked all of it yet. */
  #isUnchecked = false

  /** @param keys  by id; may grow */
  constructor(
    path: string,
    keys: ReadonlyMap<string, SealingKey> = new Map(),
    role: 'writer' | 'reader' = 'writer',
  ) {
    this.path = path
    this.#role = role
    this.#keys = keys
  }

  /**
   * True if the write-ahead log exists. Closing the file removes it, unless the disk is full or the file is
   * damaged.
   */
  get hasWal(): boolean {
    return existsSync(`${this.path}-wal`)
  }

  findTampering(): Tampering | undefined {
    if (!this.#database) return undefined
    const changes = statsOf(this.path).map((found, i) => tamperingOf(found, this.#knownStats[i]))
    return changes.includes('overwritten') ? 'overwritten' : changes.find(Boolean)
  }

  readState(only?: readonly string[]): StoredCopy | undefined {
    if (!existsSync(this.path)) return undefined
    if (!this.#database || this.#isUnchecked) {
      for (const part of only?.map(nameOf) ?? [entireFile]) this.#checkPages(part)
      this.#isUnchecked = only !== undefined
    }
    const state = this.#storedState()
    // This throws if the key is missing, so that no caller begins to use the copy.
    if (state) this.#sealing()
    return state
  }

  /**
   * Deletes the files, the main file first: without its write-ahead log it could look intact while lacking
   * commits.
   */
  clear(): void {
    this.close()
    for (const suffix of ['', '-wal', '-journal']) rmSync(this.path + suffix, { force: true })
  }

  commit(state: StoredCopy, writes: readonly RowWrite[], follows?: CopyVersion): void {
    if (!follows) this.#create()
    const database = this.open()
    // The write-ahead log would hide the stamp of a file that was overwritten in place.
    if (this.findTampering() === 'overwritten') throw new CopyReplaced()
    try {
      requireVersion(this.#version(), follows)
      assert.equal(this.#sealing(state).keyId, state.keyId, 'a copy has one key for life')
      database.exec('begin')
      const { tables, indexes, complete } = layoutOf(state.entities)
      for (const table of tables) this.#define(table)
      for (const write of writes) {
        // This read throws if the index is damaged. The write could then miss the old row, whose keys would
        // stay valid. Tables that are being filled have no old rows, and skip the check.
        if (complete.has(write.entity)) this.#rowsWith(write.entity, idColumn, write.id, true)
        this.#write(write)
      }
      // Sorting all keys at the end is several times faster than inserting each into an index.
      for (const index of indexes) this.#define(index)
      this.#prepare(storeState).run(JSON.stringify(state.stamp), JSON.stringify(state))
      database.exec('commit')
    } catch (error) {
      // Closing rolls back.
      this.close()
      throw error
    }
    this.#limitWal(database)
    const written = statsOf(this.path)
    this.#knownStats = this.#knownStats.map((known, i) =>
      written[i]?.ino === known?.ino ? written[i] : known,
    )
  }

  find(...query: CopyQuery): Stamped<readonly string[]> {
    return { value: this.#imagesFor(query), stamp: this.#stamp() }
  }

  /** Runs all queries against the same commit. */
  findAll(queries: readonly CopyQuery[]): Stamped<readonly (readonly string[])[]> {
    this.#prepare('begin').run()
    try {
      return { stamp: this.#stamp(), value: queries.map((query) => this.#imagesFor(query)) }
    } finally {
      if (this.#database?.isTransaction) this.#prepare('rollback').run()
    }
  }

  page(entity: string, after: string | null, size: number, bytesMax = Infinity): readonly StoredRow[] {
    const sealing = this.#sealing()
    const { before, from } = this.#searchOf(entity, idColumn)
    this.#verifyChecksum(before.get(after ?? ''))
    const rows = from
      .iterate(after ?? '')
      .map((found) => this.#verifyChecksum(found) as FileRow)
      .filter(([, id]) => id !== after)
    const page: StoredRow[] = []
    let bytes = 0
    for (const [, id, stored] of rows.take(size)) {
      const image = sealing.decrypt(entity, stored)
      page.push({ id, image })
      bytes += image.length
      if (bytes >= bytesMax) break
    }
    return page
  }

  /** Other calls open the file when they need it. It must exist. */
  open(): DatabaseSync {
    if (this.#database) return this.#database
    const database = new DatabaseSync(uriOf(this.path), { timeout: busyMs })
    try {
      // Keys are sorted in temporary files, which belong on the same disk.
      const temporary = `pragma temp_store_directory = '${dirname(this.path).replaceAll("'", "''")}'`
      database.exec(this.#role === 'writer' ? `${temporary}; ${settings}` : readerSettings)
      this.#knownStats = statsOf(this.path)
    } catch (error) {
      database.close()
      throw error
    }
    this.#database = database
    return database
  }

  close(): void {
    const database = this.#database
    this.#database = undefined
    this.#cachedSealing = undefined
    this.#statements.clear()
    this.#searches.clear()
    this.#defined.clear()
    database?.close()
  }

  /**
   * SQLite restarts the write-ahead log only at a moment when no reader uses it, which busy readers never
   * leave (https://sqlite.org/wal.html#avoiding_excessively_large_wal_files). This checkpoint waits for the
   * running batches, and blocks no new one.
   */
  #limitWal(database: DatabaseSync): void {
    try {
      if (statSync(`${this.path}-wal`).size <= walBytesMax) return
      database.exec(`pragma busy_timeout = ${checkpointWaitMs}`)
      for (let waitedMs = 0; waitedMs < busyMs; waitedMs += checkpointWaitMs)
        if (!this.#prepare('pragma wal_checkpoint(restart)').get()?.busy) break
    } catch {
      // The commit is durable without a checkpoint, and the next one tries again.
    }
    database.exec(`pragma busy_timeout = ${busyMs}`)
  }

  #imagesFor([entity, lookup, keys, isUnique]: CopyQuery): readonly string[] {
    const sealing = this.#sealing()
    const images: string[] = []
    for (const key of keys) {
      const hash = sealing.hash(entity, lookup, key)
      for (const [, , image] of this.#rowsWith(entity, firstKeyColumn + lookup, hash, isUnique))
        images.push(sealing.decrypt(entity, image))
    }
    return images
  }

  #stamp(): Stamp {
    return JSON.parse(this.#prepare('select stamp from state').get()?.stamp as string) as Stamp
  }

  #version(): CopyVersion | undefined {
    const row = this.#prepare(`select stamp, state ->> 'id' as id from state`).get()
    return row && { id: row.id as string, stamp: JSON.parse(row.stamp as string) as Stamp }
  }

  #storedState(): StoredCopy | undefined {
    const row = this.#prepare('select state from state').get()
    return row && (JSON.parse(row.state as string) as StoredCopy)
  }

  /** @param first  the state whose key is used if the file has no commit yet */
  #sealing(first?: StoredCopy): CopySealing {
    if (this.#cachedSealing) return this.#cachedSealing
    const state = this.#storedState() ?? first
    if (!state) throw new CopyUnusable('the file is empty')
    this.#cachedSealing = new CopySealing(state.keyId, this.#keys)
    return this.#cachedSealing
  }

  /** Reads all pages of a table or of the file. It finds lost rows, which no checksum of a row can show. */
  #checkPages(part: string): void {
    try {
      const { quick_check: result } = this.#prepare(`pragma quick_check(${part})`).get() ?? {}
      if (result !== 'ok') throw new CopyUnusable('the file is corrupted')
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** SQLite takes the searched column from its index, so the checksums cover the index. */
  #rowsWith(entity: string, column: number, value: string, isUnique = false): readonly FileRow[] {
    const { before, from } = this.#searchOf(entity, column)
    const first = this.#verifyChecksum(from.get(value))
    const isFound = first?.[column] === value
    if (isFound && isUnique) return [first]
    this.#verifyChecksum(before.get(value))
    const rows: FileRow[] = []
    for (const found of isFound ? from.iterate(value) : []) {
      const row = this.#verifyChecksum(found)
      if (row?.[column] !== value) break
      rows.push(row)
    }
    return rows
  }

  #searchOf(entity: string, column: number): Search {
    const searches = this.#searches.get(entity) ?? []
    if (searches[column]) return searches[column]
    const name = column === idColumn ? 'id' : `key${column - firstKeyColumn}`
    const select = `select * from ${nameOf(entity)} where ${name}`
    this.#searches.set(entity, searches)
    searches[column] = {
      before: this.#select(`${select} < ? order by ${name} desc limit 1`),
      from: this.#select(`${select} >= ? order by ${name}`),
    }
    return searches[column]
  }

  #verifyChecksum(found: unknown): FileRow | undefined {
    const row = found as FileRow | undefined
    if (row && row[0] !== checksumOf(row.slice(1), this.#sealing().keyId))
      throw new CopyUnusable('an entity is corrupted')
    return row
  }

  /** Arrays cost half as much as objects. */
  #select(text: string): StatementSync {
    const statement = this.#prepare(text)
    statement.setReturnArrays(true)
    return statement
  }

  #write({ entity, id, row }: RowWrite): void {
    if (row === null) {
      this.#prepare(`delete from ${nameOf(entity)} where id = ?`).run(id)
      return
    }
    const sealing = this.#sealing()
    const hashes = row.keys.map((key, lookup) => sealing.hash(entity, lookup, key))
    const fields = [id, sealing.seal(entity, row.image), ...hashes]
    const values = [checksumOf(fields, sealing.keyId), ...fields]
    this.#prepare(`replace into ${nameOf(entity)} values (${values.map(() => '?')})`).run(...values)
  }

  #define(statements: string): void {
    if (this.#defined.has(statements)) return
    this.open().exec(statements)
    this.#defined.add(statements)
  }

  #prepare(text: string): StatementSync {
    const statement = this.#statements.get(text) ?? this.open().prepare(text)
    this.#statements.set(text, statement)
    return statement
  }

  #create(): void {
    mkdirSync(dirname(this.path), { recursive: true, mode: 0o700 })
    // The rows hold secrets. SQLite gives its other files the mode of this one.
    if (!existsSync(this.path)) writeFileSync(this.path, '', { mode: 0o600 })
  }
}

/** Between two checkpoints, commits change only the write-ahead log, so a backup can differ only there. */
function statsOf(path: string): (BigIntStats | undefined)[] {
  return [path, `${path}-wal`].map((file) => statSync(file, { bigint: true, throwIfNoEntry: false }))
}

function tamperingOf(found: BigIntStats | undefined, known: BigIntStats | undefined): Tampering | undefined {
  if (found?.ino !== known?.ino) return 'replaced'
  return found?.mtimeNs === known?.mtimeNs && found?.size === known?.size ? undefined : 'overwritten'
}

/**
 * `unix-excl` locks other processes out, so the connections of this one share the index of the write-ahead
 * log on the heap. A mapped file on a full disk would kill the process with SIGBUS.
 */
function uriOf(path: string): string {
  return `${pathToFileURL(path)}?mode=rw${process.platform === 'win32' ? '' : '&vfs=unix-excl'}`
}

/**
 * The checksum covers the id of the key. So a version without a keyring treats a sealed copy as damaged, and
 * sets it aside. It would otherwise find no row by its key.
 */
function checksumOf(fields: readonly unknown[], keyId = ''): number {
  if (String(fields[1]).length < joinedLengthMax) return crc32(keyId + fields.join('\n'))
  return fields.reduce<number>((sum, field, i) => crc32(String(field), crc32(i ? '\n' : keyId, sum)), 0)
}

function tableOf({ name, lookups }: CopiedEntity): string {
  const columns = [
    'checksum integer not null',
    'id text primary key',
    'image text not null',
    ...lookups.map((_, i) => `key${i} text not null`),
  ]
  return `create table if not exists ${nameOf(name)} (${columns})`
}

function indexesOf({ name, lookups }: CopiedEntity): string {
  const indexOf = (i: number) =>
    `create index if not exists ${nameOf(`${name} ${i}`)} on ${nameOf(name)} (key${i});`
  return lookups.map((_, i) => indexOf(i)).join('')
}

/** The prefix keeps entities apart from `state` and from SQLite's own tables. */
function nameOf(entity: string): string {
  return `"rows ${entity.replaceAll('"', '""')}"`
}
