// Events of the log, and the row changes in them.

import type { Row } from '../base/json.ts'
import type { Keyring } from '../base/keyring.ts'
import { decryptRow } from '../base/sealed-row.ts'
import type { Position } from '../base/stamp.ts'

export interface LogEvent {
  readonly position: Position
  /** Position of the transaction's first event. Transactions are never split. */
  readonly first: Position
  /** SHA-256(previous digest ‖ position as 8 bytes, big-endian ‖ body in UTF-8), in lower-case hex. */
  readonly digest: string
  /** A `RowChange` as JSON. Must stay byte for byte, since the digest covers it. */
  readonly body: string
}

/**
 * `reset` makes every node perform a full reload, after migrations and restores. `check` makes every node
 * compare one table with Postgres. Operations may only be added, since older nodes read events of newer ones.
 */
export type Operation = 'genesis' | 'create' | 'update' | 'delete' | 'reset' | 'check'

export interface RowChange {
  /** Table name, e.g. `apis`. */
  readonly entity: string
  readonly operation: Operation
  /** Row before the change; null for `create`. */
  readonly old: Row | null
  /** Row after the change; null for `delete`. */
  readonly new: Row | null
  /** Null if the writer did not set one. */
  readonly actor: string | null
  /** The writer's reason. Only the first event of a transaction can have it. */
  readonly message?: string
  /** Database time in ms since 1970. */
  readonly at: number
  /** Version of the row images; see `Table.version`. */
  readonly schema: number
}

/**
 * Parses the body, and decrypts its row images as far as the keys allow. Only triggers write bodies, so an
 * invalid one is a bug and throws.
 */
export function parseChange({ body }: LogEvent, keyring: Keyring): RowChange {
  const change = JSON.parse(body) as RowChange
  if (keyring.isEmpty) return change
  const decrypt = (image: Row | null) => image && decryptRow(keyring, change.entity, image)
  return { ...change, old: decrypt(change.old), new: decrypt(change.new) }
}

/** Reads `at`, which Postgres prints first, without parsing a long body. */
export function committedAt({ body }: LogEvent): number | undefined {
  // V8 keeps the input of the last regular expression, and with it a large body.
  const start = '{"at": '
  return body.startsWith(start) ? Number.parseInt(body.slice(start.length, body.indexOf(',')), 10) : undefined
}

/** Returns true if the event requires a full reload. The text search avoids parsing all other bodies. */
export function isReset({ body }: LogEvent): boolean {
  return body.includes('"reset"') && (JSON.parse(body) as RowChange).operation === 'reset'
}

/**
 * Returns true for the `reset` event of a keyring activation, which changes no decrypted row. Its images have
 * the ids of the previous and the new `key`. Activations stored by 0.5.0 have no images, so they are
 * treated as ordinary resets.
 */
export function isActivation({ operation, new: image }: RowChange): boolean {
  return operation === 'reset' && image?.key !== undefined
}

/** Returns the table of a `check` event. */
export function checkedTableOf({ operation, new: image }: RowChange): string | undefined {
  return operation === 'check' ? String(image?.table) : undefined
}

/** Returns the total length of the bodies. */
export function lengthOf(events: readonly LogEvent[]): number {
  return events.reduce((sum, { body }) => sum + body.length, 0)
}

export function transactionsOf<Event extends Pick<LogEvent, 'first'>>(
  events: readonly Event[],
): readonly Event[][] {
  const transactions: Event[][] = []
  for (const event of events) {
    const current = transactions.at(-1)
    if (current?.[0]?.first === event.first) current.push(event)
    else transactions.push([event])
  }
  return transactions
}
