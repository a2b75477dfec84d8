// Declares the settings for the Admin APIs and the status listener.
import type { Setting } from '../setting.ts'

export const adminSettings = {
  admin_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8002, unless that port is in use',
    help:
      'Listen addresses for the Admin API that manages services and routes, [with optional ' +
      'flags](listeners.md), or `off`. Entries with the `ssl` flag accept HTTPS. If the API is ' +
      'reachable from other machines, you must set `admin_api_token` or `admin_api_insecure`.',
  },
  admin_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help:
      'Additional HTTPS addresses for the Admin API that manages services and routes. They use the ' +
      'certificate in `admin_api_ssl_cert_path`.',
  },
  admin_api_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8001, or none if `admin_listen` uses this port or is `off`',
    help:
      'Listen addresses for the legacy Admin API, or `off`. This API manages [Kong 0.8 ' +
      'APIs](kong-0.8.md) rather than services and routes. Like `admin_listen`, it requires a token if ' +
      'it is reachable from other machines.',
  },
  admin_api_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help:
      'Additional HTTPS addresses for the legacy Admin API, which manages [Kong 0.8 ' +
      'APIs](kong-0.8.md). A token is required if it is reachable from other machines.',
  },
  status_listen: {
    type: 'listeners',
    defaultText: 'none',
    help:
      'Listen address for health probes and Prometheus. It serves only `/health`, `/ready`, `/status`, ' +
      '`/status/ready` and `/metrics`, accepts any `Host` header, and does not require a token.',
  },
  admin_api_ssl_cert_path: {
    type: 'file',
    defaultText: 'the self-signed certificate for localhost',
    reload: true,
    help:
      'Path to the PEM certificate chain for all Admin API HTTPS addresses, with the server ' +
      'certificate first. Requires `admin_api_ssl_key_path`.',
  },
  admin_api_ssl_key_path: {
    type: 'file',
    defaultText: "the self-signed certificate's key",
    reload: true,
    help: 'Path to the PEM private key for `admin_api_ssl_cert_path`. The key must not have a passphrase.',
  },
  admin_api_ssl_cert_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The certificate chain as an inline PEM string, instead of `admin_api_ssl_cert_path`.',
  },
  admin_api_ssl_key_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The private key as an inline PEM string, instead of `admin_api_ssl_key_path`.',
  },
  admin_api_token: {
    type: 'text',
    defaultText: 'no token required',
    form: 'token',
    secret: true,
    reload: true,
    guard: true,
    help:
      'A [token](access.md) that grants full access to the Admin APIs. Clients send it as ' +
      '`Authorization: Bearer <token>`. When it is set, requests without a valid token are rejected, ' +
      'except for probes such as `/health` and `/ready`.',
  },
  admin_api_token_file: {
    type: 'secret-file',
    holds: 'admin_api_token',
    defaultText: 'none',
    reload: true,
    guard: true,
    help: 'Path to a [file](#secrets-from-files) that contains `admin_api_token`.',
  },
  admin_api_tokens: {
    type: 'list',
    default: [],
    items: 'token',
    secret: true,
    reload: true,
    guard: true,
    help:
      'Tokens that grant full access to the Admin APIs, in addition to or instead of ' +
      "`admin_api_token`. Use the form `name:token` to have the [history](history.md) record a token's " +
      'changes under that name.',
  },
  admin_api_tokens_file: {
    type: 'secret-file',
    holds: 'admin_api_tokens',
    defaultText: 'none',
    reload: true,
    guard: true,
    help: 'Path to a [file](#secrets-from-files) that contains `admin_api_tokens`, one per line.',
  },
  admin_api_read_tokens: {
    type: 'list',
    default: [],
    items: 'token',
    secret: true,
    reload: true,
    guard: true,
    help:
      'Read-only tokens for the Admin APIs. Responses to these tokens mask every secret as `******`. ' +
      'To name a token, use the form `name:token`. If these are the only tokens, nothing can be ' +
      'changed through the Admin APIs.',
  },
  admin_api_read_tokens_file: {
    type: 'secret-file',
    holds: 'admin_api_read_tokens',
    defaultText: 'none',
    reload: true,
    guard: true,
    help: 'Path to a [file](#secrets-from-files) that contains `admin_api_read_tokens`, one per line.',
  },
  enforce_rbac: {
    type: 'boolean',
    default: false,
    reload: true,
    guard: true,
    help:
      'Enables [users with roles](access.md) and the `/rbac/users` endpoint. Requires ' +
      '`admin_api_token` or `admin_api_tokens`, which have the `super-admin` role and provide ' +
      'emergency access.',
  },
  admin_api_insecure: {
    type: 'boolean',
    default: false,
    reload: true,
    guard: true,
    help:
      'Allows other machines to use the Admin APIs without a token, which gives anyone who can reach ' +
      'them full control of the gateway. Clients can then connect using any IP address or any host ' +
      'name without a dot, such as `kong:8001`. Add other host names to `admin_api_origins`.',
  },
  admin_api_origins: {
    type: 'list',
    default: [],
    items: 'origin',
    reload: true,
    guard: true,
    help:
      'Web origins that are allowed to call the Admin APIs from a browser, such as ' +
      "`https://admin.example.com`. The Admin APIs also accept these origins' host names in the `Host` " +
      'header.',
  },
  admin_gui_auth: {
    type: 'text',
    choices: ['openid-connect'],
    defaultText: 'none',
    reload: true,
    help:
      'Enables [single sign-on](admin-sign-in.md) to the Admin UI through your OpenID Connect ' +
      'provider. Requires `enforce_rbac` and `admin_gui_auth_conf`.',
  },
  admin_gui_auth_conf: {
    type: 'sign-in',
    secret: true,
    reload: true,
    help:
      'The [issuer, client and roles](admin-sign-in.md#fields-of-admin_gui_auth_conf) for single ' +
      'sign-on, as a YAML mapping or, in an environment variable, as JSON.',
  },
  admin_gui_auth_conf_file: {
    type: 'secret-file',
    holds: 'admin_gui_auth_conf',
    defaultText: 'none',
    reload: true,
    help: 'Path to a [file](#secrets-from-files) that contains `admin_gui_auth_conf` as JSON.',
  },
} as const satisfies Record<string, Setting>
