import { isObject, type Json, type Row } from '../../base/json.ts'
import type { Filter, IdPage, RowReader } from '../../datastore/rows/store.ts'
import { checkConstraints } from '../../model/checks/constraints.ts'
import { invalidPrimaryKey, invalidUniqueField } from '../../model/errors.ts'
import type { ModelContext } from '../../model/model.ts'
import type { References } from '../../model/references.ts'
import type { Entity, Field } from '../../model/schema.ts'
import { fromStored, gatewayTables, tableOf } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { refuse } from './refusal.ts'

/** The rows that a path leads to. */
export interface EntityScope {
  readonly entity: Entity
  /** The row in the path that they belong to. */
  readonly parent?: { readonly field: string; readonly id: string }
}

/** A plugin that is given protocols for a service is compared with this many of its routes. */
const comparedRoutesMax = 1000

/** More names than any certificate has. */
const namesMax = 100_000

export class EntityReader implements References {
  readonly #rows: RowReader
  protected readonly context: ModelContext

  constructor(rows: RowReader, context: ModelContext) {
    this.#rows = rows
    this.context = context
  }

  /** Returns a row as replies show it. */
  async find(place: EntityScope, key: string): Promise<Row | null> {
    const id = key.toLowerCase()
    const read = (where: Filter | null) => where && this.#rows.read(this.table(place.entity), where)
    // An id wins over a name, so a row with this id saves the search for the name.
    const byId = isUuid(id) ? await read({ ...scopeOf(place), id }) : null
    const found = byId ?? (await read(await this.whereKey(place, key)))
    if (!found || this.isExpired(found)) return null
    return this.show(place.entity, await this.load(place.entity, found))
  }

  /**
   * Returns stored rows as replies show them, without those that have expired.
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

  /** Returns a stored row as the model has it. */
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
    return this.#rows.listById(gatewayTables.snis, { where, after: null, size: namesMax })
  }

  /**
   * @param key  from a path: an id, or the value of the field that the entity has for this
   * @returns    null for a server name that no certificate has
   * @throws {AdminError} 400 for a key that no row can have
   */
  protected async whereKey(place: EntityScope, key: string): Promise<Filter | null> {
    if (await this.isId(place, key)) return { ...scopeOf(place), id: key.toLowerCase() }
    return this.whereName(place, key)
  }

  /**
   * Identity providers name their users by UUIDs, so a UUID is a name if a row has this name and none has
   * this id.
   */
  protected async isId(place: EntityScope, key: string): Promise<boolean> {
    const id = key.toLowerCase()
    if (!isUuid(id)) return false
    const table = this.table(place.entity)
    const field = keyField(place)
    const named = field && (await this.#rows.read(table, { ...scopeOf(place), [field]: key }))
    return !named || (await this.#rows.read(table, { id })) !== null
  }

  /** Like `whereKey`, for a key that is no id. */
  protected async whereName(place: EntityScope, name: string): Promise<Filter | null> {
    const { entity } = place
    if (entity.name === 'certificates') {
      const sni = await this.#rows.read(gatewayTables.snis, { name })
      return sni && { ...scopeOf(place), id: sni.certificate as string }
    }
    const field = keyField(place)
    if (field === undefined) return refuse(invalidPrimaryKey())
    const fault = checkConstraints(entity.fields[field] as Field, name)
    if (fault) return refuse(invalidUniqueField(field, fault))
    const { [field]: stored = name } = entity.normalize?.({ [field]: name }) ?? {}
    return { ...scopeOf(place), [field]: stored as string }
  }

  protected table(entity: Entity): Table {
    return tableOf(entity)
  }

  /** Rows are deleted some time after they expire. */
  protected isExpired({ expires_at = null }: Row): boolean {
    return expires_at !== null && Number(expires_at) <= this.context.clock.now()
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
    const page = { size: comparedRoutesMax, page: 1 }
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
