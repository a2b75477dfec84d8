// Explains why a gateway is empty although its database holds a configuration of Kong.
import { sql } from 'kysely'
import type { Logger } from '../../base/logs/logger.ts'
import type { Database } from '../../database/database.ts'
import type { Placement } from '../../database/placement.ts'

const remedy =
  'to bring the configuration over, run "kong config db_export kong.yml" with Kong\'s own program, and then "troop config apply kong.yml"'

/** Says nothing once the gateway has a route or an API. The migrations must have run. */
export async function reportKongTables(
  database: Database,
  { schema, avoided }: Placement,
  logger: Logger,
  report: (line: string) => void,
): Promise<void> {
  if (avoided === undefined) return
  const { rows } = await sql`select from gateway_routes union all select from apis limit 1`.execute(
    database.primary,
  )
  if (rows.length > 0) return
  report(
    `Troop does not read Kong's tables in ${avoided}, and its own in ${schema} have no routes: ${remedy}`,
  )
  logger.warn("the gateway is empty, and Kong's tables are not read", { kong: avoided, schema, hint: remedy })
}
