// The rights of this tab's token. The Admin API decides; the page only hides the actions that it would
// refuse.
import { computed, signal } from '@preact/signals'
import { includesRight, type Right, rights } from '../../../reports/users.ts'
import { consumers, type Kind, members } from '../kinds.ts'

export const rightsHeader = 'X-Troop-Rights'

/** Follows the last response. Views wait for one before they show anything. */
export const right = signal<Right>('users')

export const canRead = computed(() => includesRight(right.value, 'read'))

/** True if the token can change all of the configuration. */
export const canWrite = computed(() => includesRight(right.value, 'admin'))

/** @param kind  undefined for what concerns more than one kind */
export function canWriteKind(kind: Kind | undefined): boolean {
  const isOfConsumers = kind === consumers || kind === members || kind?.owner === 'consumer'
  return includesRight(right.value, isOfConsumers ? 'consumers' : 'admin')
}

/** A caller with all rights gets no header. A right of a later version counts as reading. */
export function learnRights(headers: Headers): void {
  const name = headers.get(rightsHeader) ?? 'users'
  right.value = rights.find((known) => known === name) ?? 'read'
}
