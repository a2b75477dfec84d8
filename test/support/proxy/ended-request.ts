import { SecretNames } from '../../../src/proxy/access-log/secret-names.ts'
import type { EndedRequest } from '../../../src/proxy/stats/ended-request.ts'

let count = 0

/** Returns the record of a finished request, ordered after all earlier records. */
export function endedRequest(
  status: number,
  route = 'orders',
  more: Partial<EndedRequest> = {},
): EndedRequest {
  count++
  return {
    secretNames: new SecretNames(),
    receivedAt: count,
    endedAt: count + 1,
    durationMs: 1,
    requestId: `id-${count}`,
    client: '192.0.2.7',
    encrypted: false,
    method: 'GET',
    target: `/${route}`,
    httpVersion: '1.1',
    host: 'shop.test',
    status,
    outcome: status,
    bodyBytes: 0,
    position: 1,
    route,
    routeRow: { id: route, name: route },
    serviceRow: null,
    consumerRow: null,
    ...more,
  }
}
