// Finds out whether Kong's tables have changed since a gateway in the same database imported them.
import { sql } from 'kysely'
import { type Schemas, schemasQuery } from '../../datastore/postgres/placement.ts'
import { GatewayModel } from '../../model/model.ts'
import { tableOf } from '../../model/stored.ts'
import type { SystemServices } from '../../node/host/datastore.ts'
import { pluginTypes } from '../../node/host/plugins.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { digestQuery, emptyDigest, type ImportRecord, recordQuery, tablesOfDigest } from './import-record.ts'
import { type KongSnapshot, type KongSource, withKongSnapshot } from './kong-snapshot.ts'
import { planTables, type TablePlan } from './table-plan.ts'

export interface Comparison {
  /** The schema of the gateway. */
  readonly gateway: string
  readonly record: ImportRecord
  /** False also if Kong's tables have been emptied, since they then have nothing to import. */
  readonly hasChanged: boolean
  /**
   * True if an imported table was dropped. An import of the rest could leave routes without their plugins.
   */
  readonly lacksTables: boolean
}

interface CompareOptions {
  readonly plugins: readonly Plugin[]
  readonly services: SystemServices
}

/**
 * Returns a comparison for each gateway that has imported the tables. Writes nothing.
 * @param only  the schema of a gateway. Default: all in Kong's database.
 * @throws {KongNotFound} {KongUnreadable}
 */
export function compareWithKong(
  source: KongSource,
  options: CompareOptions,
  only?: string,
): Promise<Comparison[]> {
  const model = new GatewayModel({ plugins: pluginTypes(options.plugins), ...options.services })
  return withKongSnapshot(source, async (snapshot) => {
    const [{ ofTroop }] = (await snapshot.query(sql.raw(schemasQuery))) as [Schemas]
    const gateways = only === undefined ? ofTroop : [only]
    if (gateways.length === 0) return []
    const tables = await snapshot.tables()
    const isDropped = (name: string) => !tables.some((table) => table.name === name)
    const plan = planTables(model.entities.values(), tables)
    const digest = await kongDigest(snapshot, plan)
    const comparisons: Comparison[] = []
    for (const gateway of gateways) {
      const record = await findRecord(snapshot, gateway, plan, digest)
      if (record?.schema !== snapshot.schema) continue
      comparisons.push({
        gateway,
        record,
        hasChanged: digest !== emptyDigest && digest !== record.kong,
        lacksTables: tablesOfDigest(record.kong ?? emptyDigest).some(isDropped),
      })
    }
    return comparisons
  })
}

/** The digest includes expired rows, so that time alone does not change it. */
export async function kongDigest(snapshot: KongSnapshot, { imported, unknown }: TablePlan): Promise<string> {
  const names = [...imported.map(({ table }) => table), ...unknown].map(({ name }) => name)
  const [row] = await snapshot.query(digestQuery(names, snapshot.schema))
  return row?.digest ?? emptyDigest
}

async function findRecord(
  snapshot: KongSnapshot,
  gateway: string,
  { imported }: TablePlan,
  digest: string,
): Promise<ImportRecord | undefined> {
  const tables = (await snapshot.tables(gateway)).map(({ name }) => name)
  const [stored] = tables.includes('datastore_notes') ? await snapshot.query(recordQuery(gateway)) : []
  if (stored) return stored.detail
  const shared = imported.filter(
    ({ entity, table }) => table.columns.includes('id') && tables.includes(tableOf(entity).name),
  )
  const hasChanged = await inferChange(snapshot, gateway, shared)
  if (hasChanged === null) return undefined
  return { schema: snapshot.schema, kong: hasChanged ? null : digest, own: null }
}

/**
 * An import stored by 0.4.0 has no record. It is the oldest transaction that wrote a row with an id of
 * Kong's. Kong has changed if it has a row from a later transaction, or lacks a row of the import. A restore
 * renumbers the transactions, so the result may lead to a warning, but never to an import.
 * @returns null if the gateway has none of Kong's rows
 */
async function inferChange(
  snapshot: KongSnapshot,
  gateway: string,
  shared: TablePlan['imported'],
): Promise<boolean | null> {
  if (shared.length === 0) return null
  const ages = shared.map(
    ({ entity, table }) => sql`select age(k.xmin) as kong, age(t.xmin) as own
      from ${sql.id(snapshot.schema, table.name)} k
      full join ${sql.id(gateway, tableOf(entity).name)} t on k.id::text = t.id::text`,
  )
  const [row] = await snapshot.query(sql<{ hasChanged: boolean | null }>`
    with ages as (${sql.join(ages, sql` union all `)}),
      import as (select max(own) as age from ages where kong is not null)
    select bool_or(case when kong is null then own = import.age else kong < import.age end) as "hasChanged"
    from ages, import`)
  return row?.hasChanged ?? null
}
