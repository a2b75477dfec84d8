// Rows as log records show them, with the workspace that Kong's records contain.
import type { Json, JsonObject, Row } from '../base/json.ts'

/**
 * Troop's only workspace. Its id is the same everywhere, so that records of all clusters can be searched
 * alike.
 */
export const workspace = { id: 'e3dce452-5242-4dab-bb53-65d592cca0d3', name: 'default' } as const

const references: ReadonlySet<string> = new Set(['service', 'client_certificate'])

/** Returns the row as the Admin API shows it, but without empty fields. References are objects there. */
export function loggedRow(row: Row): JsonObject {
  const logged: Record<string, Json> = {}
  for (const [name, value] of Object.entries(row))
    if (value !== null) logged[name] = references.has(name) ? { id: value } : value
  return logged
}

/** Also includes the workspace, as Kong does for routes and services (kong/pdk/log.lua). */
export function loggedSubject(row: Row): JsonObject {
  return { ...loggedRow(row), ws_id: workspace.id }
}
