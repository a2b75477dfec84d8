// Translates events into operations on cache entries. The agent (the main thread) does so once; it and every
// worker then apply the operations to their own caches.
import type { Row } from '../base/json.ts'
import type { Position } from '../base/stamp.ts'
import type { RowChange } from '../event-log/event.ts'
import type { Lookup, Table } from '../model/tables/define.ts'
import type { Cache } from './cache/cache.ts'
import { isCachedUnder, isInAllLists, keyOfRow } from './keys.ts'

/** A row, or the list of rows of a `many` lookup. */
export type CachedValue = Row | readonly Row[]

/** Changes one key, or all keys of a prefix, at the position of the event. */
export type CacheOperation = ValueChange &
  ({ readonly key: string } | { readonly prefix: string }) & { readonly position: Position }

type ValueChange =
  /** Removes the entry: the event does not contain the new value. */
  | { readonly kind: 'drop' }
  | { readonly kind: 'put'; readonly row: Row }
  /** Adds the row to the list, in place of the one with its id. */
  | { readonly kind: 'include'; readonly row: Row }
  | { readonly kind: 'exclude'; readonly id: string }

export function cacheOperations(
  change: RowChange,
  position: Position,
  entity: Table,
): readonly CacheOperation[] {
  if (change.schema > (entity.version ?? 1)) {
    return entity.lookups.flatMap((lookup) => dropUnreadable(change, position, lookup))
  }
  return entity.lookups.flatMap((lookup) =>
    lookup.many ? patchList(change, position, lookup) : patchOne(change, position, lookup),
  )
}

/** Turns an operation into an invalidation of the same keys, so that their values are read again. */
export function toDrop(operation: CacheOperation): CacheOperation {
  const { position } = operation
  return 'key' in operation
    ? { kind: 'drop', key: operation.key, position }
    : { kind: 'drop', prefix: operation.prefix, position }
}

export function applyOperation(operation: CacheOperation, cache: Cache<CachedValue>): void {
  const { position } = operation
  if (operation.kind === 'drop') {
    if ('key' in operation) cache.invalidate(operation.key, position)
    // This also removes entries of longer prefixes that start with this one, which costs them a read.
    else cache.invalidateAll(operation.prefix, position)
    return
  }
  const revise = (value: CachedValue | null) => revised(value, operation)
  if ('key' in operation) cache.update(operation.key, revise, position)
  else cache.updateAll(operation.prefix, revise, position)
}

function revised(value: CachedValue | null, change: Exclude<ValueChange, { kind: 'drop' }>): CachedValue {
  if (change.kind === 'put') return change.row
  const rows = Array.isArray(value) ? value : []
  return change.kind === 'include' ? including(rows, change.row) : excluding(rows, change.id)
}

/**
 * Handles row images of a newer schema. If they lack a column of the key, or the row is in all lists, any
 * entry of the prefix may have changed.
 */
function dropUnreadable(change: RowChange, position: Position, lookup: Lookup): CacheOperation[] {
  const images = [change.old, change.new].filter((row) => row !== null)
  const lacksKey = (row: Row) => lookup.by.some((column) => !Object.hasOwn(row, column))
  if (images.some((row) => lacksKey(row) || isInAllLists(lookup, row))) {
    return [{ kind: 'drop', prefix: lookup.prefix, position }]
  }
  const keys = new Set(images.map((row) => keyOfRow(lookup, row)))
  return [...keys].map((key) => ({ kind: 'drop', key, position }))
}

function patchOne(change: RowChange, position: Position, lookup: Lookup): CacheOperation[] {
  const before = change.old && keyOfRow(lookup, change.old)
  const after = change.new && keyOfRow(lookup, change.new)
  const operations: CacheOperation[] = []
  if (before !== null && before !== after) operations.push({ kind: 'drop', key: before, position })
  if (after !== null && change.new !== null) {
    // Unique columns may be null in several rows, so the cached row can be another one.
    const complete = lookup.by.every((column) => change.new?.[column] != null)
    operations.push(
      complete
        ? { kind: 'put', key: after, position, row: change.new }
        : { kind: 'drop', key: after, position },
    )
  }
  return operations
}

/**
 * Returns the operations that update cached lists. Their order matters, since an entry ignores all but the
 * first operation at a position. If a row moves from all lists to one, it is included in that list before it
 * is excluded from the others. If it moves from one list to all, including it in all is enough.
 */
function patchList(change: RowChange, position: Position, lookup: Lookup): CacheOperation[] {
  const { old, new: row } = change
  const before = old && keyOfRow(lookup, old)
  const after = row && keyOfRow(lookup, row)
  const wasEverywhere = old !== null && isInAllLists(lookup, old)
  const all = { prefix: `${lookup.prefix}:`, position }
  if (row && isInAllLists(lookup, row)) return [{ kind: 'include', ...all, row }]

  const operations: CacheOperation[] = []
  if (old && before !== null && before !== after && !wasEverywhere) {
    operations.push({ kind: 'exclude', key: before, position, id: idOf(old) })
  }
  if (row && after !== null) operations.push({ kind: 'include', key: after, position, row })
  if (wasEverywhere) operations.push({ kind: 'exclude', ...all, id: idOf(old) })
  return operations
}

/** Returns a new list: views compare lists by identity to detect changes. */
function including(rows: readonly Row[], row: Row): readonly Row[] {
  return [...excluding(rows, idOf(row)), row].sort(byCreation)
}

/** Returns the same list if the row is not in it, so that views which read it remain valid. */
function excluding(rows: readonly Row[], id: string): readonly Row[] {
  return rows.some((row) => row.id === id) ? rows.filter((row) => row.id !== id) : rows
}

/** Sorts rows as the store does. */
export function byCreation(a: Row, b: Row): number {
  return Number(a.created_at) - Number(b.created_at) || (idOf(a) < idOf(b) ? -1 : 1)
}

export function idOf(row: Row): string {
  return String(row.id)
}

/**
 * Leaves out rows that Postgres considers equal but that have another key: their events would not change this
 * entry.
 */
export function toCachedValue(key: string, lookup: Lookup, rows: readonly Row[]): CachedValue | null {
  const matching = rows.filter((row) => isCachedUnder(key, lookup, row))
  if (lookup.many) return matching
  if (matching.length > 1)
    throw new TypeError(`${lookup.prefix}: ${matching.length} rows have the same unique key`)
  return matching[0] ?? null
}
