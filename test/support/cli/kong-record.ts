// A record of file-log with the fields that Kong 3.9 writes.
export interface RecordOptions {
  readonly uri?: string
  readonly method?: string
  readonly headers?: object
  /** Default: the request was sent to its service. */
  readonly ownStatus?: number
}

/** The request has the route and the service `orders`. The path of that route is /orders. */
export function kongRecord({ uri = '/orders/7', method = 'GET', headers, ownStatus }: RecordOptions = {}) {
  const times = { created_at: 1767225600, updated_at: 1767225600 }
  const workspace = '6f0c3d52-8a41-4c3e-9d1b-2b7e5a90c4f1'
  const serviceId = '0b6a1f7e-52c9-4d08-b3a4-7c1e9f25d6a8'
  const balancer = { balancer_latency: 0, balancer_latency_ns: 21000, balancer_start: 1767225600123 }
  return {
    request: {
      id: '3f9c2a7be1d04c55a8e6b0d917c4f2a3',
      uri,
      url: `http://api.test:8000${uri}`,
      querystring: {},
      method,
      headers: { host: 'api.test', 'user-agent': 'curl/8.14.1', accept: '*/*', ...headers },
      size: 109,
    },
    response: {
      status: ownStatus ?? 200,
      size: 434,
      headers: {
        connection: 'close',
        'content-type': 'application/json',
        date: 'Thu, 01 Jan 2026 00:00:00 GMT',
        server: 'kong/3.9.3',
        via: '1.1 kong/3.9.3',
        'x-kong-proxy-latency': '1',
        'x-kong-request-id': '3f9c2a7be1d04c55a8e6b0d917c4f2a3',
        'x-kong-upstream-latency': '4',
      },
    },
    route: {
      ...times,
      id: 'c4e8d1a0-37b5-4f62-8e19-5a0d2c7b93f4',
      name: 'orders',
      paths: ['/orders'],
      protocols: ['http', 'https'],
      https_redirect_status_code: 426,
      path_handling: 'v0',
      preserve_host: false,
      regex_priority: 0,
      request_buffering: true,
      response_buffering: true,
      strip_path: true,
      service: { id: serviceId },
      ws_id: workspace,
    },
    service: {
      ...times,
      id: serviceId,
      name: 'orders',
      protocol: 'http',
      host: 'orders.test',
      port: 80,
      enabled: true,
      retries: 5,
      connect_timeout: 60000,
      read_timeout: 60000,
      write_timeout: 60000,
      ws_id: workspace,
    },
    latencies: { kong: 1, proxy: 4, receive: 0, request: 5 },
    tries: ownStatus ? [] : [{ ...balancer, ip: '192.0.2.9', port: 80 }],
    upstream_uri: uri.slice('/orders'.length),
    upstream_status: ownStatus ? '' : '200',
    source: ownStatus ? 'kong' : 'upstream',
    client_ip: '192.0.2.1',
    started_at: 1767225600123,
    workspace,
    workspace_name: 'default',
  }
}
