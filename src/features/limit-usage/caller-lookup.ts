// Turns the names in a usage request into the values that a plugin counts by.
import { hash } from 'node:crypto'
import { isIP } from 'node:net'
import type { RouterContext } from '@koa/router'
import type { RouteContext } from '../../admin/kong3/admin.ts'
import { queryOf } from '../../admin/kong3/listing.ts'
import { badRequest, notFound } from '../../admin/server/errors.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import { canonicalHost } from '../../base/net/address.ts'
import { isStorable } from '../../base/text.ts'
import type { Store } from '../../datastore/rows/store.ts'
import type { UsageRequest } from '../../model/limit-usage.ts'
import { gatewayTables, tableOf } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { isUuid } from '../../model/tables/uuid.ts'

export interface CallerLookup extends Pick<RouteContext, 'model'> {
  readonly store: Pick<Store, 'read'>
}

/** The table and name column in which to look up a caller, for each `limit_by` value that is an entity. */
const namedRows: Readonly<Record<string, readonly [Table, column: string]>> = {
  consumer: [gatewayTables.consumers, 'username'],
  service: [gatewayTables.services, 'name'],
  route: [gatewayTables.routes, 'name'],
  'consumer-group': [gatewayTables.consumer_groups, 'name'],
}

/** A longer value may not fit into the index in Postgres. Header values are hashed there. */
const subjectBytesMax = 2000

/** The secrets that an operator may mistake for a caller's name, by entity. A hashed one cannot be found. */
const credentialSecrets: Readonly<Record<string, readonly string[]>> = {
  keyauth_credentials: ['key'],
  basicauth_credentials: [],
  jwt_secrets: ['secret'],
  hmacauth_credentials: ['secret'],
  oauth2_credentials: ['client_secret'],
  oauth2_tokens: ['access_token', 'refresh_token'],
}

export interface FoundCounter extends Pick<UsageRequest, 'caller' | 'subjects'> {
  /** True if a name belongs to no row. It could be a secret that no lookup finds. */
  readonly isNameUnverified: boolean
  /** True if a name without any usage is most likely a misspelled consumer. */
  readonly mustBeCounted: boolean
}

interface Subject {
  readonly value: string
  readonly isUnverified?: boolean
  readonly mustBeCounted?: boolean
}

/** The query has the other parts of a compound identifier, unless the plugin itself determines them. */
export async function findCounter(
  ctx: RouterContext,
  lookup: CallerLookup,
  plugin: Row,
  [first, ...others]: readonly [string, ...string[]],
): Promise<FoundCounter> {
  const { route, service, consumer_group, config } = plugin
  const known: Partial<Row> = {
    route,
    service,
    'consumer-group': consumer_group,
    path: (config as JsonObject).path,
  }
  const found = new Map<string, Subject>()
  for (const identifier of others) {
    const name = queryOf(ctx)[identifier] || known[identifier]
    if (!name)
      throw badRequest(
        `This plugin also counts by ${identifier}, so the query parameter ${identifier} is required`,
      )
    found.set(identifier, await findSubject(lookup, identifier, String(name)))
  }
  const caller = await findSubject(lookup, first, ctx.params.caller as string)
  const subjects = [caller, ...found.values()]
  return {
    caller: caller.value,
    subjects: Object.fromEntries([...found].map(([identifier, { value }]) => [identifier, value])),
    isNameUnverified: subjects.some(({ isUnverified }) => isUnverified),
    mustBeCounted: subjects.some(({ mustBeCounted }) => mustBeCounted),
  }
}

/** An unknown id or an address can have a count too, since a request may lack a consumer. */
async function findSubject(lookup: CallerLookup, identifier: string, name: string): Promise<Subject> {
  if (!isStorable(name)) throw notFound()
  // The proxy reads a header as one character for each byte.
  if (identifier === 'header') return { value: Buffer.from(name).toString('latin1') }
  if (Buffer.byteLength(name) > subjectBytesMax)
    throw badRequest(`${identifier}: expected at most ${subjectBytesMax} bytes`)
  if (identifier === 'path') return { value: name }
  const named = namedRows[identifier]
  const row = named && (await findRow(lookup.store, ...named, name))
  if (row) return { value: String(row.id) }
  const isCredential = identifier === 'credential'
  if (isIP(name)) return { value: isCredential ? name : canonicalHost(name) }
  const id = name.toLowerCase()
  // A credential such as an OpenID Connect user has no row, and its id can be any text. Without a consumer,
  // it is counted in the consumer's place.
  const mustBeCounted = !isCredential && !isUuid(id)
  if (mustBeCounted && identifier !== 'consumer') throw notFound()
  if (isUuid(id) && (await hasCredential(lookup, () => ['id'], id))) return { value: id }
  // The store keeps a caller's name in plain text. No request is counted under this digest.
  if (await hasCredential(lookup, (secrets) => secrets, name))
    return { value: hash('sha256', `secret ${name}`), mustBeCounted }
  return { value: isCredential || mustBeCounted ? name : id, isUnverified: true, mustBeCounted }
}

/** Some secrets have no index, so looking for them scans their table. */
async function hasCredential(
  { store, model }: CallerLookup,
  fieldsOf: (secrets: readonly string[]) => readonly string[],
  value: string,
): Promise<boolean> {
  for (const [name, secrets] of Object.entries(credentialSecrets)) {
    const entity = model.entities.get(name)
    for (const field of fieldsOf(secrets))
      if (entity && (await store.read(tableOf(entity), { [field]: value }))) return true
  }
  return false
}

export async function findRow(
  store: CallerLookup['store'],
  table: Table,
  column: string,
  name: string,
): Promise<Row | null> {
  const id = name.toLowerCase()
  return (isUuid(id) && (await store.read(table, { id }))) || store.read(table, { [column]: name })
}
