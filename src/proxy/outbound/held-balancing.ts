// Finds the targets of a request whose body is buffered before it is sent. An upload can outlast a
// configuration change, which can remove or rename its upstream, or reassign that name to another service's
// upstream. The request has already passed its own service's plugins, so it then keeps its original upstream,
// and the name is never looked up in DNS.
import type { Balancer } from '../balancing/balancer.ts'
import type { Upstream } from '../http/upstream.ts'
import type { BalancingContext } from './balanced-request.ts'
import type { OutboundRequest } from './outbound.ts'

/** Returns the context for one request. Call it when the wait for the body begins. */
export function heldBalancing(context: BalancingContext, request: OutboundRequest): BalancingContext {
  let { host } = request.upstream
  let known = context.findUpstream(host)
  const find = (service: Upstream): Balancer | undefined => {
    const named = context.findUpstream(service.host)
    const hasMoved = service.host !== host
    if (hasMoved || !known || (named && !request.hasLostService)) known = named
    host = service.host
    return known?.withLastTargets() ?? context.find(service)
  }
  return { ...context, find }
}
