- admin: POST /routes
  json:
    id: <id 132>
    name: rate
    hosts: [ rate.test ]
    service: { name: echo }
  withinOneHour: true

- name: "rate-limiting: rate-limiting on rate"
  admin: POST /routes/rate/plugins
  json:
    id: <id 537>
    name: rate-limiting
    config: { hour: 2, day: 10 }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        day: 10
        error_code: 429
        error_message: API rate limit exceeded
        fault_tolerant: true
        header_name: null
        hide_client_headers: false
        hour: 2
        limit_by: consumer
        minute: null
        month: null
        path: null
        policy: local
        redis:
          database: 0
          host: null
          password: null
          port: 6379
          server_name: null
          ssl: false
          ssl_verify: true
          timeout: 2000
          username: null
        redis_database: 0
        redis_host: null
        redis_password: null
        redis_port: 6379
        redis_server_name: null
        redis_ssl: false
        redis_ssl_verify: true
        redis_timeout: 2000
        redis_username: null
        second: null
        sync_rate: -1
        year: null
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 537>
      instance_name: null
      name: rate-limiting
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 132> }
      service: null
      tags: null
      updated_at: <now>

- name: "rate-limiting: request 1"
  http: GET /
  headers: { host: rate.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "2"
      ratelimit-remaining: "1"
      ratelimit-reset: <s>
      x-ratelimit-limit-day: "10"
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-day: "9"
      x-ratelimit-remaining-hour: "1"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: request 2"
  http: GET /
  headers: { host: rate.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-day: "10"
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-day: "8"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: request 3"
  http: GET /
  headers: { host: rate.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-day: "10"
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-day: "8"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- name: "rate-limiting: request 4"
  http: GET /
  headers: { host: rate.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-day: "10"
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-day: "8"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- name: "rate-limiting: refused, text"
  http: GET /
  headers: { host: rate.test, accept: text/plain }
  response:
    status: 429
    headers:
      content-type: text/plain; charset=utf-8
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-day: "10"
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-day: "8"
      x-ratelimit-remaining-hour: "0"
    body: |
      API rate limit exceeded
      request_id: <32>

- name: "rate-limiting: remaining of the day"
  http: GET /
  headers: { host: rate.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-day: "10"
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-day: "8"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 133>
    name: rateequal
    hosts: [ rateequal.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on rateequal"
  admin: POST /routes/rateequal/plugins
  json:
    id: <id 538>
    name: rate-limiting
    config: { hour: 5, day: 5 }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { day: 5, hour: 5 }

- name: "rate-limiting: two periods, equal"
  http: GET /
  headers: { host: rateequal.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "5"
      ratelimit-remaining: "4"
      ratelimit-reset: <s>
      x-ratelimit-limit-day: "5"
      x-ratelimit-limit-hour: "5"
      x-ratelimit-remaining-day: "4"
      x-ratelimit-remaining-hour: "4"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- admin: POST /routes
  json:
    id: <id 134>
    name: ratehide
    hosts: [ ratehide.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on ratehide"
  admin: POST /routes/ratehide/plugins
  json:
    id: <id 539>
    name: rate-limiting
    config: { hour: 1, hide_client_headers: true, error_code: 503, error_message: Slow "down" }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { error_code: 503, error_message: Slow "down", hide_client_headers: true, hour: 1 }

- name: "rate-limiting: hidden headers"
  http: GET /
  headers: { host: ratehide.test }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: hidden headers, refused"
  http: GET /
  headers: { host: ratehide.test }
  response:
    status: 503
    headers: { content-type: application/json; charset=utf-8 }
    body: |-
      {
        "message":"Slow \"down\"",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 135>
    name: ratekey
    hosts: [ ratekey.test ]
    service: { name: echo }

- name: "rate-limiting: key-auth on ratekey"
  admin: POST /routes/ratekey/plugins
  json:
    id: <id 540>
    name: key-auth
    config: {}
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "rate-limiting: second key of bob"
  admin: POST /consumers/bob/key-auth
  json: { id: <id 29>, key: kb2 }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      consumer: { id: <id 11> }
      created_at: <now>
      id: <id 29>
      key: kb2
      tags: null
      ttl: null

- name: "rate-limiting: rate-limiting on ratekey"
  admin: POST /routes/ratekey/plugins
  json:
    id: <id 541>
    name: rate-limiting
    config: { hour: 1 }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { hour: 1 }

- name: "rate-limiting: by consumer: bob"
  http: GET /
  headers: { host: ratekey.test, apikey: kb }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers:
        apikey: kb
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
      body: ""

- name: "rate-limiting: by consumer: ann"
  http: GET /
  headers: { host: ratekey.test, apikey: ka }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers:
        apikey: ka
        x-consumer-id: <id 12>
        x-consumer-username: ann
        x-credential-identifier: <id 22>
      body: ""

- name: "rate-limiting: by consumer: bob, other key"
  http: GET /
  headers: { host: ratekey.test, apikey: kb2 }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 136>
    name: ratecred
    hosts: [ ratecred.test ]
    service: { name: echo }

- name: "rate-limiting: key-auth on ratecred"
  admin: POST /routes/ratecred/plugins
  json:
    id: <id 542>
    name: key-auth
    config: {}
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "rate-limiting: rate-limiting on ratecred"
  admin: POST /routes/ratecred/plugins
  json:
    id: <id 543>
    name: rate-limiting
    config: { hour: 1, limit_by: credential }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { hour: 1, limit_by: credential }

- name: "rate-limiting: by credential"
  http: GET /
  headers: { host: ratecred.test, apikey: kb }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers:
        apikey: kb
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
      body: ""

- name: "rate-limiting: by credential, other key"
  http: GET /
  headers: { host: ratecred.test, apikey: kb2 }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers:
        apikey: kb2
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 29>
      body: ""

- name: "rate-limiting: by credential, again"
  http: GET /
  headers: { host: ratecred.test, apikey: kb }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 137>
    name: ratehead
    hosts: [ ratehead.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on ratehead"
  admin: POST /routes/ratehead/plugins
  json:
    id: <id 544>
    name: rate-limiting
    config: { hour: 1, limit_by: header, header_name: X-Who }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { header_name: X-Who, hour: 1, limit_by: header }

- name: "rate-limiting: by header: a"
  http: GET /
  headers: { host: ratehead.test, x-who: a }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers: { x-who: a }
      body: ""

- name: "rate-limiting: by header: b"
  http: GET /
  headers: { host: ratehead.test, x-who: b }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers: { x-who: b }
      body: ""

- name: "rate-limiting: by header: a again"
  http: GET /
  headers: { host: ratehead.test, x-who: a }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- name: "rate-limiting: by header: none"
  http: GET /
  headers: { host: ratehead.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: by header: none again"
  http: GET /
  headers: { host: ratehead.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 138>
    name: ratepath
    hosts: [ ratepath.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on ratepath"
  admin: POST /routes/ratepath/plugins
  json:
    id: <id 545>
    name: rate-limiting
    config: { hour: 1, limit_by: path, path: /p }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { hour: 1, limit_by: path, path: /p }

- name: "rate-limiting: by path: /p"
  http: GET /p
  headers: { host: ratepath.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /p
      headers: {}
      body: ""

- name: "rate-limiting: by path: /p?x"
  http: GET /p?x
  headers: { host: ratepath.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- name: "rate-limiting: by path: /p/"
  http: GET /p/
  headers: { host: ratepath.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /p/
      headers: {}
      body: ""

- name: "rate-limiting: by path: /other"
  http: GET /other
  headers: { host: ratepath.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 139>
    name: rateip
    hosts: [ rateip.test ]
    service: { name: echo }

- name: "rate-limiting: key-auth on rateip"
  admin: POST /routes/rateip/plugins
  json:
    id: <id 546>
    name: key-auth
    config: {}
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "rate-limiting: rate-limiting on rateip"
  admin: POST /routes/rateip/plugins
  json:
    id: <id 547>
    name: rate-limiting
    config: { hour: 1, limit_by: ip }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { hour: 1, limit_by: ip }

- name: "rate-limiting: by ip: bob"
  http: GET /
  headers: { host: rateip.test, apikey: kb }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers:
        apikey: kb
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
      body: ""

- name: "rate-limiting: by ip: ann"
  http: GET /
  headers: { host: rateip.test, apikey: ka }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /services
  json: { id: <id 2>, name: two, url: http://127.0.0.1:<echo> }

- admin: POST /routes
  json:
    id: <id 140>
    name: svca
    hosts: [ svca.test ]
    service: { name: two }

- admin: POST /routes
  json:
    id: <id 141>
    name: svcb
    hosts: [ svcb.test ]
    service: { name: two }

- name: "rate-limiting: by service: row"
  admin: POST /services/two/plugins
  json:
    name: rate-limiting
    config: { hour: 1, limit_by: service }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { hour: 1, limit_by: service }

- name: "rate-limiting: by service: route a"
  http: GET /
  headers: { host: svca.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: by service: route b"
  http: GET /
  headers: { host: svcb.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "1"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "1"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 142>
    name: ratecluster
    hosts: [ ratecluster.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on ratecluster"
  admin: POST /routes/ratecluster/plugins
  json:
    id: <id 548>
    name: rate-limiting
    config: { hour: 2, policy: cluster }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { hour: 2, policy: cluster }

- name: "rate-limiting: cluster 1"
  http: GET /
  headers: { host: ratecluster.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "2"
      ratelimit-remaining: "1"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-hour: "1"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: cluster 2"
  http: GET /
  headers: { host: ratecluster.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-hour: "0"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- name: "rate-limiting: cluster 3"
  http: GET /
  headers: { host: ratecluster.test }
  response:
    status: 429
    headers:
      content-type: application/json; charset=utf-8
      ratelimit-limit: "2"
      ratelimit-remaining: "0"
      ratelimit-reset: <s>
      retry-after: <s>
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-hour: "0"
    body: |-
      {
        "message":"API rate limit exceeded",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 143>
    name: rateredis
    hosts: [ rateredis.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on rateredis"
  admin: POST /routes/rateredis/plugins
  json:
    id: <id 549>
    name: rate-limiting
    config:
      hour: 2
      policy: redis
      redis: { host: 127.0.0.1, port: <deaf port>, timeout: 200 }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        hour: 2
        policy: redis
        redis:
          database: 0
          host: 127.0.0.1
          password: null
          port: <deaf port>
          server_name: null
          ssl: false
          ssl_verify: true
          timeout: 200
          username: null

- name: "rate-limiting: store away"
  http: GET /
  headers: { host: rateredis.test }
  response:
    status: 200
    headers:
      content-type: application/json
      ratelimit-limit: "2"
      ratelimit-remaining: "1"
      ratelimit-reset: <s>
      x-ratelimit-limit-hour: "2"
      x-ratelimit-remaining-hour: "1"
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- admin: POST /routes
  json:
    id: <id 144>
    name: ratefault
    hosts: [ ratefault.test ]
    service: { name: echo }

- name: "rate-limiting: rate-limiting on ratefault"
  admin: POST /routes/ratefault/plugins
  json:
    id: <id 550>
    name: rate-limiting
    config:
      hour: 2
      policy: redis
      fault_tolerant: false
      redis_host: 127.0.0.1
      redis_port: <deaf port>
      redis_timeout: 200
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        fault_tolerant: false
        hour: 2
        policy: redis
        redis_host: 127.0.0.1
        redis_port: <deaf port>
        redis_timeout: 200

- name: "rate-limiting: store away, not tolerant"
  http: GET /
  headers: { host: ratefault.test }
  response:
    status: 500
    headers: { content-type: application/json; charset=utf-8 }
    body: |-
      {
        "message":"An unexpected error occurred",
        "request_id":"<32>"
      }

- name: "rate-limiting: bad order"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: { second: 20, hour: 10 }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { config: The limit for hour(10.0) cannot be lower than the limit for second(20.0) }
      message: "schema violation (config: The limit for hour(10.0) cannot be lower than the limit for second(20.0))"
      name: schema violation

- name: "rate-limiting: bad nothing"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        "@entity":
          - "at least one of these fields must be non-empty: 'config.second', 'config.minute', 'config.hour', 'config.day', 'config.month', 'config.year'"
      message: "schema violation (at least one of these fields must be non-empty: 'config.second', 'config.minute', 'config.hour', 'config.day', 'config.month', 'config.year')"
      name: schema violation

- name: "rate-limiting: bad zero"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: { minute: 0 }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { minute: value must be greater than 0 }
      message: "schema violation (config.minute: value must be greater than 0)"
      name: schema violation

- name: "rate-limiting: bad header without name"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: { minute: 1, limit_by: header }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        "@entity": [ failed conditional validation given value of field 'config.limit_by' ]
        config: { header_name: required field missing }
      message: "2 schema violations (failed conditional validation given value of field 'config.limit_by'; config.header_name: required field missing)"
      name: schema violation

- name: "rate-limiting: bad path without path"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: { minute: 1, limit_by: path }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        "@entity": [ failed conditional validation given value of field 'config.limit_by' ]
        config: { path: required field missing }
      message: "2 schema violations (failed conditional validation given value of field 'config.limit_by'; config.path: required field missing)"
      name: schema violation

- name: "rate-limiting: bad redis without host"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: { minute: 1, policy: redis }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        "@entity": [ failed conditional validation given value of field 'config.policy' ]
        config:
          redis: { host: required field missing }
      message: |-
        2 schema violations (failed conditional validation given value of field 'config.policy'; config.redis: {
          host = "required field missing"
        })
      name: schema violation

- name: "rate-limiting: bad old and new differ"
  admin: POST /plugins
  json:
    name: rate-limiting
    config:
      minute: 1
      policy: redis
      redis_host: a
      redis: { host: b }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        redis_host: "both deprecated and new field are used but their values mismatch: redis_host = a vs redis.host = b"
      message: "schema violation (redis_host: both deprecated and new field are used but their values mismatch: redis_host = a vs redis.host = b)"
      name: schema violation

- name: "rate-limiting: bad old name"
  admin: POST /plugins
  json:
    name: rate-limiting
    config: { minute: 1, continue_on_error: true }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { continue_on_error: unknown field }
      message: "schema violation (config.continue_on_error: unknown field)"
      name: schema violation
