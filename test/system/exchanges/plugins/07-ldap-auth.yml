- admin: POST /routes
  json:
    id: <id 114>
    name: ldap
    hosts: [ ldap.test ]
    service: { name: echo }

- name: "ldap-auth: ldap-auth on ldap"
  admin: POST /routes/ldap/plugins
  json:
    id: <id 514>
    name: ldap-auth
    config: { ldap_host: 127.0.0.1, ldap_port: <directory>, base_dn: dc=test, attribute: cn }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        anonymous: null
        attribute: cn
        base_dn: dc=test
        cache_ttl: 60
        header_type: ldap
        hide_credentials: false
        keepalive: 60000
        ldap_host: 127.0.0.1
        ldap_port: <directory>
        ldaps: false
        realm: null
        start_tls: false
        timeout: 10000
        verify_ldap_host: true
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 514>
      instance_name: null
      name: ldap-auth
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 114> }
      service: null
      tags: null
      updated_at: <now>

- name: "ldap-auth: none"
  http: GET /
  headers: { host: ldap.test }
  response:
    status: 401
    headers: { content-type: application/json; charset=utf-8, www-authenticate: LDAP }
    body: |-
      {
        "message":"Unauthorized",
        "request_id":"<32>"
      }

- name: "ldap-auth: right"
  http: GET /
  headers: { host: ldap.test, authorization: ldap ZWluc3RlaW46cmlnaHQ= }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { authorization: ldap ZWluc3RlaW46cmlnaHQ=, x-credential-identifier: einstein }
      body: ""

- name: "ldap-auth: wrong"
  http: GET /
  headers: { host: ldap.test, authorization: ldap ZWluc3RlaW46d3Jvbmc= }
  response:
    status: 401
    headers: { content-type: application/json; charset=utf-8, www-authenticate: LDAP }
    body: |-
      {
        "message":"Unauthorized",
        "request_id":"<32>"
      }

- name: "ldap-auth: binds 1"
  received: ldap
  more: true
  response:
    body: cn=einstein,dc=test

- name: "ldap-auth: binds 2"
  received: ldap
  response:
    body: cn=einstein,dc=test

- name: "ldap-auth: right again"
  http: GET /
  headers: { host: ldap.test, authorization: LDAP ZWluc3RlaW46cmlnaHQ= }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { authorization: LDAP ZWluc3RlaW46cmlnaHQ=, x-credential-identifier: einstein }
      body: ""

- name: "ldap-auth: other word"
  http: GET /
  headers: { host: ldap.test, authorization: Basic ZWluc3RlaW46cmlnaHQ= }
  response:
    status: 401
    headers: { content-type: application/json; charset=utf-8, www-authenticate: LDAP }
    body: |-
      {
        "message":"Unauthorized",
        "request_id":"<32>"
      }

- name: "ldap-auth: directory hangs up"
  http: GET /
  headers: { host: ldap.test, authorization: ldap ZG93bjp3cm9uZw== }
  response:
    status: 503
    headers: { content-type: application/json; charset=utf-8, retry-after: "1" }
    body: |-
      {
        "message":"Credentials cannot be checked, because the directory does not answer",
        "request_id":"<32>"
      }

- name: "ldap-auth: empty password"
  http: GET /
  headers: { host: ldap.test, authorization: ldap ZWluc3RlaW46 }
  response:
    status: 401
    headers: { content-type: application/json; charset=utf-8, www-authenticate: LDAP }
    body: |-
      {
        "message":"Unauthorized",
        "request_id":"<32>"
      }

- admin: POST /routes
  json:
    id: <id 115>
    name: ldapbasic
    hosts: [ ldapbasic.test ]
    service: { name: echo }

- name: "ldap-auth: ldap-auth on ldapbasic"
  admin: POST /routes/ldapbasic/plugins
  json:
    id: <id 515>
    name: ldap-auth
    config:
      ldap_host: 127.0.0.1
      ldap_port: <directory>
      base_dn: dc=test
      attribute: cn
      header_type: basic
      hide_credentials: true
      anonymous: anon
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        anonymous: anon
        attribute: cn
        base_dn: dc=test
        header_type: basic
        hide_credentials: true
        ldap_host: 127.0.0.1
        ldap_port: <directory>

- name: "ldap-auth: word basic"
  http: GET /
  headers: { host: ldapbasic.test, authorization: Basic Y3VyaWU6cmlnaHQ= }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { x-credential-identifier: curie }
      body: ""

- name: "ldap-auth: anonymous"
  http: GET /
  headers: { host: ldapbasic.test, authorization: Basic Y3VyaWU6d3Jvbmc= }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers: { x-anonymous-consumer: "true", x-consumer-id: <id 13>, x-consumer-username: anon }
      body: ""

- name: "ldap-auth: bad ldaps and start_tls"
  admin: POST /plugins
  json:
    name: ldap-auth
    config:
      ldap_host: 127.0.0.1
      ldap_port: <directory>
      base_dn: dc=test
      attribute: cn
      ldaps: true
      start_tls: true
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          "@entity": [ "'ldaps' and 'start_tls' cannot be enabled simultaneously" ]
          start_tls: value must be false
      message: |-
        2 schema violations (config.@entity: {
          "'ldaps' and 'start_tls' cannot be enabled simultaneously"
        }; config.start_tls: value must be false)
      name: schema violation

- name: "ldap-auth: bad nothing"
  admin: POST /plugins
  json:
    name: ldap-auth
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          attribute: required field missing
          base_dn: required field missing
          ldap_host: required field missing
      message: "3 schema violations (config.attribute: required field missing; config.base_dn: required field missing; config.ldap_host: required field missing)"
      name: schema violation
