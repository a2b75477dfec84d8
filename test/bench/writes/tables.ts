// Puts the results into tables: the rates, the CPU time of a write, and its counts.
import { inMs, markdownTable, mean, median } from '../../support/measure.ts'
import { ownName } from '../everyday/contenders.ts'
import { type Comparison, cpuUsers, type Result, rateOf, type Turn } from './rounds.ts'

export function tablesOf(comparisons: readonly Comparison[]): string {
  const tableOf = (
    columns: readonly string[],
    cellsOf: (result: Result, comparison: Comparison) => string[],
  ) => {
    const rows = comparisons.flatMap((comparison) =>
      comparison.results.map((result) => [comparison.load.name, result.name, ...cellsOf(result, comparison)]),
    )
    return markdownTable([['Load', 'Gateway', ...columns], ...rows])
  }
  const counted = Object.keys(comparisons[0]?.results[0]?.counts ?? {})
  return [
    'Rates, as the median and the range of the rounds. Each entity of a file counts as a write:',
    tableOf(['Writes/s', `${ownName} ÷ this`, 'A file'], rateCells),
    'CPU time of a write, in ms:',
    tableOf(cpuUsers, cpuCells),
    'Counts for a write. The last three are for each node:',
    counted.length === 0
      ? 'Nothing was counted. That needs strace, and the right to trace processes.'
      : tableOf(counted, ({ counts = {} }) => Object.values(counts).map((count) => count.toFixed(2))),
  ].join('\n\n')
}

function rateCells({ turns }: Result, { load, results }: Comparison): string[] {
  const own = (results.at(-1) as Result).turns
  const ratios = turns.map((turn, round) => rateOf(own[round] as Turn) / rateOf(turn))
  const seconds = middleOf(turns.map(({ wallMs }) => wallMs / 1000))
  return [
    rangeOf(turns.map(rateOf), 0),
    turns === own ? '' : rangeOf(ratios, 2),
    load.isFile ? `${turns[0]?.writes} entities in ${seconds.toFixed(1)} s` : '',
  ]
}

function cpuCells({ turns }: Result): string[] {
  const writes = mean(turns.map((turn) => turn.writes))
  return cpuUsers.map((_, i) => inMs(mean(turns.map(({ cpuMs }) => cpuMs[i] as number)) / writes))
}

function rangeOf(values: readonly number[], digits: number): string {
  const [middle, least, most] = [middleOf(values), Math.min(...values), Math.max(...values)].map((value) =>
    value.toFixed(digits),
  )
  return `${middle} (${least} to ${most})`
}

/** `median` takes the lower of two middle values, which would bias the ratios of a few rounds. */
function middleOf(values: readonly number[]): number {
  return mean([median(values), -median(values.map((value) => -value))])
}
