// The permissions of this tab's token. The Admin API enforces them; the UI only hides the actions that would
// be rejected.
import { computed, signal } from '@preact/signals'
import { includesRight, type Right, rights } from '../../../reports/users.ts'
import { consumers, type Kind, members } from '../kinds.ts'

export const rightsHeader = 'X-Troop-Rights'

/** The permission level from the latest response. Views wait for a response before they show anything. */
export const right = signal<Right>('users')

export const canRead = computed(() => includesRight(right.value, 'read'))

/** True if the token can change all of the configuration. */
export const canWrite = computed(() => includesRight(right.value, 'admin'))

/** @param kind  undefined for an action that affects several entity types */
export function canWriteKind(kind: Kind | undefined): boolean {
  const isOfConsumers = kind === consumers || kind === members || kind?.owner === 'consumer'
  return includesRight(right.value, isOfConsumers ? 'consumers' : 'admin')
}

/**
 * A caller with full permissions gets no header. An unknown level, from a later version, counts as read-only.
 */
export function updateRights(headers: Headers): void {
  const name = headers.get(rightsHeader) ?? 'users'
  right.value = rights.find((known) => known === name) ?? 'read'
}
