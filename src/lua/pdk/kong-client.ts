// `kong.client` and `kong.router`: the caller, and the rows that the request has matched.
import { gatewayTables } from '../../model/stored.ts'
import { andThen } from '../../plugin-api/plugin.ts'
import { lookupBy } from '../../tables/define.ts'
import { isUuid } from '../../tables/uuid.ts'
import { LuaFault } from '../runtime/errors.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { type HostValue, type LuaRef, type LuaValue, toText } from '../runtime/values.ts'
import { text } from './arguments.ts'
import { tableOfRow } from './caller-tables.ts'
import { forwardedSchemeOf, peerAddressOf, peerPortOf, schemeOf } from './client-request.ts'
import { callerIn, during, type PdkContext, withRoute } from './context.ts'
import { ofRequest } from './kong-request.ts'
import type { RequestState } from './request-state.ts'

export const kongClient: LuaLibrary<PdkContext> = {
  name: 'kong.client',
  kind: 'global',
  functions: {
    get_ip: ofRequest(peerAddressOf),
    get_forwarded_ip: ofRequest(({ clientAddress }) => clientAddress),
    get_port: ofRequest(peerPortOf),
    // The gateway takes no port from the headers of a trusted proxy.
    get_forwarded_port: ofRequest((request) =>
      request.clientAddress === peerAddressOf(request) ? peerPortOf(request) : undefined,
    ),
    get_consumer: (context) => callerIn(context, withRoute).get('consumer'),
    get_credential: (context) => callerIn(context, withRoute).get('credential'),
    get_protocol: during(withRoute, ({ request }, allowsTerminated) => {
      const protocols = (request.route?.protocols ?? []) as readonly string[]
      if (protocols.length === 1) return protocols[0]
      return allowsTerminated ? forwardedSchemeOf(request) : schemeOf(request)
    }),
    load_consumer: during(withRoute, loadConsumer),
  },
  internals: {
    authenticate(context, consumer, credential) {
      const caller = callerIn(context, ['access'])
      if (consumer === undefined && credential === undefined)
        throw new LuaFault('either credential or consumer must be provided')
      caller.set('consumer', consumer as LuaRef | undefined)
      caller.set('credential', credential as LuaRef | undefined)
      caller.settle()
    },
  },
  source: `local M, host = ...
function M.authenticate(consumer, credential)
  host.authenticate(consumer and host.hold(consumer) or nil, credential and host.hold(credential) or nil)
end`,
  names: ['authenticate'],
}

export const kongRouter: LuaLibrary<PdkContext> = {
  name: 'kong.router',
  kind: 'global',
  functions: {
    get_route: during(withRoute, ({ request }) => tableOfRow(request.route)),
    get_service: during(withRoute, ({ request }) => tableOfRow(request.service)),
  },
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
