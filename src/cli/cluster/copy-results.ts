// Runs the steps that compare the local copies of all nodes with Postgres, and adds up their results.
import { describeError } from '../../base/errors.ts'
import {
  type CopyCursor,
  type CopyStep,
  type CopyStepRequest,
  notCompared,
} from '../../reports/copy-comparison.ts'

export type CopyResults = CopyStep['verdicts']
type CopyResult = CopyResults[string]

const absent = notCompared('the node joined or left during the comparison')

/**
 * A result without an `error` or an `obstacle` (the reason why a copy was not compared) covers the node's
 * entire copy. A node drops out at its first error.
 * @param limitMs  for each step
 * @param onProgress  gets the number of rows so far
 * @returns a function that returns the result for any node
 */
export async function compareCopies(
  step: (request: CopyStepRequest) => Promise<CopyStep>,
  limitMs: number,
  onProgress: (rows: number) => void,
): Promise<(node: string) => CopyResult> {
  const totals = new Map<string, CopyResult>()
  let from: CopyCursor | undefined
  let rows = 0
  try {
    do {
      const skipped = [...totals].flatMap(([node, total]) => ('error' in total ? node : []))
      const { next, verdicts, ...read } = await step({ from, skipped, limitMs })
      for (const node of new Set([...totals.keys(), ...Object.keys(verdicts)])) {
        const total = totals.get(node) ?? (from ? absent : { rows: 0, wrong: {} })
        totals.set(node, add(total, verdicts[node] ?? absent))
      }
      rows += read.rows
      onProgress(rows)
      from = next
    } while (from)
  } catch (error) {
    return (node) => add(totals.get(node) ?? absent, { error: describeError(error) })
  }
  return (node) => totals.get(node) ?? absent
}

function add(total: CopyResult, step: CopyResult): CopyResult {
  if ('error' in total) return total
  if ('error' in step) {
    // These tables are repaired by now, so the next run would not report them.
    const tables = Object.keys(total.wrong).join(', ')
    return tables ? { error: `${step.error}; before that, it had wrong entities in ${tables}` } : step
  }
  const wrong = { ...total.wrong }
  for (const [table, rows] of Object.entries(step.wrong)) wrong[table] = (wrong[table] ?? 0) + rows
  return { ...step, ...total, rows: total.rows + step.rows, wrong }
}
