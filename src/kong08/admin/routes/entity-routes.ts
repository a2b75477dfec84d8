// Creates the routes of an entity's collection and items.
import type { RouterContext } from '@koa/router'
import {
  type AdminOperation,
  count,
  headerParameter,
  type JsonSchema,
  jsonResponse,
  type Parameter,
  pathParameter,
  queryParameter,
  type ResponseHeader,
  type RouteResponse,
  schemaRef,
  text,
} from '../../../admin/server/admin-operation.ts'
import { notFound } from '../../../admin/server/errors.ts'
import type { Filter, Store } from '../../../datastore/rows/store.ts'
import type { Table } from '../../../model/tables/define.ts'
import { type Collection, type Crud, whereId, whereNamed } from '../crud.ts'
import { bodyOf, ownerColumn } from '../entity-schemas.ts'
import { valueSchema } from '../field-schemas.ts'

export interface RouteTools {
  readonly store: Store
  readonly crud: Crud
}

export interface EntityRoutes extends Pick<Collection, 'entity' | 'shapeOf'> {
  /** e.g. `/consumers/:consumer/key-auth` */
  readonly path: string
  /** The owner in the path, e.g. parameter `consumer`, and the column that refers to it. */
  readonly within?: { readonly parameter: string; readonly owner: Table; readonly column: string }
  /** A PUT that contains these attributes replaces a row. Default: `id`. */
  readonly primaryKey?: readonly string[]
  /** Path parameter of an item. Default: `id`. */
  readonly item?: string
  /** Also finds items by their alias. Default false: a path without a UUID is a 400. */
  readonly byAlias?: boolean
  /** Attribute name in that error. Default: `id`. */
  readonly wrongId?: string | undefined
  /** Further schema for new rows at this path. */
  readonly rule?: JsonSchema
}

export function entityRoutes({ store, crud }: RouteTools, options: EntityRoutes): readonly AdminOperation[] {
  const { path, entity, shapeOf, within, rule, wrongId } = options
  const { primaryKey = ['id'], item = 'id', byAlias = false } = options
  const collection = async ({ params }: RouterContext): Promise<Collection> => ({
    entity,
    scope: within ? { [within.column]: await ownerId(store, within.owner, params[within.parameter]) } : {},
    ...(shapeOf && { shapeOf }),
  })
  const where = async ({ params }: RouterContext): Promise<Filter> => {
    const name = params[item] as string
    return byAlias ? whereNamed(store, entity, name) : whereId(name, wrongId)
  }

  const owner = within ? [pathParameter(within.parameter, describeId(within.owner))] : []
  const oneItem = [
    ...owner,
    pathParameter(item, byAlias ? describeId(entity) : `id of one of the ${entity.name}`),
  ]
  const missing = within
    ? { 404: `No such ${within.parameter}, or an id in the body refers to an entity that does not exist` }
    : missingReference
  const ownerSuffix = within ? ` of one ${within.parameter}` : ''
  const required = within ? undefined : requiredColumns(entity)
  return [
    {
      method: 'get',
      path,
      summary: `Lists ${entity.name}${ownerSuffix}`,
      right: 'read',
      parameters: [...owner, ...listParameters(entity)],
      responses: {
        200: jsonResponse('A page of results', schemaRef(`${entity.name}-list`)),
        ...readErrors,
        ...(within && missing),
      },
      handle: async (ctx) => crud.list(ctx, await collection(ctx)),
    },
    {
      method: 'post',
      path,
      summary: `Creates an entity in ${entity.name}${ownerSuffix}`,
      parameters: owner,
      body: bodyOf(entity, 'new', mergeSchemas(rule, required && { required })),
      responses: { 201: rowResponse(entity, 'The new entity'), ...writeErrors, ...missing },
      handle: async (ctx) => crud.create(ctx, await collection(ctx)),
    },
    {
      method: 'put',
      path,
      summary: `Creates or replaces the entity in ${entity.name}${ownerSuffix} that has this ${primaryKey.join(' and ')}`,
      parameters: [...owner, ifMatch],
      body: bodyOf(entity, 'new', mergeSchemas(rule, replaceRule(entity, required))),
      responses: {
        200: rowResponse(entity, 'The entity that replaced the previous one'),
        201: rowResponse(entity, 'The new entity'),
        ...writeErrors,
        ...missing,
        ...matchErrors,
      },
      handle: async (ctx) => crud.put(ctx, await collection(ctx), primaryKey),
    },
    {
      method: 'get',
      path: `${path}/:${item}`,
      summary: `Retrieves one of the ${entity.name}${ownerSuffix}`,
      right: 'read',
      parameters: [...oneItem, ifNoneMatch],
      responses: {
        200: jsonResponse('The entity', schemaRef(entity.name), ['ETag']),
        304: { description: 'Not modified', headers: ['ETag'] },
        ...readErrors,
        404: 'Not found',
      },
      handle: async (ctx) => crud.read(ctx, await collection(ctx), await where(ctx)),
    },
    {
      method: 'patch',
      path: `${path}/:${item}`,
      summary: `Updates one of the ${entity.name}${ownerSuffix}`,
      parameters: [...oneItem, ifMatch],
      body: bodyOf(entity, 'change'),
      responses: {
        200: rowResponse(entity, 'The updated entity'),
        ...writeErrors,
        404: 'Not found, or an id in the body refers to an entity that does not exist',
        ...matchErrors,
      },
      handle: async (ctx) => crud.patch(ctx, await collection(ctx), await where(ctx)),
    },
    {
      method: 'delete',
      path: `${path}/:${item}`,
      summary: `Deletes one of the ${entity.name}${ownerSuffix}`,
      parameters: [...oneItem, ifMatch],
      responses: {
        204: { description: 'Deleted', headers: writeHeaders },
        ...readErrors,
        404: 'Not found',
        ...matchErrors,
      },
      handle: async (ctx) => crud.remove(ctx, await collection(ctx), await where(ctx)),
    },
  ]
}

/** Creates the routes of a collection over all owners, if the entity has one. */
export function collectionRoutes(tools: RouteTools, entity: Table): readonly AdminOperation[] {
  if (!entity.collection) return []
  const { listOnly = false, wrongId } = entity.collection
  const path = `/${entity.collection.path}`
  const routes = entityRoutes(tools, { path, entity, wrongId })
  if (listOnly) return routes.filter((route) => route.method === 'get' && route.path === path)
  const item = `${path}/:id`
  const replace: AdminOperation = {
    method: 'put',
    path: item,
    summary: `Replaces one of the ${entity.name}, or adds it`,
    parameters: [pathParameter('id', `id of one of the ${entity.name}`), ifMatch],
    body: bodyOf(entity, 'new'),
    responses: {
      200: rowResponse(entity, 'The entity that replaced the previous one'),
      201: rowResponse(entity, 'The new entity'),
      ...writeErrors,
      ...missingReference,
      ...matchErrors,
    },
    // The path contains the complete primary key.
    handle: (ctx) => tools.crud.put(ctx, { entity, scope: whereId(ctx.params.id ?? '', wrongId) }, []),
  }
  return [...routes, replace]
}

const unavailable = {
  503: 'The database is unreachable or busy. Nothing was changed, unless the message reports that the outcome is unknown',
}
const readErrors = { 400: 'A parameter is invalid', ...unavailable }
const writeErrors = {
  400: 'The body is invalid; all errors are listed by attribute',
  409: 'A unique attribute is already in use',
  ...unavailable,
}
const missingReference = { 404: 'An id in the body refers to an entity that does not exist' }
const matchErrors = { 412: 'The entity no longer matches If-Match; nothing was changed' }
const writeHeaders: readonly ResponseHeader[] = ['X-Troop-Position', 'X-Troop-Applied', 'X-Troop-Lagging']

const ifMatch = headerParameter(
  'If-Match',
  'the ETag of the version to change, or `*` for any existing version',
)
const ifNoneMatch = headerParameter('If-None-Match', "the ETag of the client's cached version")

function rowResponse(entity: Table, description: string): RouteResponse {
  return jsonResponse(description, schemaRef(entity.name), ['ETag', ...writeHeaders])
}

function describeId({ alias, name }: Table): string {
  return alias === undefined ? `id of one of the ${name}` : `${alias} or id of one of the ${name}`
}

/** Lists and tables can't be filters. */
function listParameters({ fields }: Table): Parameter[] {
  const filters = Object.entries(fields).filter(([, { type }]) => type !== 'array' && type !== 'table')
  return [
    queryParameter('size', 'entities per page; 0 returns only the total', { ...count, default: 100 }),
    queryParameter('offset', 'the page to return, as given in `next`', text),
    ...filters.map(([name, field]) =>
      queryParameter(name, 'only entities with this value', valueSchema(field)),
    ),
  ]
}

/** Returns the owner's column, which a body needs if the path has no owner. */
function requiredColumns(entity: Table): readonly string[] | undefined {
  const name = ownerColumn(entity)
  return name === '' ? undefined : [name]
}

function mergeSchemas(one: JsonSchema | undefined, other: JsonSchema | undefined): JsonSchema | undefined {
  return one && other ? { ...one, ...other } : (one ?? other)
}

/** A PUT with an id must also contain `created_at`, if the entity requires it. */
function replaceRule({ fields }: Table, required: readonly string[] | undefined): JsonSchema | undefined {
  const needsCreatedAt = fields.created_at?.required === true
  if (!required && !needsCreatedAt) return undefined
  return {
    ...(required && { required }),
    ...(needsCreatedAt && { dependentRequired: { id: ['created_at'] } }),
  }
}

/**
 * Finds the owner in the path by id or alias.
 * @throws {AdminError} 404
 */
async function ownerId(store: Store, entity: Table, name: string | undefined): Promise<string> {
  const row = await store.read(entity, await whereNamed(store, entity, name ?? ''))
  if (!row) throw notFound()
  return row.id as string
}
