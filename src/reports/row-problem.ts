// A stored row that a node cannot run, or will soon be unable to run. Sent between nodes, so fields may only
// be added.
import { z } from 'zod'
import { flag, text, textOrNull } from './member-types.ts'

export const rowProblem = z.object({
  entity: text.describe(
    'an entity type, `api_…` for a Kong 0.8 table, `settings` for a file, or `datastore`',
  ),
  id: text.describe('the row ID, or the name of the setting or of the lost-changes report'),
  name: textOrNull,
  field: textOrNull,
  closes: flag.describe(
    'true if its requests receive a 503 or the credential is unusable; false for a warning',
  ),
  critical: flag
    .exactOptional()
    .describe(
      'true for a warning that means clients are failing now, or that the node would fail after a restart',
    ),
  reason: text,
})
export type RowProblem = z.infer<typeof rowProblem>

/** The maximum number of problems that a node reports. The rest are only in its log. */
export const problemsMax = 100

/** A warning about the datastore as a whole. */
export function datastoreProblem(id: string, reason: string): RowProblem {
  return { entity: 'datastore', id, name: null, field: null, closes: false, reason }
}

/** For example `routes admin (5b1f…), paths: the regular expression …`. */
export function describeProblem({ entity, id, name, field, reason }: RowProblem): string {
  const row = name === null ? id : `${name} (${id})`
  return `${entity} ${row}${field === null ? '' : `, ${field}`}: ${reason}`
}
