// The local copy as a file of SQLite, with one table per entity. All calls block, so only its own thread
// imports this.
//
// SQLite has no checksums: it returns a damaged row, and a damaged index lets it miss rows without an error.
// So each row has a checksum, and each search checks the rows on both sides of its result. A binary search
// that a damaged entry has misled ends next to that entry.
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { crc32 } from 'node:zlib'
import type { Stamp, Stamped } from '../../base/stamp.ts'
import type { CopiedEntity, RowWrite, StoredCopy, StoredRow } from './copy-storage.ts'
import { CopyUnusable } from './errors.ts'

/** The column of the ids, or of the keys of one lookup. */
type Indexed = 'id' | `key${number}`

type CheckedRow = StoredRow & Readonly<Record<Indexed, string>>

/**
 * An exclusive lock needs no shared memory: a mapped file on a full disk would end the process with SIGBUS.
 */
const settings = `
  pragma locking_mode = exclusive;
  pragma journal_mode = wal;
  pragma synchronous = full;
  pragma journal_size_limit = ${16 * 2 ** 20};
  create table if not exists state (id integer primary key, stamp text not null, state text not null);`

export class SqliteFile {
  readonly path: string
  #database: DatabaseSync | undefined
  readonly #statements = new Map<string, StatementSync>()
  /** The statements that have created tables and indexes since the file was opened. */
  readonly #defined = new Set<string>()

  constructor(path: string) {
    this.path = path
  }

  /**
   * True if the write-ahead log exists. Closing the file removes it, unless the disk is full or the file is
   * damaged.
   */
  get hasWal(): boolean {
    return existsSync(`${this.path}-wal`)
  }

  readState(): StoredCopy | undefined {
    if (!existsSync(this.path)) return undefined
    if (!this.#database) this.#checkPages()
    const row = this.#prepare('select state from state').get()
    return row && (JSON.parse(row.state as string) as StoredCopy)
  }

  /**
   * Deletes the files, the main file first: without its write-ahead log it could look whole, and lack
   * commits.
   */
  clear(): void {
    this.close()
    for (const suffix of ['', '-wal', '-journal']) rmSync(this.path + suffix, { force: true })
  }

  commit(state: StoredCopy, writes: readonly RowWrite[]): void {
    const database = this.#open()
    try {
      database.exec('begin')
      for (const entity of state.entities) this.#define(tableOf(entity))
      const complete = new Set(state.entities.filter(({ isComplete }) => isComplete).map(({ name }) => name))
      for (const write of writes) {
        // This read throws if the index is damaged. The write could then miss the old row, whose keys would
        // stay valid. Tables that are being filled have no old rows, and skip the check.
        if (complete.has(write.entity)) this.#rowsWith(write.entity, 'id', write.id)
        this.#write(write)
      }
      // Sorting all keys at the end is several times faster than inserting each into an index.
      for (const entity of state.entities) if (entity.isComplete) this.#define(indexesOf(entity))
      this.#prepare('replace into state values (0, ?, ?)').run(
        JSON.stringify(state.stamp),
        JSON.stringify(state),
      )
      database.exec('commit')
    } catch (error) {
      // Closing rolls back.
      this.close()
      throw error
    }
  }

  find(entity: string, lookup: number, keys: readonly string[]): Stamped<readonly string[]> {
    const rows = [...new Set(keys)].flatMap((key) => this.#rowsWith(entity, `key${lookup}`, key))
    const stamp = JSON.parse(this.#prepare('select stamp from state').get()?.stamp as string) as Stamp
    return { value: rows.map(({ image }) => image), stamp }
  }

  page(entity: string, after: string | null, size: number): readonly StoredRow[] {
    const rows = this.#rowsFrom(entity, 'id', after ?? '').filter(({ id }) => id !== after)
    return Array.from(rows.take(size), ({ id, image }) => ({ id, image }))
  }

  close(): void {
    const database = this.#database
    this.#database = undefined
    this.#statements.clear()
    this.#defined.clear()
    database?.close()
  }

  /** Reads the whole file. It finds pages that have lost rows, which no checksum of a row can show. */
  #checkPages(): void {
    try {
      const { quick_check: verdict } = this.#prepare('pragma quick_check(1)').get() ?? {}
      if (verdict !== 'ok') throw new CopyUnusable('the file is damaged')
    } catch (error) {
      this.close()
      throw error
    }
  }

  #rowsWith(entity: string, column: Indexed, value: string): readonly CheckedRow[] {
    const rows: CheckedRow[] = []
    for (const row of this.#rowsFrom(entity, column, value)) {
      if (row[column] !== value) break
      rows.push(row)
    }
    return rows
  }

  /**
   * Yields rows in the order of `column`. SQLite takes that column from its index, so the checksum covers the
   * index.
   */
  *#rowsFrom(entity: string, column: Indexed, first: string): Generator<CheckedRow> {
    const select = `select * from ${nameOf(entity)} where ${column}`
    const before = this.#prepare(`${select} < ? order by ${column} desc limit 1`).get(first)
    if (before) checked(before)
    for (const row of this.#prepare(`${select} >= ? order by ${column}`).iterate(first)) yield checked(row)
  }

  #write({ entity, id, row }: RowWrite): void {
    if (row === null) {
      this.#prepare(`delete from ${nameOf(entity)} where id = ?`).run(id)
      return
    }
    const texts = [id, row.image, ...row.keys]
    const values = [checksumOf(texts), ...texts]
    this.#prepare(`replace into ${nameOf(entity)} values (${values.map(() => '?')})`).run(...values)
  }

  #define(statements: string): void {
    if (this.#defined.has(statements)) return
    this.#open().exec(statements)
    this.#defined.add(statements)
  }

  #prepare(text: string): StatementSync {
    const statement = this.#statements.get(text) ?? this.#open().prepare(text)
    this.#statements.set(text, statement)
    return statement
  }

  #open(): DatabaseSync {
    if (this.#database) return this.#database
    const folder = dirname(this.path)
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    // The rows hold secrets. SQLite gives its other files the mode of this one.
    if (!existsSync(this.path)) writeFileSync(this.path, '', { mode: 0o600 })
    const database = new DatabaseSync(this.path)
    try {
      // Keys are sorted in temporary files, which belong on the same disk.
      database.exec(`pragma temp_store_directory = '${folder.replaceAll("'", "''")}'; ${settings}`)
    } catch (error) {
      database.close()
      throw error
    }
    this.#database = database
    return database
  }
}

function checked({ checksum, ...row }: Record<string, unknown>): CheckedRow {
  if (checksum !== checksumOf(Object.values(row))) throw new CopyUnusable('a row is damaged')
  return row as unknown as CheckedRow
}

function checksumOf(texts: readonly unknown[]): number {
  return crc32(texts.join('\n'))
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
