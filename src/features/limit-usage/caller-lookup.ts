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

type SecretFields = Readonly<Record<string, string>>

/** The secrets that an operator may mistake for a caller's name, by entity. */
const indexedSecrets = { keyauth_credentials: 'key', oauth2_tokens: 'access_token' }

/** Finding one of these secrets scans its table, so only adjustments look for them. */
const scannedSecrets = { jwt_secrets: 'secret', hmacauth_credentials: 'secret' }

/** The query has the other parts of a compound identifier, unless the plugin itself determines them. */
export async function findCounter(
  ctx: RouterContext,
  lookup: CallerLookup,
  plugin: Row,
  [first, ...others]: readonly [string, ...string[]],
): Promise<Pick<UsageRequest, 'caller' | 'subjects'>> {
  const { route, service, consumer_group, config } = plugin
  const known: Partial<Row> = {
    route,
    service,
    'consumer-group': consumer_group,
    path: (config as JsonObject).path,
  }
  const secrets = ctx.method === 'PATCH' ? { ...indexedSecrets, ...scannedSecrets } : indexedSecrets
  const subjects: Record<string, string> = {}
  for (const identifier of others) {
    const name = queryOf(ctx)[identifier] || known[identifier]
    if (!name)
      throw badRequest(
        `This plugin also counts by ${identifier}, so the query parameter ${identifier} is required`,
      )
    subjects[identifier] = await findSubject(lookup, identifier, String(name), secrets)
  }
  return { caller: await findSubject(lookup, first, ctx.params.caller as string, secrets), subjects }
}

/** True if a name is neither an id nor an address. It could be a secret that no lookup finds. */
export function hasFreeText({ caller, subjects = {} }: UsageRequest): boolean {
  return [caller, ...Object.values(subjects)].some((name) => !isUuid(name) && !isIP(name))
}

/** An unknown id or an address can have a count too, since a request may lack a consumer. */
async function findSubject(
  lookup: CallerLookup,
  identifier: string,
  name: string,
  secrets: SecretFields,
): Promise<string> {
  if (!isStorable(name)) throw notFound()
  // The proxy reads a header as one character for each byte.
  if (identifier === 'header') return Buffer.from(name).toString('latin1')
  if (Buffer.byteLength(name) > subjectBytesMax)
    throw badRequest(`${identifier}: expected at most ${subjectBytesMax} bytes`)
  if (identifier === 'path') return name
  const named = namedRows[identifier]
  const row = named && (await findRow(lookup.store, ...named, name))
  if (row) return String(row.id)
  const isCredential = identifier === 'credential'
  if (isIP(name)) return isCredential ? name : canonicalHost(name)
  // A credential such as an OpenID Connect user has no row, and its id can be any text.
  if (!isCredential && !isUuid(name.toLowerCase())) throw notFound()
  // The store keeps a caller's name in plain text. No request is counted under this digest.
  if (await isSecret(lookup, name, secrets)) return hash('sha256', `secret ${name}`)
  return isCredential ? name : name.toLowerCase()
}

async function isSecret(
  { store, model }: CallerLookup,
  text: string,
  secrets: SecretFields,
): Promise<boolean> {
  for (const [name, field] of Object.entries(secrets)) {
    const entity = model.entities.get(name)
    const row = entity && (await store.read(tableOf(entity), { [field]: text }))
    // A credential whose key is also its id is counted under that text anyway.
    if (row) return row.id !== text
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
