// Restricts the consumer-admin role to writing consumers, their credentials and their memberships. Several
// paths lead to the same row, so the transaction checks each row, regardless of what the route allowed.
import type { Json, Row } from '../../base/json.ts'
import type { StoreTransaction } from '../../datastore/rows/store.ts'
import { consumers } from '../../model/entities/consumers.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { gatewayTables, tableOf } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { isMeantAsReference } from '../../model/tables/reference-text.ts'
import type { Right } from '../../reports/users.ts'
import { forbidden } from '../server/errors.ts'
import { FallbackConsumers } from './fallback-consumers.ts'

/**
 * Whether the entity is a consumer's credential. Tokens belong to consumers too, but are excluded because
 * plugins issue them.
 */
export function isCredential({ fields: { consumer }, isIssued }: Entity): boolean {
  return consumer?.reference === consumers.name && consumer.required === true && !isIssued
}

/** Returns the permission needed to write rows of all these entities, and to see their secrets. */
export function rightToWrite(...entities: readonly Entity[]): Right {
  return entities.every((entity) => entity === consumers || isCredential(entity)) ? 'consumers' : 'admin'
}

/** Returns a transaction whose writes throw 403 for any other row. */
export function onlyConsumerRows(rows: StoreTransaction, model: GatewayModel): StoreTransaction {
  const allowed = (table: Table): Table => {
    const entity = model.entities.values().find((one) => tableOf(one).name === table.name)
    if (entity && rightToWrite(entity) === 'consumers') return table
    throw forbidden(`Writing ${entity?.name ?? table.name} requires the admin role`)
  }
  const rejectWrite = async (): Promise<never> => {
    throw forbidden('This write requires the admin role')
  }
  const fallbackConsumers = new FallbackConsumers(rows)
  const checked = async (table: Table, row: Row): Promise<Row> => {
    await fallbackConsumers.assertWritable(table, row)
    return assertNoVaultReferences(row)
  }
  return {
    read: (table, where) => rows.read(table, where),
    list: (table, where, page) => rows.list(table, where, page),
    listById: (table, page) => rows.listById(table, page),
    countUpTo: (table, rowsMax) => rows.countUpTo(table, rowsMax),
    count: (...tables) => rows.count(...tables),
    distinct: (table, column) => rows.distinct(table, column),
    insert: async (table, row) => rows.insert(allowed(table), await checked(table, row)),
    update: async (table, where, revise) =>
      rows.update(allowed(table), where, async (current) => {
        await fallbackConsumers.assertWritable(table, current)
        return checked(table, await revise(current))
      }),
    remove: async (table, where, precondition) =>
      rows.remove(allowed(table), where, async (current) => {
        if (table === gatewayTables.consumers) await requireNoPlugins(rows, current)
        await fallbackConsumers.assertWritable(table, current)
        await precondition?.(current)
      }),
    insertMany: rejectWrite,
    take: rejectWrite,
    writeAll: rejectWrite,
  }
}

/**
 * Rejects vault references. With a reference as its secret, a credential would let its author test guesses of
 * the node's secrets.
 */
function assertNoVaultReferences(row: Row): Row {
  const field = Object.keys(row).find((name) => hasReference(row[name] ?? null))
  if (field !== undefined) throw forbidden(`${field}: a vault reference requires the admin role`)
  return row
}

function hasReference(value: Json): boolean {
  return typeof value === 'object' && value !== null
    ? Object.values(value).some(hasReference)
    : isMeantAsReference(value)
}

/** Deleting a consumer also deletes its plugins, so it could then be recreated without its limits. */
async function requireNoPlugins(rows: StoreTransaction, { id }: Row): Promise<void> {
  const plugin = await rows.read(gatewayTables.plugins, { consumer: id as string })
  if (plugin)
    throw forbidden(`The consumer has the plugin ${plugin.name}, and deleting it requires the admin role`)
}
