import type { KongConfiguration } from '../../plugins/api/kong-configuration.ts'
import { type Config, isDbless } from '../../settings/config.ts'

/** Returns settings under Kong's names, and with the types of its kong/conf_loader/constants.lua. */
export function kongConfigurationOf(config: Config): KongConfiguration {
  return {
    database: isDbless(config) || config.role === 'data_plane' ? 'off' : 'postgres',
    headers: config.headers,
    log_level: config.log_level === 'info' ? 'notice' : config.log_level,
    nginx_worker_processes: String(config.workers),
    port_maps: config.port_maps,
    prefix: config.working_dir,
    real_ip_header: config.real_ip_header,
    real_ip_recursive: config.real_ip_recursive ? 'on' : 'off',
    role: config.role,
    router_flavor: 'traditional_compatible',
    trusted_ips: config.trusted_ips,
    untrusted_lua: config['lua.enabled'] ? 'sandbox' : 'off',
  }
}
