// Decides whether a gateway that shares its database with Kong's tables imports them automatically, and warns
// if the gateway lacks some of their content. This file is loaded at every startup, so it loads the import
// code only on demand. The migrations must have run.
import { sql } from 'kysely'
import { codeOf, describeError } from '../../base/errors.ts'
import { isAgreed } from '../../datastore/postgres/agreement.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { queryOneRow } from '../../datastore/postgres/migration-session.ts'
import { hasNote, hasRoutes, readExpectations, waitForOtherCluster } from '../../datastore/postgres/notes.ts'
import { appliedNames, type Config } from '../../settings/config.ts'
import { addRecord, type ImportRecord, readRecord } from './import-record.ts'
import type { Transfer } from './transfer.ts'

export type ImportOptions = Omit<Transfer, 'source' | 'config' | 'onFinding' | 'replaces'>

/** Reports that the gateway lacks some content of Kong's tables. */
export interface Difference {
  readonly warning: string
  /** The record of the import, if Kong's tables have changed since. */
  readonly staleRecord?: ImportRecord
  /** True if the record and Kong's tables are complete enough to repeat the import at startup. */
  readonly isRepeatable?: boolean
}

const remedy = 'to import the configuration, run "troop config import-kong"'

const resolutionHint =
  '"troop config import-kong --replace" replaces all of the gateway\'s entities with Kong\'s, and ' +
  'TROOP_KONG_IMPORT=false keeps them without a warning'

/** Nodes write a heartbeat every 10 s. */
const hasRunningNodes = sql<boolean>`exists (
  select from nodes where status <> 'left' and last_seen > clock_timestamp() - interval '30 s')`

/**
 * The log is complete and has no entity. This also holds for a database stored by 0.4.0, which left no note
 * of a rejected import.
 */
const isUnused = sql<boolean>`(exists (select from events where position = 0)
  and not exists (select from events where body::jsonb ->> 'entity' not in ('log', 'nodes')))`

/**
 * Call it before a node registers, and before a start script writes to the gateway.
 * @returns the warning that it has reported, if the gateway still lacks some content of Kong's tables
 * @throws see `takeOver`
 */
export async function importIfDue(
  database: Database,
  config: Config,
  options: ImportOptions,
): Promise<string | undefined> {
  if (!(await tracksKongTables(database, config))) return undefined
  const takeOver = async (replaces?: ImportRecord) =>
    (await import('./takeover.ts')).autoImport(database, { ...options, config, replaces })
  if (importsAutomatically(config)) await waitForOtherCluster(database.primary, options.services.clock)
  if ((await isImportDue(database, config)) && (await takeOver())) return undefined
  let difference = await findDifference(database, options)
  if (difference?.isRepeatable && importsAutomatically(config) && (await isOnlyNode(database))) {
    if (await takeOver(difference.staleRecord)) return undefined
    // A node that starts at the same time may have imported the changes.
    difference = await findDifference(database, options)
  }
  if (difference) options.report(`Warning: ${difference.warning}`)
  return difference?.warning
}

/** True if the gateway shares its database with Kong's tables, and is not configured to ignore them. */
export async function tracksKongTables(database: Database, config: Config): Promise<boolean> {
  return config.kong_import && (await database.placement()).avoided !== undefined
}

/** The first import stays due however often it has failed. It writes only to a gateway without entities. */
export async function isImportDue(database: Database, config: Config): Promise<boolean> {
  if (!importsAutomatically(config) || !(await tracksKongTables(database, config))) return false
  const query = sql<{ isDue: boolean }>`
    select not (${isAgreed} or ${hasRoutes} or ${hasNote('other-cluster')})
      and (${hasNote('import-refused')} or (${isUnused} and not ${hasNote('imported')})) as "isDue"`
  return (await queryOneRow(database.primary, query)).isDue
}

/** Reads all of Kong's entities, unless the import was rejected or came from another database. */
export async function findDifference(
  database: Database,
  options: Pick<ImportOptions, 'plugins' | 'services'>,
): Promise<Difference | undefined> {
  const { primary } = database
  if ((await readExpectations(primary)).includes('import-refused')) {
    // Without routes, the node is not ready and reports why.
    if (!(await isConfigured(database))) return undefined
    return { warning: `the import from Kong was refused, so its entities may be missing; ${resolutionHint}` }
  }
  const stored = await readRecord(primary)
  if (stored?.schema === null) return undefined
  const { compareWithKong } = await import('./kong-changes.ts')
  const source = { options: database.options, schema: stored?.schema }
  try {
    const [found] = await compareWithKong(source, options, (await database.placement()).schema)
    if (found && !stored) await addRecord(primary, found.record)
    if (!found?.hasChanged) return undefined
    return {
      warning: `Kong's tables have changed since the import, so a key that Kong has revoked may work here; ${resolutionHint}`,
      staleRecord: found.record,
      isRepeatable: found.record.own !== null && !found.lacksTables,
    }
  } catch (error) {
    // A gateway must start without Kong's tables, also if the server has no connection left to read them.
    if (!stored || codeOf(error) === 'kong-not-found') return undefined
    return { warning: `changes in Kong since the import would go unnoticed: ${describeError(error)}` }
  }
}

/**
 * Warns that the gateway is empty although Kong's tables exist. Reports nothing once the gateway has a route
 * or an API.
 */
export async function reportKongTables(
  database: Database,
  { services, report }: Pick<ImportOptions, 'services' | 'report'>,
): Promise<void> {
  const { schema, avoided } = await database.placement()
  if (avoided === undefined || (await isConfigured(database))) return
  report(
    `Troop does not serve from Kong's tables in ${avoided}, and its own in ${schema} have no routes: ${remedy}`,
  )
  services.logger.warn("the gateway is empty, and Kong's tables are not read", {
    kong: avoided,
    schema,
    hint: remedy,
  })
}

function importsAutomatically(config: Config): boolean {
  return config.kong_env && appliedNames(config).length === 0
}

async function isOnlyNode({ primary }: Database): Promise<boolean> {
  return (await sql`select where not ${hasRunningNodes}`.execute(primary)).rows.length > 0
}

async function isConfigured({ primary }: Database): Promise<boolean> {
  return (await sql`select where ${hasRoutes}`.execute(primary)).rows.length > 0
}
