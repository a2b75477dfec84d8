import type { Json } from '../../base/json.ts'

/** The settings that Lua reads in `kong.configuration`. Snippets see them too, so none may be a secret. */
export const kongSettingNames = [
  'database',
  'headers',
  'log_level',
  'nginx_worker_processes',
  'port_maps',
  'prefix',
  'real_ip_header',
  'real_ip_recursive',
  'role',
  'router_flavor',
  'trusted_ips',
  'untrusted_lua',
] as const

export type KongConfiguration = Readonly<Record<(typeof kongSettingNames)[number], Json>>
