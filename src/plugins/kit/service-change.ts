// Changes fields of the service for one request.
import type { ServiceRow, Unchecked } from '../../model/entity-rows.ts'
import type { TypedRequest } from '../api/shipped.ts'

/** `Host` follows the change, unless the route or a plugin has chosen it. */
export function changeService(request: TypedRequest, changes: Unchecked<ServiceRow>): void {
  const service = { ...request.service, ...request.serviceChanges }
  const follows = !request.route?.preserve_host && request.host === authorityOf(service)
  request.serviceChanges = { ...request.serviceChanges, ...changes }
  if (follows) request.host = authorityOf({ ...service, ...changes })
}

function authorityOf({ protocol, host, port }: Unchecked<ServiceRow>): string {
  const usualPort = protocol === 'https' || protocol === 'grpcs' ? 443 : 80
  return port === usualPort ? String(host) : `${host}:${port}`
}
