// Lets the plugin that decides about the CORS origin of a request keep later plugins from overriding that.

import type { PluginRequest } from '../api/request.ts'
import { PerRequest } from './per-request.ts'

const decided = new PerRequest<true>()

export function decideOrigin(request: PluginRequest): void {
  decided.set(request, true)
}

/** True if a plugin has allowed or rejected the origin of this request. */
export function isOriginDecided(request: PluginRequest): boolean {
  return decided.get(request) === true
}
