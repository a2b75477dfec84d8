// The names of rows that others refer to by id. Views ask while they render; missing names are read together
// afterwards.
import { signal } from '@preact/signals'
import type { Json } from '../../../base/json.ts'
import type { ShownEvent } from '../../../reports/cluster-activity.ts'
import { idOf, type Kind, kindOfTable } from '../kinds.ts'
import { type RowList, read } from './admin-client.ts'

/** So many ids fit into the 8 KB that proxies allow for a request line. */
export const idsAtOnce = 100
const namesMax = 5000

/** By id. */
const names = signal<ReadonlyMap<string, string>>(new Map())
/** Ids whose names are current, or are being read. */
const asked = new Set<string>()
const wanted = new Map<Kind, string[]>()

/**
 * Returns an empty text without a reference or while the name is read, and a part of the id for a deleted
 * row.
 */
export function nameOf(kind: Kind, reference: Json | undefined): string {
  const id = idOf(reference)
  if (id === undefined) return ''
  if (!asked.has(id)) {
    asked.add(id)
    if (wanted.size === 0) queueMicrotask(readWanted)
    wanted.set(kind, [...(wanted.get(kind) ?? []), id])
  }
  return names.value.get(id) ?? ''
}

export function updateName({ entity, old, new: row }: ShownEvent): void {
  const kind = kindOfTable(entity)
  const id = String((row ?? old)?.id)
  if (kind && row && asked.delete(id)) names.value = new Map(names.peek())
}

/** Names stay on display until they are read again. */
export function clearNames(): void {
  asked.clear()
  names.value = new Map(names.peek().size < namesMax ? names.peek() : [])
}

function readWanted(): void {
  for (const [kind, ids] of wanted)
    for (let from = 0; from < ids.length; from += idsAtOnce)
      void readNames(kind, ids.slice(from, from + idsAtOnce))
  wanted.clear()
}

async function readNames(kind: Kind, ids: readonly string[]): Promise<void> {
  try {
    const { data } = await read<RowList>(`/${kind.path}`, { search: '', id: ids.join() })
    const found = new Map(data.map((row) => [row.id, kind.nameOf(row)]))
    const added = ids.map((id) => [id, found.get(id) ?? names.peek().get(id) ?? id.slice(0, 8)] as const)
    names.value = new Map([...names.peek(), ...added])
  } catch {
    for (const id of ids) asked.delete(id)
  }
}
