// The smallest configuration that makes a node forward requests.
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeProcess, TestResponse } from './node-process.ts'

/**
 * Adds a service and a route, both called `name`, that forward `/<name>` to `url` with the path unchanged.
 * Returns the response to the last write, which is that of the service if it was rejected.
 * @param fields  further fields of the route
 */
export async function addRoute(
  node: NodeProcess,
  name: string,
  url: string,
  fields: JsonObject = {},
  headers: Record<string, string> = {},
): Promise<TestResponse> {
  const service = await node.askGateway('PUT', `/services/${name}`, { url }, headers)
  if (service.status !== 200) return service
  const route = { name, paths: [`/${name}`], strip_path: false, ...fields }
  return node.askGateway('POST', `/services/${name}/routes`, route, headers)
}
