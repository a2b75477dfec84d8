// Shared commits as migrations/gateway/0031_shared_commits.ts implements them.
import type { Row } from '../../src/base/json.ts'
import { findLockedOut, RunAlone } from '../../src/datastore/rows/shared-commits.ts'
import type {
  AppliedWrite,
  AuthoredWrite,
  Filter,
  OnLocked,
  SharedCommit,
  SharedCommits,
} from '../../src/datastore/rows/store.ts'
import type { Table } from '../../src/model/tables/define.ts'
import type { Session } from './session.ts'
import { type Changes, rowsOf } from './tables.ts'

/** The bound is low, so that some cascades run alone. */
const eventsPerWriteMax = 3

export class SimulatedSharedCommits implements SharedCommits {
  readonly #session: Session

  constructor(session: Session) {
    this.#session = session
  }

  find({ name }: Table, where: Filter) {
    return this.#session.ask((datastore) => {
      const [row] = rowsOf(datastore.tablesAt(datastore.head), name, where)
      return row ? { row, version: JSON.stringify(row) } : null
    })
  }

  commit(writes: readonly AuthoredWrite[], onLocked: OnLocked): Promise<SharedCommit> {
    const { server, host } = this.#session
    return this.#session.transaction(async (execute, tryLock) => {
      const subjects = writes.flatMap((write) => write.subjects)
      const taken = await execute(null, () => subjects.filter((subject) => !tryLock(subject)))
      const lockedOut = findLockedOut(writes, taken)
      onLocked(lockedOut)
      if (lockedOut.length === writes.length) throw new RunAlone()
      const finish = () => {
        const { value: made, ...committed } = server.datastore.commitTogether(() =>
          writes.map((write, i) => (lockedOut.includes(i) ? undefined : this.#make(write))),
        )
        for (const tell of server.sharedCommits) tell(host, made.filter(Boolean).length, writes.length)
        return { ...committed, made }
      }
      return { hasChanges: true, finish }
    })
  }

  #make(write: AuthoredWrite): AppliedWrite | undefined {
    let row: Row | undefined
    try {
      const { stamp } = this.#session.server.datastore.commit(write.actor as string | null, (changes) => {
        row = this.#change(write, changes)
        if (changes.list.length > eventsPerWriteMax) throw new RunAlone()
      })
      return row && { stamp, row }
    } catch {
      return undefined
    }
  }

  #change({ entity, before, after }: AuthoredWrite, changes: Changes): Row {
    const { server } = this.#session
    const { datastore } = server
    if (!before)
      return changes.insert(entity, after as Row, {
        id: datastore.uuid(),
        created_at: Math.floor(datastore.now() / 1000) * 1000,
      })
    const [row] = changes.rows(entity.name, { id: before.row.id as string })
    if (!row || JSON.stringify(row) !== before.version || server.isLocked(`rows ${entity.name}`))
      throw new RunAlone()
    if (after) return changes.update(entity, row, after)
    changes.remove(entity.name, row)
    return row
  }
}
