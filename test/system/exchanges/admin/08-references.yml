- name: "reference: route under service"
  admin: POST /services/base/routes
  json:
    id: <id 1136>
    name: under
    paths: [ /u ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
      destinations: null
      headers: null
      hosts: null
      https_redirect_status_code: 426
      id: <id 1136>
      methods: null
      name: under
      path_handling: v0
      paths: [ /u ]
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

- name: "reference: route under service, service in the body"
  admin: POST /services/base/routes
  json:
    id: <id 1138>
    name: forced
    paths: [ /u ]
    service: { id: <id 999999> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
      destinations: null
      headers: null
      hosts: null
      https_redirect_status_code: 426
      id: <id 1138>
      methods: null
      name: forced
      path_handling: v0
      paths: [ /u ]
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

- name: "reference: GET by id under id"
  admin: GET /services/<id 2>/routes/<id 1136>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
      destinations: null
      headers: null
      hosts: null
      https_redirect_status_code: 426
      id: <id 1136>
      methods: null
      name: under
      path_handling: v0
      paths: [ /u ]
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

- name: "reference: PATCH under service"
  admin: PATCH /services/base/routes/under
  json:
    hosts: [ u.example ]
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
      destinations: null
      headers: null
      hosts: [ u.example ]
      https_redirect_status_code: 426
      id: <id 1136>
      methods: null
      name: under
      path_handling: v0
      paths: [ /u ]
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

- name: "reference: PUT new under service"
  admin: PUT /services/base/routes/<id 1139>
  json:
    paths: [ /put ]
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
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

- name: "reference: PUT new name under service"
  admin: PUT /services/base/routes/put-name
  json:
    id: <id 1140>
    paths: [ /put ]
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
      destinations: null
      headers: null
      hosts: null
      https_redirect_status_code: 426
      id: <id 1140>
      methods: null
      name: put-name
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

- name: "reference: DELETE under service"
  admin: DELETE /services/base/routes/forced
  response:
    status: 204

- name: "reference: DELETE again under service"
  admin: DELETE /services/base/routes/forced
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "reference: OPTIONS under service"
  admin: OPTIONS /services/base/routes
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS, POST
      allow: GET, HEAD, OPTIONS, POST

- name: "reference: OPTIONS one under service"
  admin: OPTIONS /services/base/routes/under
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: DELETE, GET, HEAD, OPTIONS, PATCH, PUT
      allow: DELETE, GET, HEAD, OPTIONS, PATCH, PUT

- name: "reference: list under service, size 1"
  admin: GET /services/base/routes?size=1
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          destinations: null
          headers: null
          hosts: [ u.example ]
          https_redirect_status_code: 426
          id: <id 1136>
          methods: null
          name: under
          path_handling: v0
          paths: [ /u ]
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

- name: "reference: the service of a route, by name"
  admin: GET /routes/under/service
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: null
      connect_timeout: null
      created_at: 1500000000
      enabled: true
      host: a.example.
      id: <id 2>
      name: base
      path: null
      port: 65535
      protocol: http
      read_timeout: 1
      retries: null
      tags: [ x, y ]
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 2147483646

- name: "reference: OPTIONS the service of a route"
  admin: OPTIONS /routes/under/service
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: DELETE, GET, HEAD, OPTIONS, PATCH, PUT
      allow: DELETE, GET, HEAD, OPTIONS, PATCH, PUT

- name: "reference: PATCH the service of a route"
  admin: PATCH /routes/under/service
  json: { retries: 4 }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: null
      connect_timeout: null
      created_at: 1500000000
      enabled: true
      host: a.example.
      id: <id 2>
      name: base
      path: null
      port: 65535
      protocol: http
      read_timeout: 1
      retries: 4
      tags: [ x, y ]
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 2147483646

- name: "reference: POST the service of a route"
  admin: POST /routes/under/service
  json: {}
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: "reference: PUT the service of a route"
  admin: PUT /routes/under/service
  json: { name: base, host: put.example }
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

- name: "reference: the service of an unknown route"
  admin: GET /routes/nobody/service
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "reference: plugin under route"
  admin: POST /routes/under/plugins
  json: { id: <id 1137>, name: cors }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        credentials: false
        exposed_headers: null
        headers: null
        max_age: null
        methods: [ GET, HEAD, PUT, PATCH, POST, DELETE, OPTIONS, TRACE, CONNECT ]
        origins: null
        preflight_continue: false
        private_network: false
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 1137>
      instance_name: null
      name: cors
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 1136> }
      service: null
      tags: null
      updated_at: <now>

- name: "reference: plugin under route, twice"
  admin: POST /routes/under/plugins
  json: { name: cors }
  response:
    status: 409
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 5
      fields:
        consumer: null
        name: cors
        route: { id: <id 1136> }
        service: null
      message: UNIQUE violation detected on '{consumer=null,name="cors",route={id="<id 1136>"},service=null}'
      name: unique constraint violation

- name: "reference: plugin under service and route in the body"
  admin: POST /services/base/plugins
  json:
    id: <id 1141>
    name: cors
    route: { id: <id 1136> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        credentials: false
        exposed_headers: null
        headers: null
        max_age: null
        methods: [ GET, HEAD, PUT, PATCH, POST, DELETE, OPTIONS, TRACE, CONNECT ]
        origins: null
        preflight_continue: false
        private_network: false
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 1141>
      instance_name: null
      name: cors
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 1136> }
      service: { id: <id 2> }
      tags: null
      updated_at: <now>

- name: "reference: plugin under consumer"
  admin: POST /consumers/base-person/plugins
  json: { id: <id 1142>, name: request-termination }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        body: null
        content_type: null
        echo: false
        message: null
        status_code: 503
        trigger: null
      consumer: { id: <id 9> }
      created_at: <now>
      enabled: true
      id: <id 1142>
      instance_name: null
      name: request-termination
      protocols: [ grpc, grpcs, http, https ]
      route: null
      service: null
      tags: null
      updated_at: <now>

- name: "reference: plugin under consumer, not allowed"
  admin: POST /consumers/base-person/plugins
  json: { name: cors }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { consumer: value must be null }
      message: "schema violation (consumer: value must be null)"
      name: schema violation

- name: "reference: plugin route"
  admin: GET /plugins/<id 1137>/route
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now>
      destinations: null
      headers: null
      hosts: [ u.example ]
      https_redirect_status_code: 426
      id: <id 1136>
      methods: null
      name: under
      path_handling: v0
      paths: [ /u ]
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

- name: "reference: plugin service, none"
  admin: GET /plugins/<id 1137>/service
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "reference: plugin PATCH under route"
  admin: PATCH /routes/under/plugins/<id 1137>
  json:
    config: { max_age: 5 }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        credentials: false
        exposed_headers: null
        headers: null
        max_age: 5
        methods: [ GET, HEAD, PUT, PATCH, POST, DELETE, OPTIONS, TRACE, CONNECT ]
        origins: null
        preflight_continue: false
        private_network: false
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 1137>
      instance_name: null
      name: cors
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 1136> }
      service: null
      tags: null
      updated_at: <now>

- name: "reference: plugin PUT under route"
  admin: PUT /routes/under/plugins/<id 1137>
  json: { name: cors }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        credentials: false
        exposed_headers: null
        headers: null
        max_age: null
        methods: [ GET, HEAD, PUT, PATCH, POST, DELETE, OPTIONS, TRACE, CONNECT ]
        origins: null
        preflight_continue: false
        private_network: false
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 1137>
      instance_name: null
      name: cors
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 1136> }
      service: null
      tags: null
      updated_at: <now>

- name: "reference: plugin GET under another route"
  admin: GET /routes/put-name/plugins/<id 1137>
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "reference: service with routes: DELETE"
  admin: DELETE /services/base
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 4
      fields: { "@referenced_by": routes }
      message: an existing 'routes' entity references this 'services' entity
      name: foreign key violation

- name: "reference: route with plugins: DELETE"
  admin: DELETE /routes/under
  response:
    status: 204

- name: "reference: route with plugins: its plugin"
  admin: GET /plugins/<id 1137>
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "reference: certificate of a service: used"
  admin: POST /services
  json:
    id: <id 1143>
    name: with-cert
    host: tls.example
    protocol: https
    client_certificate: { id: <id 1107> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: { id: <id 1107> }
      connect_timeout: 60000
      created_at: <now>
      enabled: true
      host: tls.example
      id: <id 1143>
      name: with-cert
      path: null
      port: 80
      protocol: https
      read_timeout: 60000
      retries: 5
      tags: null
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 60000

- name: "reference: certificate of a service: GET"
  admin: GET /services/with-cert/client_certificate
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      cert: <second certificate>
      cert_alt: null
      created_at: <now>
      id: <id 1107>
      key: <second key>
      key_alt: null
      snis: [ "*", "*.left.example", UP.example, a_b.example, dot.example., right.* ]
      tags: null
      updated_at: <now>

- name: "reference: certificate: its services"
  admin: GET /certificates/<id 1107>/services
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - ca_certificates: null
          client_certificate: { id: <id 1107> }
          connect_timeout: 60000
          created_at: <now>
          enabled: true
          host: tls.example
          id: <id 1143>
          name: with-cert
          path: null
          port: 80
          protocol: https
          read_timeout: 60000
          retries: 5
          tags: null
          tls_verify: null
          tls_verify_depth: null
          updated_at: <now>
          write_timeout: 60000
      next: null

- name: "reference: certificate of a service: DELETE"
  admin: DELETE /certificates/<id 1107>
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 4
      fields: { "@referenced_by": services }
      message: an existing 'services' entity references this 'certificates' entity
      name: foreign key violation

- name: "reference: certificate of a service: detach"
  admin: PATCH /services/with-cert
  json: { client_certificate: null }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      ca_certificates: null
      client_certificate: null
      connect_timeout: 60000
      created_at: <now>
      enabled: true
      host: tls.example
      id: <id 1143>
      name: with-cert
      path: null
      port: 80
      protocol: https
      read_timeout: 60000
      retries: 5
      tags: null
      tls_verify: null
      tls_verify_depth: null
      updated_at: <now>
      write_timeout: 60000

- name: "reference: certificate of a service: none"
  admin: GET /services/with-cert/client_certificate
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "reference: certificate of an upstream: used"
  admin: POST /certificates/<id 1107>/upstreams
  json: { id: <id 1144>, name: cert-up }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      algorithm: round-robin
      client_certificate: { id: <id 1107> }
      created_at: <now>
      hash_fallback: none
      hash_fallback_header: null
      hash_fallback_query_arg: null
      hash_fallback_uri_capture: null
      hash_on: none
      hash_on_cookie: null
      hash_on_cookie_path: /
      hash_on_header: null
      hash_on_query_arg: null
      hash_on_uri_capture: null
      healthchecks:
        active:
          concurrency: 10
          headers: null
          healthy:
            http_statuses: [ 200, 302 ]
            interval: 0
            successes: 0
          http_path: /
          https_sni: null
          https_verify_certificate: true
          timeout: 1
          type: http
          unhealthy:
            http_failures: 0
            http_statuses: [ 429, 404, 500, 501, 502, 503, 504, 505 ]
            interval: 0
            tcp_failures: 0
            timeouts: 0
        passive:
          healthy:
            http_statuses: [ 200, 201, 202, 203, 204, 205, 206, 207, 208, 226, 300, 301, 302, 303, 304, 305, 306, 307, 308 ]
            successes: 0
          type: http
          unhealthy:
            http_failures: 0
            http_statuses: [ 429, 500, 503 ]
            tcp_failures: 0
            timeouts: 0
        threshold: 0
      host_header: null
      id: <id 1144>
      name: cert-up
      slots: 10000
      tags: null
      updated_at: <now>
      use_srv_name: false

- name: "reference: certificate of an upstream: DELETE"
  admin: DELETE /certificates/<id 1107>
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 4
      fields: { "@referenced_by": upstreams }
      message: an existing 'upstreams' entity references this 'certificates' entity
      name: foreign key violation

- name: "reference: upstream with certificate: DELETE"
  admin: DELETE /upstreams/cert-up
  response:
    status: 204

- name: "reference: certificate free again: DELETE"
  admin: DELETE /certificates/<id 1107>
  response:
    status: 204
