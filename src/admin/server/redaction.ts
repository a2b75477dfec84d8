// Masks secrets in events. The field definitions of entities and plugins determine which attributes are
// secret. An attribute that this node has no definition for may be secret, so only its name is shown.

import { isDeepStrictEqual } from 'node:util'
import type { JsonObject, Row } from '../../base/json.ts'
import type { LoggedChange } from '../../event-log/event-pages.ts'
import { columnsForReaders } from '../../model/secrets/masked-table.ts'
import { usersTable } from '../../model/stored.ts'
import { commonFields, type Table, type TableFields } from '../../model/tables/define.ts'
import { holdsSecret, maskTable } from '../../model/tables/masks.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import type { ShownEvent } from '../../reports/cluster-activity.ts'
import { includesRight, type Right } from '../../reports/users.ts'

/** Field tables of stored plugin configurations. */
export interface ConfigurationFields {
  /** The name of their table. */
  readonly table: string
  /** @param isReader  true if the token can only read */
  fieldsOf(row: Row, isReader: boolean): TableFields
}

/** Registered nodes are logged like entities, but have no field table of their own. */
export const nodesTable = 'nodes'
const nodeFields: TableFields = {
  name: { type: 'string' },
  address: { type: 'string' },
  status: { type: 'string' },
  // The generation: the number that identifies this registration of the node.
  life: { type: 'number' },
}

/**
 * The fields of the log's own events. A keyring activation has public key ids, and a `check` event has a
 * table name.
 */
const logFields: TableFields = { key: { type: 'string' }, table: { type: 'string' } }

/** Rows of an unknown or hidden table show their id and the names of their columns. */
const unknownFields: TableFields = { id: commonFields.id }

export class Redaction {
  readonly entities: readonly Table[]
  readonly #entities: ReadonlyMap<string, Table>
  readonly #configurations: readonly ConfigurationFields[]

  constructor(entities: readonly Table[], ...configurations: readonly ConfigurationFields[]) {
    this.entities = entities
    this.#entities = new Map(entities.map((entity) => [entity.name, entity]))
    this.#configurations = configurations
    Object.freeze(this)
  }

  /**
   * Replaces secrets by `******`. Updates list the `changed` columns, so that a new secret is noticeable.
   * @param right  the caller's permission level. Below `admin`, it sees only the strings that are declared as
   *   not secret.
   */
  show(event: LoggedChange, right: Right = 'users'): ShownEvent {
    const { position, first, at, entity, operation, actor = null, message, schema } = event
    const [before, after] = [imageOf(event, event.old), imageOf(event, event.new)]
    return {
      position,
      first,
      at,
      entity,
      operation,
      actor,
      ...(message !== undefined && { message }),
      schema,
      ...(before && after && { changed: changedColumns(before, after) }),
      old: before && this.#showRow(event, before, right),
      new: after && this.#showRow(event, after, right),
    }
  }

  /** Masks a current row of `table` in the same way as in events, for a token that can only read. */
  maskRow({ name, version = 1 }: Table, row: Row): JsonObject {
    return this.#showRow({ entity: name, schema: version }, row, 'read')
  }

  /** Returns one of `columns` that some table hides from a token that can only read. */
  findSecret(columns: readonly string[]): string | undefined {
    const tables = this.entities.map(columnsForReaders)
    return columns.find((column) => tables.some((fields) => holdsSecret(fields[column])))
  }

  #showRow(
    { entity: name, schema }: Pick<LoggedChange, 'entity' | 'schema'>,
    row: Row,
    right: Right,
  ): JsonObject {
    const isHidden = name === usersTable.name && right !== 'users'
    const fields = !isHidden && this.#fieldsOf(name, schema, row, !includesRight(right, 'admin'))
    if (fields) return maskTable(fields, row)
    return maskTable(isUuid(row.id) ? unknownFields : {}, row)
  }

  /** Returns undefined for an unknown table, or a newer version of a known one. */
  #fieldsOf(name: string, schema: number, row: Row, isReader: boolean): TableFields | undefined {
    if (name === 'log') return schema > 1 ? undefined : logFields
    if (name === nodesTable) return schema > 1 ? undefined : nodeFields
    const entity = this.#entities.get(name)
    if (!entity || schema > (entity.version ?? 1)) return undefined
    const fields =
      this.#configurations.find(({ table }) => table === name)?.fieldsOf(row, isReader) ?? entity.fields
    return isReader ? columnsForReaders({ name, fields }) : fields
  }
}

function imageOf({ entity, schema, position }: LoggedChange, row: Row | null | undefined): Row | null {
  if (!row || entity !== nodesTable || schema > 1) return row ?? null
  const { name, cluster_listening_address: address, status, life } = row
  // The row image of a registration lacks its generation, which is the event's position
  // (migrations/core/0003_nodes.ts).
  return { name, address, status, life: life ?? position } as Row
}

function changedColumns(before: Row, after: Row): string[] {
  const columns = new Set([...Object.keys(before), ...Object.keys(after)])
  return [...columns].filter((column) => !isDeepStrictEqual(before[column], after[column]))
}
