- name: "breaker: first 500"
  http: GET /
  headers: { host: trip-http.example, x-do: "status=500,body=x" }
  response:
    status: 500
    headers:
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: x

- name: "breaker: 404 does not count"
  http: GET /
  headers: { host: trip-http.example, x-do: "status=404,body=x" }
  response:
    status: 404
    headers:
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: x

- name: "breaker: good one between"
  http: GET /
  headers: { host: trip-http.example }
  response:
    status: 200
    headers:
      content-type: application/json
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body:
      upstream: <first>
      method: GET
      url: /
      headers:
        connection: keep-alive
        host: 127.0.0.1:<first>
        via: 1.1 troop/<version>
        x-forwarded-for: 127.0.0.1
        x-forwarded-host: trip-http.example
        x-forwarded-path: /
        x-forwarded-port: <proxyPort>
        x-forwarded-proto: http
        x-kong-request-id: <32>
        x-real-ip: 127.0.0.1
      body: ""

- name: "breaker: second 500"
  http: GET /
  headers: { host: trip-http.example, x-do: "status=500,body=x" }
  response:
    status: 500
    headers:
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: x

# Kong's breaker is open by now. In Troop, the good response has reset the count.
- http: GET /
  headers: { host: trip-http.example, x-do: "status=500,body=x" }

- admin: GET /upstreams/trip-http.pool/health
  until: '"health":"UNHEALTHY"'

- name: "breaker: open"
  http: GET /
  headers: { host: trip-http.example }
  response:
    status: 503
    headers:
      content-type: application/json; charset=utf-8
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: |-
      {
        "message":"failure to get a peer from the ring-balancer",
        "request_id":"<32>"
      }

- name: "breaker: open, html"
  http: GET /
  headers: { host: trip-http.example, accept: text/html }
  response:
    status: 503
    headers:
      content-type: text/html; charset=utf-8
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: |
      <!doctype html>
      <html>
        <head>
          <meta charset="utf-8">
          <title>Error</title>
        </head>
        <body>
          <h1>Error</h1>
          <p>failure to get a peer from the ring-balancer.</p>
          <p>request_id: <32></p>
        </body>
      </html>

- name: "breaker: health shown"
  admin: GET /upstreams/trip-http.pool/health
  view: first health
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body: UNHEALTHY

- name: "breaker: own status list, 500"
  http: GET /
  headers: { host: trip-own.example, x-do: "status=500,body=x" }
  response:
    status: 500
    headers:
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: x

- name: "breaker: own status list, 418"
  http: GET /
  headers: { host: trip-own.example, x-do: "status=418,body=x" }
  response:
    status: 418
    headers:
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: x

- admin: GET /upstreams/trip-own.pool/health
  until: '"health":"UNHEALTHY"'

- name: "breaker: own status list, open"
  http: GET /
  headers: { host: trip-own.example }
  response:
    status: 503
    headers:
      content-type: application/json; charset=utf-8
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: |-
      {
        "message":"failure to get a peer from the ring-balancer",
        "request_id":"<32>"
      }

- name: "breaker: time-out"
  http: GET /
  headers: { host: trip-timeout.example, x-do: hang }
  response:
    status: 504
    headers:
      content-type: text/plain; charset=utf-8
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: |
      The upstream server is timing out
      request_id: <32>

- admin: GET /upstreams/trip-timeout.pool/health
  until: '"health":"UNHEALTHY"'

- name: "breaker: open after a time-out"
  http: GET /
  headers: { host: trip-timeout.example }
  response:
    status: 503
    headers:
      content-type: application/json; charset=utf-8
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: |-
      {
        "message":"failure to get a peer from the ring-balancer",
        "request_id":"<32>"
      }

- name: "breaker: refusing target taken out"
  http: GET /
  headers: { host: trip-tcp.example }
  repeat: 20
  response:
    body: { <first>: 20 }

- name: "breaker: half of the weight fails"
  http: GET /
  headers: { host: threshold.example, x-do: "status=500,body=x" }
  response:
    status: 500
    headers:
      server: troop/<version>
      via: 1.1 troop/<version>
      x-kong-proxy-latency: <ms>
      x-kong-request-id: <32>
      x-kong-upstream-latency: <ms>
    body: x

- admin: GET /upstreams/threshold.pool/health
  until: '"health":"UNHEALTHY"'

- name: "breaker: below the threshold"
  http: GET /
  headers: { host: threshold.example }
  repeat: 6
  response:
    body: { "503": 6 }
