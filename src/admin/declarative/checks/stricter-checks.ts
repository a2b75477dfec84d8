// Finds the plugins in a file that can reject traffic which works through Kong 3.9.
import type { JsonObject } from '../../../base/json.ts'
import { type Entry, labelOf } from '../entry.ts'
import { StricterCheck } from '../errors.ts'
import { locationOf } from '../yaml/source-locations.ts'

/** Returns the findings with the same remedy next to each other. All entries must be valid. */
export function findStricterChecks(entries: readonly Entry[]): StricterCheck[] {
  const found = entries.flatMap((entry) => {
    const { entity, fields, source } = entry
    const describe = fields.enabled === false ? undefined : entity.traitsOf?.(fields)?.describeStricterCheck
    const remedy = describe?.(fields.config as JsonObject)
    return remedy ? new StricterCheck({ ...locationOf(source), entity: labelOf(entry) }, remedy) : []
  })
  return [...Map.groupBy(found, ({ hint }) => hint).values()].flat()
}
