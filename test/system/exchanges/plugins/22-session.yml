- admin: POST /routes
  json:
    id: <id 188>
    name: sess
    hosts: [ sess.test ]
    service: { name: echo }

- name: "session: session on sess"
  admin: POST /routes/sess/plugins
  json:
    id: <id 595>
    name: session
    config:
      secret: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
      cookie_name: session
      logout_methods: [ POST, DELETE ]
      response_headers: [ id, timeout ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        absolute_timeout: 86400
        audience: default
        cookie_domain: null
        cookie_http_only: true
        cookie_name: session
        cookie_path: /
        cookie_same_site: Strict
        cookie_secure: true
        idling_timeout: 900
        logout_methods: [ POST, DELETE ]
        logout_post_arg: session_logout
        logout_query_arg: session_logout
        read_body_for_logout: false
        remember: false
        remember_absolute_timeout: 2592000
        remember_cookie_name: remember
        remember_rolling_timeout: 604800
        request_headers: null
        response_headers: [ id, timeout ]
        rolling_timeout: 3600
        secret: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
        stale_ttl: 10
        storage: cookie
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 595>
      instance_name: null
      name: session
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 188> }
      service: null
      tags: null
      updated_at: <now>

- name: "session: key-auth on sess"
  admin: POST /routes/sess/plugins
  json:
    id: <id 596>
    name: key-auth
    config: { anonymous: anon }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { anonymous: anon }

- name: "session: request-termination on sess for anon"
  admin: POST /routes/sess/plugins
  json:
    id: <id 597>
    name: request-termination
    config: {}
    consumer: { id: <id 13> }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "session: no cookie"
  http: GET /
  headers: { host: sess.test }
  response:
    status: 503
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Service unavailable }

- name: "session: login"
  http: GET /
  headers: { host: sess.test, apikey: kb }
  save: { cookie: cookies, damaged cookie: damagedCookies }
  response:
    status: 200
    headers:
      content-type: application/json
      session-id: <session-id>
      session-timeout: <s>
      set-cookie: [ session=<cookie>; Path=/; SameSite=Strict; Secure; HttpOnly ]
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

- name: "session: cookie alone"
  http: GET /
  headers: { host: sess.test, cookie: a=1; <cookie> }
  response:
    status: 200
    headers: { content-type: application/json, session-id: <session-id>, session-timeout: <s> }
    body:
      method: GET
      url: /
      headers:
        cookie: a=1
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
      body: ""

- name: "session: cookie and other key"
  http: GET /
  headers: { host: sess.test, cookie: <cookie>, apikey: ka }
  response:
    status: 200
    headers: { content-type: application/json, session-id: <session-id>, session-timeout: <s> }
    body:
      method: GET
      url: /
      headers:
        apikey: ka
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
      body: ""

- name: "session: cookie damaged"
  http: GET /
  headers: { host: sess.test, cookie: <damaged cookie> }
  response:
    status: 503
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Service unavailable }

- name: "session: logout by query"
  http: DELETE /?session_logout=true
  headers: { host: sess.test, cookie: <cookie> }
  response:
    status: 200
    headers:
      content-length: "0"
      set-cookie:
        - session=; Path=/; SameSite=Strict; Secure; HttpOnly; Expires=Thu, 01 Jan 1970 00:00:01 GMT; Max-Age=0

- name: "session: logout, wrong method"
  http: GET /?session_logout=true
  headers: { host: sess.test, cookie: <cookie> }
  response:
    status: 503
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Service unavailable }

- admin: POST /routes
  json:
    id: <id 189>
    name: sesskong
    hosts: [ sesskong.test ]
    service: { name: echo }

- name: "session: session on sesskong"
  admin: POST /routes/sesskong/plugins
  json:
    id: <id 598>
    name: session
    config:
      storage: kong
      secret: yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy
      cookie_same_site: Lax
      cookie_secure: false
      cookie_http_only: false
      remember: true
      cookie_lifetime: 60
      cookie_path: /a
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        cookie_http_only: false
        cookie_path: /a
        cookie_same_site: Lax
        cookie_secure: false
        remember: true
        secret: yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy
        storage: kong

- name: "session: key-auth on sesskong"
  admin: POST /routes/sesskong/plugins
  json:
    id: <id 599>
    name: key-auth
    config: { anonymous: anon }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { anonymous: anon }

- name: "session: kept in the database"
  http: GET /
  headers: { host: sesskong.test, apikey: ka }
  save: { cookies: cookies }
  response:
    status: 200
    headers:
      content-type: application/json
      set-cookie:
        - session=<cookie>; Path=/a; SameSite=Lax
        - remember=<cookie>; Path=/a; SameSite=Lax; Expires=<date>; Max-Age=604800
    body:
      method: GET
      url: /
      headers:
        apikey: ka
        x-consumer-id: <id 12>
        x-consumer-username: ann
        x-credential-identifier: <id 22>
      body: ""

- name: "session: kept in the database, cookie"
  http: GET /
  headers: { host: sesskong.test, cookie: <cookies> }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers:
        x-consumer-id: <id 12>
        x-consumer-username: ann
        x-credential-identifier: <id 22>
      body: ""

- name: "session: logout"
  http: POST /?session_logout=1
  headers: { host: sesskong.test, cookie: <cookies> }
  response:
    status: 200
    headers:
      content-length: "0"
      set-cookie:
        - session=; Path=/a; SameSite=Lax; Expires=Thu, 01 Jan 1970 00:00:01 GMT; Max-Age=0
        - remember=; Path=/a; SameSite=Lax; Expires=Thu, 01 Jan 1970 00:00:01 GMT; Max-Age=0

- name: "session: after logout"
  http: GET /
  headers: { host: sesskong.test, cookie: <cookies> }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { x-anonymous-consumer: "true", x-consumer-id: <id 13>, x-consumer-username: anon }
      body: ""

- name: "session: bad storage"
  admin: POST /plugins
  json:
    name: session
    config: { storage: redis }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { storage: "expected one of: cookie, kong" }
      message: "schema violation (config.storage: expected one of: cookie, kong)"
      name: schema violation

- name: "session: bad same site"
  admin: POST /plugins
  json:
    name: session
    config: { cookie_same_site: x }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { cookie_same_site: "expected one of: Strict, Lax, None, Default" }
      message: "schema violation (config.cookie_same_site: expected one of: Strict, Lax, None, Default)"
      name: schema violation
