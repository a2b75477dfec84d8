// Declares the settings for the proxy's listeners, TLS, headers, error pages, and trusted and outgoing
// proxies.
import type { Setting } from '../setting.ts'

export const trafficSettings = {
  proxy_listen: {
    type: 'listeners',
    default: '0.0.0.0:8000',
    help:
      'Listen addresses for proxy traffic, [with optional flags](listeners.md) as in Kong, such as ' +
      '`0.0.0.0:8000, 0.0.0.0:8443 ssl`. Entries with the `ssl` flag accept HTTPS, and the others ' +
      'accept HTTP.',
  },
  proxy_listen_ssl: {
    type: 'listeners',
    ssl: true,
    default: '0.0.0.0:8443',
    help:
      'Listen addresses for HTTPS traffic (TLS 1.2 and 1.3), or `off`. The default does not apply if ' +
      '`proxy_listen` is `off` or has an `ssl` entry. Addresses that you set explicitly are always ' +
      'opened, in addition to those in `proxy_listen`.',
  },
  stream_listen: {
    type: 'listeners',
    defaultText: 'none',
    help:
      'Listen addresses for [TCP and TLS stream routes](streams.md), with optional flags, such as ' +
      '`0.0.0.0:5432, 0.0.0.0:9443 ssl`. Entries with the `ssl` flag accept `tls` and ' +
      '`tls_passthrough`, and the others accept `tcp`.',
  },
  stream_proxy_protocol: {
    type: 'boolean',
    default: false,
    reload: true,
    help:
      "Sends a [PROXY header](streams.md#the-clients-address) with the client's address to the " +
      'services of all stream routes. All of these services must be configured to expect it.',
  },
  outgoing_proxy: {
    type: 'text',
    form: 'proxy-url',
    secret: true,
    defaultText: 'none',
    reload: true,
    help:
      'URL of an [HTTP proxy](proxying.md#an-outgoing-proxy-for-plugins) that the acme and ' +
      'openid-connect plugins use to reach their issuers, such as ' +
      '`http://user:password@proxy.internal:3128`. It is never used for requests to services.',
  },
  outgoing_proxy_exceptions: {
    type: 'list',
    default: [],
    items: 'domain-or-range',
    reload: true,
    help:
      'Domains, IP addresses and CIDR ranges that bypass `outgoing_proxy`. A domain also matches its ' +
      'subdomains.',
  },
  ssl_cert_path: {
    type: 'file',
    defaultText: 'a self-signed certificate for localhost in `working_dir`',
    reload: true,
    help:
      'Path to the PEM certificate chain for HTTPS traffic, with the server certificate first. ' +
      'Requires `ssl_key_path`.',
  },
  ssl_key_path: {
    type: 'file',
    defaultText: "the self-signed certificate's key",
    reload: true,
    help: 'Path to the PEM private key for `ssl_cert_path`. The key must not have a passphrase.',
  },
  ssl_cert_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The certificate chain as an inline PEM string, instead of `ssl_cert_path`.',
  },
  ssl_key_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The private key as an inline PEM string, instead of `ssl_key_path`.',
  },
  ssl_min_version: {
    type: 'text',
    default: '1.2',
    choices: ['1.2', '1.3'],
    guard: true,
    help: 'Minimum TLS version that the listeners accept.',
  },
  ssl_ciphers: {
    type: 'text',
    form: 'ciphers',
    defaultText: "Node's list",
    guard: true,
    help:
      'Ciphers that the listeners accept for TLS 1.2, in OpenSSL syntax, such as ' +
      '`ECDHE+AESGCM:ECDHE+CHACHA20`.',
  },
  headers: {
    type: 'list',
    default: ['server_tokens', 'latency_tokens', 'x-kong-request-id'],
    items: 'response-header',
    help:
      'Headers that the gateway adds to [route responses](proxying.md#what-does-the-client-get), or ' +
      '`off`. `server_tokens` enables `Server` and `Via`, and `latency_tokens` enables the ' +
      '`X-Kong-*-Latency` headers. You can also list these headers individually, as well as ' +
      '`X-Kong-Upstream-Status`.',
  },
  headers_upstream: {
    type: 'list',
    default: ['x-kong-request-id'],
    items: 'upstream-header',
    help:
      'Controls whether the gateway adds `X-Kong-Request-Id` to the requests it sends to services. Set ' +
      'it to `off` to omit the header.',
  },
  error_template_json: {
    type: 'path',
    defaultText: 'the built-in error bodies',
    reload: true,
    help: 'Path to a [custom error template](error-pages.md) for JSON responses.',
  },
  error_template_html: {
    type: 'path',
    defaultText: 'the built-in error bodies',
    reload: true,
    help: 'Path to a [custom error template](error-pages.md) for HTML responses.',
  },
  error_template_xml: {
    type: 'path',
    defaultText: 'the built-in error bodies',
    reload: true,
    help: 'Path to a [custom error template](error-pages.md) for XML responses.',
  },
  error_template_plain: {
    type: 'path',
    defaultText: 'the built-in error bodies',
    reload: true,
    help: 'Path to a [custom error template](error-pages.md) for plain text responses.',
  },
  error_default_type: {
    type: 'text',
    default: 'text/plain',
    choices: ['text/plain', 'text/html', 'application/json', 'application/xml'],
    reload: true,
    help:
      'The [error format](error-pages.md#which-format-does-a-client-get) to use for invalid requests ' +
      'and service failures when the client does not ask for a specific one.',
  },
  port_maps: {
    type: 'list',
    default: [],
    items: 'port-map',
    help:
      'Maps the public ports that clients connect to onto listener ports, such as `80:8000, 443:8443` ' +
      'for a container. Services receive the public port in `X-Forwarded-Port`.',
  },
  trusted_ips: {
    type: 'list',
    default: [],
    items: 'ip-or-cidr',
    reload: true,
    guard: true,
    help:
      'IP addresses and CIDR ranges of your load balancers. Troop trusts the `Forwarded`, ' +
      '`X-Forwarded-*` and PROXY protocol headers that they send. Do not list clients, because they ' +
      'could then spoof their address. If this is set, only these addresses can use ' +
      '`X-Troop-Min-Position`.',
  },
  real_ip_header: {
    type: 'text',
    default: 'X-Forwarded-For',
    form: 'header',
    reload: true,
    guard: true,
    help:
      "Header that the proxies in `trusted_ips` use to pass the client's address, such as `X-Real-IP`. " +
      'Set it to `proxy_protocol` to ignore HTTP headers and use only the [PROXY ' +
      "protocol](listeners.md#the-proxy-protocol). Kong's default is `X-Real-IP`.",
  },
  real_ip_recursive: {
    type: 'boolean',
    default: true,
    reload: true,
    guard: true,
    help:
      'Determines the client address when the `real_ip_header` header lists several, as it does behind ' +
      'a chain of proxies. If `true`, Troop uses the last address that is not in `trusted_ips`. If ' +
      "`false` (Kong's default), it uses the last address, whether or not it is trusted.",
  },
} as const satisfies Record<string, Setting>
