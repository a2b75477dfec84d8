// Identifies the changes in a plan or an undo that need no separate security evaluation.
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { Change } from '../planning/plan.ts'

/** These fields have no effect on a request. */
export const descriptiveFields = ['tags', 'instance_name', 'created_at']

export function isDescriptive({ action, fields }: Change): boolean {
  return action === 'update' && fields.every((field) => descriptiveFields.includes(field))
}

/** Returns the ids of the rows that the changes create or delete. */
export function createdOrDeletedIds(changes: readonly Change[]): ReadonlySet<unknown> {
  const createdOrDeleted = changes.filter(({ action }) => action !== 'update')
  return new Set(createdOrDeleted.map(({ before, after }) => (before ?? after)?.id))
}

/**
 * True if the plugin is created or deleted together with its route, service, consumer or group. The owner's
 * change then accounts for the effect.
 */
export function isCreatedOrDeletedWithOwner(plugin: PluginRow, ownerIds: ReadonlySet<unknown>): boolean {
  const { route, service, consumer, consumer_group } = plugin
  return [route, service, consumer, consumer_group].some((id) => id && ownerIds.has(id))
}
