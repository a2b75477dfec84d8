// `kong.client` and `kong.router`: the caller, and the rows that the request has matched.
import { isUuid } from '../../../model/tables/uuid.ts'
import { andThen } from '../../api/plugin.ts'
import { LuaFault } from '../runtime/errors.ts'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import type { LuaRef, LuaValue } from '../runtime/values.ts'
import { toText } from '../strings.ts'
import { text } from './arguments.ts'
import { peerAddressOf, peerPortOf, schemeOf } from './client-request.ts'
import { callerIn, during, type PdkContext, withRoute } from './context.ts'
import { findConsumer } from './kong-db.ts'
import { requestGetter } from './kong-request.ts'
import type { RequestState } from './request-state.ts'
import { routeOrServiceTable, withSetsSource } from './request-tables.ts'

export const kongClient: LuaLibrary<PdkContext> = {
  name: 'kong.client',
  kind: 'global',
  functions: {
    get_ip: requestGetter(peerAddressOf),
    get_forwarded_ip: requestGetter(({ clientAddress }) => clientAddress),
    get_port: requestGetter(peerPortOf),
    // The gateway takes no port from the headers of a trusted proxy.
    get_forwarded_port: requestGetter((request) =>
      request.clientAddress === peerAddressOf(request) ? peerPortOf(request) : undefined,
    ),
    get_consumer: (context) => callerIn(context, withRoute).get('consumer'),
    get_credential: (context) => callerIn(context, withRoute).get('credential'),
    get_protocol: during(withRoute, protocolOf),
    load_consumer: loadConsumer,
  },
  internals: {
    authenticate(context, consumer, credential) {
      const caller = callerIn(context, ['access'])
      if (consumer === undefined && credential === undefined)
        throw new LuaFault('either credential or consumer must be provided')
      caller.set('consumer', consumer as LuaRef | undefined)
      caller.set('credential', credential as LuaRef | undefined)
      caller.writeBack()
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
  internals: {
    route: during(withRoute, ({ request }) => routeOrServiceTable(request.route)),
    service: during(withRoute, ({ request }) => routeOrServiceTable(request.service)),
  },
  source: `local M, host = ...
${withSetsSource}
function M.get_route() return with_sets(host.route()) end
function M.get_service() return with_sets(host.service()) end`,
  names: ['get_route', 'get_service'],
}

function protocolOf({ request }: RequestState, allowsTerminated: LuaValue): HostResult {
  if (!request.route) return results(undefined, 'No active route found')
  const protocols = (request.route.protocols ?? []) as readonly string[]
  if (protocols.length === 1) return protocols[0]
  if (request.incoming.encrypted || !allowsTerminated) return schemeOf(request)
  const forwardedProto = request.headers.all('x-forwarded-proto').join()
  if (forwardedProto.includes(',')) return results(undefined, 'Only one X-Forwarded-Proto header allowed')
  return forwardedProto.toLowerCase() === 'https' ? 'https' : 'http'
}

function loadConsumer(
  context: PdkContext,
  key: LuaValue,
  byUsername: LuaValue,
): HostResult | Promise<HostResult> {
  context.stateIn(withRoute)
  const wanted = toText(text(key, 'consumer_id'))
  const id = wanted.toLowerCase()
  if (!isUuid(id) && !byUsername) throw new LuaFault('cannot load a consumer with an id that is not a uuid')
  return andThen(
    isUuid(id) ? findConsumer(context, 'id', id) : undefined,
    (found) => found ?? (byUsername ? findConsumer(context, 'username', wanted) : undefined),
  )
}
