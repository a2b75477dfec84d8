import { hash } from 'node:crypto'
import { expect } from 'chai'
import fc from 'fast-check'
import type { Row } from '../../../src/base/json.ts'
import { cacheKey, keyPrefix } from '../../../src/catalog/keys.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import type { ConsistencyReport, Mismatch } from '../../../src/reports/node-reports.ts'
import { itHolds } from '../../support/property.ts'
import { allTargets, lookUp, nonClearingStep, projected, Run, step, type Target } from './program.ts'
import {
  byKey,
  byRoute,
  create,
  credential,
  type Datastore,
  plugin,
  remove,
  route,
  rowOf,
  uuid,
} from './world.ts'

/**
 * Injects a corruption, as a bug or bad memory would cause, under a key that the random programs do not use.
 */
type Plant = (run: Run) => Promise<Mismatch[]>

const atKey = (key: string): Target => ({ entity: credential, lookup: byKey, values: [key] })
const listOf = (n: number): Target => ({ entity: plugin, lookup: byRoute, values: [uuid(n), null] })
const cred = (n: number, more: Row = {}): Row => rowOf(n, { key: `v${n}`, ...more })
const plug = (n: number, name: string, more: Row = {}): Row =>
  rowOf(n, { name, route_id: uuid(n), consumer_id: null, ...more })

const keyOf = ({ lookup, values }: Target) => cacheKey(lookup, values)
const wrong = (family: string, ...where: string[]): Mismatch[] =>
  where.map((one) => ({ where: one, family, count: 1 }))
const family = credential.name

/** Commits a write, and lets all threads apply it. */
function write(run: Run, entity: Table, row: Row): number {
  const position = run.world.datastore.commit(create(entity, row))
  run.world.follower.apply()
  return position
}

/** Commits a write that no thread applies. */
function writeUnapplied(run: Run, entity: Table, id: Row, row: Row | null): void {
  const { datastore, follower } = run.world
  datastore.hide(datastore.commit(row ? create(entity, row) : remove(entity, id)))
  follower.apply()
}

async function lie(run: Run, { entity, lookup, values }: Target, rows: readonly Row[]): Promise<void> {
  const key = cacheKey(lookup, values)
  run.world.datastore.lies.set(key, rows)
  await run.world.catalog.find(entity, lookup, values)
  run.world.datastore.lies.delete(key)
}

const look = async (run: Run, worker: number, target: Target) => {
  const catalog = run.workers[worker]?.worker
  if (catalog) await lookUp(catalog, target)
}

const plants: Readonly<Record<string, Plant>> = {
  async 'a changed row in the main thread'(run) {
    write(run, credential, cred(80))
    await lie(run, atKey('v80'), [cred(80, { revision: 'false' })])
    return wrong(family, 'node')
  },
  async 'a row that the main thread considers absent'(run) {
    write(run, credential, cred(81))
    await lie(run, atKey('v81'), [])
    return wrong(family, 'node')
  },
  async 'a row in the main thread that the datastore lacks'(run) {
    await lie(run, atKey('v82'), [cred(82)])
    return wrong(family, 'node')
  },
  async 'an incomplete list in the main thread'(run) {
    write(run, plugin, plug(83, 'key-auth'))
    await lie(run, listOf(83), [])
    return wrong('plugins', 'node')
  },
  async 'a list in another order'(run) {
    const second = { ...plug(84, 'b'), id: uuid(184) }
    write(run, plugin, plug(84, 'a'))
    write(run, plugin, second)
    const truth = run.world.datastore.truthAt(run.world.datastore.head.position, plugin, byRoute, [
      uuid(84),
      null,
    ])
    await lie(run, listOf(84), (truth as readonly Row[]).toReversed())
    return wrong('plugins', 'node')
  },
  async 'a wrong row that workers got from the main thread'(run) {
    write(run, credential, cred(85))
    await lie(run, atKey('v85'), [cred(85, { revision: 'false' })])
    for (const worker of [0, 1]) await look(run, worker, atKey('v85'))
    return wrong(family, 'node', 'worker 1', 'worker 2')
  },
  async 'an update that no thread applied'(run) {
    write(run, credential, cred(86))
    await look(run, 0, atKey('v86'))
    writeUnapplied(run, credential, cred(86), cred(86, { revision: 'unheard' }))
    return wrong(family, 'node', 'worker 1')
  },
  async 'a creation that no thread applied'(run) {
    await look(run, 1, atKey('v87'))
    writeUnapplied(run, credential, cred(87), cred(87))
    return wrong(family, 'node', 'worker 2')
  },
  async 'a removal that one worker did not apply'(run) {
    write(run, credential, cred(88))
    await look(run, 0, atKey('v88'))
    await look(run, 1, atKey('v88'))
    await run.withhold(1, 'changes', () => {
      run.world.datastore.commit(remove(credential, cred(88)))
      run.world.follower.apply()
    })
    const { position } = run.world.catalog.applied
    run.post(1, { kind: 'changes', digest: '', position, operations: [], patches: [] })
    return wrong(family, 'worker 2')
  },
  async 'an entry that is wrong in one worker only'(run) {
    write(run, credential, cred(89))
    await lie(run, atKey('v89'), [cred(89, { revision: 'false' })])
    await look(run, 0, atKey('v89'))
    await run.withhold(0, 'delete', () => run.world.catalog.dropKey('keyauth_credentials:v89'))
    return wrong(family, 'worker 1')
  },
  async 'a row that changed in one worker only'(run) {
    write(run, plugin, plug(90, 'acl'))
    await look(run, 1, listOf(90))
    const position = write(run, credential, cred(190))
    const key = keyOf(listOf(90))
    const row = plug(90, 'other')
    run.post(1, {
      kind: 'changes',
      digest: '',
      position,
      patches: [],
      operations: [{ kind: 'include', key, position, row }],
    })
    return wrong('plugins', 'worker 2')
  },
  ...rowPlants(route, 91),
  ...rowPlants(plugin, 291),
}

/** Returns the corruptions for a table that is preloaded in every thread. */
function rowPlants(entity: Table, first: number): Record<string, Plant> {
  const { name: table } = entity
  const row = (n: number, name: string) => plug(first + n, name)
  const everywhere = wrong(table, 'node', 'worker 1', 'worker 2')
  const patch = (run: Run, worker: number, n: number, row: Row | null) => {
    const { position } = run.world.catalog.applied
    const patches = [{ entity: table, id: uuid(first + n), row }]
    run.post(worker, { kind: 'changes', digest: '', position, operations: [], patches })
    return wrong(table, `worker ${worker + 1}`)
  }
  return {
    async [`a row of ${table} that no thread has`](run) {
      writeUnapplied(run, entity, row(0, ''), row(0, 'unheard'))
      return everywhere
    },
    async [`a row of ${table} that the datastore no longer has`](run) {
      write(run, entity, row(1, 'gone'))
      writeUnapplied(run, entity, row(1, ''), null)
      return everywhere
    },
    async [`a row of ${table} with old values`](run) {
      write(run, entity, row(2, 'old'))
      writeUnapplied(run, entity, row(2, ''), row(2, 'new'))
      return everywhere
    },
    async [`a row of ${table} with other values in one worker`](run) {
      write(run, entity, row(3, 'right'))
      return patch(run, 0, 3, row(3, 'elsewhere'))
    },
    async [`a row of ${table} that one worker lacks`](run) {
      write(run, entity, row(4, 'right'))
      return patch(run, 1, 4, null)
    },
    async [`a row of ${table} that only one worker has`](run) {
      return patch(run, 1, 5, row(5, 'made up'))
    },
  }
}

/** Merges the findings of several corruptions, as one report lists them. */
function together(findings: readonly Mismatch[]): Mismatch[] {
  const groups = Map.groupBy(findings, ({ where, family }) => `${where} ${family}`)
  return [...groups.values()].map((group) => ({ ...(group[0] as Mismatch), count: group.length }))
}

const sha = (text: string) => hash('sha256', text)

/**
 * Computes every digest that a report may have, following the documentation of `digests`: one for each subset
 * of the keys.
 */
function digestsOf(values: ReadonlyMap<string, unknown>): string[] {
  let sums = [0n]
  for (const [key, value] of values) {
    const term = BigInt(`0x${sha(`${sha(JSON.stringify(value))} ${key}`)}`)
    sums = sums.flatMap((sum) => [sum, (sum + term) % 2n ** 256n])
  }
  return sums.map((sum) => sum.toString(16).padStart(64, '0'))
}

/** Returns the digest of all keys, or undefined if there are none. */
function digestOf(values: ReadonlyMap<string, unknown>): string | undefined {
  return values.size === 0 ? undefined : digestsOf(values).at(-1)
}

/**
 * Returns the content of the tables at a position, by key family, for all keys that the random programs use.
 */
function truthAt(position: number, datastore: Datastore): ReadonlyMap<string, ReadonlyMap<string, unknown>> {
  const lookups = allTargets.map(({ entity, lookup, values }): [string, unknown] => [
    cacheKey(lookup, values),
    datastore.truthAt(position, entity, lookup, values),
  ])
  const truth = new Map(projected.map(({ name }) => [name, new Map<string, unknown>()]))
  for (const [key, value] of lookups) {
    const name = keyPrefix(key)
    truth.set(name, (truth.get(name) ?? new Map()).set(key, value))
  }
  for (const entity of projected) {
    const rows = new Map(datastore.projectedAt(position, entity).map((row) => [row.id, row]))
    for (const id of idsOf(entity)) truth.get(entity.name)?.set(id, rows.get(id) ?? null)
  }
  return truth
}

/** The ids of all rows that programs write. */
function idsOf(entity: Table): readonly string[] {
  return [1, 2, 3, 4, 5].map((n) => uuid(entity.name === plugin.name ? n + 10 : n))
}

/** Leaves out rows that are deleted: a check that starts now does not compare them. */
function withoutDeleted(values: ReadonlyMap<string, unknown>): ReadonlyMap<string, unknown> {
  return new Map([...values].filter(([key, value]) => value !== null || key.includes(':')))
}

/** Expects that a report matches the tables at its position, if that position is still in their history. */
function expectTruth({ position, digest, digests }: ConsistencyReport, datastore: Datastore): void {
  if (datastore.stampAt(position).digest !== digest) return
  const truth = truthAt(position, datastore)
  for (const [name, told] of Object.entries(digests))
    expect(told, `${name} at ${position}`).to.be.oneOf(digestsOf(truth.get(name) ?? new Map()))
}

describe('ConsistencyChecker against a model', () => {
  itHolds(
    'reports no difference, and the digests of the tables, for random programs without corruptions',
    300,
    async (numRuns) => {
      await fc.assert(
        fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 150 }), async (program) => {
          const run = new Run()
          await run.start()
          try {
            for (const [n, one] of program.entries()) {
              if (n % 20 === 10) await run.step({ do: 'audit' })
              await run.step(one)
            }
            await run.finish()
            const { datastore, catalog } = run.world
            const last = await catalog.verify(10_000)
            for (const report of [...(await Promise.all(run.audits)), last]) {
              expect(report?.wrong ?? []).to.deep.equal([])
              if (report) expectTruth(report, datastore)
            }
            expect(run.errors, 'also of audits that began anew').to.deep.equal([])
            expect(last).to.include({ ...datastore.head, unsettled: 0, repaired: 0 })
            for (const [name, values] of truthAt(last.position, datastore))
              expect(last.digests[name]).to.equal(digestOf(withoutDeleted(values)))
          } finally {
            run.close()
          }
        }),
        { numRuns },
      )
    },
  )

  itHolds('finds and repairs exactly the injected differences in random programs', 300, async (numRuns) => {
    const names = fc.uniqueArray(fc.constantFrom(...Object.keys(plants)), { minLength: 1, maxLength: 6 })
    await fc.assert(
      fc.asyncProperty(names, fc.array(nonClearingStep, { maxLength: 100 }), async (planted, program) => {
        const run = new Run({ everywhere: false })
        await run.start({ evicting: false })
        try {
          run.world.datastore.answers = () => undefined
          const expected: Mismatch[] = []
          for (const name of planted) expected.push(...((await plants[name]?.(run)) ?? []))
          run.world.datastore.answers = undefined
          await run.step({ do: 'audit' })
          for (const one of program) await run.step(one)
          await run.finish()
          const report = await run.audits[0]
          expect(report?.wrong).to.have.deep.members(together(expected))
          expect(report?.repaired).to.equal(expected.length)
          expect((await run.world.catalog.verify(10_000)).wrong).to.deep.equal([])
        } finally {
          run.close()
        }
      }),
      { numRuns },
    )
  })

  for (const [name, plant] of Object.entries(plants)) {
    it(`finds ${name}`, async () => {
      const run = new Run()
      await run.start({ evicting: false })
      try {
        run.world.datastore.answers = () => undefined
        const expected = await plant(run)
        const report = await run.world.catalog.verify(10_000)
        expect(report.wrong).to.have.deep.members(expected)
        expect(report.repaired).to.equal(expected.length)
        await run.finish()
      } finally {
        run.close()
      }
    })
  }
})
