// List requests with `search` or `sort`, which Kong does not have. They accept extra filters and return a
// total, and their `offset` is the number of rows to skip.
import type { Context } from 'koa'
import type { JsonObject } from '../../base/json.ts'
import { isStorable } from '../../base/text.ts'
import type { SearchRequest } from '../../datastore/rows/store.ts'
import { invalidOption } from '../../model/errors.ts'
import type { Entity } from '../../model/schema.ts'
import { gatewayTables } from '../../model/stored.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { sumRejections } from '../../reports/traffic-terms.ts'
import type { ActivityView } from '../server/activity-view.ts'
import { count, type Parameter, queryParameter, text } from '../server/admin-operation.ts'
import { parseWords } from '../server/parameters.ts'
import { queryOf } from './listing.ts'
import { rejectWith } from './rejections.ts'

export const searchParameters: readonly Parameter[] = [
  queryParameter('search', 'words that names, hosts, paths or tags must contain; adds `total`', text),
  queryParameter(
    'sort',
    'the field to sort by, prefixed with `-` for descending order; routes also accept `traffic`, and routes and services `rejected`',
    text,
  ),
  queryParameter(
    'id',
    'with `search` or `sort`: comma-separated ids. References such as `service` also accept `null`',
    text,
  ),
  queryParameter(
    'errors',
    'with `search` or `sort`: only routes whose error rate exceeds this percentage',
    count,
  ),
  queryParameter(
    'rejected',
    'with `search` or `sort`: only routes or services whose share of rejected requests exceeds this percentage',
    count,
  ),
]

const percentage = /^\d+(\.\d+)?$/
const address = /^(?:(\w+):\/\/)?(?:\[([^\]]+)\]|([^:/]+))(?::(\d*))?(\/.*)?$/

/** The fields that can serve as a row's name, in order of preference. */
const namingFields = ['name', 'username', 'target', 'group', 'custom_id', 'instance_name']
const searchedFields = [...namingFields, 'host', 'hosts', 'paths', 'expression', 'methods', 'tags']
/**
 * Extra fields to search. Listed per entity, since a custom credential may keep a secret in a field with the
 * same name.
 */
const extraSearchedFields: Readonly<Record<string, readonly string[]>> = { vaults: ['prefix'], keys: ['kid'] }

const parentRelation = (own: string, entity: keyof typeof gatewayTables, column: string) => ({
  own,
  entity: gatewayTables[entity],
  other: 'id',
  column,
})
const childRelation = (other: string, entity: keyof typeof gatewayTables, column: string) => ({
  own: 'id',
  entity: gatewayTables[entity],
  other,
  column,
})

/** A search also matches a row by the names of these related rows. */
const relatedRows: Readonly<Record<string, SearchRequest['related']>> = {
  routes: [parentRelation('service', 'services', 'name')],
  plugins: [
    parentRelation('route', 'routes', 'name'),
    parentRelation('service', 'services', 'name'),
    parentRelation('consumer', 'consumers', 'username'),
    parentRelation('consumer_group', 'consumer_groups', 'name'),
  ],
  certificates: [childRelation('certificate', 'snis', 'name')],
  upstreams: [childRelation('upstream', 'targets', 'target')],
}

export function isSearch(ctx: Context): boolean {
  const { search, sort } = queryOf(ctx)
  return search !== undefined || sort !== undefined
}

/** @throws {AdminError} 400 for a wrong parameter */
export async function parseSearch(
  ctx: Context,
  entity: Entity,
  activity: Pick<ActivityView, 'routeTraffic'>,
): Promise<Omit<SearchRequest, 'where' | 'tags' | 'size'>> {
  const query = queryOf(ctx)
  const { search = '', sort = '', offset = '0', errors, rejected } = query
  if (!isStorable(search)) rejectWith(invalidOption('search', 'must not contain NUL'))
  if (!/^\d{1,15}$/.test(offset))
    rejectWith(invalidOption('offset', 'must be a number when used with search or sort'))
  const isRoutes = entity.name === 'routes'
  const byTraffic = isRoutes && sort === 'traffic'
  const hasRejections = isRoutes || entity.name === 'services'
  const byRejected = hasRejections && sort === 'rejected'
  const words = parseWords(search)
  const request = {
    words,
    wordParts: new Map(words.map((word) => [word, splitAddress(entity, word)])),
    columns: searchedFields
      .concat(extraSearchedFields[entity.name] ?? [])
      .filter((name) => name in entity.fields),
    related: relatedRows[entity.name] ?? [],
    oneOf: parseIdFilters(entity, query),
    sort: parseSort(entity, byTraffic || byRejected ? '' : sort),
    skipped: Number(offset),
  }
  if (errors !== undefined && !(isRoutes && percentage.test(errors)))
    rejectWith(invalidOption('errors', 'must be a number, and applies only to routes'))
  if (rejected !== undefined && !(hasRejections && percentage.test(rejected)))
    rejectWith(invalidOption('rejected', 'must be a number, and applies only to routes and services'))
  if (!byTraffic && !byRejected && (errors ?? rejected) === undefined) return request
  const { data } = await activity.routeTraffic()
  const failing = data.filter((route) => (100 * route.errors) / route.requests > Number(errors))
  const rejecting = [...sumRejections(data, isRoutes ? 'id' : 'service')]
    .map(([id, { count, requests }]) => ({ id, percent: (100 * count) / requests }))
    .filter(({ percent }) => percent > Number(rejected ?? 0))
    .sort((one, other) => other.percent - one.percent)
  const ids = [...(errors ? [failing] : []), ...(rejected ? [rejecting] : [])].reduce(
    (chosen, rows) => rows.map(({ id }) => id).filter((id) => chosen?.includes(id) ?? true),
    request.oneOf.id,
  )
  return {
    ...request,
    ...((byTraffic || byRejected) && { ranked: (byTraffic ? data : rejecting).map(({ id }) => id) }),
    ...(ids && { oneOf: { ...request.oneOf, id: ids } }),
  }
}

/** Splits an address such as `host:8080` or `https://[::1]/path` into the fields of a service or a route. */
function splitAddress({ name, fields }: Entity, word: string): Record<string, string> {
  const [, protocol, bracketed, host = bracketed, port, path] = address.exec(word) ?? []
  const parts = name === 'services' ? { protocol, host, port, path } : { hosts: host, paths: path }
  const given = Object.entries(parts).filter(([, part]) => part && part !== '/')
  const isAddress = host !== word && given.every(([field]) => field in fields)
  return isAddress ? (Object.fromEntries(given) as Record<string, string>) : {}
}

function parseIdFilters({ fields }: Entity, query: ReturnType<typeof queryOf>): SearchRequest['oneOf'] {
  const names = Object.keys(fields).filter((name) => name === 'id' || fields[name]?.type === 'foreign')
  const choices = names.flatMap((name) => {
    const given = query[name]?.toLowerCase()
    if (given === undefined) return []
    const ids = given === 'null' ? null : given.split(',').filter((id) => id !== '')
    if (ids && !ids.every(isUuid)) rejectWith(invalidOption(name, 'must be comma-separated ids, or null'))
    return [[name, ids] as const]
  })
  return Object.fromEntries(choices)
}

function parseSort({ fields }: Entity, given: string): SearchRequest['sort'] {
  const allowed = [...namingFields, 'host', 'weight', 'created_at', 'updated_at'].filter(
    (name) => name in fields,
  )
  const column = given.replace(/^-/, '') || (allowed[0] as string)
  if (!allowed.includes(column)) rejectWith(invalidOption('sort', `expected one of: ${allowed.join(', ')}`))
  return { column, isDescending: given.startsWith('-') }
}

/** Returns the members of a page that follow its `data`. */
export function searchEnd(ctx: Context, total: number, end: number): JsonObject {
  if (end >= total) return { total, next: null }
  const query = new URLSearchParams(ctx.querystring)
  query.set('offset', String(end))
  return { total, next: `${ctx.path}?${query}`, offset: String(end) }
}
