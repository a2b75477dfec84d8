- admin: POST /routes
  json:
    id: <id 175>
    name: rs
    hosts: [ rs.test ]
    service: { name: echo }

- name: "response-transformer: response-transformer on rs"
  admin: POST /routes/rs/plugins
  json:
    id: <id 582>
    name: response-transformer
    config:
      remove:
        headers: [ x-gone, x-part:b ]
        json: [ gone ]
      rename:
        headers: [ x-old:X-Ren ]
        json: [ old:ren ]
      replace:
        headers: [ x-rep:new, x-none:1 ]
        json: [ rep:7, none:1 ]
        json_types: [ number, number ]
      add:
        headers: [ x-add:1, x-has:2 ]
        json: [ add:true, has:2 ]
        json_types: [ boolean, string ]
      append:
        headers: [ x-app:2 ]
        json: [ list:3, one:2 ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          headers: [ x-add:1, x-has:2 ]
          json: [ add:true, has:2 ]
          json_types: [ boolean, string ]
        append:
          headers: [ x-app:2 ]
          json: [ list:3, one:2 ]
          json_types: []
        remove:
          headers: [ x-gone, x-part:b ]
          json: [ gone ]
        rename:
          headers: [ x-old:X-Ren ]
          json: [ old:ren ]
        replace:
          headers: [ x-rep:new, x-none:1 ]
          json: [ rep:7, none:1 ]
          json_types: [ number, number ]
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 582>
      instance_name: null
      name: response-transformer
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 175> }
      service: null
      tags: null
      updated_at: <now>

- name: "response-transformer: json"
  http: GET /
  headers:
    host: rs.test
    x-say: '{"headers":{"x-gone":"1","x-part":"a,b","x-old":"o","x-rep":"r","x-has":"1","x-app":"1"},"body":"{\"gone\":1,\"old\":2,\"rep\":3,\"has\":1,\"list\":[1,2],\"one\":1,\"e\":[],\"o\":{},\"n\":null}"}'
  response:
    status: 200
    headers:
      content-type: application/json
      x-add: "1"
      x-app: 1, 2
      x-has: "1"
      x-ren: o
      x-rep: new
    body:
      ren: 2
      rep: 7
      has: 1
      list: [ 1, 2, "3" ]
      one: [ 1, "2" ]
      e: []
      o: {}
      n: null
      add: true

- name: "response-transformer: no json"
  http: GET /
  headers:
    host: rs.test
    x-say: '{"headers":{"content-type":"text/plain"},"body":"hello"}'
  response:
    status: 200
    headers: { content-type: text/plain; charset=UTF-8, x-add: "1", x-app: "2", x-has: "2" }
    body: hello

- name: "response-transformer: bad json"
  http: GET /
  headers: { host: rs.test, x-say: '{"body":"{\"a\":"}' }
  response:
    status: 502
    headers: { content-type: text/plain; charset=utf-8, x-add: "1", x-app: "2", x-has: "2" }
    body: |
      An invalid response was received from the upstream server
      request_id: <32>

- admin: POST /routes
  json:
    id: <id 176>
    name: rstype
    hosts: [ rstype.test ]
    service: { name: echo }

- name: "response-transformer: response-transformer on rstype"
  admin: POST /routes/rstype/plugins
  json:
    id: <id 583>
    name: response-transformer
    config:
      replace:
        headers: [ content-type:application/x ]
      add:
        json: [ a:1 ]
        headers: [ x-a:1, x-a:2 ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          headers: [ x-a:1, x-a:2 ]
          json: [ a:1 ]
          json_types: []
        replace:
          headers: [ content-type:application/x ]
          json: []
          json_types: []

- name: "response-transformer: content type replaced"
  http: GET /
  headers: { host: rstype.test, x-say: '{"body":"{}"}' }
  response:
    status: 200
    headers: { content-type: application/x, x-a: "2" }
    body: {}

- name: "response-transformer: json with charset"
  http: GET /
  headers:
    host: rs.test
    x-say: '{"headers":{"content-type":"application/json; charset=utf-8"},"body":"{\"old\":1,\"list\":[]}"}'
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8, x-add: "1", x-app: "2", x-has: "2" }
    body:
      ren: 1
      list: [ "3" ]
      add: true
      has: "2"
      one: [ "2" ]

- name: "response-transformer: json array"
  http: GET /
  headers: { host: rs.test, x-say: '{"body":"[{\"gone\":1}]"}' }
  response:
    status: 200
    headers: { content-type: application/json, x-add: "1", x-app: "2", x-has: "2" }
    body: '[{"gone":1}]'

- name: "response-transformer: big numbers"
  http: GET /
  headers:
    host: rs.test
    x-say: '{"body":"{\"big\":12345678901234567890,\"f\":1.0,\"s\":\"\\u00e9/\"}"}'
  response:
    status: 200
    headers: { content-type: application/json, x-add: "1", x-app: "2", x-has: "2" }
    body: '{"big":12345678901234567890,"f":1.0,"s":"\u00e9/","add":true,"has":"2","list":["3"],"one":["2"]}'

- admin: POST /routes
  json:
    id: <id 177>
    name: plain
    hosts: [ plain.test ]
    service: { name: echo }

- name: "response-transformer: text without the plugin"
  http: GET /
  headers:
    host: plain.test
    x-say: '{"headers":{"content-type":"text/plain"},"body":"hello"}'
  response:
    status: 200
    headers: { content-type: text/plain; charset=UTF-8 }
    body: hello

- name: "response-transformer: upstream error"
  http: GET /x
  headers: { host: rs.test, x-say: '{"status":500,"body":"{\"old\":1}"}' }
  response:
    status: 500
    headers: { content-type: application/json, x-add: "1", x-app: "2", x-has: "2" }
    body:
      ren: 1
      add: true
      has: "2"
      list: [ "3" ]
      one: [ "2" ]

- name: "response-transformer: bad type"
  admin: POST /plugins
  json:
    name: response-transformer
    config:
      add:
        json: [ a:1 ]
        json_types: [ date ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          add:
            json_types: [ "expected one of: boolean, number, string" ]
      message: |-
        schema violation (config.add: {
          json_types = {
            "expected one of: boolean, number, string"
          }
        })
      name: schema violation

- name: "response-transformer: bad no value"
  admin: POST /plugins
  json:
    name: response-transformer
    config:
      add:
        headers: [ a ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          add:
            headers: [ "invalid value: a" ]
      message: |-
        schema violation (config.add: {
          headers = {
            "invalid value: a"
          }
        })
      name: schema violation
