import { isObject, type Json, type Row } from '../../base/json.ts'
import type { Filter, IdPage, RowReader } from '../../datastore/rows/store.ts'
import { checkConstraints } from '../../model/checks/constraints.ts'
import { invalidPrimaryKey, invalidUniqueField } from '../../model/errors.ts'
import type { ModelContext } from '../../model/model.ts'
import type { References } from '../../model/references.ts'
import type { Entity, Field } from '../../model/schema.ts'
import { fromStored, gatewayTables, hasExpired, tableOf } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { rejectWith } from './rejections.ts'

/** The rows that a request path refers to: all rows of an entity type, or those under one parent. */
export interface EntityScope {
  readonly entity: Entity
  /** The parent row in the path, such as the service in `/services/{id}/routes`. */
  readonly parent?: { readonly field: string; readonly id: string }
}

/** The most routes of a service that are checked when a plugin on that service sets `protocols`. */
const maxComparedRoutes = 1000

/** More SNIs than any certificate has. */
const maxSnis = 100_000

/** Reads the rows of Kong 3's entities for the Admin API, by id or by name. */
export class EntityReader implements References {
  readonly #rows: RowReader
  protected readonly context: ModelContext

  constructor(rows: RowReader, context: ModelContext) {
    this.#rows = rows
    this.context = context
  }

  /** Returns a row in the form used in responses. */
  async find(scope: EntityScope, key: string): Promise<Row | null> {
    const id = key.toLowerCase()
    const read = (where: Filter | null) => where && this.#rows.read(this.table(scope.entity), where)
    // An id wins over a name, so a row with this id saves the search for the name.
    const byId = isUuid(id) ? await read({ ...scopeOf(scope), id }) : null
    const found = byId ?? (await read(await this.whereKey(scope, key)))
    if (!found || this.isExpired(found)) return null
    return this.show(scope.entity, await this.load(scope.entity, found))
  }

  /**
   * Returns stored rows in the form used in responses, without those that have expired.
   * @param snis  the rows of `snis` that belong to them, if they are certificates
   */
  showAll(entity: Entity, stored: readonly Row[], snis: readonly Row[]): readonly Row[] {
    const byCertificate = Map.groupBy(snis, ({ certificate }) => certificate)
    return stored
      .filter((row) => !this.isExpired(row))
      .map((row) => this.show(entity, this.#toRow(entity, row, byCertificate.get(row.id) ?? [])))
  }

  listStored(entity: Entity, page: IdPage): Promise<readonly Row[]> {
    return this.#rows.listById(this.table(entity), page)
  }

  show(entity: Entity, row: Row): Row {
    return this.context.model.show(entity, row)
  }

  /** Converts a stored row to the model's form. */
  async load(entity: Entity, stored: Row): Promise<Row> {
    return this.#toRow(entity, stored, entity.name === 'certificates' ? await this.serverNames(stored) : [])
  }

  #toRow(entity: Entity, stored: Row, snis: readonly Row[]): Row {
    const row = fromStored(entity, stored, this.context.clock.now())
    return entity.name === 'certificates'
      ? { ...row, snis: snis.map(({ name }) => name as string).sort() }
      : row
  }

  /** The rows of `snis` that belong to a certificate. */
  protected serverNames({ id }: Row): Promise<readonly Row[]> {
    const where = { certificate: id as string }
    return this.#rows.listById(gatewayTables.snis, { where, after: null, size: maxSnis })
  }

  /**
   * @param key  from a path: an id, or the value of the entity's key field, such as its name
   * @returns    null for a server name that no certificate has
   * @throws {AdminError} 400 for a key that no row can have
   */
  protected async whereKey(scope: EntityScope, key: string): Promise<Filter | null> {
    if (await this.isId(scope, key)) return { ...scopeOf(scope), id: key.toLowerCase() }
    return this.whereName(scope, key)
  }

  /**
   * Whether a key is an id. Identity providers use UUIDs as usernames, so a UUID counts as a name if a row
   * has this name and none has this id.
   */
  protected async isId(scope: EntityScope, key: string): Promise<boolean> {
    const id = key.toLowerCase()
    if (!isUuid(id)) return false
    const table = this.table(scope.entity)
    const field = keyField(scope)
    const named = field && (await this.#rows.read(table, { ...scopeOf(scope), [field]: key }))
    return !named || (await this.#rows.read(table, { id })) !== null
  }

  /** Like `whereKey`, for a key that is not an id. */
  protected async whereName(scope: EntityScope, name: string): Promise<Filter | null> {
    const { entity } = scope
    if (entity.name === 'certificates') {
      const sni = await this.#rows.read(gatewayTables.snis, { name })
      return sni && { ...scopeOf(scope), id: sni.certificate as string }
    }
    const field = keyField(scope)
    if (field === undefined) return rejectWith(invalidPrimaryKey())
    const error = checkConstraints(entity.fields[field] as Field, name)
    if (error) return rejectWith(invalidUniqueField(field, error))
    const { [field]: stored = name } = entity.normalize?.({ [field]: name }) ?? {}
    return { ...scopeOf(scope), [field]: stored as string }
  }

  protected table(entity: Entity): Table {
    return tableOf(entity)
  }

  protected isExpired(row: Row): boolean {
    return hasExpired(row, this.context.clock.now())
  }

  async idOf(entity: string, field: string, value: string): Promise<string | undefined> {
    const table = tableOf(this.context.model.entities.get(entity) as Entity)
    return (await this.#rows.read(table, { [field]: value }))?.id as string | undefined
  }

  async protocolsOfRoute(id: string): Promise<readonly string[] | undefined> {
    const route = await this.#rows.read(gatewayTables.routes, { id })
    return route?.protocols as readonly string[] | undefined
  }

  async protocolsOfService(id: string): Promise<readonly (readonly string[])[]> {
    const page = { size: maxComparedRoutes, page: 1 }
    const { rows } = await this.#rows.list(gatewayTables.routes, { service: id }, page)
    return rows.map(({ protocols }) => protocols as readonly string[])
  }
}

/** The field that addresses a row besides its id. */
export function keyField({ entity, parent }: EntityScope): string | undefined {
  return parent ? (entity.keyWithin ?? entity.key) : entity.key
}

export function scopeOf({ parent }: EntityScope): Filter {
  return parent ? { [parent.field]: parent.id } : {}
}

export function idOf(reference: Json | undefined): string | undefined {
  return isObject(reference) ? (reference.id as string) : undefined
}
