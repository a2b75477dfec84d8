// Finds the registered nodes that are too old for a migration. Each release has the columns that it reads.
import { type Kysely, sql } from 'kysely'

export interface OlderNode {
  readonly name: string
  readonly version: string
  /** True if the node has written no heartbeat lately. It may still run, cut off from Postgres. */
  readonly isSilent: boolean
}

/** Nodes write a heartbeat every 10 s, and a busy one may miss two. */
export const isSilent = sql`last_seen < clock_timestamp() - interval '30 s'`

export async function readOlderNodes(db: Kysely<unknown>, version: string): Promise<OlderNode[]> {
  const query = sql<OlderNode>`
    select name, version, ${isSilent} as "isSilent" from nodes where ${isOlder(version)} order by name`
  return (await query.execute(db)).rows
}

/** A database stored by 0.1.0 lacks the function `version_parts`. */
function isOlder(version: string) {
  return sql`status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure)
    and string_to_array(substring(version from '^[0-9]+(?:[.][0-9]+)*'), '.')::int[] < ${version.split('.')}::int[]`
}
