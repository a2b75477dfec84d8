// `kong.db`, which only reads consumers and credentials.
import type { Json, Row } from '../../../base/json.ts'
import { findUnusableCredential, secretColumns } from '../../../model/secrets/unusable-secrets.ts'
import type { VaultValue } from '../../../model/secrets/vault-values.ts'
import { gatewayTables, hasExpired } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { andThen, Refusal } from '../../api/plugin.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import type { HostValue } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import { text } from './arguments.ts'
import { noteOrigin, tableOfRow } from './caller-tables.ts'
import { type PdkContext, withRequest } from './context.ts'

const { consumers } = gatewayTables

/** The fields by which Lua can select the rows of each entity. Snippets have only the consumers. */
const keysOfEntities = {
  consumers: ['id', 'username', 'custom_id'],
  acls: ['consumer'],
  basicauth_credentials: ['id', 'username'],
  hmacauth_credentials: ['id', 'username'],
  jwt_secrets: ['id', 'key'],
  keyauth_credentials: ['id', 'key'],
  oauth2_credentials: ['id', 'client_id'],
  oauth2_tokens: ['access_token'],
}

export const readableEntities = Object.keys(keysOfEntities)

const methodsById: Readonly<Record<string, string>> = { id: 'select', consumer: 'each_for_consumer' }

export const kongDbLimit =
  'Lua can only read consumers; installed plugins can also read the credentials that their code refers to'

export const kongDb: readonly LuaLibrary<PdkContext>[] = [
  {
    name: 'kong.db',
    kind: 'global',
    source: `setmetatable((...), {
  __index = function(_, name) error('kong.db.' .. name .. ' does not exist in Troop: ${kongDbLimit}') end,
})`,
  },
  ...Object.entries(keysOfEntities).map(([entity, keys]) => entityLibrary(entity, keys)),
]

function entityLibrary(entity: string, keys: readonly string[]): LuaLibrary<PdkContext> {
  const isCredential = entity !== 'consumers'
  return {
    name: `kong.db.${entity}`,
    kind: 'global',
    ...(isCredential && { forPlugins: true }),
    names: [':cache_key', ...keys.map((field) => `:${methodsById[field] ?? `select_by_${field}`}`)],
    source: new URL('./kong-db.lua', import.meta.url),
    internals: {
      keys: () => results(entity, keys),
      find(context, name, key) {
        const field = String(name)
        const given = toText(text(key, field))
        const value = field in methodsById ? given.toLowerCase() : given
        if (field in methodsById && !isUuid(value))
          return results(undefined, 'invalid primary key: expected a valid UUID')
        return isCredential
          ? findCredential(context, entity, field, value)
          : findConsumer(context, field, value)
      },
    },
  }
}

/** Returns the consumer as a table, or nil. Each lookup counts, so that `kong.cache` skips its result. */
export function findConsumer(
  context: PdkContext,
  field: string,
  value: string,
): HostResult | Promise<HostResult> {
  context.rowLookups++
  const { tools } = context.stateIn(withRequest)
  if (!tools)
    return results(
      undefined,
      'Troop cannot load a consumer for a request that was answered before any Lua ran',
    )
  return andThen(tools.catalog.one(consumers, lookupBy(consumers, field), value), tableOfRow)
}

/** A lookup that fails ends the call with 503, so nil always means that there is no such row. */
function findCredential(
  context: PdkContext,
  entity: string,
  field: string,
  value: string,
): HostResult | Promise<HostResult> {
  if (!context.modules) throw new LuaFault('only installed plugins can read credentials')
  context.rowLookups++
  const { tools } = context.stateIn(withRequest)
  const table = context.host.tables?.find(({ name }) => name === `gateway_${entity}`)
  if (!tools || !table) throw new LuaFault('Troop cannot load a credential for this request')
  const lookup = lookupBy(table, field)
  const convert = (row: Row | null) => {
    if (!row || hasExpired(row, context.clock.now())) return undefined
    if (findUnusableCredential(table.name, row, readerOf(context)))
      throw new Refusal(503, 'A credential is not available')
    if (!lookup.many && row.consumer) noteOrigin(context.runtime, row, table)
    return tableOfEntity(context, entity, row)
  }
  return lookup.many
    ? andThen(tools.catalog.many(table, lookup, value), (rows) => rows.map(convert))
    : andThen(tools.catalog.one(table, lookup, value), convert)
}

/** The text of a vault reference must never serve as the secret. */
export function tableOfEntity(context: PdkContext, entity: string, row: Row | null): HostValue {
  if (!row) return undefined
  const { expires_at: expiresAt, ...shown }: Record<string, Json> = row
  if (expiresAt) shown.ttl = Math.ceil((Number(expiresAt) - context.clock.now()) / 1000)
  if (shown.credential) shown.credential = { id: shown.credential }
  for (const column of secretColumns[entity] ?? [])
    if (isMeantAsReference(shown[column]))
      shown[column] = readerOf(context)(String(shown[column])).value ?? null
  return tableOfRow(shown)
}

function readerOf({ host }: PdkContext): (reference: string) => VaultValue {
  return host.readVault ?? (() => ({ variable: undefined, value: undefined }))
}
