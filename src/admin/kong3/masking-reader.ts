// Reads rows for a caller that cannot write them: without their secrets, and never by one.
import type { Row } from '../../base/json.ts'
import type { Filter, RowReader } from '../../datastore/rows/store.ts'
import type { ModelContext } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { isHiddenField, maskRow } from '../../model/secrets/masked-row.ts'
import { maskOfRow } from '../../model/tables/masks.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { notBySecret } from '../server/rights.ts'
import { EntityReader, type EntityScope, keyField, scopeOf } from './entity-reader.ts'

export class MaskingReader extends EntityReader {
  readonly #isMasked: (entity: Entity) => boolean

  constructor(rows: RowReader, context: ModelContext, isMasked: (entity: Entity) => boolean) {
    super(rows, context)
    this.#isMasked = isMasked
  }

  /** Masks first, so that the former names of a field repeat the mask. */
  override show(entity: Entity, row: Row): Row {
    return super.show(entity, this.#isMasked(entity) ? withOwnMask(entity, maskRow(entity, row)) : row)
  }

  /** A secret can be a UUID, so such a key counts as an id alone. */
  protected override async whereKey(place: EntityScope, key: string): Promise<Filter | null> {
    const field = keyField(place)
    const isSecret = field !== undefined && this.#isMasked(place.entity) && isHiddenField(place.entity, field)
    if (!isSecret) return super.whereKey(place, key)
    const id = key.toLowerCase()
    if (!isUuid(id)) throw notBySecret(field)
    return { ...scopeOf(place), id }
  }
}

/** decK indexes API keys by their value, and stops at two equal ones. */
function withOwnMask({ name }: Entity, masked: Row): Row {
  return name === 'keyauth_credentials' ? { ...masked, key: maskOfRow(String(masked.id)) } : masked
}

/** Returns the entity as a reader may search and sort it. */
export function withoutSecretFields(entity: Entity): Entity {
  const shown = Object.entries(entity.fields).filter(([name]) => !isHiddenField(entity, name))
  return { ...entity, fields: Object.fromEntries(shown) }
}
