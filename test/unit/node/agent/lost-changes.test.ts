import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import type { Comparison } from '../../../../src/catalog/local-copy/copy-comparer.ts'
import { DatastoreAway } from '../../../../src/datastore/postgres/errors.ts'
import { type Loss, LostChanges } from '../../../../src/node/agent/lost-changes.ts'
import { LostChangesFiles } from '../../../../src/node/agent/lost-changes-files.ts'
import { workingDirAt } from '../../../../src/node/host/working-dir.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { noKeys } from '../../../support/permissive-options.ts'

const stampAt = (position: number) => ({ position, digest: `old ${position}` })
const transactionAt = (position: number, entity = 'keyauth_credentials') => {
  const change = { entity, operation: 'delete', old: { id: `id ${position}`, key: 'secret' }, actor: 'mira' }
  return [{ ...stampAt(position), first: position, body: JSON.stringify(change) }]
}
const tail = {
  base: stampAt(10),
  transactions: [transactionAt(11), transactionAt(12), transactionAt(13), transactionAt(14, 'nodes')],
}

/** Returns the comparison with a previous local copy at `position`, which the log has lost. */
function comparisonAt(position: number, count: number): Comparison {
  return {
    position,
    isEmpty: false,
    history: 'other',
    hasAllTables: true,
    unexplained: [],
    count,
    differences: async function* () {},
  }
}

describe('the report of lost changes', () => {
  /** The log has the node's history from `firstKept` to `lastKept`, and another one after it. */
  const make = (lastKept: number, firstKept = 0, hasCopy = false) => {
    const clock = new ManualClock()
    const seen = { saved: [] as Loss[], errors: [] as unknown[], isUnreachable: false, isFull: false }
    const lostChanges = new LostChanges({
      hasCopy,
      keyring: noKeys(),
      eventPages: {
        async read({ after }) {
          if (seen.isUnreachable) throw new DatastoreAway(undefined)
          const digest = after < firstKept ? null : `${after <= lastKept ? 'old' : 'new'} ${after}`
          return { events: [], until: after, head: stampAt(20), firstKept, digest }
        },
      },
      takeWrittenBack: () => ['older'],
      async save(loss) {
        if (seen.isFull) throw new Error('disk full')
        seen.saved.push(loss)
        return 'lost.json'
      },
      clock,
      logger: { ...silentLogger, error: (_, fields) => void seen.errors.push(fields) },
    })
    return { clock, seen, lostChanges }
  }

  it('lists the changes after the last one that the log has kept, once and without secrets', async () => {
    const { seen, lostChanges } = make(12)
    await lostChanges.check(tail)
    await lostChanges.check({ base: stampAt(14), transactions: [] })
    const change = {
      position: 13,
      entity: 'keyauth_credentials',
      operation: 'delete',
      id: 'id 13',
      actor: 'mira',
    }
    expect(seen.errors).to.deep.equal([{ count: 1, complete: true, file: 'lost.json', changes: [change] }])
    expect(lostChanges.count).to.equal(1)
  })

  it('lists the nodes that have registered in the lost period, unless they also left in it', async () => {
    const { seen, lostChanges } = make(11)
    const changes = [
      { new: { name: 'new', status: 'alive', life: null } },
      { new: { name: 'brief', status: 'alive', life: null } },
      { old: { name: 'brief', life: 14 }, new: { name: 'brief', status: 'left', life: 14 } },
      { old: { name: 'returned', life: 3 }, new: { name: 'returned', status: 'alive', life: 3 } },
    ].map((change, i) => [
      {
        ...stampAt(13 + i),
        first: 13 + i,
        body: JSON.stringify({ entity: 'nodes', operation: 'update', ...change }),
      },
    ])
    await lostChanges.check({ ...tail, transactions: [...tail.transactions.slice(0, 2), ...changes] })
    expect(seen.saved.map(({ nodes }) => nodes)).to.deep.equal([['new', 'older']])
  })

  it('reports a gap only if the loss goes back further than the transactions in memory', async () => {
    for (const [lastKept, unknownUntil] of [
      [10, null],
      [9, 10],
    ] as const) {
      const { seen, lostChanges } = make(lastKept)
      await lostChanges.check(tail)
      expect(seen.saved).to.have.nested.property('0.unknownUntil', unknownUntil)
      expect(lostChanges.count).to.equal(3)
    }
  })

  it('reports nothing if the log has all changes, has pruned them, or has lost only registrations', async () => {
    for (const { seen, lostChanges } of [make(14), make(20, 15), make(13)]) {
      await lostChanges.check(tail)
      expect(seen.errors).to.deep.equal([])
    }
  })

  const cases = {
    'is complete with the differences of the copies': [comparisonAt(14, 5), [true]],
    'is left out if the copies are equal': [comparisonAt(14, 0), []],
    'names changes that the former copy lacked': [comparisonAt(12, 0), [true]],
    'is incomplete if the former copy ends before the changes in memory': [comparisonAt(9, 0), [false]],
    'is incomplete if a table was not compared': [{ ...comparisonAt(14, 0), hasAllTables: false }, [false]],
    'is incomplete without a former copy': [undefined, [false]],
  } as const
  for (const [claim, [comparison, reports]] of Object.entries(cases)) {
    it(claim, async () => {
      const { clock, seen, lostChanges } = make(5, 0, true)
      void lostChanges.check(tail)
      await lostChanges.onCompared(comparison)
      clock.advance(60_000)
      expect(seen.saved.map(({ isComplete }) => isComplete)).to.deep.equal(reports)
    })
  }

  it('lists the known changes first if the new copy takes long', async () => {
    const { clock, seen, lostChanges } = make(5, 0, true)
    await lostChanges.check(tail)
    clock.advance(60_000)
    await lostChanges.onCompared(comparisonAt(14, 5))
    expect(seen.saved.map(({ isComplete }) => isComplete)).to.deep.equal([false, true])
    expect(lostChanges.count).to.equal(5)
  })

  it('waits for the datastore, and logs the loss even if its file cannot be written', async () => {
    const { clock, seen, lostChanges } = make(12)
    Object.assign(seen, { isUnreachable: true, isFull: true })
    const checked = lostChanges.check(tail)
    await new Promise(setImmediate)
    seen.isUnreachable = false
    clock.advance(1000)
    await checked
    expect(seen.errors).to.have.nested.property('0.error.message', 'disk full')
  })
})

describe('the files of lost changes', () => {
  let path: string

  before(async () => {
    path = await mkdtemp(join(tmpdir(), 'troop-lost-'))
  })
  after(() => rm(path, { recursive: true }))

  it('keeps the newest twenty reports, and all other files', async () => {
    const dir = workingDirAt(path)
    const logs = dirname(dir.logFile)
    const older = Array.from({ length: 21 }, (_, i) => `lost-changes-2020-01-${10 + i}T000000.000Z.json`)
    const others = ['lost-changes-notes.json', basename(dir.logFile)]
    await mkdir(logs)
    for (const name of [...older, ...others]) await writeFile(join(logs, name), '')
    const file = await new LostChangesFiles(dir, () => []).save({
      changes: [],
      unknownUntil: 7,
      nodes: [],
      differences: undefined,
      isComplete: false,
    })
    expect(await readdir(logs)).to.have.members([...older.slice(2), basename(file), ...others])
  })
})
