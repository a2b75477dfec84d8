// Formats the results of `cluster verify`.
import type { VerifyReport } from '../../node/control/control.ts'
import type { CopyVerdicts } from './copy-verdicts.ts'

/** A wrong row in the copy counts as repaired, since the node no longer answers from its table. */
export function withCopyVerdict(answer: VerifyReport, verdict: CopyVerdicts[string]): VerifyReport {
  if ('error' in answer) return answer
  if ('error' in verdict) return { error: `its local copy was not compared: ${verdict.error}` }
  const { wrong, ...copy } = verdict
  const inCopy = Object.entries(wrong).map(([family, count]) => ({ where: 'local copy', family, count }))
  const repaired = inCopy.reduce((sum, { count }) => sum + count, answer.value.repaired)
  return { value: { ...answer.value, wrong: [...inCopy, ...answer.value.wrong], repaired, copy } }
}

export function isConsistent(answer: VerifyReport): boolean {
  return 'value' in answer && answer.value.wrong.length === 0
}

/** A summary line, and a line for each mismatch. */
export function describeVerifyReport(answer: VerifyReport): {
  readonly text: string
  readonly details: readonly string[]
} {
  if ('error' in answer) return { text: `no report: ${answer.error}`, details: [] }
  const { position, checked, unsettled = 0, wrong, repaired, copy } = answer.value
  const parts = [
    `${counted(checked.entries, 'entry', 'entries')} of the node`,
    `${counted(checked.workerEntries, 'entry', 'entries')} of its workers`,
    counted(checked.rows, 'entity', 'entities'),
    ...(copy && !copy.obstacle ? [`${counted(copy.rows, 'entity', 'entities')} of its local copy`] : []),
  ]
  const found = wrong.reduce((sum, { count }) => sum + count, 0)
  const outcome = found === 0 ? 'all right' : `${found} wrong, ${repaired} of them repaired`
  const open = unsettled === 0 ? '' : `; ${unsettled} changed too often to be compared`
  const skipped = copy?.obstacle ? `; copy not compared: ${copy.obstacle}` : ''
  return {
    text: `checked ${parts.join(', ')} at change ${position}: ${outcome}${open}${skipped}`,
    details: wrong.map(({ where, family, count }) => `${where}: ${count} of ${family}`),
  }
}

function counted(count: number, one: string, many: string): string {
  return `${count} ${count === 1 ? one : many}`
}
