// Describes a node's datastore and local copy, and when it last confirmed that it is up to date.
import type { NodeStatus } from '../node/control/control.ts'
import type { CopyState } from '../reports/copy-state.ts'
import { agoCell, spanCell } from './cells.ts'

/** For example `complete`, `failed: disk full`, `complete, started from it 3 min ago`. */
export function describeCopy({ state, reason, resumedMs }: CopyState): string {
  const started = resumedMs === undefined ? '' : `, started from it ${spanCell(resumedMs)} ago`
  return `${state}${reason === undefined ? '' : `: ${reason}`}${started}`
}

/** @param freshnessMs  null if the node has confirmed nothing since it started or reloaded */
export function describeFreshness(freshnessMs: number | null): string {
  return freshnessMs === null ? 'not confirmed since it loaded' : `last confirmed ${agoCell(freshnessMs)}`
}

/** If the server responds but has an error, the details are printed on a separate line. */
export function describeDatastore({ datastore, datastoreAnswers, datastoreFault, link }: NodeStatus): string {
  if (link?.failure) return `${datastore}, no link`
  if (datastoreFault) return `${datastore}, ${datastoreAnswers ? 'takes no changes' : 'cannot be used'}`
  if (datastoreAnswers) return datastore
  return `${datastore}, ${link ? 'which does not reach its Postgres' : 'does not answer'}`
}
