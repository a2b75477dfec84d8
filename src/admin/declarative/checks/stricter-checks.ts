// Finds the plugins in a file that can reject traffic which works through Kong 3.9, and TLS without
// verification.
import type { JsonObject } from '../../../base/json.ts'
import { describeUnverifiedTls } from '../../../model/unverified-tls.ts'
import { type Entry, labelOf } from '../entry.ts'
import { type FileWarning, StricterCheck, UnverifiedTls } from '../errors.ts'
import { locationOf } from '../yaml/source-locations.ts'

/** Returns the findings with the same remedy next to each other. All entries must be valid. */
export function findStricterChecks(entries: readonly Entry[]): FileWarning[] {
  const found = entries.flatMap((entry) => {
    const { entity, fields, source } = entry
    const describe = fields.enabled === false ? undefined : entity.traitsOf?.(fields)?.describeStricterCheck
    const remedy = describe?.(fields.config as JsonObject)
    const unverified = describeUnverifiedTls(entity.name, fields)
    const place = () => ({ ...locationOf(source), entity: labelOf(entry) })
    return [
      ...(remedy ? [new StricterCheck(place(), remedy)] : []),
      ...(unverified ? [new UnverifiedTls(place(), unverified)] : []),
    ]
  })
  return [...Map.groupBy(found, ({ hint }) => hint).values()].flat()
}
