// Reads rows for a caller that cannot write them. Secrets are masked, and cannot be used as lookup keys.
import type { Row } from '../../base/json.ts'
import type { Filter, RowReader } from '../../datastore/rows/store.ts'
import type { ModelContext } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { isHiddenField, maskRow } from '../../model/secrets/masked-row.ts'
import { maskOfRow } from '../../model/tables/masks.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { secretLookupError } from '../server/rights.ts'
import { EntityReader, type EntityScope, keyField, scopeOf } from './entity-reader.ts'

export class MaskingReader extends EntityReader {
  readonly #isMasked: (entity: Entity) => boolean

  constructor(rows: RowReader, context: ModelContext, isMasked: (entity: Entity) => boolean) {
    super(rows, context)
    this.#isMasked = isMasked
  }

  /** Masks first, so that legacy aliases of a field show the mask too. */
  override show(entity: Entity, row: Row): Row {
    return super.show(entity, this.#isMasked(entity) ? withOwnMask(entity, maskRow(entity, row)) : row)
  }

  /** A secret can be a UUID, so such a key is only ever treated as an id. */
  protected override async whereKey(scope: EntityScope, key: string): Promise<Filter | null> {
    const field = keyField(scope)
    const isSecret = field !== undefined && this.#isMasked(scope.entity) && isHiddenField(scope.entity, field)
    if (!isSecret) return super.whereKey(scope, key)
    const id = key.toLowerCase()
    if (!isUuid(id)) throw secretLookupError(field)
    return { ...scopeOf(scope), id }
  }
}

/** Gives each API key a distinct mask, because decK indexes keys by value and fails on duplicates. */
function withOwnMask({ name }: Entity, masked: Row): Row {
  return name === 'keyauth_credentials' ? { ...masked, key: maskOfRow(String(masked.id)) } : masked
}

/** Returns the entity with only the fields that a read-only caller may search and sort by. */
export function withoutSecretFields(entity: Entity): Entity {
  const shown = Object.entries(entity.fields).filter(([name]) => !isHiddenField(entity, name))
  return { ...entity, fields: Object.fromEntries(shown) }
}
