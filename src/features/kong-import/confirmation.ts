// Finds out from heartbeats whether nodes have a change that a process outside the cluster has written.
import { sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import type { Committed, Database } from '../../datastore/postgres/database.ts'

const pollMs = 250

/**
 * Returns the names of the nodes that have not confirmed the change in time. Never rejects, since the change
 * is made.
 */
export async function waitForNodes(
  database: Database,
  { nodes, stamp: { position } }: Committed<unknown>,
  clock: Clock,
  limitMs: number,
): Promise<string[]> {
  // A node that has registered since the change loads it before it serves. A node that has left by itself
  // serves nothing.
  const confirmed = sql<{ name: string }>`select name from nodes
    where applied >= ${position} or life > ${position} or (status = 'left' and forced_at is null)`
  const deadline = clock.monotonic() + limitMs
  let missing = nodes
  for (;;) {
    const { rows } = await confirmed.execute(database.primary).catch(() => ({ rows: [] }))
    missing = missing.filter((node) => !rows.some(({ name }) => name === node.name))
    if (missing.every(({ expired }) => expired) || clock.monotonic() >= deadline)
      return missing.map(({ name }) => name)
    await clock.sleep(pollMs)
  }
}
