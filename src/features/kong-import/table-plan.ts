// Decides for each of Kong's tables whether it is imported, skipped, or blocks the import.
import type { Entity } from '../../model/schema.ts'
import type { KongTable } from './kong-snapshot.ts'

export interface TablePlan {
  /** Referenced tables come first. */
  readonly imported: readonly { readonly entity: Entity; readonly table: KongTable }[]
  /** Kong's tables that the import skips, with the effect for users. */
  readonly skipped: readonly {
    readonly table: KongTable
    readonly effect: string
    readonly isNote: boolean
  }[]
  /** Tables of entities that Troop lacks. */
  readonly unknown: readonly KongTable[]
}

/** By entity, the tables that Kong does not name after it. */
const tableNames: ReadonlyMap<string, string> = new Map([['vaults', 'sm_vaults']])

const effects: ReadonlyMap<string, string> = new Map([
  ['sessions', "Troop cannot read Kong's cookies, so users log in again"],
  ['rbac_roles', 'Troop has four fixed roles and no custom ones'],
  ['rbac_users', 'their tokens do not work with Troop\'s Admin API, so add them with "troop users add"'],
  ['event_hooks', 'Troop does not call event hooks'],
  ['keyring_meta', "secrets that Kong's keyring has encrypted do not work"],
])

/** The skipped tables whose loss needs no action. */
const minorEffects: ReadonlyMap<string, string> = new Map([
  ['acme_storage', 'the acme plugin creates its own account'],
  ['rl_counters', 'rate-limiting-advanced counts from zero'],
  ['ratelimiting_metrics', 'rate-limiting counts from zero'],
  ['response_ratelimiting_metrics', 'response-ratelimiting counts from zero'],
])

/**
 * Kong's own bookkeeping, which looks like an entity because it refers to a workspace, or the consumer of an
 * administrator.
 */
const internalTables = [
  'clustering_sync_delta',
  'admins',
  'consumer_reset_secrets',
  'credentials',
  'login_attempts',
]

export function planTables(entities: Iterable<Entity>, tables: readonly KongTable[]): TablePlan {
  const skipped = tables.flatMap((table) => {
    const effect = effects.get(table.name) ?? minorEffects.get(table.name)
    return effect ? [{ table, effect, isNote: minorEffects.has(table.name) }] : []
  })
  const candidates = tables.filter(({ name }) => !effects.has(name) && !minorEffects.has(name))
  const imported = [...entities].flatMap((entity) => {
    const table = candidates.find(({ name }) => name === (tableNames.get(entity.name) ?? entity.name))
    return table ? [{ entity, table }] : []
  })
  const isImported = (name: string) => imported.some(({ table }) => table.name === name)
  // Other programs, such as Konga, often share the schema. Their tables refer to neither a workspace nor one
  // of Kong's entities.
  const isEntity = ({ name, columns, parents }: KongTable) =>
    !internalTables.includes(name) && (columns.includes('ws_id') || parents.some(isImported))
  return {
    imported,
    skipped,
    unknown: candidates.filter((table) => !isImported(table.name) && isEntity(table)),
  }
}
