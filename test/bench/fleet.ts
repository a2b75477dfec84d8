// Measures what up to a hundred real nodes cost on a small Postgres, and whether every node serves each
// acknowledged write during faults. README.md describes the method.
import { mkdtemp, rm } from 'node:fs/promises'
import { availableParallelism, loadavg, tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { describeError } from '../../src/base/errors.ts'
import { table } from '../support/measure.ts'
import { buildFolderOf, bundleProgram, troopProgram } from '../support/node/bundle.ts'
import type { BenchOptions } from './bench.ts'
import { type CostsPlan, type CostsTable, costsTables, measureCosts } from './fleet/costs.ts'
import { type FaultsPlan, faultsHead, runFaults } from './fleet/faults.ts'
import { type Version, withStage } from './fleet/stage.ts'

interface Plan extends CostsPlan, FaultsPlan {
  readonly sizes: readonly number[]
  readonly faultsSize: number
}

type Report = (line: string) => void

const full: Plan = {
  sizes: [3, 20, 60, 100],
  faultsSize: 60,
  settleMs: 65_000,
  idleMs: 60_000,
  writes: 200,
  calmMs: 20_000,
  outageMs: 10_000,
}
const quickly: Plan = { ...full, idleMs: 20_000, writes: 60, calmMs: 8000, outageMs: 5000 }
const toySize: Plan = {
  sizes: [2],
  faultsSize: 3,
  settleMs: 0,
  idleMs: 500,
  writes: 3,
  calmMs: 300,
  outageMs: 300,
}

const parts = ['costs', 'faults']

/** @throws if a pass criterion of `faults` is not met; the message has all tables */
export async function bench(options: BenchOptions): Promise<string> {
  const { toy, quick, nodes, only = parts, against = [], report = () => {} } = options
  const unknown = only.find((part) => !parts.includes(part))
  if (unknown !== undefined) throw new Error(`--only: expected ${parts.join(', ')}, got "${unknown}"`)
  const usual = toy ? toySize : quick ? quickly : full
  const plan = nodes === undefined ? usual : { ...usual, sizes: [nodes], faultsSize: nodes }
  const fewest = only.includes('faults') ? 3 : 2
  if (plan.faultsSize < fewest) throw new Error(`--nodes: expected at least ${fewest}, got ${nodes}`)

  const sections = [`${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)} before it began`]
  const dir = await mkdtemp(join(tmpdir(), 'troop-fleet-'))
  try {
    const [program = troopProgram] = toy ? [] : Object.values(await bundleProgram(dir))
    const own = { name: 'this', how: { program } }
    const others = await Promise.all(against.map((path) => versionAt(resolve(path), dir)))
    if (only.includes('costs')) sections.push(...(await compareCosts([own, ...others], plan, report)))
    if (only.includes('faults')) {
      const { text, isPassed } = await checkFaults(own, plan, report)
      sections.push(text)
      if (!isPassed) throw new Error(`a gate is not met\n\n${sections.join('\n\n')}`)
    }
    return sections.join('\n\n')
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

/**
 * Bundles another checkout in a new folder of `dir`. A checkout that predates bundling runs from its sources.
 */
async function versionAt(checkout: string, dir: string): Promise<Version> {
  const name = basename(checkout)
  if (!buildFolderOf(checkout)) return { name, how: { checkout } }
  const [program] = Object.values(await bundleProgram(await mkdtemp(join(dir, 'other-')), checkout))
  return { name, how: { checkout, program: program as string } }
}

/** Returns the tables, and a line for each size that a version did not reach. */
async function compareCosts(versions: readonly Version[], plan: Plan, report: Report): Promise<string[]> {
  const rows: Record<CostsTable, string[][]> = { start: [], idle: [], write: [] }
  const headOf = (name: CostsTable) => ['version', 'nodes', ...costsTables[name].head]
  const notes: string[] = []
  for (const { name: version, how } of versions) {
    for (const size of plan.sizes) {
      const add = (name: CostsTable, cells: readonly string[]) => {
        const row = [version, String(size), ...cells]
        rows[name].push(row)
        report(`${name}: ${labelled(headOf(name), row)}`)
      }
      try {
        await withStage({ size, how }, (stage) => measureCosts(stage, plan, add))
      } catch (error) {
        // Another version would fail at the larger sizes too, each time after minutes of waiting.
        const skipsRest = how.checkout !== undefined && size !== plan.sizes.at(-1)
        const skipped = skipsRest ? ' (larger sizes were not tried)' : ''
        const note = `${version} with ${size} nodes${skipped}: ${describeError(error)}`
        notes.push(note)
        report(note)
        if (skipsRest) break
      }
    }
  }
  const names = Object.keys(rows) as CostsTable[]
  const tables = names.map((name) => `${costsTables[name].title}\n\n${table([headOf(name), ...rows[name]])}`)
  return [...tables, ...notes]
}

async function checkFaults({ how }: Version, plan: Plan, report: Report) {
  const rows = [faultsHead]
  const add = (row: readonly string[]) => {
    rows.push(row)
    report(labelled(faultsHead, row))
  }
  const breaches = await withStage({ size: plan.faultsSize, how }, (stage) => runFaults(stage, plan, add))
  const verdict = breaches.join('\n') || 'No response was stale, no write was lost, and no start gave up.'
  return {
    text: `${plan.faultsSize} nodes under traffic and writes\n\n${table(rows)}\n\n${verdict}`,
    isPassed: breaches.length === 0,
  }
}

/** Formats a row that is printed without its table. */
function labelled(head: readonly string[], row: readonly string[]): string {
  return row.map((cell, column) => `${head[column]} = ${cell}`).join('; ')
}
