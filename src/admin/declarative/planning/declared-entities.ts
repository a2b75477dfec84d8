// Lists the entities of an applied file by kind and id, as Kong does in its response to `POST /config`
// (kong/api/routes/config.lua).
import type { JsonObject, Row } from '../../../base/json.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { fromStored, hasExpired } from '../../../model/stored.ts'
import type { Plan } from './plan.ts'

/** Omits the kinds that the file lacks, and expired credentials, as every read does. */
export function declaredEntities(plan: Plan, model: GatewayModel, nowMs: number): JsonObject {
  // Only the row of a change has the new `updated_at`.
  const written = new Map(plan.changes.map(({ entry, after }) => [entry, after]))
  const byKind: Record<string, Record<string, Row>> = {}
  for (const { entry, row } of plan.kinds.flatMap(plan.rowsOf)) {
    if (!entry || hasExpired(row, nowMs)) continue
    const { entity } = entry
    const rows = byKind[entity.name] ?? {}
    rows[row.id as string] = model.show(entity, fromStored(entity, written.get(entry) ?? row, nowMs))
    byKind[entity.name] = rows
  }
  return byKind
}
