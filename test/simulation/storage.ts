// The local copy and the receipt of one process, on the simulated disk of its machine.
import type { Stamped } from '../../src/base/stamp.ts'
import type { CopyStorage, RowWrite, StoredCopy, StoredRow } from '../../src/local-copy/copy-storage.ts'
import type { Receipt, ReceiptStorage } from '../../src/local-copy/receipt.ts'
import type { Disk } from './disk.ts'
import type { Process } from './process.ts'

export interface CopiedRow {
  readonly image: string
  readonly keys: readonly string[]
  /** Set by a test that has changed the row behind the back of the node. */
  readonly isDamaged?: boolean
}

/** The content of the copy's file. Each commit makes a new one. */
export interface CopyFile {
  readonly state: StoredCopy
  /** By entity and id. */
  readonly tables: ReadonlyMap<string, ReadonlyMap<string, CopiedRow>>
}

export interface CopyWatcher {
  onCommit(file: CopyFile): void
  /** Called just before a copy is deleted without being set aside. */
  onDelete(file: CopyFile): void
}

export class SimulatedCopyStorage implements CopyStorage {
  readonly #disk: Disk
  readonly #process: Process
  readonly #watcher: CopyWatcher
  #last: Promise<unknown> = Promise.resolve()

  constructor(disk: Disk, process: Process, watcher: CopyWatcher) {
    this.#disk = disk
    this.#process = process
    this.#watcher = watcher
  }

  async readState(): Promise<StoredCopy | undefined> {
    return (await this.#read())?.state
  }

  peekState(): Promise<StoredCopy | undefined> {
    return this.readState()
  }

  setAside(): Promise<string> {
    return this.#inOrder(async () => {
      const file = this.#disk.peek<CopyFile>('copy')
      await this.#disk.write(this.#process, 'copy', undefined)
      return `aside-${this.#disk.aside.push(file)}`
    })
  }

  clear(): Promise<void> {
    return this.#inOrder(async () => {
      const file = this.#disk.peek<CopyFile>('copy')
      if (file) this.#watcher.onDelete(file)
      await this.#disk.write(this.#process, 'copy', undefined)
    })
  }

  commit(state: StoredCopy, writes: readonly RowWrite[]): Promise<void> {
    return this.#inOrder(async () => {
      const file = { state, tables: written(this.#disk.peek<CopyFile>('copy')?.tables, writes) }
      this.#watcher.onCommit(file)
      await this.#disk.write(this.#process, 'copy', file)
      await this.#disk.flush(this.#process, 'copy')
    })
  }

  async find(entity: string, lookup: number, keys: readonly string[]): Promise<Stamped<readonly string[]>> {
    const { state, tables } = await this.#readExisting()
    const rows = [...(tables.get(entity)?.values() ?? [])]
    const found = rows.filter((row) => keys.includes(row.keys[lookup] as string))
    return { value: found.map(({ image }) => image), stamp: state.stamp }
  }

  async page(entity: string, after: string | null, size: number): Promise<readonly StoredRow[]> {
    const { tables } = await this.#readExisting()
    const rows = [...(tables.get(entity) ?? [])].map(([id, { image }]) => ({ id, image }))
    const behind = rows.filter(({ id }) => after === null || id > after)
    return behind.sort((a, b) => (a.id < b.id ? -1 : 1)).slice(0, size)
  }

  #read(): Promise<CopyFile | undefined> {
    return this.#inOrder(() => this.#disk.read<CopyFile>(this.#process, 'copy'))
  }

  async #readExisting(): Promise<CopyFile> {
    const file = await this.#read()
    if (!file) throw new Error('no such table')
    return file
  }

  #inOrder<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#last.then(call)
    this.#last = result.catch(() => undefined)
    return result
  }
}

export function simulatedReceipts(disk: Disk, process: Process): ReceiptStorage {
  return {
    read: () => disk.read<Receipt>(process, 'receipt'),
    async write(receipt) {
      await disk.write(process, 'receipt', structuredClone(receipt))
      await disk.flush(process, 'receipt')
    },
  }
}

function written(before: CopyFile['tables'] | undefined, writes: readonly RowWrite[]): CopyFile['tables'] {
  const tables = new Map(before)
  for (const { entity, id, row } of writes) {
    const rows = new Map(tables.get(entity))
    if (row) rows.set(id, row)
    else rows.delete(id)
    tables.set(entity, rows)
  }
  return tables
}
