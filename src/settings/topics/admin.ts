// Declares the settings for the Admin APIs and the status listener.
import type { Setting } from '../setting.ts'

export const adminSettings = {
  admin_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8002, unless that port is in use',
    help:
      'Addresses for the Admin API, [with optional flags](listeners.md) such as `ssl`. If other machines ' +
      'can reach them, you must set `admin_api_token` or `admin_api_insecure`.',
  },
  admin_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help: 'Additional HTTPS addresses for the Admin API, which use `admin_api_ssl_cert_path`.',
  },
  admin_api_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8001, or none if `admin_listen` uses this port or is `off`',
    help: 'Like `admin_listen`, for the legacy Admin API that manages [Kong 0.8 APIs](kong-0.8.md).',
  },
  admin_api_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help:
      'Additional HTTPS addresses for the [legacy Admin API](kong-0.8.md), protected like ' +
      '`admin_api_listen`.',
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
      'A [token](access.md) with full access to the Admin APIs. Once it is set, only probes such as ' +
      '`/health` work without a token.',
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
      'Tokens with full access, in addition to or instead of `admin_api_token`. With `name:token`, the ' +
      '[history](history.md) records changes under that name.',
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
      '[Read-only tokens](access.md#read-only-tokens), optionally as `name:token`. If there are no ' +
      'others, the Admin APIs cannot change anything.',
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
      'Lets other machines use the Admin APIs without a token, which gives anyone who can reach them ' +
      'full control. Any IP address or dotless name, such as `kong:8001`, is accepted as the host; add ' +
      'others to `admin_api_origins`.',
  },
  admin_api_origins: {
    type: 'list',
    default: [],
    items: 'origin',
    reload: true,
    guard: true,
    help:
      'Web origins that may call the Admin APIs, such as `https://admin.example.com`. Their names are ' +
      'also accepted in `Host`.',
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
