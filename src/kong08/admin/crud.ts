// Request handlers for the collections and items of every entity. The entity's field table validates a row,
// the route limits the accessible rows, and database constraints check a row against the others.

import type { RouterContext } from '@koa/router'
import { abandonmentOf } from '../../admin/server/abandoned-write.ts'
import { readParameters, type SentParameters } from '../../admin/server/body.ts'
import { type DeliveryOptions, deliver } from '../../admin/server/delivery.ts'
import { checkIfMatch, entityTag, sendTagged } from '../../admin/server/entity-tag.ts'
import { badRequest, notFound } from '../../admin/server/errors.ts'
import { type Parameter, parseName } from '../../admin/server/form.ts'
import { nest } from '../../admin/server/parameters.ts'
import type { Redaction } from '../../admin/server/redaction.ts'
import { send, sendInPieces } from '../../admin/server/reply.ts'
import { actorOf, addressOf, parametersOf } from '../../admin/server/request.ts'
import { isReader, secretLookupError } from '../../admin/server/rights.ts'
import { checkCommitted, sendWarnings } from '../../admin/server/warning-header.ts'
import { checkMemoryToWrite } from '../../admin/server/write-memory.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Json, JsonObject, Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'
import { rejectIfSealed } from '../../base/sealed-row.ts'
import { isStorable } from '../../base/text.ts'
import {
  type BatchedListing,
  type Filter,
  inBatches,
  type Store,
  type StoreTransaction,
  type WriteOptions,
  type WriteResult,
} from '../../datastore/rows/store.ts'
import { describeUnmet, type NodeCapabilities, needsOf } from '../../model/row-needs.ts'
import { columnsForReaders } from '../../model/secrets/masked-table.ts'
import { SecretHasher } from '../../model/secrets/secret-hasher.ts'
import type { Table, TableField, TableFields } from '../../model/tables/define.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { holdsSecret } from '../../model/tables/masks.ts'
import { subjectsOf } from '../../model/tables/subjects.ts'
import { isUuid, notUuid } from '../../model/tables/uuid.ts'
import { type Shape, validate, type WriteMode } from '../../model/tables/validate.ts'
import { api } from '../entities/api.ts'
import { plugin } from '../entities/plugin.ts'
import {
  type AttributeHashes,
  applyHashes,
  concurrentHashesMax,
  hashAttributes,
} from './attribute-hashing.ts'
import { nextUrl, parseListing } from './listing.ts'
import { warningMember, warnOfOtherApi } from './other-api.ts'
import { toReply } from './row-reply.ts'
import { findWarnings } from './warnings.ts'

/** The rows that a route can access. */
export interface Collection {
  readonly entity: Table
  /** Column values set by the path, e.g. `{ api_id }`. They filter the rows and override the body. */
  readonly scope: Filter
  /** Returns the shape to validate a row with these attributes against. Default: the entity's. */
  readonly shapeOf?: (attributes: JsonObject) => Shape
}

export interface CrudOptions extends DeliveryOptions {
  readonly store: Store
  readonly capabilities: NodeCapabilities
  readonly clock: Clock
  readonly random: Random
  /** Returns true if the gateway has routes and no APIs. Default: false. */
  readonly hasOnlyRoutes?: () => boolean
}

/** Attributes of a request, before validation. */
interface Draft {
  readonly sent: SentParameters
  /**
   * The attributes, nested according to the entity's fields. A plugin's fields are known only once its name
   * is.
   */
  readonly input: JsonObject
  readonly hashes: AttributeHashes
}

export interface Crud {
  list(ctx: RouterContext, collection: Collection): Promise<void>
  create(ctx: RouterContext, collection: Collection): Promise<void>
  /** Replaces the row with the primary key in the body, or creates it. */
  put(ctx: RouterContext, collection: Collection, primaryKey: readonly string[]): Promise<void>
  read(ctx: RouterContext, collection: Collection, where: Filter): Promise<void>
  patch(ctx: RouterContext, collection: Collection, where: Filter): Promise<void>
  remove(ctx: RouterContext, collection: Collection, where: Filter): Promise<void>
}

export function createCrud(options: CrudOptions, redaction: Redaction): Crud {
  const { store, capabilities, random } = options
  const hasher = new SecretHasher(random, concurrentHashesMax)

  const show = (ctx: RouterContext, entity: Table, row: Row): JsonObject => {
    const shown = toReply(entity, row)
    return isReader(ctx) ? redaction.maskRow(entity, shown) : shown
  }

  const draft = async (ctx: RouterContext, { entity }: Collection): Promise<Draft> => {
    const sent = await readParameters(ctx)
    const input = nestAttributes(sent, entity.fields)
    return { sent, input, hashes: await hashAttributes(entity, input, hasher) }
  }

  const check = (collection: Collection, { sent, input, hashes }: Draft, mode: WriteMode): Row => {
    sent.recheckMemory?.()
    const current = 'current' in mode ? mode.current : undefined
    const shape = collection.shapeOf?.({ ...current, ...input }) ?? collection.entity
    const row = validate(shape, { ...nestAttributes(sent, shape.fields), ...collection.scope }, mode, random)
    return applyHashes(row, hashes, current)
  }

  /** @param keys  the values by which the request addresses its row */
  const write = async (
    ctx: RouterContext,
    entity: Table,
    keys: Row,
    work: (rows: StoreTransaction) => Promise<unknown>,
  ) =>
    store.write(actorOf(ctx), work, {
      ...oneRowOptions(ctx, entity, keys),
      ...(await capabilities.pluginCheckOptions(entity)),
    })

  const insert = (ctx: RouterContext, { entity }: Collection, row: Row) =>
    write(ctx, entity, row, (rows) => {
      checkMemoryToWrite(ctx, [row])
      return rows.insert(entity, row)
    })

  /**
   * Retries if a writer that does not take the row's advisory lock, such as an older node, has inserted the
   * row.
   */
  const replaceOrInsert = (ctx: RouterContext, collection: Collection, given: Draft) => {
    const { entity, scope } = collection
    const newRow = check(collection, given, { mode: 'replace' })
    const revise = (current: Row) => {
      checkMemoryToWrite(ctx, [current])
      checkIfMatch(ctx, toReply(entity, current))
      const row = check(collection, given, { mode: 'replace', current })
      checkMemoryToWrite(ctx, [current, row])
      return row
    }
    const run = () =>
      write(ctx, entity, newRow, async (rows) => {
        if (await rows.update(entity, { ...scope, id: newRow.id as string }, revise)) return
        checkIfMatch(ctx, null)
        checkMemoryToWrite(ctx, [newRow])
        await rows.insert(entity, newRow)
      })
    return run().catch((error) => (isDuplicate(error, 'id') ? run() : Promise.reject(error)))
  }

  /** @throws 404 if no row was written */
  const respond = async (
    ctx: RouterContext,
    { entity, shapeOf }: Collection,
    written: WriteResult,
  ): Promise<void> => {
    const [first] = written.rows
    if (!first) throw notFound()
    const { operation, row } = first
    await deliver(ctx, written, options)
    // Only Kong 0.8's Admin API has APIs, so a client that writes one has not mistaken the port.
    const warnIfWrongPort = () =>
      entity !== api && options.hasOnlyRoutes?.() ? warnOfOtherApi(ctx, options.logger) : {}
    if (operation === 'delete') {
      warnIfWrongPort()
      ctx.status = 204
    } else {
      const { fields } = shapeOf?.(row) ?? entity
      const unmet = await checkCommitted(capabilities.findUnmet(needsOf(written.rows, plugin.name)), options)
      sendWarnings(ctx, [...unmet.map(describeUnmet), ...findWarnings(fields, row)], options.logger)
      const shown = toReply(entity, row)
      ctx.set('ETag', entityTag(shown))
      send(ctx, operation === 'create' ? 201 : 200, { ...shown, ...warnIfWrongPort() })
    }
  }

  return {
    async list(ctx, { entity, scope }) {
      const request = parseListing(entity, await parametersOf(ctx))
      const { size, page, filter } = request
      const secret =
        isReader(ctx) && Object.keys(filter).find((name) => holdsSecret(columnsForReaders(entity)[name]))
      if (secret) throw secretLookupError(secret)
      async function* showAll({ batches }: BatchedListing) {
        for await (const rows of batches) yield rows.map((row) => show(ctx, entity, row))
      }
      async function* readPage() {
        const found = await inBatches(store).list(entity, { ...filter, ...scope }, { size, page })
        yield {
          data: showAll(found),
          total: found.total,
          next: nextUrl(addressOf(ctx), request, found.total),
        }
      }
      await sendInPieces(ctx, readPage())
    },

    async create(ctx, collection) {
      const row = check(collection, await draft(ctx, collection), { mode: 'create' })
      await respond(ctx, collection, await insert(ctx, collection, row))
    },

    async put(ctx, collection, primaryKey) {
      const given = await draft(ctx, collection)
      const isKeyed = primaryKey.every((column) => given.input[column] != null && given.input[column] !== '')
      const written = isKeyed
        ? await replaceOrInsert(ctx, collection, given)
        : await insert(ctx, collection, check(collection, given, { mode: 'create' }))
      await respond(ctx, collection, written)
    },

    async read(ctx, { entity, scope }, where) {
      const row = await store.read(entity, { ...where, ...scope })
      if (!row) throw notFound()
      sendTagged(ctx, show(ctx, entity, row))
    },

    async patch(ctx, collection, where) {
      const given = await draft(ctx, collection)
      if (Object.keys(given.input).length === 0)
        throw badRequest('Nothing to update: no attributes were specified')
      const { entity, scope } = collection
      const revise = (current: Row) => {
        checkMemoryToWrite(ctx, [current])
        checkIfMatch(ctx, toReply(entity, current))
        rejectIfSealed(entity.name, current, given.input)
        const row = check(collection, given, { mode: 'patch', current })
        checkMemoryToWrite(ctx, [current, row])
        return row
      }
      const found = { ...where, ...scope }
      const written = await write(ctx, entity, { ...given.input, ...found }, (rows) =>
        rows.update(entity, found, revise),
      )
      await respond(ctx, collection, written)
    },

    async remove(ctx, collection, where) {
      const { entity, scope } = collection
      const checkRemovable = (current: Row) => checkIfMatch(ctx, toReply(entity, current))
      const found = { ...where, ...scope }
      const written = await store.write(
        actorOf(ctx),
        (rows) => rows.remove(entity, found, checkRemovable),
        oneRowOptions(ctx, entity, found),
      )
      await respond(ctx, collection, written)
    },
  }
}

function oneRowOptions(ctx: RouterContext, entity: Table, keys: Row): WriteOptions {
  return { isOneRow: true, subjects: subjectsOf(entity, keys), isAbandoned: abandonmentOf(ctx) }
}

function isDuplicate(error: unknown, attribute: string): boolean {
  return codeOf(error) === 'already-exists' && (error as { attribute?: unknown }).attribute === attribute
}

/** Finds a row by id or else by the entity's alias, e.g. the name of an API. An alias can be a UUID, too. */
export async function whereNamed(store: Store, entity: Table, name: string): Promise<Filter> {
  // Postgres rejects such a string with an error; no row can contain it.
  if (!isStorable(name)) throw notFound()
  const [byId, byAlias] = [{ id: name }, { [entity.alias ?? 'id']: name }]
  if (!isUuid(name)) return byAlias
  // If neither exists, a row with this id may still be committing.
  return (await store.read(entity, byId)) || !(await store.read(entity, byAlias)) ? byId : byAlias
}

/** @throws {ValidationError} if `id` is not a UUID */
export function whereId(id: string, attribute = 'id'): Filter {
  if (!isUuid(id)) throw new ValidationError({ [attribute]: notUuid(id) })
  return { id }
}

/**
 * Nests the parameters of a write. Whether a repeated form field adds to a list or overrides a value depends
 * on its type.
 * @param fields  determine which attributes are lists
 */
function nestAttributes({ query, form, json }: SentParameters, fields: TableFields): JsonObject {
  // A client may send a response back as it came.
  const { [warningMember]: _, ...attributes } = nest(
    [...joinLists(query, fields), ...joinLists(form, fields)],
    json,
  )
  return attributes
}

/** Turns `a=1&a=2` into `a=1,2` if `a` is a list. For other attributes, the last value wins. */
function joinLists(parameters: readonly Parameter[], fields: TableFields): Parameter[] {
  const values = new Map<string, Json>()
  for (const [name, value] of parameters) {
    const earlier = values.get(name)
    const isJoined = typeof earlier === 'string' && typeof value === 'string' && isList(name, fields)
    values.set(name, isJoined ? `${earlier},${value}` : value)
  }
  return [...values]
}

function isList(name: string, fields: TableFields): boolean {
  let field: TableField | undefined = { type: 'table', fields }
  for (const segment of parseName(name)) {
    // A table with free keys has the same fields under each of them.
    field = field?.each ? { type: 'table', fields: field.each } : field?.fields?.[segment.name]
  }
  return field?.type === 'array'
}
