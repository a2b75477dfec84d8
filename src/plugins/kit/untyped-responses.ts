// Responses of plugins that have a body, but no Content-Type.

import type { PluginAnswer, PluginRequest } from '../api/request.ts'
import type { PluginResponse } from '../api/response.ts'
import { PerRequest } from './per-request.ts'

const untyped = new PerRequest<true>()

/** The plugin's phase `headers` has to call `removeType`. */
export function withoutType(request: PluginRequest, response: PluginAnswer): PluginAnswer {
  untyped.set(request, true)
  return response
}

export function removeType({ headers }: PluginResponse, _config: unknown, request: PluginRequest): void {
  if (untyped.get(request)) headers.remove('Content-Type')
}
