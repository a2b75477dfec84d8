// Words for a node's local copy, and for the last time that it confirmed its state.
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
