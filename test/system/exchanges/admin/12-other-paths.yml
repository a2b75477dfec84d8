- name: OPTIONS /
  admin: OPTIONS /
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS
      allow: GET, HEAD, OPTIONS

- name: OPTIONS /consumers
  admin: OPTIONS /consumers
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS, POST
      allow: GET, HEAD, OPTIONS, POST

- name: OPTIONS /status
  admin: OPTIONS /status
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS
      allow: GET, HEAD, OPTIONS

- name: OPTIONS /tags
  admin: OPTIONS /tags
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS, POST
      allow: GET, HEAD, OPTIONS, POST

- name: OPTIONS /plugins/enabled
  admin: OPTIONS /plugins/enabled
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS
      allow: GET, HEAD, OPTIONS

- name: POST /status
  admin: POST /status
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: DELETE /endpoints
  admin: DELETE /endpoints
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: PUT /schemas/plugins/cors
  admin: PUT /schemas/plugins/cors
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: GET //services
  admin: GET //services
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /Services
  admin: GET /Services
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /services/base/
  admin: GET /services/base/
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: null
      connect_timeout: 60000
      created_at: <now>
      enabled: true
      host: put.example
      id: <id 2>
      name: base
      path: null
      port: 80
      protocol: http
      read_timeout: 60000
      retries: 5
      tags: null
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 60000

- name: GET /services/base/nothing
  admin: GET /services/base/nothing
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /consumers/page-1/key-auth/
  admin: GET /consumers/page-1/key-auth/
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: []
      next: null

- name: GET /services/%62ase
  admin: GET /services/%62ase
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: null
      connect_timeout: 60000
      created_at: <now>
      enabled: true
      host: put.example
      id: <id 2>
      name: base
      path: null
      port: 80
      protocol: http
      read_timeout: 60000
      retries: 5
      tags: null
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 60000

- name: GET /services/base%2F
  admin: GET /services/base%2F
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 10
      message: "invalid value 'base/': the only accepted ascii characters are alphanumerics or ., -, _, and ~"
      name: invalid unique name

- name: GET /services/00000000-0000-0000-0000-00000000000
  admin: GET /services/00000000-0000-0000-0000-00000000000
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /services/a%00b
  admin: GET /services/a%00b
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: The path is not percent-encoded UTF-8 }

- name: GET /services/%zz
  admin: GET /services/%zz
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: The path is not percent-encoded UTF-8 }

- name: GET /targets/x
  admin: GET /targets/x
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /snis/x/certificate
  admin: GET /snis/x/certificate
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /filter-chains
  admin: GET /filter-chains
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /licenses
  admin: GET /licenses
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /default/services
  admin: GET /default/services
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /partials
  admin: GET /partials
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /rbac/users
  admin: GET /rbac/users
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: GET /robots.txt
  admin: GET /robots.txt
  response:
    status: 200
    headers: { content-type: text/plain; charset=utf-8 }
    body: |
      User-agent: *
      Disallow: /

- name: GET /debug/node/log-level/
  admin: GET /debug/node/log-level/
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: "log level: info" }

- name: PUT /debug/node/log-level/loud
  admin: PUT /debug/node/log-level/loud
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: "unknown log level: loud" }

- name: HEAD /consumers
  admin: HEAD /consumers
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }

- name: HEAD /nothing/here
  admin: HEAD /nothing/here
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }

- name: TRACE /services
  admin: TRACE /services
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: "CORS: simple"
  admin: GET /services/base
  headers: { origin: https://ui.example }
  response:
    status: 403
    headers:
      access-control-allow-origin: https://ui.example
      content-type: application/json; charset=utf-8
    body: { message: Origin https://ui.example is not in admin_api_origins }

- name: "CORS: preflight"
  admin: OPTIONS /services/base
  headers:
    origin: https://ui.example
    access-control-request-method: PATCH
    access-control-request-headers: x-one
  response:
    status: 403
    headers:
      access-control-allow-origin: https://ui.example
      content-type: application/json; charset=utf-8
    body: { message: Origin https://ui.example is not in admin_api_origins }

- name: Accept xml
  admin: GET /services/nobody
  headers: { accept: application/xml }
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: Accept html on a list
  admin: GET /services/base/routes?size=1
  headers: { accept: text/html }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          destinations: null
          headers: null
          hosts: null
          https_redirect_status_code: 426
          id: <id 1139>
          methods: null
          name: null
          path_handling: v0
          paths: [ /put ]
          preserve_host: false
          protocols: [ http, https ]
          regex_priority: 0
          request_buffering: true
          response_buffering: true
          service: { id: <id 2> }
          snis: null
          sources: null
          strip_path: true
          tags: null
          updated_at: <now>
      next: /services/base/routes?offset=<offset>&size=1
      offset: <offset>

- name: If-None-Match
  admin: GET /services/base
  headers: { if-none-match: "*" }
  response:
    status: 304

- name: gzip wanted
  admin: GET /services/base?
  headers: { accept-encoding: gzip }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: null
      connect_timeout: 60000
      created_at: <now>
      enabled: true
      host: put.example
      id: <id 2>
      name: base
      path: null
      port: 80
      protocol: http
      read_timeout: 60000
      retries: 5
      tags: null
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 60000
