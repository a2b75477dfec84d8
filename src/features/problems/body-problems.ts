// Warns that there has been no disk space for request or response bodies, since clients and services may not
// notice the effect.
import type { DiskLack } from '../../proxy/http/body-disk.ts'
import type { RowProblem } from '../../reports/row-problem.ts'

/** Space is freed as soon as a large body ends, so a warning must outlast its cause to be seen. */
const shownMinutes = 5

const causes = [
  { lack: 'diskBudgetSpentAt', id: 'proxy.body_disk_budget', cause: 'this budget was exhausted' },
  { lack: 'diskFailedAt', id: 'working_dir', cause: 'its disk was nearly full or not writable' },
] as const

export function bodyProblems(lastTimeOf: (lack: DiskLack) => number, nowMs: number): RowProblem[] {
  const recent = causes.filter(({ lack }) => lastTimeOf(lack) > Math.max(0, nowMs - shownMinutes * 60_000))
  return recent.map(({ id, cause }) => {
    const reason =
      `there was no space for bodies in the last ${shownMinutes} minutes, because ${cause}; large ` +
      'uploads without a length may get a 503 or be forwarded in chunks'
    return { entity: 'settings', id, name: null, field: null, closes: false, reason }
  })
}
