// Requests and routes in the short form that tests of routing write.

import { normalizePath } from '../../../src/base/http/request-path.ts'
import { clientAddressRule } from '../../../src/proxy/http/client-address.ts'
import { Headers } from '../../../src/proxy/http/headers.ts'
import {
  hostAttributes,
  type RequestAttributes,
} from '../../../src/proxy/routing/router/request-attributes.ts'
import type { Route } from '../../../src/proxy/routing/router/route.ts'

export interface RequestText {
  readonly method?: string
  /** With or without query. */
  readonly uri?: string
  /** Null for a request without host. */
  readonly host?: string | null
  readonly headers?: Readonly<Record<string, string | readonly string[]>>
  /** Set for a request over TLS. */
  readonly serverName?: string | undefined
  /** The address of the client. */
  readonly from?: string
}

/** Default: `GET /shop/7`, `Host: s.test`, header `v: 1`. */
export function requestOf(request: RequestText = {}): RequestAttributes {
  const { method = 'GET', uri = '/shop/7', host = 's.test', headers = { v: '1' }, serverName } = request
  const fields = Object.entries(headers).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => [name, value]),
  )
  const publicPort = serverName === undefined ? 80 : 443
  return {
    method,
    headers: Headers.from(fields),
    serverName,
    ...hostAttributes(host ?? undefined, publicPort),
    publicPort,
    path: normalizePath(uri.replace(/\?.*/, '')) ?? '',
    query: /\?(.*)/.exec(uri)?.[1],
    peer: {
      remoteAddress: request.from ?? '10.0.0.7',
      connection: { remotePort: 50_000, localAddress: '10.0.0.1' },
    },
    clientAddress,
  }
}

const clientAddress = clientAddressRule([])

/** `routeId('07')` is smaller than `routeId('10')`. */
export function routeId(number: string): string {
  return `00000000-0000-4000-8000-${number.padStart(12, '0')}`
}

export function makeRoute(number: string, fields: Omit<Route, 'id'>): Route {
  return { id: routeId(number), ...fields }
}
