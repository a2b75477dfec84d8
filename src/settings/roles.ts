// What the role of a node means for its other settings. Several roles can share one file, so a setting that a
// role does not use causes a notice instead of an error.
import type { ConfigIssue } from './errors.ts'
import { type LinkFile, linkFiles } from './key-pairs.ts'
import type { SettingName, Values } from './settings.ts'
import type { ParsedSource } from './source.ts'
import { hybridSettings } from './topics/hybrid.ts'

export type Role = Values['role']

const postgresSettingNames = /^(database$|postgres\.|kong_(dbless|import)$|apply|log\.keep_)/
const adminApiSettingNames =
  /^(admin_(api_)?(ssl_)?listen$|admin_api_(read_)?token|admin_gui_auth|enforce_rbac$)/
const meshSettingNames = /^(cluster_listen$|cluster\.encrypt)/
const controlPlaneSettingNames = /^(cluster\.data_plane_listen|cluster_allowed_common_names)$/
const dataPlaneSettingNames = /^cluster_(control_plane|server_name|use_proxy)$/
const proxySettingNames = /^(proxy_listen(_ssl)?|stream_listen)$/

/**
 * The defaults of each role. Explicit settings can enable a control plane's proxy, but nothing can enable a
 * data plane's Admin API.
 */
const defaults: Readonly<Record<Role, Partial<Record<SettingName, string>>>> = {
  traditional: {},
  control_plane: { proxy_listen: 'off' },
  // Otherwise each start of a control plane would make the whole fleet read all tables at the same moment.
  data_plane: { admin_listen: 'off', admin_api_listen: 'off', 'cluster.purge_on_join': 'self' },
}

/** Returns the role's defaults, as the settings source with the lowest precedence. */
export function defaultsOf(role: Role): ParsedSource {
  const given = Object.entries(defaults[role]).map(([name, raw]) => ({
    name: name as SettingName,
    raw,
    origin: 'the role',
  }))
  return { given, faults: [], notices: [] }
}

/** Replaces each setting that the role does not use by a notice. The value `off` needs no notice. */
export function forRole(role: Role, source: ParsedSource): ParsedSource {
  const notices = source.given.flatMap(({ name: property, raw, origin: place }) => {
    const reason = whyUnused(role, property)
    return reason === undefined || raw === 'off' ? [] : [{ property, place, reason }]
  })
  const given = source.given.filter(({ name }) => whyUnused(role, name) === undefined)
  return { ...source, given, notices: [...source.notices, ...notices] }
}

/** Kong's control planes ignore their proxy listeners, and Kong's Helm chart sets some. */
export function whyUnusedFromKong(role: Role, name: SettingName): string | undefined {
  return role === 'control_plane' && proxySettingNames.test(name)
    ? "a control plane only proxies traffic if Troop's own proxy_listen is set"
    : whyUnused(role, name)
}

/** False for a control plane without proxy listeners. It does not check the health of targets either. */
export function servesTraffic(values: Values): boolean {
  const listeners = [values.proxy_listen, values.proxy_listen_ssl, values.stream_listen]
  return values.role !== 'control_plane' || listeners.some((list) => list?.length)
}

/** @param reported  the errors already found for individual settings, which are not reported again */
export function roleIssues(values: Values, reported: readonly ConfigIssue[]): ConfigIssue[] {
  const { role, cluster_mtls: mtls } = values
  if (role === 'traditional') return []
  const errors: ConfigIssue[] = []
  const addError = (property: SettingName, reason: string, remedy: string) => {
    if (!reported.some((issue) => issue.property === property)) errors.push({ property, reason, remedy })
  }
  const has = (name: LinkFile) => values[name] !== undefined || values[`${name}_text`] !== undefined
  for (const name of linkFiles)
    if (values[name] !== undefined && values[`${name}_text`] !== undefined)
      addError(name, `${name}_text is also set`, 'keep one of them')
  for (const name of ['cluster_cert', 'cluster_cert_key'] as const)
    if (!has(name))
      addError(name, `is required when role is ${role}`, 'troop hybrid gen-cert generates a pair')
  if (role === 'control_plane' && mtls !== 'shared' && !has('cluster_ca_cert'))
    addError(
      'cluster_ca_cert',
      `is required when cluster_mtls is ${mtls}`,
      'specify the CA that issues data plane certificates',
    )
  if (role === 'data_plane' && values.cluster_control_plane.length === 0)
    addError('cluster_control_plane', 'is required when role is data_plane', 'use the form host:8005')
  if (values.cluster_use_proxy && values.outgoing_proxy === undefined)
    addError('outgoing_proxy', 'is required when cluster_use_proxy is on', 'use the form http://host:port')
  return errors
}

/**
 * An empty `cluster_allowed_common_names` accepts no data plane, so that removing the last name cannot widen
 * access.
 */
export function roleWarnings(values: Values): ConfigIssue[] {
  const { role, cluster_mtls: mtls, cluster_allowed_common_names: names } = values
  const property = 'cluster_allowed_common_names'
  if (role !== 'control_plane') return []
  if (mtls === 'pki_check_cn' && names.length === 0)
    return [{ property, reason: 'is empty, so no data plane is accepted', remedy: 'list their common names' }]
  if (mtls !== 'pki_check_cn' && names.length > 0)
    return [{ property, reason: `is not checked with cluster_mtls: ${mtls}`, remedy: 'use pki_check_cn' }]
  return []
}

function whyUnused(role: Role, name: SettingName): string | undefined {
  switch (role) {
    case 'traditional':
      return name !== 'role' && name in hybridSettings
        ? 'it only applies to control planes and data planes'
        : undefined
    case 'control_plane':
      return dataPlaneSettingNames.test(name) ? 'only a data plane connects to a control plane' : undefined
    case 'data_plane':
      if (postgresSettingNames.test(name)) return 'a data plane gets its configuration from a control plane'
      if (adminApiSettingNames.test(name)) return 'a data plane has no Admin API'
      return meshSettingNames.test(name) || controlPlaneSettingNames.test(name)
        ? 'a data plane has no port for other nodes'
        : undefined
  }
}
