// Lets custom plugins parse a body within the node's memory budget.
import type { Json } from '../../base/json.ts'
import { parseJsonBody } from '../../base/parsing/json-body.ts'
import type { PluginRequest } from '../api/request.ts'
import { parseMemoryOf } from '../api/shipped.ts'

/**
 * Parses the body of `request`, or of its response, as JSON in UTF-8.
 * @returns  undefined if the body is not JSON
 * @throws {ParseRejected} if the values would not fit into memory; don't catch it
 */
export function parseJson(request: PluginRequest, body: Buffer): Json | undefined {
  return parseJsonBody(body.toString(), parseMemoryOf(request))
}
