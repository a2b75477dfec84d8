// The filters of `/cluster/refusals` and `/cluster/requests`. An unknown name is an error, since an empty
// response would suggest that nothing has happened.
import { isIP } from 'node:net'
import type { RouterContext } from '@koa/router'
import { SubjectUnknown } from '../../admin/history/errors.ts'
import { count, queryParameter, text } from '../../admin/server/admin-operation.ts'
import { type CopyReadOptions, withCopyFallback } from '../../admin/server/copy-reads.ts'
import { parseFlag, parseInteger } from '../../admin/server/event-query.ts'
import type { JsonObject } from '../../base/json.ts'
import { canonicalHost, unbracketed } from '../../base/net/address.ts'
import { isStorable } from '../../base/text.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { gatewayTables } from '../../model/stored.ts'
import { consumer as apiConsumer } from '../../model/tables/consumer.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { flag } from '../../reports/member-types.ts'
import { encodedPath, type RequestFilter } from '../../reports/request-filter.ts'
import type { RequestSelection } from './request-stream.ts'

export interface SelectionSources extends CopyReadOptions {
  readonly store: Store
  readonly nodeNames: () => readonly string[]
}

export const filterParameters = [
  queryParameter('id', 'the value of `X-Kong-Request-Id`, or a prefix of it', text),
  queryParameter('route', 'name or id', text),
  queryParameter('service', 'name or id', text),
  queryParameter('consumer', 'username or id', text),
  queryParameter('node', 'name, or a prefix of it', text),
  queryParameter('client', 'IP address', text),
  queryParameter('path', 'a path prefix', text),
  queryParameter('status', 'such as `502` or `5xx`', text),
  queryParameter('slower_than', 'milliseconds', count),
  queryParameter('invalid', 'whether the request failed validation, even if it was forwarded', flag),
]

const owners = {
  route: { tables: [gatewayTables.routes], nameColumn: 'name' },
  service: { tables: [gatewayTables.services], nameColumn: 'name' },
  consumer: { tables: [gatewayTables.consumers, apiConsumer], nameColumn: 'username' },
}

/** Each call to a node carries the filter. */
const valueLengthMax = 500

/** @throws {ValidationError} {SubjectUnknown} */
export async function readSelection(
  ctx: RouterContext,
  given: JsonObject,
  sources: SelectionSources,
): Promise<RequestSelection> {
  const read = <T>(name: string, parse: (value: string) => T) =>
    given[name] === undefined ? undefined : parse(textOf(name, given))
  const findOwner = (kind: keyof typeof owners) => read(kind, (name) => findIds(ctx, sources, kind, name))
  const node = read('node', (start) => findNode(sources.nodeNames(), start.trim()))
  const filter: RequestFilter = {
    id: read('id', (id) => id.trim().toLowerCase()),
    client: read('client', parseClient),
    path: read('path', parsePath),
    status: read('status', parseStatus),
    slowerThanMs: read('slower_than', (ms) => parseInteger('slower_than', ms, Number.MAX_SAFE_INTEGER)),
    isInvalid: read('invalid', (value) => parseFlag('invalid', value)),
    route: await findOwner('route'),
    service: await findOwner('service'),
    consumer: await findOwner('consumer'),
  }
  return { filter, node }
}

function textOf(name: string, given: JsonObject): string {
  const value = given[name]
  if (typeof value === 'string' && value.trim() && value.length <= valueLengthMax && isStorable(value))
    return value
  throw new ValidationError({
    [name]: `${name} must be a single string of 1 to ${valueLengthMax} characters`,
  })
}

function invalid(name: string, expected: string, value: string): ValidationError {
  return new ValidationError({ [name]: `${name} is not ${expected}: ${JSON.stringify(value)}` })
}

function parseClient(value: string): string {
  const address = unbracketed(value.trim())
  if (isIP(address) === 0) throw invalid('client', 'an IP address', value)
  return canonicalHost(address)
}

function parsePath(value: string): string {
  if (!/^\/[^?#]*$/.test(value)) throw invalid('path', 'a path prefix, such as /orders', value)
  return encodedPath(value)
}

function parseStatus(value: string): RequestFilter['status'] {
  const digits = value.trim().toLowerCase()
  if (!/^[1-9](\d\d|xx)$/.test(digits)) throw invalid('status', 'like 502 or 5xx', value)
  return [Number(digits.replace('xx', '00')), Number(digits.replace('xx', '99'))]
}

/** `gw-1` means the node on that host, although `gw-10` begins with it too. */
function findNode(names: readonly string[], start: string): string {
  const byPart = names.filter((name) => `${name}_`.startsWith(`${start}_`))
  const [name, ...others] = byPart.length > 0 ? byPart : names.filter((name) => name.startsWith(start))
  if (name === undefined) throw new SubjectUnknown(`the cluster has no node ${start}`)
  if (others.length === 0) return name
  throw new ValidationError({ node: `${others.length + 1} node names start with ${start}, such as ${name}` })
}

async function findIds(
  ctx: RouterContext,
  { store, copy }: SelectionSources,
  kind: keyof typeof owners,
  name: string,
): Promise<string[]> {
  const { tables, nameColumn } = owners[kind]
  const keys = [...(isUuid(name.toLowerCase()) ? [{ id: name.toLowerCase() }] : []), { [nameColumn]: name }]
  let ids: string[] = []
  const findIn = (source: Store) => async () => {
    const rows = await Promise.all(tables.flatMap((table) => keys.map((key) => source.read(table, key))))
    ids = rows.flatMap((row) => (row ? String(row.id) : []))
  }
  await withCopyFallback(copy, findIn(store), findIn(copy?.store ?? store))(ctx)
  if (ids.length === 0) throw new SubjectUnknown(`the gateway has no ${kind} ${name}`)
  return ids
}
