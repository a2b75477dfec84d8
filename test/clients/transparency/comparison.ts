// Runs each case on all ways (direct, through nginx, through Troop), and compares the outcomes with its
// `fails`.
import { expect } from 'chai'
import { inTime } from '../../support/wait.ts'
import type { Case, Gateway } from './case.ts'

/** Adds a test for each case to `suite`. */
export function compareWays<W extends Gateway>(
  suite: Mocha.Suite,
  topics: Readonly<Record<string, readonly Case<W>[]>>,
  startWays: (context: Mocha.Context, stack: AsyncDisposableStack) => Promise<readonly W[]>,
): void {
  // A wait gets a third of this time, which is twice that of a long case.
  suite.timeout(900_000)
  const cases = Object.entries(topics).flatMap(([topic, rows]) => rows.map((row) => ({ ...row, topic })))
  const quickCases = cases.filter(({ isLong }) => !isLong)
  const longCases = cases.filter(({ isLong }) => isLong)
  const stack = new AsyncDisposableStack()
  const longRuns = new Map<Case<W>, Run>()
  let ways: readonly W[]

  before(async function () {
    ways = await startWays(this, stack)
    // A preparation that fails is reported by its case.
    await Promise.allSettled(cases.flatMap((row) => ways.map((way) => row.prepare?.(way))))
    for (const row of longCases) longRuns.set(row, start(row, ways))
  })
  after(() => stack.disposeAsync())

  for (const row of [...quickCases, ...longCases]) {
    it(`${row.fails?.troop ? 'is known to fail' : 'passes'} ${row.title} (${row.topic})`, async () => {
      const { ended, surprises } = longRuns.get(row) ?? start(row, ways)
      const report = () => [...surprises].map(([way, surprise]) => `${way}: ${surprise}`).join('\n')
      await inTime(ended, 'the end of the traffic', report)
      if (surprises.size > 0) expect.fail(report())
    })
  }
}

interface Run {
  readonly ended: Promise<unknown>
  /** Lists each way on which the case's outcome differs from the expected one. */
  readonly surprises: ReadonlyMap<Gateway['name'], string>
}

function start<W extends Gateway>({ run, fails }: Case<W>, ways: readonly W[]): Run {
  const surprises = new Map(ways.map(({ name }) => [name, 'it still runs']))
  const runOn = async (way: W) => {
    const known = fails?.[way.name]
    const error = await run(way).then(() => undefined, String)
    if (known ? error && known.error.test(error) : !error) surprises.delete(way.name)
    else surprises.set(way.name, error ?? `it works, although the table says: ${known?.reason}`)
  }
  return { ended: Promise.all(ways.map(runOn)), surprises }
}
