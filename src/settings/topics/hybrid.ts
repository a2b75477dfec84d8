// Declares the hybrid mode settings for control planes and data planes, under Kong's names.
import type { Setting } from '../setting.ts'

export const hybridSettings = {
  role: {
    type: 'text',
    default: 'traditional',
    choices: ['traditional', 'control_plane', 'data_plane'],
    help:
      'A `traditional` node uses Postgres, serves traffic and has the Admin API. In [hybrid ' +
      'mode](hybrid.md), a `data_plane` has no Admin API and connects to a `control_plane`, which only ' +
      'proxies if `proxy_listen` is set.',
  },
  'cluster.data_plane_listen': {
    type: 'ip-address',
    default: '0.0.0.0:8005',
    help: 'Address on which a control plane listens for data planes.',
  },
  cluster_control_plane: {
    type: 'list',
    default: [],
    items: 'address',
    help:
      'The `host:port` of each control plane that a data plane can connect to, or of a TCP load ' +
      'balancer in front of them.',
  },
  cluster_mtls: {
    type: 'text',
    default: 'shared',
    choices: ['shared', 'pki', 'pki_check_cn'],
    guard: true,
    help:
      'How control planes and data planes [authenticate each other](hybrid.md#certificates): with one ' +
      '`shared` certificate, a CA (`pki`), or a CA and allowed names (`pki_check_cn`).',
  },
  cluster_cert: {
    type: 'file',
    reload: true,
    help:
      "This node's certificate for hybrid mode. With `cluster_mtls: shared`, further certificates in the " +
      'file are also accepted. Changes to the file apply automatically.',
  },
  cluster_cert_key: { type: 'file', reload: true, help: 'Path to the private key for `cluster_cert`.' },
  cluster_ca_cert: {
    type: 'file',
    reload: true,
    defaultText: 'on a data plane, the CAs trusted for upstreams',
    help: 'The CA certificates for `cluster_mtls: pki` and `pki_check_cn`.',
  },
  cluster_cert_text: {
    type: 'text',
    reload: true,
    help: 'The certificate as an inline PEM string, instead of `cluster_cert`.',
  },
  cluster_cert_key_text: {
    type: 'text',
    secret: true,
    reload: true,
    help: 'The private key as an inline PEM string, instead of `cluster_cert_key`.',
  },
  cluster_ca_cert_text: {
    type: 'text',
    reload: true,
    help: 'The CA certificates as an inline PEM string, instead of `cluster_ca_cert`.',
  },
  cluster_server_name: {
    type: 'text',
    form: 'host',
    defaultText: 'the host in `cluster_control_plane`',
    help:
      "The server name (SNI) that a data plane sends. With a CA, the control plane's certificate must " +
      'include it.',
  },
  cluster_allowed_common_names: {
    type: 'list',
    default: [],
    reload: true,
    guard: true,
    help:
      'The common names that a control plane accepts with `cluster_mtls: pki_check_cn`. Removing one and ' +
      'reloading disconnects its data planes.',
  },
  cluster_use_proxy: {
    type: 'boolean',
    default: false,
    help: 'Whether a data plane connects to its control plane through `outgoing_proxy`.',
  },
  cluster_ocsp: {
    type: 'text',
    default: 'off',
    choices: ['off'],
    synonyms: { false: 'off' },
    help:
      'OCSP is not supported. To block a data plane, use `cluster_mtls: pki_check_cn` and remove it from ' +
      '`cluster_allowed_common_names`.',
  },
} as const satisfies Record<string, Setting>
