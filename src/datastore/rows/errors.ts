// Errors for violated constraints and failed row operations, with the messages of the Admin API.

import { codeOf, TroopError } from '../../base/errors.ts'
import type { Json, Row } from '../../base/json.ts'
import { isBusy } from '../postgres/errors.ts'

export class AlreadyExists extends TroopError {
  /** The values that another row has: of one column, or of several that are unique together. */
  readonly values: Row
  /** Undefined if the constraint has several columns. */
  readonly attribute: string | undefined
  readonly value: Json

  constructor(message: string, values: Row, cause: unknown) {
    super('already-exists', message, { cause, expose: true })
    const [only, ...others] = Object.entries(values)
    this.values = values
    this.attribute = others.length === 0 ? only?.[0] : undefined
    this.value = others.length === 0 ? (only?.[1] ?? null) : null
  }
}

export class DoesNotExist extends TroopError {
  readonly attribute: string
  readonly value: Json

  constructor(message: string, attribute: string, value: Json, cause: unknown) {
    super('does-not-exist', message, { cause, expose: true })
    this.attribute = attribute
    this.value = value
  }
}

/**
 * A write was rejected because it adds the first row of a kind that some registered nodes are too old to
 * serve (migrations/gateway/version-requirement.ts).
 */
export class NodesTooOld extends TroopError {
  constructor({ message, hint }: { readonly message: string; readonly hint: string }, cause: unknown) {
    super('nodes-too-old', message, { cause, hint, expose: true })
  }
}

/**
 * The primary is known to be unreachable, and no replica can serve the read. It has the same code as a failed
 * connection.
 */
export class NoReplica extends TroopError {
  constructor() {
    super('datastore-away', 'no read replica is responding')
  }
}

/**
 * False if a read has failed because the datastore is unreachable or busy, so that other keys would fail too.
 */
export function mayDependOnKeys(error: unknown): boolean {
  return codeOf(error) !== 'datastore-away' && !isBusy(error)
}

/** A row changed after the caller read it. */
export class RowsChanged extends TroopError {
  /** The log event that changed the row; null if the log no longer reaches back to the caller's read. */
  readonly event: Row | null

  constructor(event: Row | null) {
    super('rows-changed', 'an entity has changed since it was read', { expose: true })
    this.event = event
  }
}

/** The row can't be deleted, because other rows refer to it. */
export class StillReferenced extends TroopError {
  /** The table of the rows that refer to it. */
  readonly table: string

  constructor(table: string, cause: unknown) {
    super('still-referenced', `entities in ${table} refer to it`, { cause, expose: true })
    this.table = table
  }
}

/** A read is too large for a node's main thread. Its caller starts over in a child process. */
export class TooManyRows extends Error {}
