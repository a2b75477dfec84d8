// Checks in the nodes' heartbeats whether they have applied a change that a process outside the cluster has
// written.
import { sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import type { Committed, Database } from '../../datastore/postgres/database.ts'

const pollMs = 250

/**
 * Returns the names of the nodes that have not confirmed the change in time. Never rejects, since the change
 * is already committed.
 */
export async function waitForNodes(
  database: Database,
  { nodes, stamp: { position } }: Committed<unknown>,
  clock: Clock,
  limitMs: number,
): Promise<string[]> {
  // A new node loads the change before it serves, unless it is a sponsored data plane (one that a control
  // plane admitted during an outage). A known node that registers again may be that sponsor. A node that has
  // left by itself serves nothing. The column `life` is the log position of a node's registration.
  const states = sql<{ name: string; isConfirmed: boolean; isNew: boolean | null }>`
    select name, life > ${position} and role = 'data_plane' as "isNew",
      coalesce(applied >= ${position}, false) or (status = 'left' and forced_at is null) as "isConfirmed"
    from nodes`
  const deadline = clock.monotonic() + limitMs
  const missing = new Map(nodes.map(({ name, expired }) => [name, expired]))
  for (;;) {
    const { rows } = await states.execute(database.primary).catch(() => ({ rows: [] }))
    for (const { name, isConfirmed, isNew } of rows) {
      if (isConfirmed) missing.delete(name)
      else if (isNew) missing.set(name, false)
    }
    if (missing.values().every((isExpired) => isExpired) || clock.monotonic() >= deadline)
      return [...missing.keys()]
    await clock.sleep(pollMs)
  }
}
