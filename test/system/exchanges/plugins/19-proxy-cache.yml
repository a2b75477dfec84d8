- admin: POST /routes
  json:
    id: <id 183>
    name: cache
    hosts: [ cache.test ]
    service: { name: echo }

- name: "proxy-cache: proxy-cache on cache"
  admin: POST /routes/cache/plugins
  json:
    id: <id 590>
    name: proxy-cache
    config:
      strategy: memory
      vary_headers: [ x-v ]
      vary_query_params: [ a ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        cache_control: false
        cache_ttl: 300
        content_type: [ text/plain, application/json ]
        ignore_uri_case: false
        invalidation: null
        memory: { dictionary_name: kong_db_cache }
        request_method: [ GET, HEAD ]
        response_code: [ 200, 301, 404 ]
        response_headers: { X-Cache-Key: true, X-Cache-Status: true, age: true }
        storage_ttl: null
        strategy: memory
        vary_headers: [ x-v ]
        vary_query_params: [ a ]
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 590>
      instance_name: null
      name: proxy-cache
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 183> }
      service: null
      tags: null
      updated_at: <now>

- name: "proxy-cache: miss"
  http: GET /
  headers: { host: cache.test, x-b3-x-n: "1" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 1>, x-cache-status: Miss }
    body:
      method: GET
      url: /
      headers: { x-n: "1" }
      body: ""

- name: "proxy-cache: hit"
  http: GET /
  headers: { host: cache.test, x-b3-x-n: "2" }
  response:
    status: 200
    headers:
      age: <s>
      content-type: application/json
      x-cache-key: <key 1>
      x-cache-status: Hit
    body:
      method: GET
      url: /
      headers: { x-n: "1" }
      body: ""

- name: "proxy-cache: head is another"
  http: HEAD /
  headers: { host: cache.test, x-b3-x-n: "3" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 2>, x-cache-status: Miss }

- name: "proxy-cache: other query parameter"
  http: GET /?b=1
  headers: { host: cache.test, x-b3-x-n: "4" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 3>, x-cache-status: Miss }
    body:
      method: GET
      url: /?b=1
      headers: { x-n: "4" }
      body: ""

- name: "proxy-cache: varying parameter"
  http: GET /?a=1
  headers: { host: cache.test, x-b3-x-n: "5" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 4>, x-cache-status: Miss }
    body:
      method: GET
      url: /?a=1
      headers: { x-n: "5" }
      body: ""

- name: "proxy-cache: varying header"
  http: GET /
  headers: { host: cache.test, x-b3-x-n: "6", x-v: "1" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 5>, x-cache-status: Miss }
    body:
      method: GET
      url: /
      headers: { x-n: "6", x-v: "1" }
      body: ""

- name: "proxy-cache: post"
  http: POST /
  headers: { host: cache.test, x-b3-x-n: "7" }
  body: x
  response:
    status: 200
    headers: { content-type: application/json, x-cache-status: Bypass }
    body:
      method: POST
      url: /
      headers: { content-length: "1", x-n: "7" }
      body: x

- name: "proxy-cache: status 500"
  http: GET /a
  headers: { host: cache.test, x-b3-x-say: '{"status":500}' }
  response:
    status: 500
    headers: { content-type: application/json, x-cache-key: <key 6>, x-cache-status: Bypass }
    body:
      method: GET
      url: /a
      headers: {}
      body: ""

- name: "proxy-cache: status 404"
  http: GET /b
  headers: { host: cache.test, x-b3-x-say: '{"status":404}' }
  response:
    status: 404
    headers: { content-type: application/json, x-cache-key: <key 7>, x-cache-status: Miss }
    body:
      method: GET
      url: /b
      headers: {}
      body: ""

- name: "proxy-cache: status 404 again"
  http: GET /b
  headers: { host: cache.test }
  response:
    status: 404
    headers:
      age: <s>
      content-type: application/json
      x-cache-key: <key 7>
      x-cache-status: Hit
    body:
      method: GET
      url: /b
      headers: {}
      body: ""

- name: "proxy-cache: charset"
  http: GET /c
  headers:
    host: cache.test
    x-b3-x-say: '{"headers":{"content-type":"application/json; charset=utf-8"}}'
  response:
    status: 200
    headers:
      content-type: application/json; charset=utf-8
      x-cache-key: <key 8>
      x-cache-status: Bypass
    body:
      method: GET
      url: /c
      headers: {}
      body: ""

- name: "proxy-cache: charset again"
  http: GET /c
  headers: { host: cache.test, x-b3-x-n: "8" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 8>, x-cache-status: Miss }
    body:
      method: GET
      url: /c
      headers: { x-n: "8" }
      body: ""

- name: "proxy-cache: cookie"
  http: GET /d
  headers:
    host: cache.test
    x-b3-x-say: '{"headers":{"set-cookie":"a=1","cache-control":"private"}}'
  response:
    status: 200
    headers:
      cache-control: private
      content-type: application/json
      set-cookie: [ a=1 ]
      x-cache-key: <key 9>
      x-cache-status: Bypass
    body:
      method: GET
      url: /d
      headers: {}
      body: ""

- name: "proxy-cache: cookie again"
  http: GET /d
  headers: { host: cache.test }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 9>, x-cache-status: Miss }
    body:
      method: GET
      url: /d
      headers: {}
      body: ""

- name: "proxy-cache: no-cache ignored"
  http: GET /
  headers: { host: cache.test, x-b3-x-n: "9", cache-control: no-cache }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 1>, x-cache-status: Miss }
    body:
      method: GET
      url: /
      headers: { cache-control: no-cache, x-n: "9" }
      body: ""

- http: GET /
  headers: { host: cache.test, x-b3-x-n: "10" }
  save: { cache key: headers.x-cache-key }

- name: "proxy-cache: entry"
  admin: GET /proxy-cache/<cache key>
  view: cache entry
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      keys: [ body, body_len, headers, req_body, status, timestamp, ttl, version ]
      status: 200
      ttl: 300
      version: 1

- name: "proxy-cache: delete entry"
  admin: DELETE /proxy-cache/<cache key>
  response:
    status: 204

- name: "proxy-cache: entry gone"
  admin: GET /proxy-cache/<cache key>
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "proxy-cache: after delete"
  http: GET /
  headers: { host: cache.test, x-b3-x-n: "11" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 1>, x-cache-status: Miss }
    body:
      method: GET
      url: /
      headers: { x-n: "11" }
      body: ""

- name: "proxy-cache: delete all"
  admin: DELETE /proxy-cache
  response:
    status: 204

- name: "proxy-cache: after delete all"
  http: GET /
  headers: { host: cache.test, x-b3-x-n: "12" }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-key: <key 1>, x-cache-status: Miss }
    body:
      method: GET
      url: /
      headers: { x-n: "12" }
      body: ""

- admin: POST /routes
  json:
    id: <id 184>
    name: cachecc
    hosts: [ cachecc.test ]
    service: { name: echo }

- name: "proxy-cache: proxy-cache on cachecc"
  admin: POST /routes/cachecc/plugins
  json:
    id: <id 591>
    name: proxy-cache
    config:
      strategy: memory
      cache_control: true
      response_headers: { X-Cache-Key: false }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        cache_control: true
        response_headers: { X-Cache-Key: false, X-Cache-Status: true, age: true }
        strategy: memory

- name: "proxy-cache: control: none"
  http: GET /1
  headers: { host: cachecc.test }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-status: Bypass }
    body:
      method: GET
      url: /1
      headers: {}
      body: ""

- name: "proxy-cache: control: max-age"
  http: GET /2
  headers: { host: cachecc.test, x-b3-x-say: '{"headers":{"cache-control":"max-age=60"}}' }
  response:
    status: 200
    headers: { cache-control: max-age=60, content-type: application/json, x-cache-status: Miss }
    body:
      method: GET
      url: /2
      headers: {}
      body: ""

- name: "proxy-cache: control: max-age again"
  http: GET /2
  headers: { host: cachecc.test }
  response:
    status: 200
    headers:
      age: <s>
      cache-control: max-age=60
      content-type: application/json
      x-cache-status: Hit
    body:
      method: GET
      url: /2
      headers: {}
      body: ""

- name: "proxy-cache: control: client no-cache"
  http: GET /2
  headers: { host: cachecc.test, cache-control: no-cache }
  response:
    status: 200
    headers: { content-type: application/json, x-cache-status: Bypass }
    body:
      method: GET
      url: /2
      headers: { cache-control: no-cache }
      body: ""

- name: "proxy-cache: control: private"
  http: GET /3
  headers:
    host: cachecc.test
    x-b3-x-say: '{"headers":{"cache-control":"private, max-age=60"}}'
  response:
    status: 200
    headers:
      cache-control: private, max-age=60
      content-type: application/json
      x-cache-status: Bypass
    body:
      method: GET
      url: /3
      headers: {}
      body: ""

- name: "proxy-cache: control: no-store"
  http: GET /4
  headers:
    host: cachecc.test
    cache-control: no-store
    x-b3-x-say: '{"headers":{"cache-control":"max-age=60"}}'
  response:
    status: 200
    headers: { cache-control: max-age=60, content-type: application/json, x-cache-status: Bypass }
    body:
      method: GET
      url: /4
      headers: { cache-control: no-store }
      body: ""

- name: "proxy-cache: control: only-if-cached"
  http: GET /5
  headers: { host: cachecc.test, cache-control: only-if-cached }
  response:
    status: 504
    headers: { content-type: application/json; charset=utf-8 }
    body: |-
      {
        "message":"The response is not in the cache",
        "request_id":"<32>"
      }

- name: "proxy-cache: bad no strategy"
  admin: POST /plugins
  json:
    name: proxy-cache
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { strategy: required field missing }
      message: "schema violation (config.strategy: required field missing)"
      name: schema violation

- name: "proxy-cache: bad method"
  admin: POST /plugins
  json:
    name: proxy-cache
    config:
      strategy: memory
      request_method: [ DELETE ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          request_method: [ "expected one of: HEAD, GET, POST, PATCH, PUT" ]
      message: |-
        schema violation (config.request_method: {
          "expected one of: HEAD, GET, POST, PATCH, PUT"
        })
      name: schema violation

- name: "proxy-cache: bad dictionary"
  admin: POST /plugins
  json:
    name: proxy-cache
    config:
      strategy: memory
      memory: { dictionary_name: x }
  view: sent config
  temporary: true
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        memory: { dictionary_name: x }
        strategy: memory
