// Changes fields of the service for one request.
import type { Row } from '../../base/json.ts'
import type { PluginRequest } from '../api/request.ts'

/** `Host` follows the change, unless the route or a plugin has chosen it. */
export function changeService(request: PluginRequest, changes: Row): void {
  const service = { ...request.service, ...request.serviceChanges }
  const follows = !request.route?.preserve_host && request.host === authorityOf(service)
  request.serviceChanges = { ...request.serviceChanges, ...changes }
  if (follows) request.host = authorityOf({ ...service, ...changes })
}

function authorityOf({ protocol, host, port }: Row): string {
  const usualPort = protocol === 'https' || protocol === 'grpcs' ? 443 : 80
  return port === usualPort ? String(host) : `${host}:${port}`
}
