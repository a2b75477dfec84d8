// Finds the rows that an entity type and a name refer to, such as `route orders`, even if they were renamed
// or deleted.

import type { Row } from '../../base/json.ts'
import type { Store } from '../../datastore/rows/store.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { isHiddenField, isSecretField } from '../../model/secrets/masked-row.ts'
import { configuredKinds, tableOf } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { foreignFields } from '../declarative/entry.ts'
import type { ChangeLog } from './change-log.ts'
import { findDeletions, findNewest } from './change-search.ts'
import { SubjectUnknown } from './errors.ts'

export interface HistorySources {
  readonly changeLog: ChangeLog
  readonly store: Store
  readonly model: GatewayModel
  /** True for a token that can only read, from which custom plugins hide more fields. */
  readonly isReader?: boolean
  /** See `Masking`. */
  readonly showsCustomStrings?: boolean
  /** True for a caller that may manage users. Only such callers see changes to users. */
  readonly showsUsers?: boolean
}

/**
 * The most current rows that one name or one owner can resolve to. Each costs a lookup in the log's index.
 */
const maxRows = 5000

/**
 * Returns the row ids that make up an entity's history. The log's index also finds the child rows by these
 * ids.
 * @param kind  `route` or `routes`
 * @param name  the entity's name or id
 * @throws {SubjectUnknown}
 */
export async function findSubject(sources: HistorySources, kind: string, name: string): Promise<string[]> {
  const entity = parseEntityType(sources.model, kind)
  const ids = await findIds(sources, entity, name)
  if (ids.length === 0) throw new SubjectUnknown(describeAbsence(sources, entity, kind, name))
  // The plugins of a route belong to its service, too. No other child entity has children of its own.
  const routes = entity.name === 'services' ? await findRoutes(sources, ids) : []
  return [...new Set([...ids, ...routes])]
}

/** @throws {SubjectUnknown} */
export function parseEntityType({ entities }: GatewayModel, word: string): Entity {
  const kinds = configuredKinds(entities)
  const written = word.replace(/[- ]/g, '_')
  const kind = kinds.find((kind) => kind === written || kind === `${written}s`)
  if (kind) return entities.get(kind) as Entity
  throw new SubjectUnknown(`${word} is not an entity type; valid types are: ${kinds.join(', ')}`)
}

/**
 * A name resolves to the rows that have it, or had it when they were deleted. If there are none, it may be
 * the previous name of a renamed row.
 */
async function findIds(sources: HistorySources, entity: Entity, name: string): Promise<string[]> {
  const table = tableOf(entity)
  const [column, value] = isUuid(name.toLowerCase())
    ? ['id', name.toLowerCase()]
    : [nameColumn(sources, entity), name]
  if (column === undefined) return []
  const ids = await findPresentOrDeleted(sources, table, column, value)
  if (ids.length > 0) return ids
  const renaming = await findNewest(sources.changeLog, table.name, column, value)
  return renaming ? [(renaming.old ?? renaming.new)?.id as string] : []
}

/** Returns the ids of the rows that have `value` as their id or name, or had it when they were deleted. */
export async function findPresentOrDeleted(
  { changeLog, store }: Pick<HistorySources, 'changeLog' | 'store'>,
  table: Table,
  column: string,
  value: string,
): Promise<string[]> {
  const [present, deletions] = await Promise.all([
    store.listById(table, { where: { [column]: value }, after: null, size: maxRows }),
    findDeletions(changeLog, table.name, [value]),
  ])
  const rows = [...present, ...deletions.map(({ old }) => old as Row)].filter((row) => row[column] === value)
  return rows.map(({ id }) => id as string)
}

/**
 * Returns the column to look a name up in, unless it is secret: such a lookup would reveal whether a guess is
 * right.
 */
function nameColumn({ isReader }: HistorySources, entity: Entity): string | undefined {
  const isMasked = isReader ? isHiddenField : isSecretField
  return entity.key !== undefined && !isMasked(entity, entity.key) ? entity.key : undefined
}

async function findRoutes({ changeLog, store, model }: HistorySources, ids: readonly string[]) {
  const table = tableOf(model.entities.get('routes') as Entity)
  const rows = (await findDeletions(changeLog, table.name, ids)).map(({ old }) => old as Row)
  for (const service of ids)
    rows.push(...(await store.listById(table, { where: { service }, after: null, size: maxRows })))
  return rows.map(({ id }) => id as string)
}

function describeAbsence(sources: HistorySources, entity: Entity, kind: string, name: string): string {
  const isNamed =
    isUuid(name.toLowerCase()) || (nameColumn(sources, entity) !== undefined && entity.name !== 'plugins')
  if (isNamed) return `the ${kind.replace(/s$/, '')} ${name} was not found on the gateway or in its log`
  const owners = foreignFields(entity).map(([field]) => field)
  return `${entity.name} can only be looked up by id${owners.length > 0 ? `, or in the history of their ${owners.join(' or ')}` : ''}`
}
