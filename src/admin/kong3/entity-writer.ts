// Writes rows of Kong 3's entities in a transaction: POST, PUT, PATCH and DELETE.

import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import { rejectIfSealed } from '../../base/sealed-row.ts'
import type { Filter, StoreTransaction } from '../../datastore/rows/store.ts'
import type { Warning } from '../../model/checks/warnings.ts'
import { invalidOption, schemaViolation } from '../../model/errors.ts'
import { Fault, RecordFaults } from '../../model/fault.ts'
import type { GatewayModel, ModelContext, Write } from '../../model/model.ts'
import type { References } from '../../model/references.ts'
import type { Entity } from '../../model/schema.ts'
import type { Hashes } from '../../model/secrets/secret-hasher.ts'
import { toStored } from '../../model/stored.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { AdminError } from '../server/errors.ts'
import { EntityReader, type EntityScope, idOf, keyField, scopeOf } from './entity-reader.ts'
import { constraintViolationResponse, rejectWith, requireValid } from './rejections.ts'
import type { SlowChecks } from './slow-checks.ts'

/** The body of a request. */
export interface Input {
  readonly input: JsonObject
  /** Whether the values are strings from a form, which need type conversion. */
  readonly isForm: boolean
  /** Precomputed hashes of the secret in the body. */
  readonly hashes?: Hashes
}

/**
 * Checks a row that is about to be changed. It gets the row in the form used in responses, or null for a row
 * that is being created.
 */
export type Precondition = (shown: Row | null) => void

const maxTtl = 100_000_000

export class EntityWriter extends EntityReader {
  /** Warnings about the rows that were written. */
  readonly warnings: Warning[] = []
  readonly #slowChecks: SlowChecks
  readonly #rows: StoreTransaction
  readonly #precondition: Precondition
  readonly #checkMemory: (rows: readonly Row[]) => Promise<void>

  constructor(
    rows: StoreTransaction,
    context: ModelContext,
    precondition: Precondition,
    slowChecks: SlowChecks,
    checkMemory: (rows: readonly Row[]) => Promise<void>,
  ) {
    super(rows, context)
    this.#slowChecks = slowChecks
    this.#rows = rows
    this.#precondition = precondition
    this.#checkMemory = checkMemory
  }

  async insert(scope: EntityScope, given: Input): Promise<Row> {
    const { entity } = scope
    const row = await this.#hashSecret(entity, await this.#prepare(scope, given), undefined, given)
    const table = this.table(entity)
    if (entity.key) await this.#removeExpired(entity, { [entity.key]: row[entity.key] as string })
    const stored = toStored(entity, row, this.context.clock.now())
    await this.#checkMemory([stored])
    const written = await translateViolations(entity, this.#rows.insert(table, stored))
    return this.#finish(entity, written, row.snis)
  }

  /** @returns  null if there is no such row */
  async change(scope: EntityScope, key: string, given: Input): Promise<Row | null> {
    return this.#update(scope, await this.whereKey(scope, key), given, true)
  }

  /** Replaces the row with this key, or creates it. The key in the path wins over the body. */
  async replace(scope: EntityScope, key: string, body: Input): Promise<Row> {
    const { where, input } = await this.#resolvePutTarget(scope, key, body.input)
    const given = { ...body, input }
    const replaced = await this.#update(scope, where, given, false)
    if (replaced) return replaced
    this.#precondition(null)
    return this.insert(scope, given)
  }

  /** @returns  false if there is no such row */
  async remove(scope: EntityScope, key: string): Promise<boolean> {
    const { entity } = scope
    const where = await this.whereKey(scope, key)
    const checkPrecondition = async (current: Row) =>
      this.#precondition(this.show(entity, await this.load(entity, current)))
    if (!where) return false
    return (
      (await translateViolations(entity, this.#rows.remove(this.table(entity), where, checkPrecondition))) !==
      null
    )
  }

  /**
   * Returns the filter for the row that a PUT refers to, and its input with the key added. decK renames a
   * consumer by putting its credentials under a new one, so an id finds its row under any parent if the body
   * confirms the move. A wrong path alone moves nothing.
   */
  async #resolvePutTarget(scope: EntityScope, key: string, input: JsonObject) {
    const id = key.toLowerCase()
    const isId = hasOwnKey(scope, key, input) ? isUuid(id) : await this.isId(scope, key)
    if (!isId) return { where: await this.whereName(scope, key), input: withName(scope, key, input) }
    return {
      where: specifiesParent(scope, input) ? { id } : { ...scopeOf(scope), id },
      input: { ...input, id },
    }
  }

  async #update(
    scope: EntityScope,
    where: Filter | null,
    given: Input,
    isPatch: boolean,
  ): Promise<Row | null> {
    const { entity } = scope
    if (!where || (await this.#removeExpired(entity, where)) === 'absent') return null
    let row: Row = {}
    const revise = async (current: Row) => {
      await this.#checkMemory([current])
      const old = await this.load(entity, current)
      this.#precondition(this.show(entity, old))
      if (isPatch) rejectIfSealed(entity.name, current, given.input)
      const id = old.id as string
      const prepared = isPatch
        ? await this.#prepare(await this.#scopeOfPatch(scope, given), given, { old: takeTtl(entity, old)[0] })
        : await this.#prepare(scope, { ...given, input: { ...given.input, id } }, { replaced: old })
      this.#warnOfMove(scope, prepared)
      row = await this.#hashSecret(entity, prepared, old, given)
      const stored = toStored(entity, row, this.context.clock.now())
      await this.#checkMemory([current, stored])
      // A PATCH without a `ttl` leaves the expiry unchanged.
      return isPatch && row.ttl === undefined && entity.expires
        ? { ...stored, expires_at: current.expires_at ?? null }
        : stored
    }
    const written = await translateViolations(entity, this.#rows.update(this.table(entity), where, revise))
    return (
      written &&
      this.#finish(entity, written, isPatch && given.input.snis === undefined ? undefined : row.snis)
    )
  }

  /**
   * Unlike POST and PUT, a PATCH moves its row away from the parent in the path if its body specifies another
   * parent.
   */
  async #scopeOfPatch(scope: EntityScope, { input }: Input): Promise<EntityScope> {
    const { entity, parent } = scope
    const given = parent && input[parent.field]
    if (!parent || given === undefined) return scope
    // The current parent is also accepted in forms that are not valid references, such as an entire row.
    const other = this.context.model.entities.get(entity.fields[parent.field]?.reference as string) as Entity
    const { key = 'id' } = other
    const named = isObject(given) ? (given.id ?? given[key]) : given
    if (!named) return { entity }
    const stays = named === parent.id || named === (await this.find({ entity: other }, parent.id))?.[key]
    return stays ? scope : { entity }
  }

  /** A body that was copied from another row can move a security plugin off its route by mistake. */
  #warnOfMove({ parent }: EntityScope, row: Row): void {
    if (!parent || idOf(row[parent.field]) === parent.id) return
    const message = `the entity no longer belongs to the ${parent.field} in the path, because the body specifies a different one`
    this.warnings.push({ path: [parent.field], message })
  }

  /** Expired rows are only deleted once a minute. Until then, they must not block a write. */
  async #removeExpired(entity: Entity, where: Filter): Promise<'absent' | 'may-exist'> {
    if (!entity.expires) return 'may-exist'
    const row = await this.#rows.read(this.table(entity), where)
    if (row && this.isExpired(row)) await this.#rows.remove(this.table(entity), { id: row.id as string })
    return row ? 'may-exist' : 'absent'
  }

  async #prepare(
    { entity, parent }: EntityScope,
    { input, isForm }: Input,
    before: Pick<Write, 'old' | 'replaced'> = {},
  ): Promise<Row> {
    const write = {
      input: parent ? { ...input, [parent.field]: { id: parent.id } } : input,
      isForm,
      requirePrepared: this.#slowChecks.require,
      ...before,
    }
    const { row, warnings } = await prepareWrite(this.context.model, entity, write, this)
    this.warnings.push(...warnings)
    return row
  }

  async #hashSecret(
    entity: Entity,
    row: Row,
    old: Row | undefined,
    { hashes = new Map() }: Input,
  ): Promise<Row> {
    const { hashed } = entity
    const hidden = await this.context.model.secrets.hideSecret(entity, row, old, hashes)
    const secret = hashed && hidden[hashed.name]
    const isMoved = old && idOf(old.consumer) !== idOf(row.consumer)
    if (isMoved && typeof secret === 'string' && hashed?.dependsOnConsumer?.(secret)) {
      const errors = new RecordFaults()
      errors.whole.push(new Fault('all-or-none', ['consumer.id', hashed.name]))
      rejectWith(schemaViolation(errors))
    }
    return hidden
  }

  /** @param names  the SNIs of a certificate; undefined leaves them unchanged */
  async #finish(entity: Entity, written: Row, names: Json | undefined): Promise<Row> {
    if (entity.name === 'certificates' && names !== undefined)
      await this.#setServerNames(written, (names ?? []) as readonly string[])
    return this.show(entity, await this.load(entity, written))
  }

  /** Names that stay keep their rows, and so their ids and tags. */
  async #setServerNames(certificate: Row, names: readonly string[]): Promise<void> {
    const snis = this.context.model.entities.get('snis') as Entity
    const table = this.table(snis)
    const present = await this.serverNames(certificate)
    for (const { id, name } of present)
      if (!names.includes(name as string)) await this.#rows.remove(table, { id: id as string })
    for (const name of names.filter((name) => present.every((sni) => sni.name !== name))) {
      const taken = await this.#rows.read(table, { name })
      if (taken) {
        const error = new Fault('sni-taken', name, taken.certificate as string)
        rejectWith(schemaViolation(RecordFaults.of({ snis: error })))
      }
      const input = { name, certificate: { id: certificate.id as string } }
      await this.insert({ entity: snis }, { input, isForm: false })
    }
  }
}

/**
 * Checks and completes the body of a write or of a validation, with its `ttl`.
 * @throws {AdminError} 400
 */
export async function prepareWrite(
  model: GatewayModel,
  entity: Entity,
  write: Write,
  references?: References,
) {
  const [input, ttl] = takeTtl(entity, write.input)
  const { row, warnings } = requireValid(await model.prepare(entity, { ...write, input }, references), entity)
  if (ttl === undefined) return { row, warnings }
  return { row: { ...row, ttl: parseTtl(write.isForm ? Number(ttl) : ttl) }, warnings }
}

/** @throws {AdminError} for a constraint violation */
async function translateViolations<T>(entity: Entity, written: Promise<T>): Promise<T> {
  try {
    return await written
  } catch (error) {
    const response = constraintViolationResponse(error, entity)
    throw response ? new AdminError(response.status, response.body) : error
  }
}

function specifiesParent({ parent }: EntityScope, input: JsonObject): boolean {
  return parent !== undefined && idOf(input[parent.field]) === parent.id
}

/**
 * Whether a body has `key` as its id, or no id and another name. It then does not mean a row whose name is
 * `key`.
 */
function hasOwnKey(scope: EntityScope, key: string, input: JsonObject): boolean {
  if (typeof input.id === 'string') return input.id.toLowerCase() === key.toLowerCase()
  return (input[keyField(scope) ?? 'id'] ?? key) !== key
}

/** The name in the path wins over the body. For a certificate, it is added to the SNIs in the body. */
function withName(scope: EntityScope, key: string, input: JsonObject): JsonObject {
  if (scope.entity.name !== 'certificates') return { ...input, [keyField(scope) as string]: key }
  return Array.isArray(input.snis) ? { ...input, snis: [...new Set([...input.snis, key])] } : input
}

/** `ttl` is an option of a write, not a field. */
function takeTtl({ expires }: Entity, row: JsonObject): [fields: JsonObject, ttl: Json | undefined] {
  if (!expires) return [row, undefined]
  const { ttl, ...fields } = row
  return [fields, ttl]
}

function parseTtl(ttl: Json): Json {
  const isValid = ttl === null || (Number.isInteger(ttl) && (ttl as number) >= 0 && (ttl as number) <= maxTtl)
  return isValid ? ttl : rejectWith(invalidOption('ttl', `must be an integer between 0 and ${maxTtl}`))
}
