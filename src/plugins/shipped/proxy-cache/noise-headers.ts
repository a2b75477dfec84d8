// The request headers that stay out of the cache key, because they differ between requests for the same
// response. A header that is missing here only costs cache misses, but a wrong entry leaks responses.

const patterns = [
  // Request ids and timestamps
  '(?:x-)?(?:kong-|amzn-|ms-client-)?(?:request|correlation)-?id|x-unique-id',
  'x-(?:request|queue)-start|x-timer|x-varnish|postman-token|idempotency-key',
  // Tracing
  'traceparent|tracestate|b3|x-b3-.*|uber-trace-id|ot-tracer-.*|x-datadog-.*|x-instana-.',
  'x-amzn-trace-id|x-cloud-trace-context|sentry-trace|newrelic',
  // Load balancers and CDNs
  'x-(?:original-)?forwarded-for|x-(?:real|client)-ip|true-client-ip|via|cdn-loop|x-amz-cf-id|x-azure-ref',
  'cf-(?:ray|connecting-ip(?:v6)?|ipcountry|visitor)',
  'x-envoy-(?:attempt-count|expected-rq-timeout-ms|external-address)',
  'cloudfront-viewer-address|x-azure-(?:client|socket)ip|x-appgw-trace-id|fastly-client-ip',
  // Browser hints
  '.*user-agent|referer|sec-(?:ch-.*|fetch-.*|gpc|purpose)|purpose|dnt|priority|upgrade-insecure-requests',
  // The connection, and headers that the cache evaluates itself
  'host|connection|keep-alive|te|expect|content-length|cache-control|pragma',
  'if-none-match|if-modified-since|kong-debug',
  // Countdowns from the session and response-ratelimiting plugins
  'session-.*timeout|x-ratelimit-remaining-.*',
]

const noise = new RegExp(`^(?:${patterns.join('|')})$`)

/** @param name  in lower case */
export function isNoise(name: string): boolean {
  return noise.test(name)
}

/** Removes client addresses from `Forwarded`, and Sentry's trace from `baggage`. */
export function withoutNoise(name: string, value: string): string {
  if (name === 'forwarded') return value.replace(/\b(?:for|by)=[^;,]*/gi, '')
  return name === 'baggage' ? value.replace(/(?:^|,) *sentry-[^,]*/g, '') : value
}
