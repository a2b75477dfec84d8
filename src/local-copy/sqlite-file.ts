// The local copy as a file of SQLite, with one table per entity. All calls block, so only sqlite-thread.ts imports this.
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import type { Stamp, Stamped } from '../base/stamp.ts'
import type { CopiedEntity, RowWrite, StoredCopy, StoredRow } from './copy-storage.ts'

/** An exclusive lock needs no shared memory: a mapped file on a full disk would end the process with SIGBUS. */
const settings = `
  pragma locking_mode = exclusive;
  pragma journal_mode = wal;
  pragma synchronous = full;
  pragma journal_size_limit = ${16 * 2 ** 20};
  create table if not exists state (id integer primary key, stamp text not null, state text not null);`

export class SqliteFile {
  readonly #path: string
  #database: DatabaseSync | undefined
  readonly #statements = new Map<string, StatementSync>()
  /** The statements that have created tables and indexes since the file was opened. */
  readonly #defined = new Set<string>()

  constructor(path: string) {
    this.#path = path
  }

  readState(): StoredCopy | undefined {
    if (!existsSync(this.#path)) return undefined
    const row = this.#prepare('select state from state').get()
    return row && (JSON.parse(row.state as string) as StoredCopy)
  }

  /** The main file goes first: without its log it could look whole, and lack commits. */
  clear(): void {
    this.close()
    for (const suffix of ['', '-wal', '-journal']) rmSync(this.#path + suffix, { force: true })
  }

  commit(state: StoredCopy, writes: readonly RowWrite[]): void {
    const database = this.#open()
    try {
      database.exec('begin')
      for (const entity of state.entities) this.#define(tableOf(entity))
      for (const write of writes) this.#write(write)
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
    const query = `select image from ${nameOf(entity)} where key${lookup} in (${keys.map(() => '?')})`
    const rows = this.#prepare(query).all(...keys)
    const stamp = JSON.parse(this.#prepare('select stamp from state').get()?.stamp as string) as Stamp
    return { value: rows.map(({ image }) => image as string), stamp }
  }

  page(entity: string, after: string | null, size: number): readonly StoredRow[] {
    const query = `select id, image from ${nameOf(entity)} where id > ? order by id limit ?`
    return this.#prepare(query).all(after ?? '', size) as unknown as StoredRow[]
  }

  close(): void {
    const database = this.#database
    this.#database = undefined
    this.#statements.clear()
    this.#defined.clear()
    database?.close()
  }

  #write({ entity, id, row }: RowWrite): void {
    if (row === null) {
      this.#prepare(`delete from ${nameOf(entity)} where id = ?`).run(id)
      return
    }
    const values = [id, row.image, ...row.keys]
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
    const folder = dirname(this.#path)
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    // The rows hold secrets. SQLite gives its other files the mode of this one.
    if (!existsSync(this.#path)) writeFileSync(this.#path, '', { mode: 0o600 })
    const database = new DatabaseSync(this.#path)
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

function tableOf({ name, lookups }: CopiedEntity): string {
  const columns = [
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
