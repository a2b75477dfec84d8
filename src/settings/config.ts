// Loads the configuration of a node: one frozen value from file, environment and defaults.

import { access } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { formatDuration } from '../base/duration.ts'
import { type Address, formatAddress, isLoopback } from '../base/net/address.ts'
import { formatListeners, type Listener } from '../base/net/listener.ts'
import { parsePostgresUrl, parseReplicaUrl } from '../base/net/postgres-url.ts'
import { memoryLimit, usableMemory } from '../base/os/container-memory.ts'
import { homeDir } from '../base/os/home.ts'
import { openFilesMax } from '../base/os/open-files.ts'
import { isTokenSetting, rbacIssues, requiresToken, tokenWarnings } from './admin-tokens.ts'
import { checkEmptyValues } from './empty-values.ts'
import { type ConfigIssue, ConfigurationInvalid } from './errors.ts'
import { keyPairIssues, settingOf } from './key-pairs.ts'
import {
  adminSettings,
  findPortConflicts,
  listenersOf,
  listenerWarnings,
  withDefaultListeners,
} from './listeners.ts'
import { type Loaded, type LoadOptions, load } from './load.ts'
import { parseLuaVariables } from './lua-variables.ts'
import {
  defaultBodyBudget,
  defaultCacheMb,
  dictionaryWarnings,
  heldBodyWarnings,
  memoryWarnings,
  workersWithin,
} from './memory-plan.ts'
import { connectionCapacityFor, defaultConnectionsMax, lowConnectionsThreshold } from './open-files.ts'
import { roleIssues, roleWarnings, servesTraffic } from './roles.ts'
import { readSecretFiles } from './secret-files.ts'
import type { Setting } from './setting.ts'
import { type SettingName, settings, settingsList, type Values } from './settings.ts'
import { defaultWorkers } from './worker-count.ts'
import { zoneWarnings } from './zone-ranges.ts'

/** The defaults for an external Postgres server. They don't apply to the embedded Postgres. */
const serverDefaults = {
  database: 'postgres',
  'postgres.host': '127.0.0.1',
  'postgres.port': 5432,
  'postgres.user': 'troop',
  'postgres.database': 'troop',
} as const satisfies Partial<Values>

/** Without `database`, the node runs the embedded Postgres, or is a data plane. */
type PostgresServerConfig =
  | { readonly database: undefined }
  | { readonly [Name in keyof typeof serverDefaults]: NonNullable<Values[Name]> }

/** Every setting under its own name, defaults included. Durations are in ms, paths are absolute. */
export type Config = Values &
  PostgresServerConfig & {
    readonly workers: number
    readonly 'proxy.connections_max': number
    readonly 'proxy.body_budget': number
    readonly 'proxy.response_cache_size': number
    readonly memory_cache_size: number
    /** Settings that are not set and whose default depends on other settings. */
    readonly derived: readonly SettingName[]
    /** Settings whose value comes from a `KONG_` variable or from Kong's default. */
    readonly fromKong: readonly SettingName[]
    /** The names in `KONG_PLUGINS` that have no Lua folder, and so must come from a plugin server. */
    readonly expectedPlugins?: readonly string[]
    /**
     * Set if the embedded Postgres was only chosen because a server setting is empty. This error prevents
     * startup if the embedded database has no routes.
     */
    readonly emptyServer?: ConfigIssue
  }

type SecretName = {
  [Name in SettingName]: (typeof settings)[Name] extends { readonly secret: true } ? Name : never
}[SettingName]

/** The settings that plugins may see. */
export type PublicConfig = Omit<Config, SecretName>

export interface LoadedConfig {
  readonly config: Config
  /** Absolute; undefined without a file. */
  readonly path: string | undefined
  /** The `kong.conf` that `kong_env` has read. */
  readonly kongConfPath: string | undefined
  /** The origins of the settings that are not Troop's defaults, such as `troop.yml:3` or `KONG_PG_HOST`. */
  readonly origins: ReadonlyMap<SettingName, string>
  /** Settings without effect. */
  readonly notices: readonly ConfigIssue[]
  /** Settings that work but are probably not intended. */
  readonly warnings: readonly ConfigIssue[]
}

/** Used if no other file is specified. It does not have to exist. */
const defaultPath = '/etc/troop/troop.yml'

/** The file that `loadConfig` would read, absolute; undefined without one. */
export async function configurationPath(options: LoadOptions = {}): Promise<string | undefined> {
  const { env = process.env, cwd = process.cwd() } = options
  const named = options.path ?? env.TROOP_CONFIG
  if (named) return resolve(cwd, named)
  return access(defaultPath).then(
    () => defaultPath,
    () => undefined,
  )
}

/**
 * Reads the configuration.
 * @throws {ConfigurationInvalid} with all errors
 * @throws {ConfigurationMissing} if a specified file can't be read
 * @throws {ConfigurationUnparsable} if the file is not YAML
 */
export async function loadConfig(options: LoadOptions = {}): Promise<LoadedConfig> {
  const { faults, ...loaded } = await loadConfigWithErrors(options)
  if (faults.length > 0) throw new ConfigurationInvalid(faults)
  return loaded
}

/**
 * Like `loadConfig`, but returns the errors in `faults` instead of throwing. Invalid settings have their
 * defaults in the result, so no node may run with it.
 */
export async function loadConfigWithErrors(
  options: LoadOptions,
): Promise<LoadedConfig & Pick<Loaded, 'faults'>> {
  const path = await configurationPath(options)
  const read = await load(path, options)
  const filesMax = 'openFilesMax' in options ? options.openFilesMax : openFilesMax()
  const { memoryLimitBytes: limitBytes = memoryLimit() } = options
  const config = withDerivedDefaults(read, filesMax, limitBytes)
  const hasAdminApi = adminSettings.some((name) => config[name]?.length)
  // Without an Admin API, a token with an unresolved template placeholder grants no access, so it is only a
  // warning.
  const isUnusedToken = ({ property }: ConfigIssue) =>
    !hasAdminApi && isTokenSetting(property.replace(/_file$/, '') as SettingName)
  const loaded = { ...read, faults: read.faults.filter((issue) => !isUnusedToken(issue)) }
  const empty = checkEmptyValues(loaded, {
    hasAdminApi,
    isEmbedded: isEmbedded(loaded),
    home: options.home ?? homeDir(),
  })
  return {
    config: empty.unlessInUse ? freeze({ ...config, emptyServer: empty.unlessInUse }) : config,
    path,
    faults: [...loaded.faults, ...empty.faults, ...findConflicts(loaded)],
    kongConfPath: loaded.kongConfPath,
    origins: loaded.origins,
    notices: [...loaded.notices, ...findIneffectiveSettings(loaded)],
    warnings: [
      ...loaded.warnings,
      ...read.faults.filter(isUnusedToken),
      ...empty.warnings,
      ...fileLimitWarnings(config, filesMax),
      ...dictionaryWarnings(config['lua.shared_dicts'], limitBytes),
      ...memoryWarnings(config, isEmbedded(loaded) && config.role !== 'data_plane', limitBytes),
      ...(config.fromKong.includes('proxy.held_body_max') ? heldBodyWarnings(config) : []),
      ...listenerWarnings(config),
      ...tokenWarnings(config),
      ...roleWarnings(config),
      ...zoneWarnings(config),
    ],
  }
}

/** The settings nested as in a file, secrets as `******`, without those that are not set. */
export function maskConfiguration(config: Config): Readonly<Record<string, unknown>> {
  const masked: Record<string, unknown> = {}
  for (const [name, setting] of settingsList) {
    const value = config[name]
    if (value === undefined) continue
    const steps = name.split('.')
    let table = masked
    for (const step of steps.slice(0, -1)) {
      table[step] ??= {}
      table = table[step] as Record<string, unknown>
    }
    table[steps.at(-1) as string] = formatForFile(setting, value)
  }
  return masked
}

/**
 * Returns the names of the declarative configuration files that the node applies, for messages. The list is
 * empty if the node applies no file.
 */
export function appliedNames({ apply, apply_text }: Config): readonly string[] {
  return apply_text === undefined ? apply : [...apply, 'apply_text']
}

export function runsEmbedded({ database, role }: Config): boolean {
  return database === undefined && role !== 'data_plane'
}

/** Nodes that share a Postgres server need one writer, so they never emulate Kong's DB-less mode. */
export function isDbless({ kong_dbless, database }: Config): boolean {
  return kong_dbless && database === undefined
}

/** Returns undefined if people cannot sign in to the Admin UI. */
export function signInOf({ admin_gui_auth, admin_gui_auth_conf }: Values): Values['admin_gui_auth_conf'] {
  return admin_gui_auth && admin_gui_auth_conf
}

export function luaVariablesOf(values: Values): ReadonlyMap<string, string> {
  return parseLuaVariables(values['lua.variables'])
}

export function withoutSecrets(config: Config): PublicConfig {
  const shown = settingsList.filter(([, { secret }]) => !secret)
  return Object.fromEntries(shown.map(([name]) => [name, config[name]])) as unknown as PublicConfig
}

/** Changed settings: `applied` by a reload, or waiting for a `restart`. */
export function changedSettings(
  before: Config,
  after: Config,
): { applied: SettingName[]; restart: SettingName[] } {
  const isUnset = (name: SettingName) => before.derived.includes(name) && after.derived.includes(name)
  const changed = settingsList.filter(
    ([name]) => JSON.stringify(before[name]) !== JSON.stringify(after[name]) && !isUnset(name),
  )
  const names = (reload: boolean) =>
    changed.map(([name]) => name).filter((name) => isReloadable(name, before, after) === reload)
  return { applied: names(true), restart: names(false) }
}

/** The configuration after a reload: settings that need a restart keep their values. */
export function reloadedConfig(before: Config, after: Config): Config {
  const reloaded = changedSettings(before, after).applied.map((name) => [name, after[name]])
  return Object.freeze({ ...before, ...Object.fromEntries(reloaded) })
}

/**
 * Returns the configuration with the current contents of its secret files. If a file is invalid, its secret
 * keeps its previous value.
 */
export async function rotatedConfig(before: Config): Promise<{
  config: Config
  rotated: SettingName[]
  faults: ConfigIssue[]
  warnings: readonly ConfigIssue[]
}> {
  const { values, faults, warnings } = await readSecretFiles(before, 'watch')
  const after = { ...before, ...userFromUrl(before, values['postgres.url']), ...values } as Config
  const { applied, restart } = changedSettings(before, after)
  const reason = 'this change takes effect after a restart'
  return {
    config: reloadedConfig(before, after),
    rotated: applied,
    warnings,
    faults: [...faults, ...restart.map((property) => ({ property, reason }))],
  }
}

/** If `postgres.user` was only copied from `postgres.url` for display, it is updated along with the URL. */
function userFromUrl(before: Config, url: string | undefined): Partial<Values> {
  const [previous, next] = [before['postgres.url'], url].map((text) => settingsFromUrl(text)['postgres.user'])
  return next && previous === before['postgres.user'] ? { 'postgres.user': next } : {}
}

function isReloadable(name: SettingName, before: Config, after: Config): boolean {
  // The new role may drop settings that the running role needs, such as the tokens of the Admin API.
  if (before.role !== after.role) return false
  if (name === 'postgres.url' || name === 'postgres.read_url') {
    // Another address could mean another datastore.
    const parse = name === 'postgres.url' ? parsePostgresUrl : parseReplicaUrl
    const withoutLogin = (url: string | undefined) => url && { ...parse(url), user: '', password: '' }
    return isDeepStrictEqual(withoutLogin(before[name]), withoutLogin(after[name]))
  }
  // The user of a new server or database may not exist in the database that the node uses until its restart.
  if (name === 'postgres.user' || name === 'postgres.user_file')
    return (
      isReloadable('postgres.url', before, after) &&
      databaseLocationSettings.every((one) => before[one] === after[one])
    )
  // Keys can be replaced, but a node cannot switch between configured keys and the key that is stored in
  // Postgres.
  if (name === 'cluster.encrypt') return before[name].length > 0 && after[name].length > 0
  return (settings[name] as Setting).reload ?? false
}

const databaseLocationSettings = ['database', 'postgres.host', 'postgres.port', 'postgres.database'] as const

const connectionSettings: readonly SettingName[] = [
  'database',
  'postgres.url',
  'postgres.host',
  'postgres.port',
  'postgres.user',
  'postgres.password',
  'postgres.database',
  'postgres.ssl.enabled',
  'postgres.ssl.verify',
  'postgres.ssl.certificate_authority',
]

function isEmbedded({ origins }: Loaded): boolean {
  return !connectionSettings.some((name) => origins.has(name))
}

const derivedNames = [
  'proxy.connections_max',
  'proxy.body_budget',
  'proxy.response_cache_size',
  'memory_cache_size',
  'admin_listen',
  'admin_api_listen',
] as const

/** Adds the defaults that depend on the machine or on other settings. */
function withDerivedDefaults(loaded: Loaded, filesMax: number | undefined, limitBytes: number): Config {
  const { values } = loaded
  const listening = withDefaultListeners(loaded)
  const workersMax = servesTraffic(listening) ? workersWithin(limitBytes) : 1
  const workers = values.workers ?? Math.min(defaultWorkers(values.workers_without_cpu_limit), workersMax)
  const connectionCapacity = connectionCapacityFor(filesMax, workers, values['postgres.pool_size'])
  const defaults: Partial<Values> = {
    workers,
    'proxy.connections_max': Math.min(connectionCapacity, defaultConnectionsMax),
    'proxy.body_budget': defaultBodyBudget(workers, usableMemory(limitBytes)),
    'proxy.response_cache_size': defaultCacheMb(limitBytes),
    memory_cache_size: defaultCacheMb(limitBytes),
    ...(!isEmbedded(loaded) && { ...serverDefaults, ...settingsFromUrl(values['postgres.url']) }),
  }
  const missing = Object.entries(defaults).filter(([name]) => values[name as SettingName] === undefined)
  const derived = derivedNames.filter((name) => values[name] === undefined)
  return freeze({
    ...listening,
    ...Object.fromEntries(missing),
    derived,
    fromKong: loaded.fromKong,
    ...(loaded.expectedPlugins && { expectedPlugins: loaded.expectedPlugins }),
  } as unknown as Config)
}

/** Finds settings that are valid individually, but conflict with each other. */
function findConflicts(loaded: Loaded): ConfigIssue[] {
  const { values } = loaded
  const errors: ConfigIssue[] = []
  for (const property of adminSettings) {
    const address = values[property]?.find(({ host }) => !isLoopback(host))
    if (!address || requiresToken(values) || values.admin_api_insecure) continue
    // Docker Compose files for Kong commonly do this. The gateway then starts, and its Admin API serves only
    // this machine.
    if (loaded.fromKong.includes(property)) continue
    errors.push({
      property,
      reason: 'other machines can reach this address, and no token is required',
      value: formatAddress(address),
      remedy: 'set admin_api_token, or admin_api_insecure: true, or listen on 127.0.0.1',
    })
  }
  if (!isLoopback(values.cluster_listen_rpc.host)) {
    errors.push({
      property: 'cluster_listen_rpc',
      reason: 'must be a loopback address, because commands are sent to it unencrypted',
      value: formatAddress(values.cluster_listen_rpc),
      remedy: `use 127.0.0.1:${values.cluster_listen_rpc.port}`,
    })
  }
  errors.push(
    ...keyPairIssues(values),
    ...rbacIssues(values),
    ...signInIssues(loaded),
    ...roleIssues(values, loaded.faults),
  )
  const { ssl_verify_client: verification, ssl_client_certificate: authorities } = values
  if ((verification === 'on' || verification === 'optional') && authorities === undefined) {
    errors.push({
      property: 'ssl_client_certificate',
      reason: `is required when ssl_verify_client is ${verification}`,
      remedy: 'specify the file with the CA certificates that issue client certificates',
    })
  }
  const timeout = values.worker_timeout
  if (timeout > 0 && timeout < 1000) {
    errors.push({
      property: 'worker_timeout',
      reason: 'must be at least 1s, because garbage collection can briefly block a worker',
      value: formatDuration(timeout),
      remedy: 'set it to 1s or more, or to 0ms to disable it',
    })
  }
  if (values['cluster.on_stale'] === 'refuse' && values['cluster.max_staleness'] === undefined) {
    errors.push({
      property: 'cluster.max_staleness',
      reason: 'is required when cluster.on_stale is refuse',
      remedy: 'set cluster.max_staleness, e.g. to 10s',
    })
  }
  const [maxStaleness, interval] = [values['cluster.max_staleness'], values['cluster.heartbeat_interval']]
  if (maxStaleness !== undefined && maxStaleness <= interval) {
    errors.push({
      property: 'cluster.max_staleness',
      reason:
        `must be longer than cluster.heartbeat_interval (${formatDuration(interval)}), the interval at ` +
        'which a node confirms its configuration',
      value: formatDuration(maxStaleness),
      remedy: `set it to ${formatDuration(3 * interval)} or more`,
    })
  }
  return [...errors, ...findPortConflicts(withDefaultListeners(loaded))]
}

function signInIssues({ values, faults }: Loaded): ConfigIssue[] {
  if (values.admin_gui_auth === undefined) return []
  const isReported = (name: string) => faults.some(({ property }) => property.startsWith(name))
  const needed = ['enforce_rbac', 'admin_gui_auth_conf'] as const
  const missing = needed.filter((name) => !values[name] && !isReported(name))
  const remedy = 'see docs/reference/admin-sign-in.md'
  return missing.map((name) => ({ property: 'admin_gui_auth', reason: `requires ${name}`, remedy }))
}

/** Finds settings that have no effect because of other settings. */
function findIneffectiveSettings(loaded: Loaded): ConfigIssue[] {
  const { origins, values } = loaded
  const notices: ConfigIssue[] = []
  const addNotice = (property: SettingName, reason: string) =>
    notices.push({ property, place: 'configuration', reason })
  if (!isEmbedded(loaded) && origins.has('postgres.embedded_dir')) {
    addNotice(
      'postgres.embedded_dir',
      'the server configured in `postgres` is used instead of the embedded one',
    )
  }
  if (values.ssl_verify_client === 'off' && values.ssl_client_certificate !== undefined)
    addNotice('ssl_client_certificate', 'ssl_verify_client is off, so clients need no certificate')
  for (const name of replacedByUrl(values['postgres.url'])) {
    if (origins.has(name)) addNotice(name, '`postgres.url` also sets this and takes precedence')
  }
  if (values.admin_gui_auth_conf && !signInOf(values)) {
    addNotice('admin_gui_auth_conf', 'sign-in is disabled without `admin_gui_auth`')
  }
  const acceptsHttps = listenersOf(values, [...adminSettings, 'status_listen']).some(({ ssl }) => ssl)
  const adminCertificate = settingOf('admin_api_ssl_cert', values)
  if (adminCertificate && !acceptsHttps) {
    addNotice(adminCertificate, 'the Admin API does not accept HTTPS without `admin_api_ssl_listen`')
  }
  return notices
}

/**
 * Returns the parts of `postgres.url` as separate settings. The entire URL is masked as a secret, so reports
 * show its first server, user and database that way.
 */
function settingsFromUrl(text: string | undefined): Partial<Values> {
  if (text === undefined) return {}
  const { servers, user, dbname } = parsePostgresUrl(text)
  const parts = {
    // A server in the URL without its own host or port falls back to the setting, so the setting must not be
    // overwritten with the first server's value.
    'postgres.host': servers.every(({ host }) => host) && servers[0]?.host,
    'postgres.port': servers.every(({ port }) => port) && servers[0]?.port,
    'postgres.user': user,
    'postgres.database': dbname,
  }
  return Object.fromEntries(Object.entries(parts).filter(([, value]) => value))
}

function replacedByUrl(text: string | undefined): SettingName[] {
  if (text === undefined) return []
  const url = parsePostgresUrl(text)
  const parts: Partial<Record<SettingName, unknown>> = {
    ...settingsFromUrl(text),
    'postgres.password': url.password,
    'postgres.ssl.enabled': url.sslmode,
    'postgres.ssl.verify': url.sslmode,
    'postgres.ssl.certificate_authority': url.sslrootcert,
    'postgres.connect_timeout': url.connectTimeoutMs,
  }
  return (Object.keys(parts) as SettingName[]).filter((name) => parts[name])
}

/**
 * Warns if there are not enough file descriptors for `proxy.connections_max`, or if their limit makes it low.
 */
function fileLimitWarnings(config: Config, filesMax: number | undefined): ConfigIssue[] {
  const { workers, 'proxy.connections_max': connectionsMax } = config
  const connectionCapacity = connectionCapacityFor(filesMax, workers, config['postgres.pool_size'])
  const tooMany = connectionsMax > connectionCapacity
  const few = connectionsMax === connectionCapacity && workers * connectionCapacity < lowConnectionsThreshold
  if (!tooMany && !few) return []
  const limitNote = `the open file limit (ulimit -n: ${filesMax}) leaves room for ${connectionCapacity} in each of ${workers} workers`
  const raise = 'raise the limit (`ulimit -n`; systemd: LimitNOFILE; Docker: --ulimit nofile)'
  return [
    {
      property: 'proxy.connections_max',
      reason: tooMany ? `${connectionsMax} may be more than the node can open: ${limitNote}` : limitNote,
      remedy: tooMany ? `${raise}, or set proxy.connections_max to ${connectionCapacity}` : raise,
    },
  ]
}

function freeze<T extends object>(value: T): T {
  for (const inner of Object.values(value)) if (typeof inner === 'object' && inner !== null) freeze(inner)
  return Object.freeze(value)
}

/** Formats a value as in a file. */
function formatForFile(setting: Setting, value: unknown): unknown {
  if (setting.secret) return Array.isArray(value) ? value.map(() => '******') : '******'
  // The arguments of a command may be secrets.
  if (setting.type === 'servers') return (value as Config['plugin_servers'])?.map(({ name }) => name)
  if (setting.type === 'listeners') return formatListeners(value as Listener[])
  if (setting.type === 'ip-address') return formatAddress(value as Address)
  if (setting.type === 'duration') return formatDuration(value as number)
  return value
}

/**
 * Returns the URL path in the manual that explains a property.
 * @param property  a setting, a Kong variable, or an unknown name
 */
export function manualPathOf(property: string): string {
  if (property.startsWith('KONG_')) return 'reference/kong-variables.html'
  const page = 'reference/configuration.html'
  if (!Object.hasOwn(settings, property)) return page
  const isIgnored = settings[property as keyof typeof settings].type === 'ignored'
  return `${page}#${isIgnored ? 'settings-without-effect' : property.replaceAll('.', '')}`
}
