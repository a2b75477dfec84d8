- admin: POST /consumers
  json:
    id: <id 101>
    username: page-1
    tags: [ odd, low, with blank ]

- admin: POST /consumers
  json:
    id: <id 102>
    username: page-2
    tags: [ even, low, with blank ]

- admin: POST /consumers
  json:
    id: <id 103>
    username: page-3
    tags: [ odd, low, with blank ]

- admin: POST /consumers
  json:
    id: <id 104>
    username: page-4
    tags: [ even, low, with blank ]

- admin: POST /consumers
  json:
    id: <id 105>
    username: page-5
    tags: [ odd, high, with blank ]

- admin: POST /consumers
  json:
    id: <id 106>
    username: page-6
    tags: [ even, high, with blank ]

- admin: POST /consumers
  json:
    id: <id 107>
    username: page-7
    tags: [ odd, high, with blank ]

- admin: DELETE /consumers/base-person

- admin: DELETE /consumers/other

- name: page 1 of 3
  admin: GET /consumers?size=3
  save: { next: body.next }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          custom_id: null
          id: <id 101>
          tags: [ odd, low, with blank ]
          updated_at: <now>
          username: page-1
        - created_at: <now>
          custom_id: null
          id: <id 102>
          tags: [ even, low, with blank ]
          updated_at: <now>
          username: page-2
        - created_at: <now>
          custom_id: null
          id: <id 103>
          tags: [ odd, low, with blank ]
          updated_at: <now>
          username: page-3
      next: /consumers?offset=<offset>&size=3
      offset: <offset>

- name: page 2 of 3
  admin: GET <next>
  save: { next: body.next }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          custom_id: null
          id: <id 104>
          tags: [ even, low, with blank ]
          updated_at: <now>
          username: page-4
        - created_at: <now>
          custom_id: null
          id: <id 105>
          tags: [ odd, high, with blank ]
          updated_at: <now>
          username: page-5
        - created_at: <now>
          custom_id: null
          id: <id 106>
          tags: [ even, high, with blank ]
          updated_at: <now>
          username: page-6
      next: /consumers?offset=<offset>&size=3
      offset: <offset>

- name: page 3 of 3
  admin: GET <next>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          custom_id: null
          id: <id 107>
          tags: [ odd, high, with blank ]
          updated_at: <now>
          username: page-7
      next: null

- name: page 1 with tags
  admin: GET /consumers?tags=odd/high&size=2
  save: { next: body.next, offset: body.offset }
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          custom_id: null
          id: <id 101>
          tags: [ odd, low, with blank ]
          updated_at: <now>
          username: page-1
        - created_at: <now>
          custom_id: null
          id: <id 103>
          tags: [ odd, low, with blank ]
          updated_at: <now>
          username: page-3
      next: /consumers?offset=<offset>&tags=odd%2Fhigh&size=2
      offset: <offset>

- name: page 2 with tags
  admin: GET <next>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          custom_id: null
          id: <id 105>
          tags: [ odd, high, with blank ]
          updated_at: <now>
          username: page-5
        - created_at: <now>
          custom_id: null
          id: <id 106>
          tags: [ even, high, with blank ]
          updated_at: <now>
          username: page-6
      next: /consumers?offset=<offset>&tags=odd%2Fhigh&size=2
      offset: <offset>

- name: page by offset alone
  admin: GET /consumers?offset=<offset>
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - created_at: <now>
          custom_id: null
          id: <id 104>
          tags: [ even, low, with blank ]
          updated_at: <now>
          username: page-4
        - created_at: <now>
          custom_id: null
          id: <id 105>
          tags: [ odd, high, with blank ]
          updated_at: <now>
          username: page-5
        - created_at: <now>
          custom_id: null
          id: <id 106>
          tags: [ even, high, with blank ]
          updated_at: <now>
          username: page-6
        - created_at: <now>
          custom_id: null
          id: <id 107>
          tags: [ odd, high, with blank ]
          updated_at: <now>
          username: page-7
      next: null

- name: list ?tags=odd,high
  admin: GET /consumers?tags=odd,high
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-5, page-7 ]
      next: null

- name: list ?tags=even/high
  admin: GET /consumers?tags=even/high
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-2, page-4, page-5, page-6, page-7 ]
      next: null

- name: list ?tags=none
  admin: GET /consumers?tags=none
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: []
      next: null

- name: list ?tags=with%20blank&size=1
  admin: GET /consumers?tags=with%20blank&size=1
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-1 ]
      next: /consumers?offset=<offset>&tags=with%20blank&size=1
      offset: <offset>

- name: list ?tags=odd&tags=even
  admin: GET /consumers?tags=odd&tags=even
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-1, page-3, page-5, page-7 ]
      next: null

- name: list ?tags=odd,
  admin: GET /consumers?tags=odd,
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: []
      next: null

- name: list ?tags=/odd
  admin: GET /consumers?tags=/odd
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 11
      message: "invalid option (tags: invalid filter syntax)"
      name: invalid options
      options: { tags: invalid filter syntax }

- name: list ?tags=odd,odd
  admin: GET /consumers?tags=odd,odd
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-1, page-3, page-5, page-7 ]
      next: null

- name: list ?tags=%C3%A9
  admin: GET /consumers?tags=%C3%A9
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: []
      next: null

- name: list ?size=1000&tags=odd
  admin: GET /consumers?size=1000&tags=odd
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-1, page-3, page-5, page-7 ]
      next: null

- name: list ?size=-1
  admin: GET /consumers?size=-1
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { code: 9, message: size must be an integer between 1 and 1000, name: invalid size }

- name: list ?size=1.5
  admin: GET /consumers?size=1.5
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { code: 9, message: size must be an integer between 1 and 1000, name: invalid size }

- name: list ?size=
  admin: GET /consumers?size=
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { code: 9, message: size must be a number, name: invalid size }

- name: list ?size=1&size=2
  admin: GET /consumers?size=1&size=2
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-1 ]
      next: /consumers?offset=<offset>&size=1
      offset: <offset>

- name: list ?offset=
  admin: GET /consumers?offset=
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body: { code: 7, message: "'' is not a valid offset: bad json encoding", name: invalid offset }

- name: list ?offset=e30
  admin: GET /consumers?offset=e30
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 7
      message: "'e30' is not a valid offset: bad json encoding"
      name: invalid offset

- name: list ?offset=WyJ4Il0
  admin: GET /consumers?offset=WyJ4Il0
  view: usernames
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 7
      message: "'WyJ4Il0' is not a valid offset: bad json encoding"
      name: invalid offset

- name: list ?custom_id=none&size=1
  admin: GET /consumers?custom_id=none&size=1
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: []
      next: null

- name: list ?username=page-1&size=1
  admin: GET /consumers?username=page-1&size=1
  view: usernames
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data: [ page-1 ]
      next: /consumers?offset=<offset>&username=page-1&size=1
      offset: <offset>

- name: "tags: page"
  admin: GET /tags?size=2
  view: row count
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body: { data: 2, next: /tags?offset=<offset>&size=2, offset: <offset> }

- name: "tags: one with blank"
  admin: GET /tags/with%20blank?size=1
  response:
    status: 200
    headers: { content-type: application/json; charset=utf-8 }
    body:
      data:
        - { entity_id: <id 101>, entity_name: consumers, tag: with blank }
      next: /tags/with%20blank?offset=<offset>&size=1
      offset: <offset>

- name: "tags: POST"
  admin: POST /tags
  json: {}
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields: { tags: does not support insert/upsert/update/delete operations }
      message: "schema violation (tags: does not support insert/upsert/update/delete operations)"
      name: schema violation

- name: "tags: DELETE"
  admin: DELETE /tags/odd
  response:
    status: 405
    headers: { content-type: application/json; charset=utf-8 }
    body: { message: Method not allowed }
