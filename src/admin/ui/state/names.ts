// A cache of the names of rows that others refer to by id. Views look names up while they render, and missing
// names are then fetched in batches.
import { signal } from '@preact/signals'
import type { Json } from '../../../base/json.ts'
import type { ShownEvent } from '../../../reports/cluster-activity.ts'
import { idOf, type Kind, kindOfTable } from '../kinds.ts'
import { type RowList, read } from './admin-client.ts'

/** This many ids fit into the 8 KB that proxies allow for a request line. */
export const maxIdsPerRequest = 100
const namesMax = 5000

/** By id. */
const names = signal<ReadonlyMap<string, string>>(new Map())
/** Ids whose names are current, or are being read. */
const requestedIds = new Set<string>()
const pendingIds = new Map<Kind, string[]>()

/**
 * Returns an empty string without a reference or while the name is read, and a part of the id for a deleted
 * row.
 */
export function nameOf(kind: Kind, reference: Json | undefined): string {
  const id = idOf(reference)
  if (id === undefined) return ''
  if (!requestedIds.has(id)) {
    requestedIds.add(id)
    if (pendingIds.size === 0) queueMicrotask(readPending)
    pendingIds.set(kind, [...(pendingIds.get(kind) ?? []), id])
  }
  return names.value.get(id) ?? ''
}

export function updateName({ entity, old, new: row }: ShownEvent): void {
  const kind = kindOfTable(entity)
  const id = String((row ?? old)?.id)
  if (kind && row && requestedIds.delete(id)) names.value = new Map(names.peek())
}

/** Names stay on display until they are read again. */
export function clearNames(): void {
  requestedIds.clear()
  names.value = new Map(names.peek().size < namesMax ? names.peek() : [])
}

function readPending(): void {
  for (const [kind, ids] of pendingIds)
    for (let from = 0; from < ids.length; from += maxIdsPerRequest)
      void readNames(kind, ids.slice(from, from + maxIdsPerRequest))
  pendingIds.clear()
}

async function readNames(kind: Kind, ids: readonly string[]): Promise<void> {
  try {
    const { data } = await read<RowList>(`/${kind.path}`, { search: '', id: ids.join() })
    const found = new Map(data.map((row) => [row.id, kind.nameOf(row)]))
    const added = ids.map((id) => [id, found.get(id) ?? names.peek().get(id) ?? id.slice(0, 8)] as const)
    names.value = new Map([...names.peek(), ...added])
  } catch {
    for (const id of ids) requestedIds.delete(id)
  }
}
