- admin: POST /routes
  json:
    id: <id 206>
    name: hlog
    hosts: [ hlog.test ]
    service: { name: echo }

- name: "logs: key-auth on hlog"
  admin: POST /routes/hlog/plugins
  json:
    id: <id 616>
    name: key-auth
    config: {}
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "logs: http-log on hlog"
  admin: POST /routes/hlog/plugins
  json:
    id: <id 617>
    name: http-log
    config:
      http_endpoint: http://u:p@127.0.0.1:<http receiver>/hlog?q=1
      headers: { X-Own: "1" }
      custom_fields_by_lua: { mine.too: return "prod", route: return nil }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        content_type: application/json
        custom_fields_by_lua: { mine.too: return "prod", route: return nil }
        flush_timeout: null
        headers: { X-Own: "1" }
        http_endpoint: http://u:p@127.0.0.1:<http receiver>/hlog?q=1
        keepalive: 60000
        method: POST
        queue:
          concurrency_limit: 1
          initial_retry_delay: 0.01
          max_batch_size: 1
          max_bytes: null
          max_coalescing_delay: 1
          max_entries: 10000
          max_retry_delay: 60
          max_retry_time: 60
        queue_size: null
        retry_count: null
        timeout: 10000
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 617>
      instance_name: null
      name: http-log
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 206> }
      service: null
      tags: null
      updated_at: <now>

- http: GET /x?a=1&a=2
  headers: { host: hlog.test, apikey: kb, authorization: x, user-agent: me }

- name: "logs: http-log"
  received: /hlog
  view: log record
  response:
    headers:
      :request: POST /hlog?q=1
      authorization: Basic dTpw
      content-type: application/json
      host: 127.0.0.1:<http receiver>
      x-own: "1"
    body:
      authenticated_entity: { id: <id 21> }
      client_ip: 127.0.0.1
      consumer:
        created_at: <now>
        custom_id: c 1
        id: <id 11>
        updated_at: <now>
        username: bob
      latencies: { kong: <ms>, proxy: <ms>, receive: <ms>, request: <ms> }
      mine: { too: prod }
      request:
        headers:
          apikey: REDACTED
          authorization: REDACTED
          host: hlog.test
          user-agent: me
          x-consumer-custom-id: c 1
          x-consumer-id: <id 11>
          x-consumer-username: bob
          x-credential-identifier: <id 21>
        id: <32>
        method: GET
        querystring:
          a: [ "1", "2" ]
        size: 109
        uri: /x?a=1&a=2
        url: http://hlog.test:<proxyPort>/x?a=1&a=2
      response:
        headers:
          content-type: application/json
          date: <value>
          server: troop/<version>
          via: 1.1 troop/<version>
          x-kong-proxy-latency: <value>
          x-kong-request-id: <value>
          x-kong-upstream-latency: <value>
        size: <size>
        status: 200
      service:
        connect_timeout: 60000
        created_at: <now>
        enabled: true
        host: 127.0.0.1
        id: <id 1>
        name: echo
        port: <echo>
        protocol: http
        read_timeout: 60000
        retries: 0
        updated_at: <now>
        write_timeout: 60000
        ws_id: <uuid>
      source: upstream
      started_at: <now in ms>
      tries:
        - balancer_latency: <ms>
          balancer_latency_ns: <ms>
          balancer_start: <now in ms>
          balancer_start_ns: <now in ns>
          ip: 127.0.0.1
          port: <echo>
      upstream_status: "200"
      upstream_uri: /x?a=1&a=2
      workspace: <uuid>
      workspace_name: default

- http: GET /x
  headers: { host: hlog.test }

- name: "logs: http-log, refused"
  received: /hlog
  view: log record
  response:
    headers:
      :request: POST /hlog?q=1
      authorization: Basic dTpw
      content-type: application/json
      host: 127.0.0.1:<http receiver>
      x-own: "1"
    body:
      client_ip: 127.0.0.1
      latencies: { kong: <ms>, proxy: <ms>, receive: <ms>, request: <ms> }
      mine: { too: prod }
      request:
        headers: { host: hlog.test }
        id: <32>
        method: GET
        querystring: {}
        size: 55
        uri: /x
        url: http://hlog.test:<proxyPort>/x
      response:
        headers:
          content-length: <value>
          content-type: application/json; charset=utf-8
          server: troop/<version>
          www-authenticate: Key
          x-kong-request-id: <value>
          x-kong-response-latency: <value>
        size: <size>
        status: 401
      service:
        connect_timeout: 60000
        created_at: <now>
        enabled: true
        host: 127.0.0.1
        id: <id 1>
        name: echo
        port: <echo>
        protocol: http
        read_timeout: 60000
        retries: 0
        updated_at: <now>
        write_timeout: 60000
        ws_id: <uuid>
      source: kong
      started_at: <now in ms>
      tries: []
      upstream_status: ""
      upstream_uri: /x
      workspace: <uuid>
      workspace_name: default

- admin: POST /routes
  json:
    id: <id 207>
    name: hbatch
    hosts: [ hbatch.test ]
    service: { name: echo }

- name: "logs: http-log on hbatch"
  admin: POST /routes/hbatch/plugins
  json:
    id: <id 618>
    name: http-log
    config:
      http_endpoint: http://127.0.0.1:<http receiver>/hbatch
      method: PUT
      content_type: application/json; charset=utf-8
      queue: { max_batch_size: 2, max_coalescing_delay: 0.3 }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        content_type: application/json; charset=utf-8
        http_endpoint: http://127.0.0.1:<http receiver>/hbatch
        method: PUT
        queue:
          concurrency_limit: 1
          initial_retry_delay: 0.01
          max_batch_size: 2
          max_bytes: null
          max_coalescing_delay: 0.3
          max_entries: 10000
          max_retry_delay: 60
          max_retry_time: 60

- http: GET /
  headers: { host: hbatch.test }

- http: GET /
  headers: { host: hbatch.test }

- http: GET /
  headers: { host: hbatch.test }

- name: "logs: http-log, batches 1"
  received: /hbatch
  more: true
  view: batch size
  response:
    headers:
      :request: PUT /hbatch
      content-type: application/json; charset=utf-8
      host: 127.0.0.1:<http receiver>
    body: { records: 2 }

- name: "logs: http-log, batches 2"
  received: /hbatch
  view: batch size
  response:
    headers:
      :request: PUT /hbatch
      content-type: application/json; charset=utf-8
      host: 127.0.0.1:<http receiver>
    body: { records: 1 }

- admin: POST /routes
  json:
    id: <id 208>
    name: tlog
    hosts: [ tlog.test ]
    service: { name: echo }

- name: "logs: tcp-log on tlog"
  admin: POST /routes/tlog/plugins
  json:
    id: <id 619>
    name: tcp-log
    config: { host: 127.0.0.1, port: <tcp receiver> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        custom_fields_by_lua: null
        host: 127.0.0.1
        keepalive: 60000
        port: <tcp receiver>
        timeout: 10000
        tls: false
        tls_sni: null
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 619>
      instance_name: null
      name: tcp-log
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 208> }
      service: null
      tags: null
      updated_at: <now>

- http: POST /
  headers: { host: tlog.test, content-type: application/x-www-form-urlencoded }
  body: a=1

- name: "logs: tcp-log"
  received: tcp
  view: log line
  response:
    body:
      client_ip: 127.0.0.1
      end: '"\n"'
      latencies: { kong: <ms>, proxy: <ms>, receive: <ms>, request: <ms> }
      request:
        headers:
          content-length: <value>
          content-type: application/x-www-form-urlencoded
          host: tlog.test
        id: <32>
        method: POST
        querystring: {}
        size: 126
        uri: /
        url: http://tlog.test:<proxyPort>/
      response:
        headers:
          content-type: application/json
          date: <value>
          server: troop/<version>
          via: 1.1 troop/<version>
          x-kong-proxy-latency: <value>
          x-kong-request-id: <value>
          x-kong-upstream-latency: <value>
        size: <size>
        status: 200
      route:
        created_at: <now>
        hosts: [ tlog.test ]
        https_redirect_status_code: 426
        id: <id 208>
        name: tlog
        path_handling: v0
        preserve_host: false
        protocols: [ http, https ]
        regex_priority: 0
        request_buffering: true
        response_buffering: true
        service: { id: <id 1> }
        strip_path: true
        updated_at: <now>
        ws_id: <uuid>
      service:
        connect_timeout: 60000
        created_at: <now>
        enabled: true
        host: 127.0.0.1
        id: <id 1>
        name: echo
        port: <echo>
        protocol: http
        read_timeout: 60000
        retries: 0
        updated_at: <now>
        write_timeout: 60000
        ws_id: <uuid>
      source: upstream
      started_at: <now in ms>
      tries:
        - balancer_latency: <ms>
          balancer_latency_ns: <ms>
          balancer_start: <now in ms>
          balancer_start_ns: <now in ns>
          ip: 127.0.0.1
          port: <echo>
      upstream_status: "200"
      upstream_uri: /
      workspace: <uuid>
      workspace_name: default

- admin: POST /routes
  json:
    id: <id 209>
    name: ulog
    hosts: [ ulog.test ]
    service: { name: echo }

- name: "logs: udp-log on ulog"
  admin: POST /routes/ulog/plugins
  json:
    id: <id 620>
    name: udp-log
    config: { host: 127.0.0.1, port: <udp receiver> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { custom_fields_by_lua: null, host: 127.0.0.1, port: <udp receiver>, timeout: 10000 }
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 620>
      instance_name: null
      name: udp-log
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 209> }
      service: null
      tags: null
      updated_at: <now>

- http: GET /
  headers: { host: ulog.test, x-say: '{"status":404}' }

- name: "logs: udp-log"
  received: udp
  view: log line
  response:
    body:
      client_ip: 127.0.0.1
      end: '"}"'
      latencies: { kong: <ms>, proxy: <ms>, receive: <ms>, request: <ms> }
      request:
        headers: { host: ulog.test, x-say: '{"status":404}' }
        id: <32>
        method: GET
        querystring: {}
        size: 77
        uri: /
        url: http://ulog.test:<proxyPort>/
      response:
        headers:
          content-type: application/json
          date: <value>
          server: troop/<version>
          via: 1.1 troop/<version>
          x-kong-proxy-latency: <value>
          x-kong-request-id: <value>
          x-kong-upstream-latency: <value>
        size: <size>
        status: 404
      route:
        created_at: <now>
        hosts: [ ulog.test ]
        https_redirect_status_code: 426
        id: <id 209>
        name: ulog
        path_handling: v0
        preserve_host: false
        protocols: [ http, https ]
        regex_priority: 0
        request_buffering: true
        response_buffering: true
        service: { id: <id 1> }
        strip_path: true
        updated_at: <now>
        ws_id: <uuid>
      service:
        connect_timeout: 60000
        created_at: <now>
        enabled: true
        host: 127.0.0.1
        id: <id 1>
        name: echo
        port: <echo>
        protocol: http
        read_timeout: 60000
        retries: 0
        updated_at: <now>
        write_timeout: 60000
        ws_id: <uuid>
      source: upstream
      started_at: <now in ms>
      tries:
        - balancer_latency: <ms>
          balancer_latency_ns: <ms>
          balancer_start: <now in ms>
          balancer_start_ns: <now in ns>
          ip: 127.0.0.1
          port: <echo>
      upstream_status: "404"
      upstream_uri: /
      workspace: <uuid>
      workspace_name: default

- admin: POST /routes
  json:
    id: <id 210>
    name: flog
    hosts: [ flog.test ]
    service: { name: echo }

- name: "logs: file-log on flog"
  admin: POST /routes/flog/plugins
  json:
    id: <id 621>
    name: file-log
    config: { path: <tmp>/file.log, reopen: true }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { custom_fields_by_lua: null, path: <tmp>/file.log, reopen: true }
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 621>
      instance_name: null
      name: file-log
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 210> }
      service: null
      tags: null
      updated_at: <now>

- http: GET /
  headers: { host: flog.test }

- name: "logs: file-log"
  received: <tmp>/file.log
  view: log line
  response:
    body:
      client_ip: 127.0.0.1
      end: '"\n"'
      latencies: { kong: <ms>, proxy: <ms>, receive: <ms>, request: <ms> }
      request:
        headers: { host: flog.test }
        id: <32>
        method: GET
        querystring: {}
        size: 54
        uri: /
        url: http://flog.test:<proxyPort>/
      response:
        headers:
          content-type: application/json
          date: <value>
          server: troop/<version>
          via: 1.1 troop/<version>
          x-kong-proxy-latency: <value>
          x-kong-request-id: <value>
          x-kong-upstream-latency: <value>
        size: <size>
        status: 200
      route:
        created_at: <now>
        hosts: [ flog.test ]
        https_redirect_status_code: 426
        id: <id 210>
        name: flog
        path_handling: v0
        preserve_host: false
        protocols: [ http, https ]
        regex_priority: 0
        request_buffering: true
        response_buffering: true
        service: { id: <id 1> }
        strip_path: true
        updated_at: <now>
        ws_id: <uuid>
      service:
        connect_timeout: 60000
        created_at: <now>
        enabled: true
        host: 127.0.0.1
        id: <id 1>
        name: echo
        port: <echo>
        protocol: http
        read_timeout: 60000
        retries: 0
        updated_at: <now>
        write_timeout: 60000
        ws_id: <uuid>
      source: upstream
      started_at: <now in ms>
      tries:
        - balancer_latency: <ms>
          balancer_latency_ns: <ms>
          balancer_start: <now in ms>
          balancer_start_ns: <now in ns>
          ip: 127.0.0.1
          port: <echo>
      upstream_status: "200"
      upstream_uri: /
      workspace: <uuid>
      workspace_name: default

- admin: POST /routes
  json:
    id: <id 211>
    name: stats
    hosts: [ stats.test ]
    service: { name: echo }

- name: "logs: key-auth on stats"
  admin: POST /routes/stats/plugins
  json:
    id: <id 622>
    name: key-auth
    config: { anonymous: anon }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: { anonymous: anon }

- name: "logs: statsd on stats"
  admin: POST /routes/stats/plugins
  json:
    id: <id 623>
    name: statsd
    config: { host: 127.0.0.1, port: <udp receiver> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        allow_status_codes: null
        consumer_identifier_default: custom_id
        flush_timeout: null
        host: 127.0.0.1
        hostname_in_prefix: false
        metrics:
          - consumer_identifier: null
            name: request_count
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: latency
            sample_rate: null
            service_identifier: null
            stat_type: timer
            workspace_identifier: null
          - consumer_identifier: null
            name: request_size
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: status_count
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: response_size
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: unique_users
            sample_rate: null
            service_identifier: null
            stat_type: set
            workspace_identifier: null
          - consumer_identifier: null
            name: request_per_user
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: upstream_latency
            sample_rate: null
            service_identifier: null
            stat_type: timer
            workspace_identifier: null
          - consumer_identifier: null
            name: kong_latency
            sample_rate: null
            service_identifier: null
            stat_type: timer
            workspace_identifier: null
          - consumer_identifier: null
            name: status_count_per_user
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: status_count_per_workspace
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: status_count_per_user_per_route
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: shdict_usage
            sample_rate: 1
            service_identifier: null
            stat_type: gauge
            workspace_identifier: null
        port: <udp receiver>
        prefix: kong
        queue:
          concurrency_limit: 1
          initial_retry_delay: 0.01
          max_batch_size: 1
          max_bytes: null
          max_coalescing_delay: 1
          max_entries: 10000
          max_retry_delay: 60
          max_retry_time: 60
        queue_size: null
        retry_count: null
        service_identifier_default: service_name_or_host
        tag_style: null
        udp_packet_size: 0
        use_tcp: false
        workspace_identifier_default: workspace_id
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 623>
      instance_name: null
      name: statsd
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 211> }
      service: null
      tags: null
      updated_at: <now>

- http: GET /
  headers: { host: stats.test, apikey: kb }

- name: "logs: statsd, bob"
  received: udp
  lines: 12
  view: statsd
  response:
    body: |-
      kong.route.<id 211>.user.c 1.status.200:1|c
      kong.service.echo.kong_latency:<n>|ms
      kong.service.echo.latency:<n>|ms
      kong.service.echo.request.count:1|c
      kong.service.echo.request.size:67|c
      kong.service.echo.response.size:<n>|c
      kong.service.echo.status.200:1|c
      kong.service.echo.upstream_latency:<n>|ms
      kong.service.echo.user.c 1.request.count:1|c
      kong.service.echo.user.c 1.status.200:1|c
      kong.service.echo.user.uniques:c 1|s
      kong.service.echo.workspace.<uuid>.status.200:1|c

- http: GET /
  headers: { host: stats.test }

- name: "logs: statsd, anonymous without custom_id"
  received: udp
  lines: 8
  view: statsd
  response:
    body: |-
      kong.service.echo.kong_latency:<n>|ms
      kong.service.echo.latency:<n>|ms
      kong.service.echo.request.count:1|c
      kong.service.echo.request.size:55|c
      kong.service.echo.response.size:<n>|c
      kong.service.echo.status.200:1|c
      kong.service.echo.upstream_latency:<n>|ms
      kong.service.echo.workspace.<uuid>.status.200:1|c

- admin: POST /routes
  json:
    id: <id 212>
    name: stats2
    hosts: [ stats2.test ]
    service: { name: echo }

- name: "logs: statsd on stats2"
  admin: POST /routes/stats2/plugins
  json:
    id: <id 624>
    name: statsd
    config:
      host: 127.0.0.1
      port: <udp receiver>
      prefix: p
      tag_style: dogstatsd
      metrics:
        - { name: request_count, stat_type: counter, sample_rate: 1 }
        - { name: latency, stat_type: gauge, sample_rate: 1 }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        host: 127.0.0.1
        metrics:
          - consumer_identifier: null
            name: request_count
            sample_rate: 1
            service_identifier: null
            stat_type: counter
            workspace_identifier: null
          - consumer_identifier: null
            name: latency
            sample_rate: 1
            service_identifier: null
            stat_type: gauge
            workspace_identifier: null
        port: <udp receiver>
        prefix: p
        tag_style: dogstatsd

- http: GET /
  headers: { host: stats2.test }

- name: "logs: statsd, tags"
  received: udp
  lines: 2
  view: statsd
  response:
    body: |-
      p.latency:<n>|g|#node:<hostname>,route:stats2,service:echo,status:200,workspace:<uuid>
      p.request.count:1|c|#node:<hostname>,route:stats2,service:echo,status:200,workspace:<uuid>

- admin: POST /routes
  json:
    id: <id 213>
    name: dd
    hosts: [ dd.test ]
    service: { name: echo }

- name: "logs: key-auth on dd"
  admin: POST /routes/dd/plugins
  json:
    id: <id 625>
    name: key-auth
    config: {}
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config: {}

- name: "logs: datadog on dd"
  admin: POST /routes/dd/plugins
  json:
    id: <id 626>
    name: datadog
    config: { host: 127.0.0.1, port: <udp receiver> }
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        consumer_tag: consumer
        flush_timeout: null
        host: 127.0.0.1
        metrics:
          - consumer_identifier: custom_id
            name: request_count
            sample_rate: 1
            stat_type: counter
            tags: [ app:kong ]
          - consumer_identifier: custom_id
            name: latency
            sample_rate: null
            stat_type: timer
            tags: [ app:kong ]
          - consumer_identifier: custom_id
            name: request_size
            sample_rate: null
            stat_type: timer
            tags: [ app:kong ]
          - consumer_identifier: custom_id
            name: response_size
            sample_rate: null
            stat_type: timer
            tags: [ app:kong ]
          - consumer_identifier: custom_id
            name: upstream_latency
            sample_rate: null
            stat_type: timer
            tags: [ app:kong ]
          - consumer_identifier: custom_id
            name: kong_latency
            sample_rate: null
            stat_type: timer
            tags: [ app:kong ]
        port: <udp receiver>
        prefix: kong
        queue:
          concurrency_limit: 1
          initial_retry_delay: 0.01
          max_batch_size: 1
          max_bytes: null
          max_coalescing_delay: 1
          max_entries: 10000
          max_retry_delay: 60
          max_retry_time: 60
        queue_size: null
        retry_count: null
        service_name_tag: name
        status_tag: status
      consumer: null
      created_at: <now>
      enabled: true
      id: <id 626>
      instance_name: null
      name: datadog
      protocols: [ grpc, grpcs, http, https ]
      route: { id: <id 213> }
      service: null
      tags: null
      updated_at: <now>

- http: GET /
  headers: { host: dd.test, apikey: kb }

- name: "logs: datadog"
  received: udp
  lines: 6
  view: statsd
  response:
    body: |-
      kong.kong_latency:<n>|ms|#app:kong,consumer:c 1,name:echo,status:200
      kong.latency:<n>|ms|#app:kong,consumer:c 1,name:echo,status:200
      kong.request.count:1|c|#app:kong,consumer:c 1,name:echo,status:200
      kong.request.size:64|ms|#app:kong,consumer:c 1,name:echo,status:200
      kong.response.size:<n>|ms|#app:kong,consumer:c 1,name:echo,status:200
      kong.upstream_latency:<n>|ms|#app:kong,consumer:c 1,name:echo,status:200

- http: GET /
  headers: { host: dd.test }

- name: "logs: datadog, refused"
  received: udp
  lines: 5
  view: statsd
  response:
    body: |-
      kong.kong_latency:<n>|ms|#app:kong,name:echo,status:401
      kong.latency:<n>|ms|#app:kong,name:echo,status:401
      kong.request.count:1|c|#app:kong,name:echo,status:401
      kong.request.size:52|ms|#app:kong,name:echo,status:401
      kong.response.size:<n>|ms|#app:kong,name:echo,status:401

- admin: POST /routes
  json:
    id: <id 214>
    name: ziplog
    hosts: [ ziplog.test ]
    service: { name: echo }

- name: "logs: zipkin on ziplog"
  admin: POST /routes/ziplog/plugins
  json:
    id: <id 627>
    name: zipkin
    config:
      http_endpoint: http://127.0.0.1:<http receiver>/spans
      sample_ratio: 1
      static_tags:
        - { name: env, value: x }
  view: sent config
  response:
    status: 201
    headers: { content-type: application/json; charset=utf-8 }
    body:
      config:
        http_endpoint: http://127.0.0.1:<http receiver>/spans
        sample_ratio: 1
        static_tags:
          - { name: env, value: x }

- http: GET /a
  headers: { host: ziplog.test, zipkin-tags: k=v; l=w }

- name: "logs: zipkin 1"
  received: /spans
  more: true
  view: spans
  response:
    headers:
      :request: POST /spans
      content-type: application/json
      host: 127.0.0.1:<http receiver>
    body:
      - annotations: []
        kind: CLIENT
        local: { serviceName: kong }
        name: GET (balancer try 1)
        parent: true
        remote: [ ipv4, port, serviceName ]
        tags:
          kong.balancer.try: "1"
          kong.route: <id 214>
          kong.route_name: ziplog
          kong.service: <id 1>
          kong.service_name: echo

- name: "logs: zipkin 2"
  received: /spans
  more: true
  view: spans
  response:
    headers:
      :request: POST /spans
      content-type: application/json
      host: 127.0.0.1:<http receiver>
    body:
      - annotations: [ kaf, kas, kbf, kbs, khf, khs ]
        kind: CLIENT
        local: { serviceName: kong }
        name: GET (proxy)
        parent: true
        remote: [ ipv4, port, serviceName ]
        tags:
          kong.route: <id 214>
          kong.route_name: ziplog
          kong.service: <id 1>
          kong.service_name: echo
          peer.hostname: 127.0.0.1

- name: "logs: zipkin 3"
  received: /spans
  view: spans
  response:
    headers:
      :request: POST /spans
      content-type: application/json
      host: 127.0.0.1:<http receiver>
    body:
      - annotations: [ krf, krs ]
        kind: SERVER
        local: { serviceName: kong }
        name: GET
        parent: false
        remote: [ ipv4, port ]
        tags:
          env: x
          http.host: ziplog.test
          http.method: GET
          http.path: /a
          http.protocol: HTTP/1.1
          http.status_code: "200"
          k: v
          kong.node.id: <uuid>
          l: w
          lc: kong

- name: "logs: bad http-log without endpoint"
  admin: POST /plugins
  json:
    name: http-log
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { http_endpoint: required field missing }
      message: "schema violation (config.http_endpoint: required field missing)"
      name: schema violation

- name: "logs: bad http-log header host"
  admin: POST /plugins
  json:
    name: http-log
    config:
      http_endpoint: http://127.0.0.1:<http receiver>
      headers: { Host: x }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { headers: cannot contain 'Host' header }
      message: "schema violation (config.headers: cannot contain 'Host' header)"
      name: schema violation

- name: "logs: bad http-log header list"
  admin: POST /plugins
  json:
    name: http-log
    config:
      http_endpoint: http://127.0.0.1:<http receiver>
      headers:
        a: [ x ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { headers: expected a string }
      message: "schema violation (config.headers: expected a string)"
      name: schema violation

- name: "logs: bad file-log path"
  admin: POST /plugins
  json:
    name: file-log
    config: { path: /tmp/a*b }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { path: not a valid filename }
      message: "schema violation (config.path: not a valid filename)"
      name: schema violation

- name: "logs: bad tcp-log nothing"
  admin: POST /plugins
  json:
    name: tcp-log
    config: {}
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { host: required field missing, port: required field missing }
      message: "2 schema violations (config.host: required field missing; config.port: required field missing)"
      name: schema violation

- name: "logs: bad statsd names"
  admin: POST /plugins
  json:
    name: statsd
    config:
      metrics: [ latency ]
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config:
          metrics: [ expected a record ]
      message: |-
        schema violation (config.metrics: {
          "expected a record"
        })
      name: schema violation

- name: "logs: bad lua"
  admin: POST /plugins
  json:
    name: file-log
    config:
      path: /tmp/x
      custom_fields_by_lua: { a: return ( }
  temporary: true
  response:
    status: 400
    headers: { content-type: application/json; charset=utf-8 }
    body:
      code: 2
      fields:
        config: { custom_fields_by_lua: "Error parsing function: <expression> expected near '<eof>'" }
      message: "schema violation (config.custom_fields_by_lua: Error parsing function: <expression> expected near '<eof>')"
      name: schema violation
