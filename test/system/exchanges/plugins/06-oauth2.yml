- name: "oauth2: client"
  admin: POST /consumers/bob/oauth2
  json:
    id: <id 51>
    name: app
    client_id: cid
    client_secret: sec
    redirect_uris: [ http://app.test/cb, http://app.test/cb2?x=1 ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      client_id: cid
      client_secret: sec
      client_type: confidential
      consumer: { id: <id 11> }
      created_at: <now>
      hash_secret: false
      id: <id 51>
      name: app
      redirect_uris: [ http://app.test/cb, http://app.test/cb2?x=1 ]
      tags: null

- name: "oauth2: public client"
  admin: POST /consumers/bob/oauth2
  json:
    id: <id 52>
    name: pub
    client_id: pub
    client_type: public
    redirect_uris: [ http://pub.test/ ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      client_id: pub
      client_secret: <32>
      client_type: public
      consumer: { id: <id 11> }
      created_at: <now>
      hash_secret: false
      id: <id 52>
      name: pub
      redirect_uris: [ http://pub.test/ ]
      tags: null

- name: "oauth2: hashed secret"
  admin: POST /consumers/bob/oauth2
  json:
    id: <id 53>
    name: h
    client_id: hid
    client_secret: sec
    hash_secret: true
    redirect_uris: [ http://h.test/ ]
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      client_id: hid
      client_secret: $pbkdf2-sha512$i=10000,l=32$<hash>$<hash>
      client_type: confidential
      consumer: { id: <id 11> }
      created_at: <now>
      hash_secret: true
      id: <id 53>
      name: h
      redirect_uris: [ http://h.test/ ]
      tags: null

- name: "oauth2: client without uris"
  admin: POST /consumers/bob/oauth2
  json: { id: <id 54>, name: n }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      client_id: <32>
      client_secret: <32>
      client_type: confidential
      consumer: { id: <id 11> }
      created_at: <now>
      hash_secret: false
      id: <id 54>
      name: n
      redirect_uris: null
      tags: null

- name: "oauth2: client uri"
  admin: POST /consumers/bob/oauth2
  json:
    name: n
    redirect_uris: [ not a uri, http://a.test/#f ]
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        redirect_uris: [ cannot parse 'not a uri', fragment not allowed in 'http://a.test/#f' ]
      message: "2 schema violations (redirect_uris.1: cannot parse 'not a uri'; redirect_uris.2: fragment not allowed in 'http://a.test/#f')"
      name: schema violation

- admin: POST /routes
  json:
    id: <id 112>
    name: oauth
    hosts: [ oauth.test ]
    service: { name: echo }

- name: "oauth2: oauth2 on oauth"
  admin: POST /routes/oauth/plugins
  json:
    id: <id 512>
    name: oauth2
    config:
      scopes: [ email, phone ]
      provision_key: prov
      enable_authorization_code: true
      enable_implicit_grant: true
      enable_client_credentials: true
      enable_password_grant: true
      accept_http_if_already_terminated: true
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        accept_http_if_already_terminated: true
        anonymous: null
        auth_header_name: authorization
        enable_authorization_code: true
        enable_client_credentials: true
        enable_implicit_grant: true
        enable_password_grant: true
        global_credentials: false
        hide_credentials: false
        mandatory_scope: false
        pkce: lax
        provision_key: prov
        realm: null
        refresh_token_ttl: 1209600
        reuse_refresh_token: false
        scopes: [ email, phone ]
        token_expiration: 7200
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 512>
      instance_name: null
      name: oauth2
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 112> }
      service: null
      tags: null
      updated_at: <now>

- name: "oauth2: none"
  http: GET /
  headers: { host: oauth.test }
  response:
    status: 401
    headers: { content-type: application/json; charset=utf-8, www-authenticate: Bearer }
    body: { error: invalid_request, error_description: The access token is missing }

- name: "oauth2: http"
  http: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: grant_type=client_credentials&client_id=cid&client_secret=sec
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: access_denied, error_description: You must use HTTPS }

- name: "oauth2: http, forwarded header not trusted"
  http: POST /oauth2/token
  headers:
    host: oauth.test
    content-type: application/x-www-form-urlencoded
    x-forwarded-proto: https
  body: grant_type=client_credentials&client_id=cid&client_secret=sec
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: access_denied, error_description: You must use HTTPS }

- name: "oauth2: get token"
  https: GET /oauth2/token
  headers: { host: oauth.test }
  response:
    status: 405
    headers:
      content-type: application/json; charset=utf-8
      www-authenticate: Bearer error="invalid_method", error_description="The HTTP method GET is invalid for the token endpoint"
    body:
      error: invalid_method
      error_description: The HTTP method GET is invalid for the token endpoint

- name: "oauth2: get authorize"
  https: GET /oauth2/authorize
  headers: { host: oauth.test }
  response:
    status: 405
    headers:
      content-type: application/json; charset=utf-8
      www-authenticate: Bearer error="invalid_method", error_description="The HTTP method GET is invalid for the authorization endpoint"
    body:
      error: invalid_method
      error_description: The HTTP method GET is invalid for the authorization endpoint

- name: "oauth2: client credentials"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=client_credentials
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200 }

- name: "oauth2: client credentials, scope"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=client_credentials&scope=email+phone
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200 }

- name: "oauth2: scope unknown"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=client_credentials&scope=x
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_scope, error_description: '"x" is an invalid scope' }

- name: "oauth2: secret wrong"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=x&grant_type=client_credentials
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_client, error_description: Invalid client authentication }

- name: "oauth2: client unknown"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=x&client_secret=sec&grant_type=client_credentials
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_client, error_description: Invalid client authentication }

- name: "oauth2: hashed secret right"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=hid&client_secret=sec&grant_type=client_credentials
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200 }

- name: "oauth2: grant unknown"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=x
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: unsupported_grant_type, error_description: Invalid grant_type }

- name: "oauth2: grant absent"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: unsupported_grant_type, error_description: Invalid grant_type }

- name: "oauth2: client credentials, redirect uri not registered"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=client_credentials&redirect_uri=http%3A%2F%2Fx.test%2F
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200 }

- name: "oauth2: client in authorization"
  https: POST /oauth2/token
  headers:
    host: oauth.test
    content-type: application/x-www-form-urlencoded
    authorization: Basic Y2lkOnNlYw==
  body: grant_type=client_credentials
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200 }

- name: "oauth2: token, json"
  https: POST /x/oauth2/token/
  headers: { host: oauth.test, content-type: application/json }
  body: '{"grant_type":"client_credentials","client_id":"cid","client_secret":"sec"}'
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200 }

- name: "oauth2: password"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=password&provision_key=prov&authenticated_userid=u1&scope=phone&username=u&password=p
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200, refresh_token: <32> }

- name: "oauth2: password, provision key wrong"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=password&provision_key=x&authenticated_userid=u1
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_provision_key, error_description: Invalid provision_key }

- name: "oauth2: password, no user"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=password&provision_key=prov
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      error: invalid_authenticated_userid
      error_description: Missing authenticated_userid parameter

- name: "oauth2: code"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&state=a+b
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { redirect_uri: http://app.test/cb?code=<32>&state=a%20b }

- name: "oauth2: implicit"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=token&provision_key=prov&authenticated_userid=u1&scope=email&state=s
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      redirect_uri: http://app.test/cb#access_token=<32>&expires_in=7200&state=s&token_type=bearer

- name: "oauth2: second uri"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&redirect_uri=http%3A%2F%2Fapp.test%2Fcb2%3Fx%3D1
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { redirect_uri: http://app.test/cb2?code=<32>&x=1 }

- name: "oauth2: uri not registered"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&redirect_uri=http%3A%2F%2Fx.test%2F
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      redirect_uri: http://app.test/cb?error=invalid_request&error_description=Invalid%20redirect_uri%20that%20does%20not%20match%20with%20any%20redirect_uri%20created%20with%20the%20application

- name: "oauth2: provision key wrong"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=x&authenticated_userid=u1&scope=email
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_provision_key, error_description: Invalid provision_key }

- name: "oauth2: no user"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=&scope=email
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      error: invalid_authenticated_userid
      error_description: Missing authenticated_userid parameter

- name: "oauth2: response type unknown"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=x&provision_key=prov&authenticated_userid=u1&scope=email
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      redirect_uri: http://app.test/cb?error=unsupported_response_type&error_description=Invalid%20response_type

- name: "oauth2: authorize, scope unknown"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=x
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      redirect_uri: http://app.test/cb?error=invalid_scope&error_description=%22x%22%20is%20an%20invalid%20scope

- name: "oauth2: authorize, client unknown"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=x&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_client, error_description: Invalid client authentication }

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email
  save: { code: redirect.code }

- name: "oauth2: code for token"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=authorization_code&code=<code>
  save: { first access token: body.access_token, first refresh token: body.refresh_token }
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200, refresh_token: <32> }

- name: "oauth2: code again"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=authorization_code&code=<code>
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid code }

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email
  save: { code: redirect.code }

- name: "oauth2: code, redirect uri not registered"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=authorization_code&code=<code>&redirect_uri=http%3A%2F%2Fx.test%2F
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      error: invalid_request
      error_description: Invalid redirect_uri that does not match with any redirect_uri created with the application

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email
  save: { code: redirect.code }

- name: "oauth2: code, other registered uri"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=authorization_code&code=<code>&redirect_uri=http%3A%2F%2Fapp.test%2Fcb2%3Fx%3D1
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200, refresh_token: <32> }

- name: "oauth2: code unknown"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=authorization_code&code=x
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid code }

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email
  save: { code: redirect.code }

- name: "oauth2: code of another client"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=hid&client_secret=sec&grant_type=authorization_code&code=<code>
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid code }

- name: "oauth2: resource"
  http: GET /
  headers: { host: oauth.test, authorization: Bearer <first access token> }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers:
        authorization: Bearer <32>
        x-authenticated-scope: email
        x-authenticated-userid: u1
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: ""

- name: "oauth2: resource, query"
  http: GET /?a=1&access_token=<first access token>
  headers: { host: oauth.test }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /?a=1&access_token=<32>
      headers:
        x-authenticated-scope: email
        x-authenticated-userid: u1
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: ""

- name: "oauth2: resource, word token"
  http: GET /
  headers: { host: oauth.test, authorization: token <first access token> }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers:
        authorization: token <32>
        x-authenticated-scope: email
        x-authenticated-userid: u1
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: ""

- name: "oauth2: resource, form"
  http: POST /
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: access_token=<first access token>
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: POST
      url: /
      headers:
        content-length: "45"
        content-type: application/x-www-form-urlencoded
        x-authenticated-scope: email
        x-authenticated-userid: u1
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: access_token=<32>

- name: "oauth2: resource, wrong"
  http: GET /
  headers: { host: oauth.test, authorization: Bearer x }
  response:
    status: 401
    headers:
      content-type: application/json; charset=utf-8
      www-authenticate: Bearer error="invalid_token", error_description="The access token is invalid or has expired"
    body: { error: invalid_token, error_description: The access token is invalid or has expired }

- name: "oauth2: refresh"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=refresh_token&refresh_token=<first refresh token>
  save: { second refresh token: body.refresh_token }
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200, refresh_token: <32> }

- name: "oauth2: refresh again"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=refresh_token&refresh_token=<first refresh token>
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid refresh_token }

- name: "oauth2: old token after refresh"
  http: GET /
  headers: { host: oauth.test, authorization: Bearer <first access token> }
  response:
    status: 401
    headers:
      content-type: application/json; charset=utf-8
      www-authenticate: Bearer error="invalid_token", error_description="The access token is invalid or has expired"
    body: { error: invalid_token, error_description: The access token is invalid or has expired }

- name: "oauth2: refresh, other scope"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=refresh_token&refresh_token=<second refresh token>&scope=phone
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_scope, error_description: '"phone" is an invalid scope' }

- https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=refresh_token&refresh_token=<second refresh token>
  save: { third access token: body.access_token, third refresh token: body.refresh_token }

- name: "oauth2: scope after refresh"
  http: GET /
  headers: { host: oauth.test, authorization: Bearer <third access token> }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers:
        authorization: Bearer <32>
        x-authenticated-scope: email
        x-authenticated-userid: u1
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: ""

- name: "oauth2: refresh, other client"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=hid&client_secret=sec&grant_type=refresh_token&refresh_token=<third refresh token>
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid refresh_token }

- name: "oauth2: refresh unknown"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=cid&client_secret=sec&grant_type=refresh_token&refresh_token=x
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid refresh_token }

- name: "oauth2: public without challenge"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      redirect_uri: http://pub.test/?error=invalid_request&error_description=code_challenge%20is%20required%20for%20public%20clients

- name: "oauth2: public with challenge"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM&code_challenge_method=S256
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { redirect_uri: http://pub.test/?code=<32> }

- name: "oauth2: challenge method plain"
  https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM&code_challenge_method=plain
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      redirect_uri: http://pub.test/?error=invalid_request&error_description=code_challenge_method%20is%20not%20supported%2C%20must%20be%20S256

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM
  save: { code: redirect.code }

- name: "oauth2: verifier right"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&grant_type=authorization_code&code=<code>&code_verifier=vvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvv
  response:
    status: 200
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { access_token: <32>, token_type: bearer, expires_in: 7200, refresh_token: <32> }

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM
  save: { code: redirect.code }

- name: "oauth2: verifier wrong"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&grant_type=authorization_code&code=<code>&code_verifier=wwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwwww
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body: { error: invalid_grant, error_description: Invalid code }

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM
  save: { code: redirect.code }

- name: "oauth2: verifier absent"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&grant_type=authorization_code&code=<code>
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      error: invalid_request
      error_description: code_verifier is required for PKCE authorization requests

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM
  save: { code: redirect.code }

- name: "oauth2: verifier short"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&grant_type=authorization_code&code=<code>&code_verifier=v
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      error: invalid_request
      error_description: code_verifier must be between 43 and 128 characters

- https: POST /oauth2/authorize
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&response_type=code&provision_key=prov&authenticated_userid=u1&scope=email&code_challenge=7w_YNF9DSfIdPf_pRjSq646_kPr-2-o9NAl16JGghdM
  save: { code: redirect.code }

- name: "oauth2: public with secret"
  https: POST /oauth2/token
  headers: { host: oauth.test, content-type: application/x-www-form-urlencoded }
  body: client_id=pub&grant_type=authorization_code&code=<code>&code_verifier=vvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvv&client_secret=x
  response:
    status: 400
    headers:
      cache-control: no-store
      content-type: application/json; charset=utf-8
      pragma: no-cache
    body:
      error: invalid_request
      error_description: client_secret is disallowed for public clients

- name: "oauth2: token made by hand"
  admin: POST /oauth2_tokens
  json:
    id: <id 55>
    credential: { id: <id 51> }
    service: { id: <id 1> }
    access_token: own
    expires_in: 0
    scope: email
    authenticated_userid: u2
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      access_token: own
      authenticated_userid: u2
      created_at: <now>
      credential: { id: <id 51> }
      expires_in: 0
      id: <id 55>
      refresh_token: null
      scope: email
      service: { id: <id 1> }
      token_type: bearer
      ttl: null

- name: "oauth2: own token"
  http: GET /
  headers: { host: oauth.test, authorization: Bearer own }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers:
        authorization: Bearer own
        x-authenticated-scope: email
        x-authenticated-userid: u2
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: ""

- admin: POST /routes
  json:
    id: <id 113>
    name: oauthother
    hosts: [ oauthother.test ]
    service: { name: echo }

- name: "oauth2: oauth2 on oauthother"
  admin: POST /routes/oauthother/plugins
  json:
    id: <id 513>
    name: oauth2
    config:
      enable_client_credentials: true
      global_credentials: true
      auth_header_name: x-auth
      hide_credentials: true
      accept_http_if_already_terminated: true
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        accept_http_if_already_terminated: true
        auth_header_name: x-auth
        enable_client_credentials: true
        global_credentials: true
        hide_credentials: true

- name: "oauth2: token of the service on a global row"
  http: GET /
  headers: { host: oauthother.test, x-auth: bearer own }
  response:
    status: 200
    headers: { content-type: application/json }
    body:
      method: GET
      url: /
      headers:
        x-authenticated-scope: email
        x-authenticated-userid: u2
        x-consumer-custom-id: c 1
        x-consumer-id: <id 11>
        x-consumer-username: bob
        x-credential-identifier: cid
      body: ""

- name: "oauth2: bad no grant"
  admin: POST /plugins
  json:
    name: oauth2
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: "at least one of these fields must be true: enable_authorization_code, enable_implicit_grant, enable_client_credentials, enable_password_grant"
      message: "schema violation (config: at least one of these fields must be true: enable_authorization_code, enable_implicit_grant, enable_client_credentials, enable_password_grant)"
      name: schema violation

- name: "oauth2: bad mandatory scope without scopes"
  admin: POST /plugins
  json:
    name: oauth2
    config: { enable_client_credentials: true, mandatory_scope: true }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          "@entity": [ failed conditional validation given value of field 'mandatory_scope' ]
          scopes: required field missing
      message: |-
        2 schema violations (config.@entity: {
          "failed conditional validation given value of field 'mandatory_scope'"
        }; config.scopes: required field missing)
      name: schema violation
