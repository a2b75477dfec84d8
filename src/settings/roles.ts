// What the role of a node means for its other settings. Several roles can share one file, so a setting that a
// role does not use gets a notice, and is no fault.
import type { ConfigIssue } from './errors.ts'
import { type LinkFile, linkFiles } from './key-pairs.ts'
import { kongDefaultOrigin } from './kong-env/kong-env.ts'
import type { ParsedSource, RawSetting } from './parse.ts'
import type { SettingName, Values } from './settings.ts'
import { hybridSettings } from './topics/hybrid.ts'

export type Role = Values['role']

const ofPostgres = /^(database$|postgres\.|kong_(dbless|import)$|apply|log\.keep_)/
const ofAdminApi = /^(admin_(api_)?(ssl_)?listen$|admin_api_(read_)?token|admin_gui_auth|enforce_rbac$)/
const ofMesh = /^(cluster_listen$|cluster\.encrypt)/
const ofCarrier = /^(cluster\.data_plane_listen|cluster_allowed_common_names)$/
const ofUplink = /^cluster_(control_plane|server_name|use_proxy)$/
const proxyListeners: readonly SettingName[] = ['proxy_listen', 'proxy_listen_ssl', 'stream_listen']

/** Returns the sources without the settings that the role does not use, and with the role's defaults. */
export function forRole<Kong extends ParsedSource>(
  role: Role,
  kong: Kong,
  own: readonly ParsedSource[],
): { defaults: ParsedSource; kong: Kong; own: ParsedSource[] } {
  const ownNames = own.flatMap(({ given }) => given.map(({ name }) => name))
  const whyKongUnused = (name: SettingName) =>
    role === 'control_plane' && proxyListeners.includes(name)
      ? "a control plane proxies only with Troop's own proxy_listen"
      : whyUnused(role, name)
  return {
    defaults: { given: defaultsOf(role, ownNames), faults: [], notices: [] },
    kong: without(kong, whyKongUnused),
    own: own.map((source) => without(source, (name) => whyUnused(role, name))),
  }
}

/** False for a control plane that only manages. It does not check the health of targets either. */
export function takesTraffic(values: Values): boolean {
  return values.role !== 'control_plane' || proxyListeners.some((name) => (values[name] as [])?.length > 0)
}

/** @param reported  faults of single settings, which are not repeated */
export function roleFaults(values: Values, reported: readonly ConfigIssue[]): ConfigIssue[] {
  const { role, cluster_mtls: mtls } = values
  if (role === 'traditional') return []
  const faults: ConfigIssue[] = []
  const need = (property: SettingName, reason: string, remedy: string) => {
    if (!reported.some((fault) => fault.property === property)) faults.push({ property, reason, remedy })
  }
  const has = (name: LinkFile) => values[name] !== undefined || values[`${name}_text`] !== undefined
  for (const name of linkFiles)
    if (values[name] !== undefined && values[`${name}_text`] !== undefined)
      need(name, `${name}_text is given too`, 'keep one of them')
  for (const name of ['cluster_cert', 'cluster_cert_key'] as const)
    if (!has(name)) need(name, `must be given when role is ${role}`, 'troop hybrid gen-cert makes a pair')
  if (role === 'control_plane' && mtls !== 'shared' && !has('cluster_ca_cert'))
    need('cluster_ca_cert', `must be given when cluster_mtls is ${mtls}`, 'name the authority of data planes')
  if (role === 'data_plane' && values.cluster_control_plane.length === 0)
    need('cluster_control_plane', 'must be given when role is data_plane', 'write host:8005')
  if (values.cluster_use_proxy && values.outgoing_proxy === undefined)
    need('outgoing_proxy', 'must be given when cluster_use_proxy is on', 'write http://host:port')
  return faults
}

/** An empty list admits nobody, so that removing the last name cannot admit more. */
export function roleWarnings(values: Values): ConfigIssue[] {
  const { role, cluster_mtls: mtls, cluster_allowed_common_names: names } = values
  const property = 'cluster_allowed_common_names'
  if (role !== 'control_plane' || (mtls === 'pki_check_cn') === names.length > 0) return []
  return names.length > 0
    ? [{ property, reason: `is not checked with cluster_mtls: ${mtls}`, remedy: 'write pki_check_cn' }]
    : [{ property, reason: 'is empty, so no data plane is accepted', remedy: 'list their common names' }]
}

function whyUnused(role: Role, name: SettingName): string | undefined {
  switch (role) {
    case 'traditional':
      return name !== 'role' && name in hybridSettings ? 'the role is traditional' : undefined
    case 'control_plane':
      return ofUplink.test(name) ? 'only a data plane dials' : undefined
    case 'data_plane':
      if (ofPostgres.test(name)) return 'a data plane gets its configuration from a control plane'
      if (ofAdminApi.test(name)) return 'a data plane has no Admin API'
      return ofMesh.test(name) || ofCarrier.test(name)
        ? 'a data plane has no port for other nodes'
        : undefined
  }
}

function defaultsOf(role: Role, ownNames: readonly SettingName[]): RawSetting[] {
  const given = (name: SettingName, raw: string) => ({ name, raw, origin: 'the role' })
  if (role === 'data_plane') return [given('admin_listen', 'off'), given('admin_api_listen', 'off')]
  if (role === 'traditional' || ownNames.includes('proxy_listen')) return []
  const isIdle = !proxyListeners.some((name) => ownNames.includes(name))
  return [given('proxy_listen', 'off'), ...(isIdle ? [given('workers', '1')] : [])]
}

function without<Source extends ParsedSource>(
  source: Source,
  whyUnused: (name: SettingName) => string | undefined,
): Source {
  const notices = source.given.flatMap(({ name: property, raw, origin: place }) => {
    const reason = whyUnused(property)
    const isAsMeant = place === kongDefaultOrigin || raw === 'off' || property === 'kong_dbless'
    return reason === undefined || isAsMeant ? [] : [{ property, place, reason }]
  })
  const given = source.given.filter(({ name }) => whyUnused(name) === undefined)
  return { ...source, given, notices: [...source.notices, ...notices] }
}
