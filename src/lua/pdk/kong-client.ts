// `kong.client` and `kong.router`: the caller, and the rows that the request has matched.
import { isObject, type Row } from '../../base/json.ts'
import { loggedRow } from '../../model/logged-row.ts'
import { gatewayTables } from '../../model/stored.ts'
import { andThen, type PluginRequest } from '../../plugin-api/plugin.ts'
import { lookupBy } from '../../tables/define.ts'
import { isUuid } from '../../tables/uuid.ts'
import { LuaFault } from '../runtime/errors.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { fromData, type HostValue, LuaTable, type LuaValue, toData, toText } from '../runtime/values.ts'
import { text } from './arguments.ts'
import { forwardedSchemeOf, peerAddressOf, peerPortOf, schemeOf } from './client-request.ts'
import { during, type PdkContext, withRoute } from './context.ts'
import { ofRequest } from './kong-request.ts'
import type { RequestState } from './request-state.ts'

export const kongClient: LuaLibrary<PdkContext> = {
  name: 'kong.client',
  kind: 'global',
  functions: {
    get_ip: ofRequest(peerAddressOf),
    get_forwarded_ip: ofRequest(({ clientAddress }) => clientAddress),
    get_port: ofRequest(peerPortOf),
    get_consumer: during(withRoute, ({ request }) => tableOfRow(request.consumer)),
    get_credential: during(withRoute, ({ request }) => tableOfRow(request.credential)),
    get_protocol: during(withRoute, ({ request }, allowsTerminated) => {
      const protocols = (request.route?.protocols ?? []) as readonly string[]
      if (protocols.length === 1) return protocols[0]
      return allowsTerminated ? forwardedSchemeOf(request) : schemeOf(request)
    }),
    load_consumer: during(['access'], loadConsumer),
    authenticate: during(['access'], ({ request }, consumer, credential) => {
      if (consumer === undefined && credential === undefined)
        throw new LuaFault('either credential or consumer must be provided')
      setCaller(request, 'consumer', consumer)
      setCaller(request, 'credential', credential)
    }),
  },
}

export const kongRouter: LuaLibrary<PdkContext> = {
  name: 'kong.router',
  kind: 'global',
  functions: {
    get_route: during(withRoute, ({ request }) => tableOfRow(request.route)),
    get_service: during(withRoute, ({ request }) => tableOfRow(request.service)),
  },
}

/** As Kong's entities, the table lacks empty fields, and has a table with an `id` for each reference. */
export function tableOfRow(row: Row | null): HostValue {
  if (!row) return undefined
  const { consumer } = row
  return fromData(
    { ...loggedRow(row), ...(typeof consumer === 'string' && { consumer: { id: consumer } }) },
    undefined,
  )
}

export function setCaller(request: PluginRequest, part: 'consumer' | 'credential', table: LuaValue): void {
  if (table !== undefined && !(table instanceof LuaTable))
    throw new LuaFault(`${part} must be a table or nil`)
  const row = table && ({ ...(toData(table) as Row) } as Record<string, Row[string]>)
  if (row && part === 'consumer' && typeof row.id !== 'string') throw new LuaFault('consumer must have an id')
  if (row && isObject(row.consumer)) row.consumer = row.consumer.id ?? null
  request[part] = row ?? null
}

const { consumers } = gatewayTables

function loadConsumer(
  { tools }: RequestState,
  key: LuaValue,
  byUsername: LuaValue,
): HostValue | Promise<HostValue> {
  const wanted = toText(text(key, 'consumer_id'))
  if (!isUuid(wanted) && !byUsername)
    throw new LuaFault('cannot load a consumer with an id that is not a uuid')
  const find = (field: string) => tools?.catalog.one(consumers, lookupBy(consumers, field), wanted) ?? null
  const found = andThen(
    isUuid(wanted) ? find('id') : null,
    (row) => row ?? (byUsername ? find('username') : null),
  )
  return andThen(found, tableOfRow)
}
