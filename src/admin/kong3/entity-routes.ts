// The routes of Kong 3's entities. They follow from the table of each entity: `/services`,
// `/services/{services}`, and for each reference `/routes/{routes}/service` and
// `/services/{services}/routes`.

import type { Entity } from '../../model/schema.ts'
import {
  type AdminOperation,
  type Body,
  count,
  jsonResponse,
  type Parameter,
  pathParameter,
  queryParameter,
  type ResponseHeader,
  type RouteResponse,
  schemaRef,
  text,
} from '../server/admin-operation.ts'
import { rightToWrite } from './consumer-rows.ts'
import type { EntityApi, Item, Locate } from './entity-api.ts'
import { type EntityScope, idOf } from './entity-reader.ts'
import { methodNotAllowedResponse, notFoundResponse, rejectWith } from './rejections.ts'
import { searchParameters } from './search.ts'

/** The one reference for which Kong has no route. */
const referenceWithoutRoute = 'snis.certificate'

export function entityRoutes(
  api: EntityApi,
  entities: ReadonlyMap<string, Entity>,
): readonly AdminOperation[] {
  return [...entities.values()].flatMap((entity) => {
    if (entity.isLogged === false) return []
    const references = Object.entries(entity.fields).flatMap(([field, { reference = '' }]): Reference[] => {
      const other = entities.get(reference)
      return other ? [{ entity, field, other }] : []
    })
    const owned = references.flatMap((reference) => ownedRoutes(api, reference))
    if (entity.isPart) return owned
    const path = `/${entity.paths?.all ?? entity.name}`
    const locate = async () => ({ entity })
    return [
      ...listRoutes(api, path, entity, locate),
      ...itemRoutes(api, `${path}/:${entity.name}`, entity, itemOf(entity, locate)),
      ...references.flatMap((reference) => referenceRoutes(api, `${path}/:${entity.name}`, reference)),
      ...owned,
    ]
  })
}

/** `field` of `entity` refers to a row of `other`. */
interface Reference {
  readonly entity: Entity
  readonly field: string
  readonly other: Entity
}

function itemOf({ name }: Entity, locate: Locate): Locate<Item> {
  return async (reader, params) => ({ scope: await locate(reader, params), key: params[name] as string })
}

/** Routes for the rows that refer to the row in the path, such as `/services/{services}/routes`. */
function ownedRoutes(api: EntityApi, { entity, field, other }: Reference): readonly AdminOperation[] {
  const path = `/${other.paths?.all ?? other.name}/:${other.name}/${entity.paths?.owned ?? entity.name}`
  const locate: Locate = async (reader, params): Promise<EntityScope> => {
    const parent = await reader.find({ entity: other }, params[other.name] as string)
    return parent ? { entity, parent: { field, id: parent.id as string } } : rejectWith(notFoundResponse)
  }
  const locateItem = itemOf(entity, locate)
  const lists = listRoutes(api, path, entity, locate)
  const items = itemRoutes(api, `${path}/:${entity.name}`, entity, locateItem)
  if (!entity.isPart) return [...lists, ...items]
  return [
    ...lists,
    // In Kong, `/all` also lists older targets with the same address. Those cannot exist here, so both lists
    // are the same.
    ...lists.filter(({ method }) => method === 'get').map((route) => ({ ...route, path: `${path}/all` })),
    ...items.map((route): AdminOperation => {
      if (route.method !== 'put') return route
      return {
        ...route,
        summary: `Updates one of the ${entity.name}, like PATCH`,
        handle: (ctx) => api.changePart(ctx, entity, locateItem),
      }
    }),
  ]
}

/**
 * Routes for the row that the row in the path refers to, such as `/routes/{routes}/service`. It can be
 * created here, but not deleted.
 */
function referenceRoutes(
  api: EntityApi,
  base: string,
  { entity, field, other }: Reference,
): readonly AdminOperation[] {
  if (`${entity.name}.${field}` === referenceWithoutRoute) return []
  const path = `${base}/${field}`
  const locate: Locate<Item> = async (reader, params) => {
    const row = await reader.find({ entity }, params[entity.name] as string)
    return { scope: { entity: other }, key: idOf(row?.[field]) ?? rejectWith(notFoundResponse) }
  }
  return itemRoutes(api, path, other, locate).map((item): AdminOperation => {
    // A write looks up the row in the path by any key, even a secret one, and may change that row. So it
    // needs write permission for both entities.
    const route = item.method === 'get' ? item : { ...item, right: rightToWrite(entity, other) }
    if (route.method === 'delete') {
      const handle: AdminOperation['handle'] = (ctx) =>
        api.write(ctx, 204, other, async (writer, params) => {
          await locate(writer, params)
          return rejectWith(methodNotAllowedResponse)
        })
      return { ...route, summary: 'Always rejected', handle }
    }
    if (route.method !== 'put') return route
    const handle: AdminOperation['handle'] = (ctx) =>
      api.write(ctx, 200, other, async (writer, params, body) => {
        const key = params[entity.name] as string
        const row = (await writer.find({ entity }, key)) ?? rejectWith(notFoundResponse)
        const id = idOf(row[field])
        if (id !== undefined) return writer.replace({ entity: other }, id, body)
        const { id: _, ...input } = body.input
        const created = await writer.insert({ entity: other }, { ...body, input })
        await writer.change({ entity }, key, {
          input: { [field]: { id: created.id as string } },
          isForm: false,
        })
        return created
      })
    return { ...route, handle }
  })
}

function listRoutes(api: EntityApi, path: string, entity: Entity, locate: Locate): readonly AdminOperation[] {
  const { name } = entity
  const parameters = parentParameters(path)
  return [
    {
      method: 'get',
      path,
      summary: `Lists ${name}`,
      right: 'read',
      parameters: [...parameters, ...pageParameters, ...searchParameters],
      responses: { 200: jsonResponse('A page of results', schemaRef(`${name}-list`)), ...errorResponses },
      handle: (ctx) => api.list(ctx, locate),
    },
    {
      method: 'post',
      path,
      summary: `Creates an entity in ${name}`,
      right: rightToWrite(entity),
      parameters,
      body: bodyOf(name),
      responses: { 201: rowResponse(name, 'The new entity'), ...errorResponses },
      handle: (ctx) => api.create(ctx, entity, locate),
    },
  ]
}

function itemRoutes(
  api: EntityApi,
  path: string,
  entity: Entity,
  locate: Locate<Item>,
): readonly AdminOperation[] {
  const { name } = entity
  const common = { path, parameters: parentParameters(path), right: rightToWrite(entity) }
  const found = { 200: rowResponse(name, 'The updated entity'), ...errorResponses }
  return [
    {
      ...common,
      method: 'get',
      summary: `Retrieves one of the ${name}`,
      right: 'read',
      responses: { 200: jsonResponse('The entity', schemaRef(name), ['ETag']), ...errorResponses },
      handle: (ctx) => api.read(ctx, locate),
    },
    {
      ...common,
      method: 'put',
      summary: `Creates or replaces one of the ${name}`,
      body: bodyOf(name),
      responses: found,
      handle: (ctx) => api.replace(ctx, entity, locate),
    },
    {
      ...common,
      method: 'patch',
      summary: `Updates one of the ${name}`,
      body: bodyOf(name),
      responses: found,
      handle: (ctx) => api.change(ctx, entity, locate),
    },
    {
      ...common,
      method: 'delete',
      summary: `Deletes one of the ${name}`,
      responses: { 204: { description: 'Deleted', headers: writeHeaders }, ...errorResponses },
      handle: (ctx) => api.remove(ctx, entity, locate),
    },
  ]
}

export const writeHeaders: readonly ResponseHeader[] = [
  'X-Troop-Position',
  'X-Troop-Applied',
  'X-Troop-Lagging',
  'X-Troop-Warning',
]
const errorResponses = {
  400: 'Validation errors, by field',
  404: 'Not found',
  409: 'A unique value is already in use',
  503: 'The database is unreachable or busy',
}
export const pageParameters = [
  queryParameter('size', 'entities per page', { ...count, minimum: 1, maximum: 1000, default: 100 }),
  queryParameter('offset', 'offset of the next page, as returned by the previous page', text),
  queryParameter('tags', '`a,b`: entities with both tags; `a/b`: entities with either tag', text),
]

export function parentParameters(path: string): readonly Parameter[] {
  return [...path.matchAll(/:(\w+)/g)].map(([, name = '']) =>
    pathParameter(name, `id or name of one of the ${name}`),
  )
}

function rowResponse(name: string, description: string): RouteResponse {
  return jsonResponse(description, schemaRef(name), ['ETag', ...writeHeaders])
}

function bodyOf(name: string): Body {
  return { json: schemaRef(`${name}-body`), form: { type: 'object' } }
}
