// How the few connections of one client spread over the workers, beside connections that each choose a worker
// by chance.
import { systemRandom } from '../../../src/base/random.ts'
import { markdownTable, mean } from '../../support/measure.ts'
import { countAccepted } from '../../support/proxy/connection-spread.ts'

/** Connections by worker. */
type Spread = readonly number[]

const workers = 4
const drawnSpreads = 100_000

const columns = ['all on one worker, %', 'by chance', 'share of the busiest, %', 'by chance']

export async function measureSpread(trials: number): Promise<string> {
  const rows = [[`connections to ${workers} workers`, ...columns]]
  for (const connections of [2, 4, 8, 32]) {
    const measured: Spread[] = []
    while (measured.length < trials) measured.push(await countAccepted(workers, connections))
    const drawn = Array.from({ length: drawnSpreads }, () => draw(connections))
    const shares = [measured, drawn].map((spreads) => spreads.map((one) => Math.max(...one) / connections))
    const allOnOne = shares.map((busiest) => mean(busiest.map((share) => Number(share === 1))))
    const percents = [...allOnOne, ...shares.map(mean)].map((share) => (100 * share).toFixed(0))
    rows.push([String(connections), ...percents])
  }
  return markdownTable(rows)
}

function draw(connections: number): Spread {
  const chosen = Array.from({ length: connections }, () => Math.floor(systemRandom.fraction() * workers))
  return Array.from({ length: workers }, (_, worker) => chosen.filter((one) => one === worker).length)
}
