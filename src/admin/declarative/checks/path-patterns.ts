// Since Kong 3, a regular expression in a path needs the prefix `~`. Many users forget it, and the route
// matches nothing.
import { type Entry, labelOf } from '../entry.ts'
import { PathLiteral } from '../errors.ts'
import type { Report } from '../reading/report.ts'
import { findMember, placeOf } from '../yaml/source-locations.ts'

const pattern = /[*\\^|]|\[.*\]|\$$/

/** Warns of paths that look like patterns but are matched literally. */
export function checkPathPatterns(entries: readonly Entry[], report: Report): void {
  for (const entry of entries) {
    if (entry.entity.name !== 'routes' || !Array.isArray(entry.fields.paths)) continue
    for (const [at, path] of entry.fields.paths.entries()) {
      if (typeof path !== 'string' || path.startsWith('~') || !pattern.test(path)) continue
      const { value } = entry.source
      const member = findMember(value, ['paths', at]) ?? findMember(value, ['paths']) ?? entry.source
      const beginning = path.replace(/\(?\.?\*\)?\$?$/, '')
      const meant = pattern.test(beginning) ? `~${path}` : beginning
      const place = { ...placeOf(member), entity: labelOf(entry), field: `paths[${at}]` }
      report.addFault(new PathLiteral(path, place, meant))
    }
  }
}
