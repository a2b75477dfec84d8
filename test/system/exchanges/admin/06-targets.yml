- admin: POST /upstreams
  json: { id: <id 12>, name: other-up }

- name: "target: POST"
  admin: POST /upstreams/<id 8>/targets
  json:
    id: <id 1129>
    target: 127.0.0.1:<upstream>
    weight: 7
    tags: [ t ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1129>
      tags: [ t ]
      target: 127.0.0.1:<upstream>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 7

- name: "target: POST same address"
  admin: POST /upstreams/<id 8>/targets
  json: { target: 127.0.0.1:<upstream> }
  response:
    status: 409
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 5
      fields:
        target: 127.0.0.1:<upstream>
        upstream: { id: <id 8> }
      message: UNIQUE violation detected on '{target="127.0.0.1:<upstream>",upstream={id="<id 8>"}}'
      name: unique constraint violation

- name: "target: POST same address, other upstream"
  admin: POST /upstreams/other-up/targets
  json: { id: <id 1131>, target: 127.0.0.1:<upstream> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1131>
      tags: null
      target: 127.0.0.1:<upstream>
      updated_at: <now.ms>
      upstream: { id: <id 12> }
      weight: 100

- name: "target: POST form"
  admin: POST /upstreams/<id 8>/targets
  headers: { content-type: application/x-www-form-urlencoded }
  body: id=<id 1130>&target=localhost%3A<first>&weight=0
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1130>
      tags: null
      target: localhost:<first>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 0

- name: "target: POST weight -1"
  admin: POST /upstreams/<id 8>/targets
  json: { target: w.example, weight: -1 }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { weight: value should be between 0 and 65535 }
      message: "schema violation (weight: value should be between 0 and 65535)"
      name: schema violation

- name: "target: POST weight text"
  admin: POST /upstreams/<id 8>/targets
  json: { target: w.example, weight: x }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { weight: expected an integer }
      message: "schema violation (weight: expected an integer)"
      name: schema violation

- name: "target: POST port 0"
  admin: POST /upstreams/<id 8>/targets
  json: { id: <id 1132>, target: w.example:0 }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1132>
      tags: null
      target: w.example:0
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 100

- name: "target: POST port 65536"
  admin: POST /upstreams/<id 8>/targets
  json: { target: w.example:65536 }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { target: Invalid target ('w.example:65536'); not a valid hostname or ip address }
      message: "schema violation (target: Invalid target ('w.example:65536'); not a valid hostname or ip address)"
      name: schema violation

- name: "target: POST with scheme"
  admin: POST /upstreams/<id 8>/targets
  json: { target: http://w.example }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { target: Invalid target ('http://w.example'); not a valid hostname or ip address }
      message: "schema violation (target: Invalid target ('http://w.example'); not a valid hostname or ip address)"
      name: schema violation

- name: "target: POST upper case"
  admin: POST /upstreams/<id 8>/targets
  json: { id: <id 1133>, target: Up.Example, weight: 65535 }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1133>
      tags: null
      target: Up.Example:8000
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 65535

- name: "target: POST IPv6 with port"
  admin: POST /upstreams/<id 8>/targets
  json: { id: <id 1134>, target: "[::1]:<upstream>", weight: 0 }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1134>
      tags: null
      target: "[0000:0000:0000:0000:0000:0000:0000:0001]:<upstream>"
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 0

- name: "target: POST unknown field"
  admin: POST /upstreams/<id 8>/targets
  json: { target: w.example, port: 80 }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { port: unknown field }
      message: "schema violation (port: unknown field)"
      name: schema violation

- name: "target: POST null target"
  admin: POST /upstreams/<id 8>/targets
  json: { target: null }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { target: required field missing }
      message: "schema violation (target: required field missing)"
      name: schema violation

- name: "target: GET by id"
  admin: GET /upstreams/<id 8>/targets/<id 1129>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1129>
      tags: [ t ]
      target: 127.0.0.1:<upstream>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 7

- name: "target: GET by address"
  admin: GET /upstreams/<id 8>/targets/localhost:<first>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1130>
      tags: null
      target: localhost:<first>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 0

- name: "target: GET unknown address"
  admin: GET /upstreams/<id 8>/targets/localhost:1
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "target: GET unknown id"
  admin: GET /upstreams/<id 8>/targets/<id 999999>
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "target: HEAD"
  admin: HEAD /upstreams/<id 8>/targets/<id 1129>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }

- name: "target: OPTIONS list"
  admin: OPTIONS /upstreams/<id 8>/targets
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS, POST
      allow: GET, HEAD, OPTIONS, POST

- name: "target: OPTIONS one"
  admin: OPTIONS /upstreams/<id 8>/targets/<id 1129>
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: DELETE, GET, HEAD, OPTIONS, PATCH, PUT
      allow: DELETE, GET, HEAD, OPTIONS, PATCH, PUT

- name: "target: OPTIONS all"
  admin: OPTIONS /upstreams/<id 8>/targets/all
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: GET, HEAD, OPTIONS
      allow: GET, HEAD, OPTIONS

- name: "target: OPTIONS unhealthy"
  admin: OPTIONS /upstreams/<id 8>/targets/<id 1129>/unhealthy
  response:
    status: 204
    headers:
      access-control-allow-headers: Content-Type
      access-control-allow-methods: OPTIONS, PUT
      allow: OPTIONS, PUT

- name: "target: GET unhealthy"
  admin: GET /upstreams/<id 8>/targets/<id 1129>/unhealthy
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: "target: PUT list"
  admin: PUT /upstreams/<id 8>/targets
  json: {}
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }

- name: "target: of unknown upstream"
  admin: GET /upstreams/nobody/targets
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "target: of another upstream"
  admin: GET /upstreams/other-up/targets/<id 1130>
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "target: PATCH by id"
  admin: PATCH /upstreams/<id 8>/targets/<id 1129>
  json: { weight: 8 }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1129>
      tags: [ t ]
      target: 127.0.0.1:<upstream>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 8

- name: "target: PATCH weight null"
  admin: PATCH /upstreams/<id 8>/targets/localhost:<first>
  json: { weight: null }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { weight: required field missing }
      message: "schema violation (weight: required field missing)"
      name: schema violation

- name: "target: PATCH weight too big"
  admin: PATCH /upstreams/<id 8>/targets/<id 1129>
  json: { weight: 65536 }
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { weight: value should be between 0 and 65535 }
      message: "schema violation (weight: value should be between 0 and 65535)"
      name: schema violation

- name: "target: PATCH to a taken address"
  admin: PATCH /upstreams/<id 8>/targets/<id 1129>
  json: { target: localhost:<first> }
  response:
    status: 409
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 5
      fields:
        target: localhost:<first>
        upstream: { id: <id 8> }
      message: UNIQUE violation detected on '{target="localhost:<first>",upstream={id="<id 8>"}}'
      name: unique constraint violation

- name: "target: PATCH unknown"
  admin: PATCH /upstreams/<id 8>/targets/<id 999999>
  json: { weight: 1 }
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "target: PUT by id"
  admin: PUT /upstreams/<id 8>/targets/<id 1129>
  json: { target: 127.0.0.1:<upstream>, weight: 9 }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1129>
      tags: [ t ]
      target: 127.0.0.1:<upstream>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 9

- name: "target: PUT by address"
  admin: PUT /upstreams/<id 8>/targets/localhost:<first>
  json: { weight: 3 }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1130>
      tags: null
      target: localhost:<first>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 3

- name: "target: PUT without anything"
  admin: PUT /upstreams/<id 8>/targets/<id 1129>
  json: {}
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      created_at: <now.ms>
      id: <id 1129>
      tags: [ t ]
      target: 127.0.0.1:<upstream>
      updated_at: <now.ms>
      upstream: { id: <id 8> }
      weight: 9

- name: "target: list"
  admin: GET /upstreams/<id 8>/targets
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now.ms>
          id: <id 1129>
          tags: [ t ]
          target: 127.0.0.1:<upstream>
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 9
        - created_at: <now.ms>
          id: <id 1130>
          tags: null
          target: localhost:<first>
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 3
        - created_at: <now.ms>
          id: <id 1132>
          tags: null
          target: w.example:0
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 100
        - created_at: <now.ms>
          id: <id 1133>
          tags: null
          target: Up.Example:8000
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 65535
        - created_at: <now.ms>
          id: <id 1134>
          tags: null
          target: "[0000:0000:0000:0000:0000:0000:0000:0001]:<upstream>"
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 0
      next: null

- name: "target: list, size 1"
  admin: GET /upstreams/<id 8>/targets?size=1
  view: row count
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body: { data: 1, next: /upstreams/<id 8>/targets?offset=<offset>&size=1, offset: <offset> }

- name: "target: list, size 0"
  admin: GET /upstreams/<id 8>/targets?size=0
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { code: 9, message: size must be an integer between 1 and 1000, name: invalid size }

- name: "target: list by tag"
  admin: GET /upstreams/<id 8>/targets?tags=t
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now.ms>
          id: <id 1129>
          tags: [ t ]
          target: 127.0.0.1:<upstream>
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 9
      next: null

- name: "target: list all"
  admin: GET /upstreams/<id 8>/targets/all?size=50
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now.ms>
          id: <id 1129>
          tags: [ t ]
          target: 127.0.0.1:<upstream>
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 9
        - created_at: <now.ms>
          id: <id 1130>
          tags: null
          target: localhost:<first>
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 3
        - created_at: <now.ms>
          id: <id 1132>
          tags: null
          target: w.example:0
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 100
        - created_at: <now.ms>
          id: <id 1133>
          tags: null
          target: Up.Example:8000
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 65535
        - created_at: <now.ms>
          id: <id 1134>
          tags: null
          target: "[0000:0000:0000:0000:0000:0000:0000:0001]:<upstream>"
          updated_at: <now.ms>
          upstream: { id: <id 8> }
          weight: 0
      next: null

- name: "target: DELETE by address"
  admin: DELETE /upstreams/<id 8>/targets/localhost:<first>
  response:
    status: 204

- name: "target: DELETE by id"
  admin: DELETE /upstreams/<id 8>/targets/<id 1129>
  response:
    status: 204

- name: "target: DELETE unknown"
  admin: DELETE /upstreams/<id 8>/targets/<id 1129>
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }

- name: "upstream with targets: DELETE"
  admin: DELETE /upstreams/<id 8>
  response:
    status: 204

- name: "upstream with targets: its targets"
  admin: GET /upstreams/<id 8>/targets
  response:
    status: 404
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Not found }
