// Declares the hybrid mode settings for control planes and data planes, under Kong's names.
import type { Setting } from '../setting.ts'

export const hybridSettings = {
  role: {
    type: 'text',
    default: 'traditional',
    choices: ['traditional', 'control_plane', 'data_plane'],
    help:
      "The node's role. A `traditional` node connects to Postgres, serves traffic and provides the " +
      'Admin API. A `control_plane` accepts connections from data planes, and does not proxy traffic ' +
      'unless `proxy_listen` is set. A `data_plane` has no Admin API and connects to a control plane ' +
      'instead of Postgres. See [hybrid mode](hybrid.md).',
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
      'How control planes and data planes [authenticate each other](hybrid.md#certificates): with a ' +
      'single `shared` certificate, with a certificate authority (`pki`), or with a certificate ' +
      'authority and a list of allowed names (`pki_check_cn`).',
  },
  cluster_cert: {
    type: 'file',
    reload: true,
    help:
      "Path to this node's certificate for connections between control planes and data planes. With " +
      '`cluster_mtls: shared`, the file can contain additional certificates, which are also accepted. ' +
      'A running node picks up changes to the file automatically.',
  },
  cluster_cert_key: { type: 'file', reload: true, help: 'Path to the private key for `cluster_cert`.' },
  cluster_ca_cert: {
    type: 'file',
    reload: true,
    defaultText: 'on a data plane, the CAs trusted for upstreams',
    help:
      'Path to the CA certificates that control planes and data planes use to verify each other when ' +
      '`cluster_mtls` is `pki` or `pki_check_cn`.',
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
      'The server name (SNI) that a data plane sends to its control plane. If `cluster_mtls` is `pki` ' +
      "or `pki_check_cn`, the control plane's certificate must include this name.",
  },
  cluster_allowed_common_names: {
    type: 'list',
    default: [],
    reload: true,
    guard: true,
    help:
      'With `cluster_mtls: pki_check_cn`, a control plane only accepts certificates with one of these ' +
      'common names. If you remove a name and reload, the data planes that use it are disconnected.',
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
      'Troop does not check data plane certificates with OCSP, so any value other than `off` prevents ' +
      'startup. To block a data plane, use `cluster_mtls: pki_check_cn` and remove its name from ' +
      '`cluster_allowed_common_names`.',
  },
} as const satisfies Record<string, Setting>
