// Runs `troop config import-kong` and its dry run.
import { CleanupStack } from '../../base/cleanup-stack.ts'
import { systemClock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import { systemRandom } from '../../base/random.ts'
import type { DatabaseOptions } from '../../datastore/postgres/database.ts'
import { noteExpectation } from '../../datastore/postgres/notes.ts'
import { waitForNodes } from '../../features/kong-import/confirmation.ts'
import { ImportRefused, KongNotFound } from '../../features/kong-import/errors.ts'
import { compareWithKong } from '../../features/kong-import/kong-changes.ts'
import type { Inventory } from '../../features/kong-import/kong-reader.ts'
import { withKongSnapshot } from '../../features/kong-import/kong-snapshot.ts'
import {
  readKong,
  requireNoErrors,
  type Transfer,
  transferKong,
} from '../../features/kong-import/transfer.ts'
import { openPostgres } from '../../node/host/datastore.ts'
import { loadConfiguredPlugins } from '../../node/host/plugins.ts'
import type { LoadedConfig } from '../../settings/config.ts'
import type { Printer } from '../printer.ts'
import { withSchema } from '../schema.ts'
import { tableLines } from '../table.ts'

export interface ImportRequest {
  readonly loaded: LoadedConfig
  /** The URL of Kong's database. Default: the gateway's own database. */
  readonly from: string | undefined
  readonly schema: string | undefined
  /** True if the gateway's entities are to be deleted in the same transaction. */
  readonly replace: boolean
  readonly printer: Printer
}

const services = { clock: systemClock, random: systemRandom, logger: silentLogger }

/** Does not need Troop's database, so that it can run while Kong still serves from an old Postgres. */
export async function planImport(request: ImportRequest): Promise<Inventory> {
  const transfer = await transferOf(request)
  const inventory = await readKong(transfer)
  printCounts(request.printer, inventory)
  await warnOfEarlierImports(transfer, request.printer)
  requireNoErrors(inventory)
  return inventory
}

async function warnOfEarlierImports(transfer: Transfer, printer: Printer): Promise<void> {
  const comparisons = await compareWithKong(transfer.source, transfer).catch((error) => {
    printer.line('warn', `An earlier import in this database could not be checked: ${describeError(error)}`)
    return []
  })
  for (const { gateway } of comparisons.filter(({ hasChanged }) => hasChanged))
    printer.line('warn', `Kong's tables have changed since the import into the schema ${gateway}`, [
      'unless the next startup imports again, that gateway will accept keys that Kong has since revoked',
      '"troop config import-kong --replace" replaces all of its entities with Kong\'s',
    ])
}

/** Returns the names of the running nodes that have not confirmed the import within `limitMs`. */
export async function runImport(request: ImportRequest, limitMs: number): Promise<string[]> {
  const { loaded, printer } = request
  const transfer = await transferOf(request)
  // A wrong source must not leave new tables behind.
  await withKongSnapshot(transfer.source, async () => {})
  return withSchema(loaded, async (schema) => {
    printer.line('info', `Importing into ${schema.description}`)
    await schema.migrate((line) => printer.step(line))
    const committed = await transferKong(schema.database, transfer).catch(async (error) => {
      if (error instanceof ImportRefused) await noteExpectation(schema.database.primary, 'import-refused')
      throw error
    })
    printCounts(printer, committed.value)
    await schema.initializeCluster().catch((error) => {
      printer.line('warn', `The next node to start will create the cluster: ${describeError(error)}`)
    })
    if (committed.nodes.length > 0) printer.line('info', 'Waiting for the running nodes')
    return waitForNodes(schema.database, committed, systemClock, limitMs)
  })
}

async function transferOf(request: ImportRequest): Promise<Transfer> {
  const { loaded, schema, printer } = request
  return {
    source: { options: await sourceOptions(request), schema },
    plugins: await loadConfiguredPlugins(loaded.config, loaded.path),
    config: loaded.config,
    services,
    replaces: request.replace ? 'all' : undefined,
    report: (line) => printer.line('info', line),
    onFinding: ({ severity, text }) =>
      severity === 'note' ? printer.line('info', `Note: ${text}`) : printer.line(severity, text),
  }
}

/**
 * A URL gets Kong's defaults for its missing parts. The gateway's own password must not go to another server.
 */
async function sourceOptions({ from, loaded: { config } }: ImportRequest): Promise<DatabaseOptions> {
  const connectTimeoutMs = config['postgres.connect_timeout']
  const kongDefaults = { host: '127.0.0.1', port: 5432, user: 'kong', database: 'kong', ssl: undefined }
  if (from !== undefined) return { ...kongDefaults, url: from, keyringKeys: [], connectTimeoutMs }
  if (config.database === undefined)
    throw new KongNotFound('no Postgres server is configured', "specify Kong's database with --from <url>")
  // Only the embedded Postgres would need cleanup, and it is not used here.
  return (await openPostgres(config, services, new CleanupStack())).options
}

function printCounts(printer: Printer, { counts }: Inventory): void {
  const lines = tableLines(
    [...counts],
    [
      { title: 'ENTITY', cell: ([name]) => name },
      { title: 'ROWS', cell: ([, count]) => String(count), align: 'right' },
    ],
  )
  for (const line of counts.size > 0 ? lines : ['Kong has no entities.']) printer.plain(line)
}
