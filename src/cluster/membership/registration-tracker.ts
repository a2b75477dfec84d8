// Follows this node's registration in the log. Once the row is deleted, only the log shows whether the
// registration had ended before. `life` is the registration's generation.
import type { Position } from '../../base/stamp.ts'
import type { NodeChange } from './joins.ts'
import type { ActiveRegistration, RegistrationState } from './registry.ts'

export type EndReason = Extract<RegistrationState, 'taken' | 'forced-out'>

export class RegistrationTracker {
  /** Every event after this position was seen. */
  #knownFrom: Position = 0
  #end: { readonly life: Position; readonly end: EndReason } | undefined

  /** Returns true if one of the applied changes ends this registration or deletes its row. */
  record(changes: readonly NodeChange[], { identity: { name }, life }: ActiveRegistration): boolean {
    const endings = changes.flatMap((change) => endReasonOf(change, name, life) ?? [])
    for (const end of endings) if (end !== 'gone') this.#end = { life, end }
    return endings.length > 0
  }

  /** Records that events up to `position` were skipped by a full reload. */
  skippedTo(position: Position): void {
    this.#knownFrom = position
  }

  /**
   * Returns how a registration ended whose row last existed at position `since`. `stands` means that it had
   * not ended. `unknown` means that some events since then were skipped.
   */
  outcome({ life }: ActiveRegistration, since: Position): EndReason | 'stands' | 'unknown' {
    if (this.#end?.life === life) return this.#end.end
    return this.#knownFrom > since ? 'unknown' : 'stands'
  }
}

function endReasonOf(
  { position, old, new: row }: NodeChange,
  name: string,
  life: Position,
): Exclude<RegistrationState, 'held'> | undefined {
  // A registration event contains no `life` yet, see `isJoin`.
  if (row?.name === name && row.life === null && position > life) return 'taken'
  if (old?.name !== name || old.life !== life) return undefined
  // A forced-out node's row can be deleted later.
  if (row === null) return old.status === 'left' ? 'forced-out' : 'gone'
  return row.status === 'left' ? 'forced-out' : undefined
}
