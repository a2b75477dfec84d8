// Measures a mesh, and then as many nodes in hybrid mode, and puts the results side by side.
import { table } from '../../support/measure.ts'
import { type CostsPlan, type CostsTable, costsTables, measureCosts } from './costs.ts'
import { type FaultName, type FaultsPlan, faultsHead, runFaults } from './faults.ts'
import { type StageOptions, withStage } from './stage.ts'

/** Gets each row as soon as it is measured. */
type OnRow = (name: string, head: readonly string[], cells: readonly string[]) => void

const controlPlanes = 2
/** The replacement of all nodes is left out, since it takes longer than all the rest. */
const faults: readonly FaultName[] = ['a third is killed', 'Postgres restarts']

/** Each line has a label, the table and the column that it shows, and the goal of hybrid mode. */
const lines: readonly (readonly [string, CostsTable | 'faults', string, string])[] = [
  ['idle: connections to Postgres', 'idle', 'connections', 'at most 10'],
  ['idle: most connections', 'idle', 'most connections', ''],
  ['idle: transactions/s', 'idle', 'transactions/s', ''],
  ['idle: CPU ms/s of a proxying node', 'idle', 'CPU ms/s', 'at most 4'],
  ['write: p50 ms', 'write', 'p50 ms', 'no more than the mesh'],
  ['write: p99 ms', 'write', 'p99 ms', ''],
  ['write: with lagging nodes', 'write', 'with lagging nodes', ''],
  ['faults: requests', 'faults', 'requests', ''],
  ['faults: stale', 'faults', 'stale', '0'],
  ['faults: lost writes', 'faults', 'lost writes', '0'],
  ['faults: starts given up', 'faults', 'starts given up', '0'],
]

/** Only the gates of `runFaults` decide `isPassed`, since the other goals depend on the machine. */
export async function compareWithMesh(options: StageOptions, plan: CostsPlan & FaultsPlan, onRow: OnRow) {
  const mesh = await measure('mesh', options, plan, onRow)
  const hybrid = await measure('hybrid', { ...options, controlPlanes }, plan, onRow)
  const rows = lines.map(([label, name, column, goal]) => [
    label,
    ...[mesh, hybrid].map(({ cells }) => cells.get(`${name} ${column}`)?.join(' + ') ?? '?'),
    goal,
  ])
  const dataPlanes = options.size - controlPlanes
  const title = `${options.size} ordinary nodes, and ${controlPlanes} control planes with ${dataPlanes} data planes`
  const legend = `The faults are, in this order: ${faults.join('; ')}.`
  const breaches = [...mesh.breaches, ...hybrid.breaches]
  return {
    text: [title, table([['', 'mesh', 'hybrid', 'goal'], ...rows]), legend, ...breaches].join('\n\n'),
    isPassed: breaches.length === 0,
  }
}

/** Returns the cells by table and column. The faults hit the nodes whose costs were measured. */
function measure(mode: string, options: StageOptions, plan: CostsPlan & FaultsPlan, onRow: OnRow) {
  const cells = new Map<string, readonly string[]>()
  const add = (name: string, head: readonly string[], row: readonly string[]) => {
    onRow(`${mode}, ${name}`, head, row)
    for (const [i, cell] of row.entries()) {
      const key = `${name} ${head[i]}`
      cells.set(key, [...(cells.get(key) ?? []), cell])
    }
  }
  return withStage(options, async (stage) => {
    await measureCosts(stage, plan, (name, row) => add(name, costsTables[name].head, row))
    const breaches = await runFaults(stage, { ...plan, faults }, (row) => add('faults', faultsHead, row))
    return { cells, breaches: breaches.map((breach) => `${mode}: ${breach}`) }
  })
}
