// The settings of the Admin APIs and the status listener.
import type { Setting } from '../setting.ts'

export const adminSettings = {
  admin_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8002, unless that port is in use',
    help: 'Addresses of the Admin API for services and routes, [with flags](listeners.md), or `off`. An entry with `ssl` takes HTTPS. If other machines can reach it, `admin_api_token` or `admin_api_insecure` must be set.',
  },
  admin_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help: 'Additional HTTPS addresses of the Admin API for services and routes, with the certificate of `admin_api_ssl_cert_path`.',
  },
  admin_api_listen: {
    type: 'listeners',
    defaultText: '127.0.0.1:8001, or none if `admin_listen` has this port or is `off`',
    help: 'Addresses of the Admin API for APIs of Kong 0.8, or `off`. Like `admin_listen`, it needs a token if other machines can reach it.',
  },
  admin_api_ssl_listen: {
    type: 'listeners',
    ssl: true,
    defaultText: 'no HTTPS',
    help: 'Additional HTTPS addresses of the Admin API for APIs of Kong 0.8. It needs a token if other machines can reach it.',
  },
  status_listen: {
    type: 'listeners',
    defaultText: 'none',
    help: 'Address for probes and Prometheus. It has `/health`, `/ready`, `/status`, `/status/ready` and `/metrics` alone, for any `Host` and without a token.',
  },
  admin_api_ssl_cert_path: {
    type: 'file',
    defaultText: 'the self-signed one for localhost',
    reload: true,
    help: "Certificate chain (PEM) for all HTTPS addresses of the Admin APIs, the server's own first. Needs `admin_api_ssl_key_path`.",
  },
  admin_api_ssl_key_path: {
    type: 'file',
    defaultText: 'the key of that certificate',
    reload: true,
    help: 'Private key (PEM, without a passphrase) of `admin_api_ssl_cert_path`.',
  },
  admin_api_ssl_cert_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The PEM text itself, in place of `admin_api_ssl_cert_path`.',
  },
  admin_api_ssl_key_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The PEM text itself, in place of `admin_api_ssl_key_path`.',
  },
  admin_api_token: {
    type: 'text',
    defaultText: 'no token needed',
    form: 'token',
    secret: true,
    reload: true,
    help: 'Bearer token that every request to an Admin API must carry.',
  },
  admin_api_token_file: {
    type: 'secret-file',
    holds: 'admin_api_token',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the value of `admin_api_token`.',
  },
  admin_api_tokens: {
    type: 'list',
    default: [],
    items: 'token',
    secret: true,
    reload: true,
    help: 'More accepted tokens. With `name:token`, events record the name of the caller.',
  },
  admin_api_tokens_file: {
    type: 'secret-file',
    holds: 'admin_api_tokens',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the values of `admin_api_tokens`, one in each line.',
  },
  admin_api_read_tokens: {
    type: 'list',
    default: [],
    items: 'token',
    secret: true,
    reload: true,
    help: 'Tokens that can only read, and see every secret as `******`. They can have a name, too. If there is no other token, nothing can be changed through the Admin APIs.',
  },
  admin_api_read_tokens_file: {
    type: 'secret-file',
    holds: 'admin_api_read_tokens',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the values of `admin_api_read_tokens`, one in each line.',
  },
  admin_api_insecure: {
    type: 'boolean',
    default: false,
    reload: true,
    help: 'Lets other machines reach the Admin APIs without a token. Anyone who reaches them controls the gateway. Clients may then call by any address, and by any name without a dot, such as `kong:8001`. Other names belong in `admin_api_origins`.',
  },
  admin_api_origins: {
    type: 'list',
    default: [],
    items: 'origin',
    reload: true,
    help: 'Web origins (`https://admin.example.com`) whose pages may call the Admin APIs, also by their host name.',
  },
} as const satisfies Record<string, Setting>
