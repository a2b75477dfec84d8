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
import { isTokenSetting, requiresToken, tokenWarnings, userFaults } from './admin-tokens.ts'
import { judgeEmptyValues } from './empty-values.ts'
import { type ConfigIssue, ConfigurationInvalid } from './errors.ts'
import { pairFaults, settingOf } from './key-pairs.ts'
import {
  adminSettings,
  listenersOf,
  listenerWarnings,
  sharedPorts,
  withDefaultListeners,
} from './listeners.ts'
import { type Loaded, type LoadOptions, load } from './load.ts'
import {
  defaultBodyBudget,
  defaultCacheMb,
  dictionaryWarnings,
  memoryWarnings,
  workersWithin,
} from './memory-plan.ts'
import { connectionsFew, connectionsMost, roomForConnections } from './open-files.ts'
import { roleFaults, roleWarnings, takesTraffic } from './roles.ts'
import { readSecretFiles } from './secret-files.ts'
import type { Setting } from './setting.ts'
import { type SettingName, settings, settingsList, type Values } from './settings.ts'
import { defaultWorkers } from './worker-count.ts'
import { zoneWarnings } from './zone-ranges.ts'

/** Defaults of the server's settings. They don't apply to the embedded server. */
const serverDefaults = {
  database: 'postgres',
  'postgres.host': '127.0.0.1',
  'postgres.port': 5432,
  'postgres.user': 'troop',
  'postgres.database': 'troop',
} as const satisfies Partial<Values>

/** Without `database`, the node runs the embedded server, or is a data plane. */
type Server =
  | { readonly database: undefined }
  | { readonly [Name in keyof typeof serverDefaults]: NonNullable<Values[Name]> }

/** Every setting under its own name, defaults included. Durations are in ms, paths are absolute. */
export type Config = Values &
  Server & {
    readonly workers: number
    readonly 'proxy.connections_max': number
    readonly 'proxy.body_budget': number
    readonly 'proxy.response_cache_size': number
    readonly memory_cache_size: number
    /** Settings that are not set and whose default depends on other settings. */
    readonly derived: readonly SettingName[]
    /** Settings that have their value from a variable or a default of Kong. */
    readonly fromKong: readonly SettingName[]
    /** The names in `KONG_PLUGINS` that have no Lua folder, and so must come from a plugin server. */
    readonly expectedPlugins?: readonly string[]
    /**
     * Set if only an empty value has chosen the embedded Postgres. It stops the start if that has no routes.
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

/** Optional: it may be missing if no other file is named. */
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
 * @throws {ConfigurationInvalid} with all faults
 * @throws {ConfigurationMissing} if a named file can't be read
 * @throws {ConfigurationUnparsable} if the file is not YAML
 */
export async function loadConfig(options: LoadOptions = {}): Promise<LoadedConfig> {
  const { faults, ...loaded } = await loadDespiteFaults(options)
  if (faults.length > 0) throw new ConfigurationInvalid(faults)
  return loaded
}

/** Settings with a fault have their defaults in the result, so no node may run with it. */
export async function loadDespiteFaults(
  options: LoadOptions,
): Promise<LoadedConfig & Pick<Loaded, 'faults'>> {
  const path = await configurationPath(options)
  const read = await load(path, options)
  const filesMax = 'openFilesMax' in options ? options.openFilesMax : openFilesMax()
  const { memoryLimitBytes: limitBytes = memoryLimit() } = options
  const config = withDerivedDefaults(read, filesMax, limitBytes)
  const hasAdminApi = adminSettings.some((name) => config[name]?.length)
  // Without an Admin API, a token that a template has left unfilled admits no caller.
  const isIdle = ({ property }: ConfigIssue) =>
    !hasAdminApi && isTokenSetting(property.replace(/_file$/, '') as SettingName)
  const loaded = { ...read, faults: read.faults.filter((fault) => !isIdle(fault)) }
  const empty = judgeEmptyValues(loaded, {
    hasAdminApi,
    isEmbedded: isEmbedded(loaded),
    home: options.home ?? homeDir(),
  })
  return {
    config: empty.unlessInUse ? freeze({ ...config, emptyServer: empty.unlessInUse }) : config,
    path,
    faults: [...loaded.faults, ...empty.faults, ...contradictions(loaded)],
    kongConfPath: loaded.kongConfPath,
    origins: loaded.origins,
    notices: [...loaded.notices, ...withoutEffect(loaded)],
    warnings: [
      ...loaded.warnings,
      ...read.faults.filter(isIdle),
      ...empty.warnings,
      ...shortOfFiles(config, filesMax),
      ...dictionaryWarnings(config['lua.shared_dicts'], limitBytes),
      ...memoryWarnings(config, isEmbedded(loaded) && config.role !== 'data_plane', limitBytes),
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
    table[steps.at(-1) as string] = written(setting, value)
  }
  return masked
}

/** Names the files that the node applies, for messages. The list is empty if the node applies no file. */
export function appliedNames({ apply, apply_text }: Config): readonly string[] {
  return apply_text === undefined ? apply : [...apply, 'apply_text']
}

export function runsEmbedded({ database, role }: Config): boolean {
  return database === undefined && role !== 'data_plane'
}

/** Nodes that share a Postgres server need one writer, so they never pass for Kongs without a database. */
export function isDbless({ kong_dbless, database }: Config): boolean {
  return kong_dbless && database === undefined
}

/** Returns undefined if people cannot sign in to the Admin UI. */
export function signInOf({ admin_gui_auth, admin_gui_auth_conf }: Values): Values['admin_gui_auth_conf'] {
  return admin_gui_auth && admin_gui_auth_conf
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
 * The configuration with the present content of its secret files. A file with a fault leaves its secret as it
 * is.
 */
export async function rotatedConfig(before: Config): Promise<{
  config: Config
  rotated: SettingName[]
  faults: ConfigIssue[]
  warnings: readonly ConfigIssue[]
}> {
  const { values, faults, warnings } = await readSecretFiles(before, 'watch')
  const after = { ...before, ...shownUser(before, values['postgres.url']), ...values } as Config
  const { applied, restart } = changedSettings(before, after)
  const reason = 'this change takes effect after a restart'
  return {
    config: reloadedConfig(before, after),
    rotated: applied,
    warnings,
    faults: [...faults, ...restart.map((property) => ({ property, reason }))],
  }
}

/** If `postgres.user` only shows the user of the URL, it follows a new URL. */
function shownUser(before: Config, url: string | undefined): Partial<Values> {
  const [former, next] = [before['postgres.url'], url].map((text) => shownParts(text)['postgres.user'])
  return next && former === before['postgres.user'] ? { 'postgres.user': next } : {}
}

function isReloadable(name: SettingName, before: Config, after: Config): boolean {
  // The new role may drop settings that the running one needs, such as the tokens of the Admin API.
  if (before.role !== after.role) return false
  if (name === 'postgres.url' || name === 'postgres.read_url') {
    // Another address could mean another datastore.
    const parse = name === 'postgres.url' ? parsePostgresUrl : parseReplicaUrl
    const withoutLogin = (url: string | undefined) => url && { ...parse(url), user: '', password: '' }
    return isDeepStrictEqual(withoutLogin(before[name]), withoutLogin(after[name]))
  }
  // The user of a new server or database may not exist in the one that the node uses until its restart.
  if (name === 'postgres.user' || name === 'postgres.user_file')
    return (
      isReloadable('postgres.url', before, after) && placeSettings.every((one) => before[one] === after[one])
    )
  // Keys can be replaced, but a node cannot switch between them and the key in Postgres.
  if (name === 'cluster.encrypt') return before[name].length > 0 && after[name].length > 0
  return (settings[name] as Setting).reload ?? false
}

const placeSettings = ['database', 'postgres.host', 'postgres.port', 'postgres.database'] as const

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
  const workersMax = takesTraffic(listening) ? workersWithin(limitBytes) : 1
  const workers = values.workers ?? Math.min(defaultWorkers(values.workers_without_cpu_limit), workersMax)
  const room = roomForConnections(filesMax, workers, values['postgres.pool_size'])
  const defaults: Partial<Values> = {
    workers,
    'proxy.connections_max': Math.min(room, connectionsMost),
    'proxy.body_budget': defaultBodyBudget(workers, usableMemory(limitBytes)),
    'proxy.response_cache_size': defaultCacheMb(limitBytes),
    memory_cache_size: defaultCacheMb(limitBytes),
    ...(!isEmbedded(loaded) && { ...serverDefaults, ...shownParts(values['postgres.url']) }),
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

/** Settings that are valid alone but not together. */
function contradictions(loaded: Loaded): ConfigIssue[] {
  const { values } = loaded
  const faults: ConfigIssue[] = []
  for (const property of adminSettings) {
    const address = values[property]?.find(({ host }) => !isLoopback(host))
    if (!address || requiresToken(values) || values.admin_api_insecure) continue
    // Compose files of Kong do this. The gateway starts, and its Admin API serves only this machine.
    if (loaded.fromKong.includes(property)) continue
    faults.push({
      property,
      reason: 'other machines can reach this address, and no token is required',
      value: formatAddress(address),
      remedy: 'set admin_api_token, or admin_api_insecure: true, or listen on 127.0.0.1',
    })
  }
  if (!isLoopback(values.cluster_listen_rpc.host)) {
    faults.push({
      property: 'cluster_listen_rpc',
      reason: 'must be a loopback address, because commands are sent to it unencrypted',
      value: formatAddress(values.cluster_listen_rpc),
      remedy: `use 127.0.0.1:${values.cluster_listen_rpc.port}`,
    })
  }
  faults.push(
    ...pairFaults(values),
    ...userFaults(values),
    ...signInFaults(loaded),
    ...roleFaults(values, loaded.faults),
  )
  const timeout = values.worker_timeout
  if (timeout > 0 && timeout < 1000) {
    faults.push({
      property: 'worker_timeout',
      reason: 'must be at least 1s, because garbage collection can briefly block a worker',
      value: formatDuration(timeout),
      remedy: 'set it to 1s or more, or to 0ms to disable it',
    })
  }
  if (values['cluster.on_stale'] === 'refuse' && values['cluster.max_staleness'] === undefined) {
    faults.push({
      property: 'cluster.max_staleness',
      reason: 'is required when cluster.on_stale is refuse',
      remedy: 'set cluster.max_staleness, e.g. to 10s',
    })
  }
  const [maxStaleness, interval] = [values['cluster.max_staleness'], values['cluster.heartbeat_interval']]
  if (maxStaleness !== undefined && maxStaleness <= interval) {
    faults.push({
      property: 'cluster.max_staleness',
      reason:
        `must be longer than cluster.heartbeat_interval (${formatDuration(interval)}), the interval at ` +
        'which a node confirms its configuration',
      value: formatDuration(maxStaleness),
      remedy: `set it to ${formatDuration(3 * interval)} or more`,
    })
  }
  return [...faults, ...sharedPorts(withDefaultListeners(loaded))]
}

function signInFaults({ values, faults }: Loaded): ConfigIssue[] {
  if (values.admin_gui_auth === undefined) return []
  const isReported = (name: string) => faults.some(({ property }) => property.startsWith(name))
  const needed = ['enforce_rbac', 'admin_gui_auth_conf'] as const
  const missing = needed.filter((name) => !values[name] && !isReported(name))
  const remedy = 'see docs/reference/admin-sign-in.md'
  return missing.map((name) => ({ property: 'admin_gui_auth', reason: `requires ${name}`, remedy }))
}

/** Settings without effect next to the others. */
function withoutEffect(loaded: Loaded): ConfigIssue[] {
  const { origins, values } = loaded
  const notices: ConfigIssue[] = []
  const say = (property: SettingName, reason: string) =>
    notices.push({ property, place: 'configuration', reason })
  if (!isEmbedded(loaded) && origins.has('postgres.embedded_dir')) {
    say('postgres.embedded_dir', 'the server configured in `postgres` is used instead of the embedded one')
  }
  for (const name of replacedByUrl(values['postgres.url'])) {
    if (origins.has(name)) say(name, '`postgres.url` also sets this and takes precedence')
  }
  if (values.admin_gui_auth_conf && !signInOf(values)) {
    say('admin_gui_auth_conf', 'sign-in is disabled without `admin_gui_auth`')
  }
  const takesHttps = listenersOf(values, [...adminSettings, 'status_listen']).some(({ ssl }) => ssl)
  const adminCertificate = settingOf('admin_api_ssl_cert', values)
  if (adminCertificate && !takesHttps) {
    say(adminCertificate, 'the Admin API does not accept HTTPS without `admin_api_ssl_listen`')
  }
  return notices
}

/**
 * The URL is masked as a whole, so reports show its first server and its login under the separate settings.
 */
function shownParts(text: string | undefined): Partial<Values> {
  if (text === undefined) return {}
  const { servers, user, dbname } = parsePostgresUrl(text)
  const parts = {
    // A server without a part of its own takes that of the setting, which must not become the first server's.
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
    ...shownParts(text),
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
function shortOfFiles(config: Config, filesMax: number | undefined): ConfigIssue[] {
  const { workers, 'proxy.connections_max': connectionsMax } = config
  const room = roomForConnections(filesMax, workers, config['postgres.pool_size'])
  const tooMany = connectionsMax > room
  const few = connectionsMax === room && workers * room < connectionsFew
  if (!tooMany && !few) return []
  const has = `the open file limit (ulimit -n: ${filesMax}) leaves room for ${room} in each of ${workers} workers`
  const raise = 'raise the limit (`ulimit -n`; systemd: LimitNOFILE; Docker: --ulimit nofile)'
  return [
    {
      property: 'proxy.connections_max',
      reason: tooMany ? `${connectionsMax} may be more than the node can open: ${has}` : has,
      remedy: tooMany ? `${raise}, or set proxy.connections_max to ${room}` : raise,
    },
  ]
}

function freeze<T extends object>(value: T): T {
  for (const inner of Object.values(value)) if (typeof inner === 'object' && inner !== null) freeze(inner)
  return Object.freeze(value)
}

/** Formats a value as in a file. */
function written(setting: Setting, value: unknown): unknown {
  if (setting.secret) return Array.isArray(value) ? value.map(() => '******') : '******'
  // The arguments of a command may be secrets.
  if (setting.type === 'servers') return (value as Config['plugin_servers'])?.map(({ name }) => name)
  if (setting.type === 'listeners') return formatListeners(value as Listener[])
  if (setting.type === 'ip-address') return formatAddress(value as Address)
  if (setting.type === 'duration') return formatDuration(value as number)
  return value
}

/**
 * Returns the place in the manual's site that explains a property.
 * @param property  a setting, a variable of Kong, or an unknown name
 */
export function manualPathOf(property: string): string {
  if (property.startsWith('KONG_')) return 'reference/kong-variables.html'
  const page = 'reference/configuration.html'
  if (!Object.hasOwn(settings, property)) return page
  const isIgnored = settings[property as keyof typeof settings].type === 'ignored'
  return `${page}#${isIgnored ? 'settings-without-effect' : property.replaceAll('.', '')}`
}
