// Tells apart the groups of a shadow run (a planned change, tested against live requests). The workers import
// this file, so it has no schemas.
import type { ShadowGroup } from './shadow-report.ts'

/** True if the requests of a group match no operation of an OpenAPI document. */
export function lacksOperation({ validation, is_mixed }: ShadowGroup): boolean {
  return !is_mixed && validation?.plugin === 'oas-validation' && validation.operation === null
}

/**
 * Returns the section of the report for a group. Clients can send any number of paths that match no
 * operation, so these follow all other groups, and the paths that are not listed come last.
 */
export function sectionOf(group: ShadowGroup): number {
  if (!lacksOperation(group)) return 0
  return group.path ? 1 : 2
}
