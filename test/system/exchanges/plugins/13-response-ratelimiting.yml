- admin: POST /routes
  json:
    id: <id 145>
    name: video
    hosts: [ video.test ]
    service: { name: echo }
  withinOneHour: true

- name: "response-ratelimiting: response-ratelimiting on video"
  admin: POST /routes/video/plugins
  json:
    id: <id 551>
    name: response-ratelimiting
    config:
      limits:
        video: { hour: 3, day: 10 }
        sms: { hour: 1 }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        block_on_first_violation: false
        fault_tolerant: true
        header_name: x-kong-limit
        hide_client_headers: false
        limit_by: consumer
        limits:
          sms: { day: null, hour: 1, minute: null, month: null, second: null, year: null }
          video: { day: 10, hour: 3, minute: null, month: null, second: null, year: null }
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
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 551>
      instance_name: null
      name: response-ratelimiting
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 145> }
      service: null
      tags: null
      updated_at: <now>

- name: "response-ratelimiting: nothing used"
  http: GET /
  headers: { host: video.test }
  response:
    status: 200
    headers:
      content-type: application/json
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "1"
      x-ratelimit-remaining-sms-hour: "1"
      x-ratelimit-remaining-video: "3"
      x-ratelimit-remaining-video-day: "10"
      x-ratelimit-remaining-video-hour: "3"
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-sms: "1", x-ratelimit-remaining-video: "3" }
      body: ""

- name: "response-ratelimiting: one video"
  http: GET /
  headers: { host: video.test, x-say: '{"headers":{"x-kong-limit":"video=1"}}' }
  response:
    status: 200
    headers:
      content-type: application/json
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "1"
      x-ratelimit-remaining-sms-hour: "1"
      x-ratelimit-remaining-video: "3"
      x-ratelimit-remaining-video-day: "9"
      x-ratelimit-remaining-video-hour: "2"
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-sms: "1", x-ratelimit-remaining-video: "3" }
      body: ""

- name: "response-ratelimiting: both"
  http: GET /
  headers: { host: video.test, x-say: '{"headers":{"x-kong-limit":"video=2, sms=1"}}' }
  response:
    status: 200
    headers:
      content-type: application/json
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "1"
      x-ratelimit-remaining-sms-hour: "0"
      x-ratelimit-remaining-video: "2"
      x-ratelimit-remaining-video-day: "7"
      x-ratelimit-remaining-video-hour: "0"
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-sms: "1", x-ratelimit-remaining-video: "2" }
      body: ""

- name: "response-ratelimiting: used up"
  http: GET /
  headers: { host: video.test }
  response:
    status: 200
    headers:
      content-type: application/json
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "0"
      x-ratelimit-remaining-sms-hour: "0"
      x-ratelimit-remaining-video: "0"
      x-ratelimit-remaining-video-day: "7"
      x-ratelimit-remaining-video-hour: "0"
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-sms: "0", x-ratelimit-remaining-video: "0" }
      body: ""

- name: "response-ratelimiting: used up, one more"
  http: GET /
  headers: { host: video.test, x-say: '{"headers":{"x-kong-limit":"video=1"}}' }
  response:
    status: 429
    headers:
      content-length: "0"
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "0"
      x-ratelimit-remaining-sms-hour: "0"
      x-ratelimit-remaining-video: "0"
      x-ratelimit-remaining-video-day: "7"
      x-ratelimit-remaining-video-hour: "0"

- name: "response-ratelimiting: used up, unknown name"
  http: GET /
  headers: { host: video.test, x-say: '{"headers":{"x-kong-limit":"none=1"}}' }
  response:
    status: 200
    headers:
      content-type: application/json
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "0"
      x-ratelimit-remaining-sms-hour: "0"
      x-ratelimit-remaining-video: "0"
      x-ratelimit-remaining-video-day: "7"
      x-ratelimit-remaining-video-hour: "0"
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-sms: "0", x-ratelimit-remaining-video: "0" }
      body: ""

- name: "response-ratelimiting: negative"
  http: GET /
  headers: { host: video.test, x-say: '{"headers":{"x-kong-limit":"video=-1"}}' }
  response:
    status: 200
    headers:
      content-type: application/json
      x-ratelimit-limit-sms-hour: "1"
      x-ratelimit-limit-video-day: "10"
      x-ratelimit-limit-video-hour: "3"
      x-ratelimit-remaining-sms: "0"
      x-ratelimit-remaining-sms-hour: "0"
      x-ratelimit-remaining-video: "0"
      x-ratelimit-remaining-video-day: "7"
      x-ratelimit-remaining-video-hour: "0"
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-sms: "0", x-ratelimit-remaining-video: "0" }
      body: ""

- admin: POST /routes
  json:
    id: <id 146>
    name: videoblock
    hosts: [ videoblock.test ]
    service: { name: echo }

- name: "response-ratelimiting: response-ratelimiting on videoblock"
  admin: POST /routes/videoblock/plugins
  json:
    id: <id 552>
    name: response-ratelimiting
    config:
      limits:
        video: { hour: 1 }
      block_on_first_violation: true
      header_name: X-Used
      hide_client_headers: true
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        block_on_first_violation: true
        header_name: X-Used
        hide_client_headers: true
        limits:
          video: { day: null, hour: 1, minute: null, month: null, second: null, year: null }

- name: "response-ratelimiting: name without number"
  http: GET /
  headers: { host: videoblock.test, x-say: '{"headers":{"x-used":"video"}}' }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-video: "1" }
      body: ""

- name: "response-ratelimiting: own header"
  http: GET /
  headers: { host: videoblock.test, x-say: '{"headers":{"x-used":"video=1"}}' }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { x-ratelimit-remaining-video: "1" }
      body: ""

- name: "response-ratelimiting: own header, used up"
  http: GET /
  headers: { host: videoblock.test }
  response:
    status: 429
    headers: { content-type: application/json; charset=utf-8 }
    body: |-
      {
        "message":"API rate limit exceeded for 'video'",
        "request_id":"<32>"
      }

- name: "response-ratelimiting: bad nothing"
  admin: POST /plugins
  json:
    name: response-ratelimiting
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { limits: required field missing }
      message: "schema violation (config.limits: required field missing)"
      name: schema violation

- name: "response-ratelimiting: bad no name"
  admin: POST /plugins
  json:
    name: response-ratelimiting
    config:
      limits: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { limits: length must be at least 1 }
      message: "schema violation (config.limits: length must be at least 1)"
      name: schema violation

- name: "response-ratelimiting: bad empty"
  admin: POST /plugins
  json:
    name: response-ratelimiting
    config:
      limits:
        a: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          limits:
            "@entity":
              - "at least one of these fields must be non-empty: 'second', 'minute', 'hour', 'day', 'month', 'year'"
      message: |-
        schema violation (config.limits: {
          ["@entity"] = {
            "at least one of these fields must be non-empty: 'second', 'minute', 'hour', 'day', 'month', 'year'"
          }
        })
      name: schema violation

- name: "response-ratelimiting: bad order"
  admin: POST /plugins
  json:
    name: response-ratelimiting
    config:
      limits:
        a: { minute: 5, hour: 1 }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { limits: the limit for hour(1.0) cannot be lower than the limit for minute(5.0) }
      message: "schema violation (config.limits: the limit for hour(1.0) cannot be lower than the limit for minute(5.0))"
      name: schema violation
