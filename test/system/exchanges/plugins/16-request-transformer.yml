- admin: POST /routes
  json:
    id: <id 166>
    name: rt
    hosts: [ rt.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rt"
  admin: POST /routes/rt/plugins
  json:
    id: <id 572>
    name: request-transformer
    config:
      remove:
        headers: [ x-del ]
        querystring: [ d ]
        body: [ gone ]
      rename:
        headers: [ x-old:X-Ren ]
        querystring: [ o:r ]
        body: [ old:ren ]
      replace:
        headers: [ x-rep:new, x-none:1 ]
        querystring: [ p:new, none:1 ]
        body: [ rep:new, none:1 ]
      add:
        headers: [ X-New:a:b, x-has:2 ]
        querystring: [ n:1, k:2 ]
        body: [ add:1, has:2 ]
      append:
        headers: [ x-app:2, x-app0:1 ]
        querystring: [ k:3 ]
        body: [ app:2, app0:1 ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          body: [ add:1, has:2 ]
          headers: [ X-New:a:b, x-has:2 ]
          querystring: [ n:1, k:2 ]
        append:
          body: [ app:2, app0:1 ]
          headers: [ x-app:2, x-app0:1 ]
          querystring: [ k:3 ]
        http_method: null
        remove:
          body: [ gone ]
          headers: [ x-del ]
          querystring: [ d ]
        rename:
          body: [ old:ren ]
          headers: [ x-old:X-Ren ]
          querystring: [ o:r ]
        replace:
          body: [ rep:new, none:1 ]
          headers: [ x-rep:new, x-none:1 ]
          querystring: [ p:new, none:1 ]
          uri: null
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 572>
      instance_name: null
      name: request-transformer
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 166> }
      service: null
      tags: null
      updated_at: <now>

- name: "request-transformer: headers and query"
  http: GET /x?d=1&o=2&p=3&k=1&flag&e=
  headers:
    host: rt.test
    x-del: "1"
    x-old: o
    x-rep: r
    x-has: "1"
    x-app: "1"
    x-say: '{"raw":true}'
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /x?e=&flag&k=1&k=3&n=1&p=new&r=2
      headers: { x-app: "1, 2", x-app0: "1", x-has: "1", x-new: a:b, x-ren: o, x-rep: new }
      body: ""
      raw: [ Host, X-New, x-app, x-app, x-app0, x-has, x-ren, x-rep ]

- name: "request-transformer: form"
  http: POST /
  headers: { host: rt.test, content-type: application/x-www-form-urlencoded }
  body: gone=1&old=2&rep=3&has=1&app=1&e=
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /?k=2&k=3&n=1
      headers:
        content-length: "47"
        content-type: application/x-www-form-urlencoded
        x-app: "2"
        x-app0: "1"
        x-has: "2"
        x-new: a:b
      body: ren=2&rep=new&has=1&app=1&e=&add=1&app=2&app0=1

- name: "request-transformer: json"
  http: POST /
  headers: { host: rt.test, content-type: application/json }
  body: '{"gone":1,"old":[],"rep":3,"has":1,"app":1,"nil":null,"o":{}}'
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /?k=2&k=3&n=1
      headers:
        content-length: "85"
        content-type: application/json
        x-app: "2"
        x-app0: "1"
        x-has: "2"
        x-new: a:b
      body: '{"ren":[],"rep":"new","has":1,"app":[1,"2"],"nil":null,"o":{},"add":"1","app0":["1"]}'

- name: "request-transformer: json that is none"
  http: POST /
  headers: { host: rt.test, content-type: application/json }
  body: '{"a":'
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: |-
      {
        "message":"The request body is malformed",
        "request_id":"<32>"
      }

- name: "request-transformer: json array"
  http: POST /
  headers: { host: rt.test, content-type: application/json }
  body: "[1]"
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /?k=2&k=3&n=1
      headers:
        content-length: "3"
        content-type: application/json
        x-app: "2"
        x-app0: "1"
        x-has: "2"
        x-new: a:b
      body: "[1]"

- name: "request-transformer: text"
  http: POST /
  headers: { host: rt.test, content-type: text/plain }
  body: gone=1
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /?k=2&k=3&n=1
      headers:
        content-length: "6"
        content-type: text/plain
        x-app: "2"
        x-app0: "1"
        x-has: "2"
        x-new: a:b
      body: gone=1

- name: "request-transformer: multipart"
  http: POST /
  headers: { host: rt.test, content-type: multipart/form-data; boundary=b }
  body: "--b\r\nContent-Disposition: form-data; name=\"gone\"\r\n\r\n1\r\n--b\r\nContent-Disposition: form-data; name=\"old\"\r\n\r\n2\r\n--b--\r\n"
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /?k=2&k=3&n=1
      headers:
        content-length: "169"
        content-type: multipart/form-data; boundary=b
        x-app: "2"
        x-app0: "1"
        x-has: "2"
        x-new: a:b
      body: "--b\r\nContent-Disposition: form-data; name=\"ren\"\r\n\r\n2\r\n--b\r\nContent-Disposition: form-data; name=\"add\"\r\n\r\n1\r\n--b\r\nContent-Disposition: form-data; name=\"has\"\r\n\r\n2\r\n--b--\r\n"

- admin: POST /routes
  json:
    id: <id 167>
    name: rtre
    hosts: [ rtre.test ]
    service: { name: echo }
    paths: [ ~/u/(?<id>\d+)/(\w+) ]
    strip_path: false

- name: "request-transformer: key-auth on rtre"
  admin: POST /routes/rtre/plugins
  json:
    id: <id 573>
    name: key-auth
    config: {}
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "request-transformer: request-transformer on rtre"
  admin: POST /routes/rtre/plugins
  json:
    id: <id 574>
    name: request-transformer
    config:
      replace: { uri: "/v2/$(uri_captures[2])/$(uri_captures.id)" }
      add:
        headers:
          - x-user:$(headers["x-consumer-username"])
          - x-caller:$((headers['x-user'] ~= nil and headers['x-user']:sub(1, 4) ~= 'bot-' and headers['x-user']) or query_params.user)
          - x-nil:$(headers.none)
          - x-mix:a-$(query_params.q)-b
          - x-lit:$('$(x)')
        querystring: [ u:$(headers.host) ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          body: []
          headers:
            - x-user:$(headers["x-consumer-username"])
            - x-caller:$((headers['x-user'] ~= nil and headers['x-user']:sub(1, 4) ~= 'bot-' and headers['x-user']) or query_params.user)
            - x-nil:$(headers.none)
            - x-mix:a-$(query_params.q)-b
            - x-lit:$('$(x)')
          querystring: [ u:$(headers.host) ]
        replace:
          body: []
          headers: []
          querystring: []
          uri: /v2/$(uri_captures[2])/$(uri_captures.id)

- name: "request-transformer: templates"
  http: GET /u/12/abc?q=1&user=me
  headers: { host: rtre.test, apikey: kb }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /v2/abc/12?q=1&u=rtre.test&user=me
      headers:
        apikey: kb
        x-caller: me
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
        x-lit: $(x)
        x-mix: a-1-b
        x-nil: ""
        x-user: bob
      body: ""

- name: "request-transformer: templates, header wins"
  http: GET /u/12/abc
  headers: { host: rtre.test, apikey: kb, x-user: joe }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /v2/abc/12?u=rtre.test
      headers:
        apikey: kb
        x-caller: joe
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
        x-lit: $(x)
        x-mix: a--b
        x-nil: ""
        x-user: joe
      body: ""

- name: "request-transformer: templates, prefix"
  http: GET /u/12/abc?user=me
  headers: { host: rtre.test, apikey: kb, x-user: bot-1 }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /v2/abc/12?u=rtre.test&user=me
      headers:
        apikey: kb
        x-caller: me
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: <id 21>
        x-lit: $(x)
        x-mix: a--b
        x-nil: ""
        x-user: bot-1
      body: ""

- admin: POST /routes
  json:
    id: <id 168>
    name: rtbad
    hosts: [ rtbad.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rtbad"
  admin: POST /routes/rtbad/plugins
  json:
    id: <id 575>
    name: request-transformer
    config:
      add:
        headers: [ x-a:$(headers.none.more) ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          body: []
          headers: [ x-a:$(headers.none.more) ]
          querystring: []

- name: "request-transformer: template fails"
  http: GET /
  headers: { host: rtbad.test }
  response:
    status: 500
    headers: { content-type: application/json; charset=utf-8 }
    body: |-
      {
        "message":"An unexpected error occurred",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 169>
    name: rtsyntax
    hosts: [ rtsyntax.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rtsyntax"
  admin: POST /routes/rtsyntax/plugins
  json:
    id: <id 576>
    name: request-transformer
    config:
      add:
        headers: [ x-a:$(1 +) ]
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          add:
            headers: [ "template '$(1 +)': <expression> expected near ')'" ]
      message: |-
        schema violation (config.add: {
          headers = {
            "template '$(1 +)': <expression> expected near ')'"
          }
        })
      name: schema violation

- name: "request-transformer: template with a syntax error"
  http: GET /
  headers: { host: rtsyntax.test }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: {}
      body: ""

- admin: POST /routes
  json:
    id: <id 170>
    name: rtmethod
    hosts: [ rtmethod.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rtmethod"
  admin: POST /routes/rtmethod/plugins
  json:
    id: <id 577>
    name: request-transformer
    config:
      http_method: GET
      remove:
        querystring: [ x ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        http_method: GET
        remove:
          body: []
          headers: []
          querystring: [ x ]

- name: "request-transformer: method"
  http: POST /?a=1
  headers: { host: rtmethod.test, content-type: application/x-www-form-urlencoded }
  body: b=2&c=3
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /?a=1&b=2&c=3
      headers: { content-length: "7", content-type: application/x-www-form-urlencoded }
      body: b=2&c=3

- admin: POST /routes
  json:
    id: <id 171>
    name: rtget
    hosts: [ rtget.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rtget"
  admin: POST /routes/rtget/plugins
  json:
    id: <id 578>
    name: request-transformer
    config:
      http_method: POST
      add:
        body: [ a:1 ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          body: [ a:1 ]
          headers: []
          querystring: []
        http_method: POST

- name: "request-transformer: get to post"
  http: GET /
  headers: { host: rtget.test }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /
      headers: { content-length: "0" }
      body: ""

- admin: POST /routes
  json:
    id: <id 172>
    name: rthost
    hosts: [ rthost.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rthost"
  admin: POST /routes/rthost/plugins
  json:
    id: <id 579>
    name: request-transformer
    config:
      replace:
        headers: [ host:other.test ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        replace:
          body: []
          headers: [ host:other.test ]
          querystring: []
          uri: null

- name: "request-transformer: host header"
  http: GET /
  headers: { host: rthost.test }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { host: other.test }
      body: ""

- admin: POST /routes
  json:
    id: <id 173>
    name: rtsame
    hosts: [ rtsame.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rtsame"
  admin: POST /routes/rtsame/plugins
  json:
    id: <id 580>
    name: request-transformer
    config:
      remove:
        headers: [ x-a ]
      add:
        headers: [ 'x-b:$(headers["x-a"])' ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          body: []
          headers: [ 'x-b:$(headers["x-a"])' ]
          querystring: []
        remove:
          body: []
          headers: [ x-a ]
          querystring: []

- name: "request-transformer: template of a removed header"
  http: GET /
  headers: { host: rtsame.test, x-a: "1" }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { x-b: "1" }
      body: ""

- admin: POST /routes
  json:
    id: <id 174>
    name: rtgone
    hosts: [ rtgone.test ]
    service: { name: echo }

- name: "request-transformer: request-transformer on rtgone"
  admin: POST /routes/rtgone/plugins
  json:
    id: <id 581>
    name: request-transformer
    config:
      remove:
        headers: [ x-a ]
      add:
        querystring: [ 'q:$(headers["x-a"])' ]
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        add:
          body: []
          headers: []
          querystring: [ 'q:$(headers["x-a"])' ]
        remove:
          body: []
          headers: [ x-a ]
          querystring: []

- name: "request-transformer: template of a removed header, in the query only"
  http: GET /
  headers: { host: rtgone.test, x-a: "1" }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /?q=1
      headers: {}
      body: ""

- name: "request-transformer: bad method in lower case"
  admin: POST /plugins
  json:
    name: request-transformer
    config: { http_method: get }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { http_method: "invalid value: get" }
      message: "schema violation (config.http_method: invalid value: get)"
      name: schema violation

- name: "request-transformer: bad no value"
  admin: POST /plugins
  json:
    name: request-transformer
    config:
      add:
        querystring: [ a ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          add:
            querystring: [ key 'a' has no value ]
      message: |-
        schema violation (config.add: {
          querystring = {
            "key 'a' has no value"
          }
        })
      name: schema violation

- name: "request-transformer: bad rename without colon"
  admin: POST /plugins
  json:
    name: request-transformer
    config:
      rename:
        headers: [ a ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          rename:
            headers: [ "invalid value: a" ]
      message: |-
        schema violation (config.rename: {
          headers = {
            "invalid value: a"
          }
        })
      name: schema violation

- name: "request-transformer: bad template syntax"
  admin: POST /plugins
  json:
    name: request-transformer
    config:
      add:
        headers: [ a:$(1 +) ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          add:
            headers: [ "template '$(1 +)': <expression> expected near ')'" ]
      message: |-
        schema violation (config.add: {
          headers = {
            "template '$(1 +)': <expression> expected near ')'"
          }
        })
      name: schema violation

- name: "request-transformer: bad header name"
  admin: POST /plugins
  json:
    name: request-transformer
    config:
      add:
        headers: [ a b:1 ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          add:
            headers: [ "'a b' is not a valid header" ]
      message: |-
        schema violation (config.add: {
          headers = {
            "'a b' is not a valid header"
          }
        })
      name: schema violation
