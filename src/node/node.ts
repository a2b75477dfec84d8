// Starts and stops a node, and reloads its configuration. The start (`start`) goes in this order:
//
//   working directory, pid file, log, signals, free ports, certificates
//   status_listen, plugins, datastore, the folder of the local copy
//   workers, which receive the whole tables while the agent loads them
//   agent/startup.ts: migrations, registration, the load of all whole tables; without Postgres the copy, or a wait
//   files that describe the gateway
//   the proxy's ports
//   Admin APIs, then the control port for commands

import { hostname } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { HealthMonitor } from '../balancing/health-monitor.ts'
import { type Address, formatAddress } from '../base/address.ts'
import { CleanupStack } from '../base/cleanup-stack.ts'
import { systemClock, withTimeout } from '../base/clock.ts'
import { Deadline, deadlineBuffer } from '../base/deadline.ts'
import { TroopError } from '../base/errors.ts'
import type { JsonObject } from '../base/json.ts'
import { nameListeners } from '../base/listener.ts'
import { releaseStartGarbage } from '../base/os/start-garbage.ts'
import { packageVersion } from '../base/os/version.ts'
import { systemRandom } from '../base/random.ts'
import type { ClusterOptions } from '../cluster/cluster.ts'
import { parseKeys } from '../cluster/transport/keys.ts'
import { TlsTransport } from '../cluster/transport/tls-transport.ts'
import {
  appliedNames,
  type Config,
  changedSettings,
  loadConfig,
  maskConfiguration,
  reloadedConfig,
  withoutSecrets,
} from '../config/config.ts'
import { listenerSettings, listenersOf } from '../config/listeners.ts'
import type { SettingName } from '../config/settings.ts'
import type { NodeStatus, Reloaded, Stopping } from '../control/control.ts'
import { createControlServer } from '../control/server.ts'
import { makeToken } from '../control/token.ts'
import { Database } from '../database/database.ts'
import { neededMigrations } from '../database/migrate.ts'
import type { Retention } from '../event-log/log-pruner.ts'
import { readTransactions } from '../event-log/transactions.ts'
import { ChangeLog } from '../history/change-log.ts'
import { CacheView } from '../kong08/admin/cache-view.ts'
import { gatewayTables } from '../model/stored.ts'
import type { KeyPair, Plugin } from '../plugin-api/plugin.ts'
import { problemsMax } from '../reports/row-problem.ts'
import { PostgresRowSearch } from '../store/row-search.ts'
import { readSuspects } from '../store/suspect-rows.ts'
import {
  AdminApis,
  type AdminApisOptions,
  adminAddresses,
  adminListeners,
  pageUrl,
} from './admin/admin-apis.ts'
import { copyViewOf } from './admin/copy-view.ts'
import { explain } from './admin/explain.ts'
import { LostChangesFiles } from './admin/lost-changes-files.ts'
import { PluginHosts, pluginAnswers } from './admin/plugin-hosts.ts'
import { PluginJobs } from './admin/plugin-jobs.ts'
import { StatusListener } from './admin/status-listener.ts'
import { WaitingRoom } from './admin/waiting-room.ts'
import { Agent } from './agent/agent.ts'
import { postgresDatastore } from './agent/agent-datastore.ts'
import { agentHealth, agentStatus } from './agent/agent-state.ts'
import { copyOptions } from './agent/copy-options.ts'
import { LogIndexer } from './agent/log-indexer.ts'
import { probeTls } from './agent/probe-tls.ts'
import { Sweeper } from './agent/sweeper.ts'
import { TargetMarks } from './agent/target-marks.ts'
import { UpstreamFeed } from './agent/upstream-feed.ts'
import { PostgresCounters } from './counters/postgres-counters.ts'
import { ConfigurationProcesses } from './declarative/configuration-processes.ts'
import { FileApplier } from './declarative/file-applier.ts'
import { loadPair, loadUpstreamAuthorities } from './host/certificates.ts'
import { openCopyFolder } from './host/copy-folder.ts'
import {
  type Datastore,
  migrateDatastore,
  migrationModules,
  openDatastore,
  passwordsOf,
  requireOwnVersion,
  type SystemServices,
} from './host/datastore.ts'
import { DrainDelay } from './host/drain-delay.ts'
import { LookupsChanged, NodeWaits, PluginMissing, StartInterrupted } from './host/errors.ts'
import { flagVariables } from './host/flag-variables.ts'
import { identify, rename } from './host/identity.ts'
import { createResolver } from './host/network-options.ts'
import { NodeFiles } from './host/node-files.ts'
import { nodeIdOf } from './host/node-id.ts'
import { NodeLogs } from './host/node-logs.ts'
import {
  entitiesOf,
  findMissingPlugins,
  type LoadedPlugins,
  loadUsablePlugins,
  logSharedNames,
  pluginDirOf,
  pluginTypes,
  pluginVersions,
  reportMissingPlugins,
  requirePlugins,
  requireRoutePlugins,
} from './host/plugins.ts'
import { listenersOnOnePort, requireFreePorts } from './host/ports.ts'
import { SecretWatcher } from './host/secret-watcher.ts'
import { handleSignals } from './host/signals.ts'
import { prepareWorkingDir, type WorkingDir, workingDirAt } from './host/working-dir.ts'
import { ClusterActivity } from './metrics/cluster-activity.ts'
import { HistoryReach } from './metrics/history-reach.ts'
import { Metrics } from './metrics/metrics.ts'
import { activityAnswers, NodeActivity } from './metrics/node-activity.ts'
import { ProblemMonitor, type ProblemSources } from './problems/problem-monitor.ts'
import { problemSources, readinessDetails } from './problems/problem-sources.ts'
import { byEntity, type RowWriter, rowWriter } from './workers/row-writer.ts'
import { WorkerPool } from './workers/worker-pool.ts'
import type { ProxySetup } from './workers/worker-protocol.ts'

export interface NodeOptions {
  readonly config: Config
  /** Read again by a reload; undefined without a file. */
  readonly configPath: string | undefined
  /** Environment for reloads. Default: that of the process. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** Called with a line for each step of the start. */
  readonly report: (line: string) => void
  /** True to log to standard output, false for a file in the working directory. */
  readonly foreground: boolean
}

export interface RunningNode {
  /** Bound addresses by setting. */
  readonly listeners: Readonly<Record<string, string>>
  /** Description without secrets. */
  readonly datastore: string
  /** Rejects if a resource could not be released. */
  readonly stopped: Promise<void>
  /** True if a thread that can't be terminated keeps the process alive after `stopped`. */
  readonly isHeldUp: boolean
  /** `stop` cuts open requests after a short grace period, `quit` drains and waits for them. */
  stop(how: 'stop' | 'quit'): void
}

/**
 * Resolves once the node serves.
 * @throws the reason why it could not start, after releasing everything
 */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  const node = new Node(options)
  await node.start()
  releaseStartGarbage(systemClock)
  return node
}

/** Time for running queries at a stop. Their callers have stopped already. */
const databaseStopMs = 2000

/** The start waits this long for the check of stored rows, so that `troop status` has its result. A large one goes on. */
const firstScanMs = 500

/** EX_SOFTWARE in sysexits.h: internal error. */
const failedCode = 70
/** Time to leave the cluster after an internal error. */
const failLimitMs = 10_000

/** Share of `memory_cache_size` for the node's own cache. The workers divide the rest. */
const agentCacheShare = 0.5

class Node implements RunningNode {
  readonly stopped: Promise<void>
  readonly #ended = Promise.withResolvers<void>()
  readonly #resources = new CleanupStack()
  readonly #options: NodeOptions
  readonly #dir: WorkingDir
  readonly #startedAtMs = systemClock.monotonic()
  readonly #listeners: Record<string, string> = {}
  readonly #version = packageVersion()
  readonly #staleness: ClusterOptions['staleness']
  #config: Config
  #plugins: readonly Plugin[] = []
  /** The errors of custom plugins that this node runs without. */
  #pluginFailures: LoadedPlugins['failures'] = new Map()
  /** Last setup sent to the workers. */
  #proxySetup!: ProxySetup
  /** Undefined without an HTTPS listener. */
  #adminPair: KeyPair | undefined
  #ready = false
  /** Aborted by a stop during the start. */
  readonly #interrupt = new AbortController()
  /** Reloads run one after the other. */
  #reloading: Promise<unknown> = Promise.resolve()
  #ending: Promise<void> | undefined
  readonly #drainDelay = new DrainDelay(systemClock)
  readonly #admins = new AdminApis()
  readonly #targetMarks = new TargetMarks(() => this.#upstreams)
  /** As text. Workers start before this node has a name, and read it here. */
  readonly #nodeId = new SharedArrayBuffer(36)
  readonly #configurationProcesses = new ConfigurationProcesses(() => ({
    database: this.#database.options,
    customPlugins: this.#proxySetup.config.custom_plugins,
    pluginDir: this.#proxySetup.pluginDir,
    pluginVersions: this.#proxySetup.pluginVersions,
    workingDir: this.#config.working_dir,
    retention: retentionOf(this.#config),
    apiTimeouts: {
      connect_timeout: this.#config['proxy.connect_timeout'],
      write_timeout: this.#config['proxy.send_timeout'],
      read_timeout: this.#config['proxy.read_timeout'],
    },
  }))
  readonly #historyReach = new HistoryReach({
    read: () => this.#changeLog().reach(),
    isAway: () => !this.#ready || this.#agent.isAway(),
    clock: systemClock,
  })
  // Set by `start`, in this order.
  #logs!: NodeLogs
  #nodeFiles!: NodeFiles
  #services!: SystemServices
  #statusListener!: StatusListener
  #datastore!: Datastore
  #database!: Database
  #lostChanges!: LostChangesFiles
  #agent!: Agent
  #upstreams!: HealthMonitor
  #counters!: PostgresCounters
  #waitingRoom!: WaitingRoom
  #problems!: ProblemMonitor
  /** Undefined without files to apply. */
  #files: FileApplier | undefined
  #workers!: WorkerPool
  #pluginHosts!: PluginHosts
  #jobs: PluginJobs | undefined
  #activity: NodeActivity | undefined
  #cacheView!: CacheView
  #metrics!: Metrics

  constructor(options: NodeOptions) {
    this.#options = options
    this.#config = options.config
    this.#staleness = stalenessOf(options.config)
    this.#dir = workingDirAt(options.config.working_dir)
    this.stopped = this.#ended.promise
    // Not awaited before the node has started.
    this.stopped.catch(() => undefined)
  }

  get listeners(): Readonly<Record<string, string>> {
    return this.#listeners
  }

  get datastore(): string {
    return this.#datastore.description
  }

  get isHeldUp(): boolean {
    return this.#workers.state.hanging > 0
  }

  async start(): Promise<void> {
    const interrupted = new Promise<never>((_, reject) => {
      this.#interrupt.signal.addEventListener('abort', () => reject(new StartInterrupted()))
    })
    interrupted.catch(() => undefined)
    try {
      await this.#openWorkingDir()
      for (const step of [
        () => this.#openStatus(),
        () => this.#openDatastore(),
        () => this.#openAgent(),
        () => this.#launchWorkers(),
        () => this.#startAgent(),
        () => this.#applyFiles(),
        () => this.#watchProblems(),
        () => this.#openWorkers(),
        () => this.#startJobs(),
        () => this.#openAdmin(),
        () => this.#openControl(),
      ]) {
        await Promise.race([step(), interrupted])
      }
    } catch (error) {
      await this.#resources.release().catch((cause) => {
        this.#logs?.logger.error('some resources could not be released', { error: cause })
      })
      throw error
    }
    this.#ready = true
    const { logger } = this.#services
    logger.scope('node').info('started', { version: this.#version, listeners: this.#listeners })
  }

  stop(how: 'stop' | 'quit'): void {
    if (this.#ending) {
      this.#drainDelay.end()
      // Cuts the requests that a `quit` waits for.
      if (how === 'stop') void this.#workers.stop()
    } else if (this.#ready) {
      this.#ready = false
      this.#ending = this.#shutDown(how).then(this.#ended.resolve, this.#ended.reject)
    } else {
      this.#interrupt.abort()
    }
  }

  async #openWorkingDir(): Promise<void> {
    const { config, report, foreground } = this.#options
    if (await prepareWorkingDir(this.#dir.path, systemRandom))
      report(`Creating working directory at ${this.#dir.path}`)
    report(`Setting working directory to ${this.#dir.path}`)
    this.#nodeFiles = await NodeFiles.acquire(this.#dir, systemRandom)
    this.#resources.defer('pid file', () => this.#nodeFiles.release())
    await this.#nodeFiles.takeOver()
    this.#logs = new NodeLogs(config, foreground ? '/dev/stdout' : this.#dir.logFile)
    await this.#resources.use('logs', this.#logs).start()
    this.#services = { clock: systemClock, random: systemRandom, logger: this.#logs.logger }
    this.#handleSignals()
    await requireFreePorts({
      proxy_listen: config.proxy_listen,
      proxy_listen_ssl: config.proxy_listen_ssl,
      stream_listen: config.stream_listen ?? [],
      ...adminAddresses(config),
      cluster_listen: config.cluster_listen,
      cluster_listen_rpc: config.cluster_listen_rpc,
    })
    this.#proxySetup = await this.#readProxySetup(config)
    this.#adminPair = await this.#readAdminPair(config)
  }

  async #openStatus(): Promise<void> {
    const delay = () => this.#waitingRoom?.publicReason
    const options = { ...this.#services, config: this.#config, version: this.#version, delay }
    this.#statusListener = this.#resources.use('status listener', new StatusListener(options))
    await this.#statusListener.start(this.#adminPair, (setting, address) =>
      this.#addListener(setting, address),
    )
  }

  async #openDatastore(): Promise<void> {
    const { signal } = this.#interrupt
    const { config, configPath, report } = this.#options
    const loaded = await loadUsablePlugins(config.custom_plugins, configPath, this.#proxySetup.pluginVersions)
    if (config.strict_start) for (const error of loaded.failures.values()) throw error
    logSharedNames(this.#services.logger.scope('node'), loaded.plugins, [])
    this.#plugins = loaded.plugins
    this.#pluginFailures = loaded.failures
    this.#proxySetup = withCustomPlugins(this.#proxySetup, loaded)
    this.#datastore = await openDatastore(config, this.#services, this.#resources, signal)
    report(`database...........${this.#datastore.description}`)
    const { logger } = this.#services
    const database = new Database(this.#datastore.options, {
      logger: logger.scope('database'),
      needed: () => neededMigrations(migrationModules(this.#plugins)),
    })
    this.#resources.defer('database', () => {
      // Does not wait for an unresponsive server.
      const timeout = () => new TroopError('datastore-away', 'queries were still pending')
      return withTimeout(systemClock, databaseStopMs, database.stop(), timeout).catch((error) => {
        logger.warn('datastore connections closed with pending queries', { error })
      })
    })
    database.keepWarm()
    this.#database = database
    const secrets = new SecretWatcher(() => this.#config, this.#takeSecrets, this.#services)
    this.#resources.use('secret files', secrets).start()
  }

  async #openAgent(): Promise<void> {
    const { clock, logger } = this.#services
    const config = this.#config
    const folder = await openCopyFolder(config, this.#nodeFiles, this.#services, this.#resources)
    this.#lostChanges = new LostChangesFiles(this.#dir, () => this.#plugins)
    this.#agent = new Agent({
      ...copyOptions(folder, config, this.#datastore, () => this.#plugins),
      datastore: postgresDatastore(this.#database, clock, logger.scope('database')),
      entities: entitiesOf(this.#plugins),
      heartbeatIntervalMs: config['cluster.heartbeat_interval'],
      cluster: {
        makeTransport: (urgent) =>
          new TlsTransport({
            listen: config.cluster_listen,
            urgent,
            clock,
            logger: logger.scope('cluster'),
            keys:
              config['cluster.encrypt'].length > 0
                ? () => parseKeys(this.#config['cluster.encrypt'])
                : undefined,
          }),
        identify: (port) => identify(config, port, this.#options.report, logger.scope('cluster')),
        rename: () => rename(config, this.#agent.cluster.address),
        profile: config['cluster.profile'],
        timing: {
          probeIntervalMs: config['cluster.probe_interval'],
          probeTimeoutMs: config['cluster.probe_timeout'],
          indirectProbes: config['cluster.indirect_probes'],
          suspicionMs: config['cluster.suspicion_timeout'],
          lagToleratedMs: config['cluster.lag_tolerated'],
          syncIntervalMs: config['cluster.sync_interval'],
          redialMostMs: config['cluster.redial_interval'],
        },
        autoJoin: config['cluster.auto-join'],
        purgeOnJoin: config['cluster.purge_on_join'],
        assumesNoLag: assumesNoLag(config),
        staleness: this.#staleness,
        answers: {
          ...this.#targetMarks.answers,
          ...pluginAnswers(() => this.#pluginHosts),
          ...activityAnswers(() => this.#activity),
        },
        load: () => this.#activity?.load(),
      },
      cacheBytes: cacheBytesOf(config) * agentCacheShare,
      filterKeysMax: config.filter_keys_max,
      retention: retentionOf(config),
      settle: () => this.#upstreams.settle(),
      saveLoss: (loss) => this.#lostChanges.save(loss),
      bringsConfiguration: appliedNames(config).length > 0,
      services: this.#services,
    })
    this.#upstreams = new HealthMonitor({
      resolver: createResolver(config, clock),
      tlsFor: probeTls(() => this.#proxySetup.upstreamTls),
      workers: config.workers,
      clock,
      logger: logger.scope('balancing'),
    })
    this.#resources.use('upstreams', this.#upstreams)
    const vaultOptions = { logger: logger.scope('balancing'), envPrefix: this.#config.vault_env_prefix }
    this.#agent.catalog.attach(new UpstreamFeed(this.#agent.catalog, this.#upstreams, vaultOptions))
    this.#counters = new PostgresCounters({
      database: this.#database,
      isAway: () => this.#agent.isAway(),
      clock,
    })
  }

  async #prepareDatastore(): Promise<void> {
    const { report } = this.#options
    await migrateDatastore(this.#database, this.#plugins, this.#services, report, this.#interrupt.signal)
    const loaded = { plugins: this.#plugins, failures: this.#pluginFailures }
    if (this.#config.strict_start) await requirePlugins(this.#plugins, this.#agent.store)
    else await reportMissingPlugins(loaded, this.#agent.store, report)
  }

  async #startAgent(): Promise<void> {
    // Other nodes can ask plugins as soon as the agent listens.
    this.#pluginHosts = new PluginHosts({
      cluster: this.#agent.cluster,
      plugins: () => this.#plugins,
      writer: byEntity(this.#rowWriter()),
      responseCache: this.#workers.responseCache,
      logger: this.#services.logger,
      clock: this.#services.clock,
    })
    this.#waitingRoom = new WaitingRoom({
      ...this.#options,
      pair: this.#adminPair,
      workers: () => this.#workers.state,
      onOpen: () => this.#openControl(),
      services: this.#services,
    })
    this.#resources.use('waiting room', this.#waitingRoom)
    const bound = await this.#agent.start(this.#resources, {
      prepare: () => this.#prepareDatastore(),
      checkSchema: () => requireOwnVersion(this.#database, this.#plugins),
      onWaiting: (delay) => this.#waitingRoom.wait(delay),
      onLoadStalled: (error) => this.#waitingRoom.waitForLoad(error),
      onReturned: () => this.#files?.follow(),
      onOutdated: (error) => this.#fail(error),
    })
    this.#waitingRoom.endWait()
    // A start from the copy has skipped `prepare`.
    if (this.#config.strict_start)
      requireRoutePlugins(this.#plugins, this.#agent.catalog.rows(gatewayTables.plugins))
    if (this.#agent.copyState.resumedMs !== undefined)
      this.#options.report('Postgres is away: the node serves from its local copy')
    this.#addListener('cluster_listen', bound)
    const sweeper = new Sweeper({
      ...this.#services,
      logger: this.#services.logger.scope('node'),
      database: this.#database,
      entities: () => entitiesOf(this.#plugins),
    })
    this.#resources.use('sweeper', sweeper).start()
    const indexer = new LogIndexer({
      database: this.#database,
      isAway: () => this.#agent.isAway(),
      clock: this.#services.clock,
      logger: this.#services.logger.scope('event-log'),
    })
    this.#resources.use('log indexer', indexer).start()
  }

  async #applyFiles(): Promise<void> {
    this.#resources.use('configuration processes', this.#configurationProcesses)
    const { apply: names, apply_text: text, apply_env: env, apply_skip_unknown: skip_unknown } = this.#config
    if (appliedNames(this.#config).length === 0) return
    this.#files = new FileApplier({
      names,
      text,
      reading: { env, skip_unknown },
      plugins: () => pluginTypes(this.#plugins),
      store: this.#agent.store,
      runApart: this.#configurationProcesses.run,
      publish: (written) => this.#agent.publish(written, this.#config['cluster.ack_timeout']),
      log: this.#agent.events,
      node: this.#agent.cluster.name,
      services: this.#services,
    })
    this.#resources.use('files', this.#files)
    if (this.#agent.copyState.resumedMs !== undefined) return
    this.#options.report(`Applying ${appliedNames(this.#config).join(' and ')}`)
    const omitted = await this.#files.start()
    for (const line of omitted) this.#options.report(line)
  }

  async #watchProblems(): Promise<void> {
    const { clock, logger } = this.#services
    this.#problems = new ProblemMonitor({
      catalog: this.#agent.catalog,
      log: this.#agent.events,
      readSuspects: (tables) => readSuspects(this.#database, tables),
      otherProblems: () => [...(this.#jobs?.problems ?? []), ...this.#lostChanges.problems],
      envPrefix: this.#config.vault_env_prefix,
      clock,
      logger: logger.scope('node'),
    })
    const scanned = this.#resources.use('problems', this.#problems).start(this.#problemSources())
    await withTimeout(clock, firstScanMs, scanned, () => new Error()).catch(() => undefined)
  }

  #problemSources(): ProblemSources {
    return problemSources({
      config: this.#config,
      plugins: this.#plugins,
      pluginFailures: this.#pluginFailures,
      pairs: { ssl: this.#proxySetup.pair, admin_api_ssl: this.#adminPair },
    })
  }

  async #launchWorkers(): Promise<void> {
    const config = this.#config
    const count = await listenersOnOnePort(config.workers)
    if (count < config.workers) this.#options.report('ports cannot be shared on this platform: 1 worker')
    this.#workers = new WorkerPool({
      count,
      listen: listenersOf(config, listenerSettings.proxy),
      streamListen: config.stream_listen ?? [],
      catalog: this.#agent.catalog,
      balancing: this.#upstreams,
      countBatch: (asks) => this.#counters.count(asks),
      stallLimitMs: config.worker_timeout,
      apisMax: config['metrics.apis_max'],
      rowWriter: this.#rowWriter(),
      writeLines: this.#logs.write,
      setup: {
        cacheBytes: (cacheBytesOf(config) * (1 - agentCacheShare)) / count,
        nodeId: this.#nodeId,
        reusePort: count > 1,
        ticketKeys: Buffer.from(this.#services.random.hex(48), 'hex'),
        freshness: this.#staleness?.deadline,
        proxy: this.#proxySetup,
        version: this.#version,
      },
      services: this.#services,
    })
    this.#resources.use('workers', this.#workers)
    this.#workers.launch()
  }

  #rowWriter(): RowWriter {
    return rowWriter({
      store: this.#agent.store,
      entities: () => entitiesOf(this.#plugins),
      publish: (written, waitMs) => this.#agent.publish(written, waitMs),
      ackTimeoutMs: () => this.#config['cluster.ack_timeout'],
      logger: this.#services.logger.scope('node'),
    })
  }

  async #openWorkers(): Promise<void> {
    Buffer.from(this.#nodeId).write(nodeIdOf(this.#agent.cluster.name))
    await this.#targetMarks.adopt(this.#agent.cluster, this.#services.clock)
    this.#startActivity()
    await this.#workers.open()
    for (const named of nameListeners(this.#workers.listeners, listenerSettings.proxy))
      this.#addListener(...named)
    for (const named of nameListeners(this.#workers.streamListeners, ['stream_listen', 'stream_listen_ssl']))
      this.#addListener(...named)
  }

  #startActivity(): void {
    const { cluster } = this.#agent
    this.#activity = new NodeActivity({
      workers: this.#workers,
      upstreams: this.#upstreams,
      clock: systemClock,
      arrivals: () => cluster.arrivals.all,
      problems: () => this.#problems.problems.slice(0, problemsMax),
      addresses: () => ({
        adminUrl: pageUrl(this.#listeners, cluster.address),
        proxyPort: this.#workers.portFor('http') ?? 0,
      }),
    })
    this.#resources.use('activity', this.#activity).start()
  }

  /** After the proxy's ports, since a job can make another server call them. */
  async #startJobs(): Promise<void> {
    this.#jobs = new PluginJobs({
      ...this.#services,
      agent: this.#agent,
      database: this.#database,
      hosts: this.#pluginHosts,
      plugins: () => this.#plugins,
      config: () => this.#config,
      authorities: () => this.#proxySetup.upstreamTls.authorities,
      outgoingProxy: () => this.#proxySetup.outgoingProxy,
    })
    this.#resources.use('jobs of plugins', this.#jobs).start()
  }

  async #openAdmin(): Promise<void> {
    this.#cacheView = new CacheView(this.#agent.catalog, () => this.#workers.count('routed'))
    this.#metrics = new Metrics({
      agent: this.#agent,
      database: this.#database,
      workers: this.#workers,
      version: this.#version,
      upstreams: this.#upstreams,
      problems: this.#problems,
      history: this.#historyReach,
      assumesNoLag: assumesNoLag(this.#config),
      jobFailures: () => this.#jobs?.failures ?? [],
      logs: this.#logs,
      plugins: () => this.#plugins,
      cacheBytesMax: cacheBytesOf(this.#config),
      startedAtMs: this.#startedAtMs,
      clock: systemClock,
    })
    this.#resources.use('metrics', this.#metrics)
    this.#metrics.start()
    this.#statusListener.serve(this.#adminOptions())
    await this.#waitingRoom.stop()
    await this.#admins.start(this.#adminOptions(), {
      resources: this.#resources,
      onListening: (setting, address) => this.#addListener(setting, address),
      report: this.#options.report,
    })
  }

  /** Last, so that commands reach a node that serves, unless the node has to wait for Postgres. */
  async #openControl(): Promise<void> {
    if (this.#listeners.cluster_listen_rpc) return
    const { clock, random, logger } = this.#services
    const token = makeToken(random)
    const server = await createControlServer({
      listen: this.#config.cluster_listen_rpc,
      token,
      methods: {
        status: () => this.#status(),
        reload: () => this.#reload(),
        stop: () => this.#stopOnCommand('stop'),
        quit: () => this.#stopOnCommand('quit'),
        wouldPause: () => this.#agent.cluster.wouldPause(),
        positions: () => this.#agent.cluster.positions(),
        reachability: () => this.#agent.cluster.reachability(),
        explain: (question) => explain(question, this.#agent.store, this.#workers),
        verify: async (limitMs) => Object.fromEntries(await this.#agent.cluster.verify(limitMs)),
        forceLeave: (name, prune) => this.#agent.cluster.forceLeave(name, prune),
      },
      requireStarted: () => {
        if (!this.#ready && !this.#ending) throw new NodeWaits(this.#waitingRoom.reason ?? 'it starts')
      },
      logger: logger.scope('control'),
      clock,
    })
    this.#resources.use('control', server)
    this.#addListener('cluster_listen_rpc', server.address)
    this.#resources.defer('control file', () => this.#nodeFiles.withdraw())
    const access = { address: formatAddress(server.address), token }
    await this.#nodeFiles.publish(access, { clock, logger: logger.scope('node') })
  }

  async #stopOnCommand(how: 'stop' | 'quit'): Promise<Stopping> {
    this.stop(how)
    if (!this.#ending) return { pauses: false }
    const { remainingMs: delayMs } = this.#drainDelay
    if (delayMs > 0) return { pauses: await this.#agent.cluster.wouldPause(), delayMs }
    return { pauses: (await this.#agent.cluster.depart()) === 'paused' }
  }

  #handleSignals(): void {
    const logger = this.#services.logger.scope('node')
    const release = handleSignals({
      terminate: () => this.stop(this.#config.stop_on_sigterm),
      stop: () => this.stop('stop'),
      quit: () => this.stop('quit'),
      reload: () => {
        if (this.#ready) this.#reload().catch((error) => logger.error('reload refused', { error }))
      },
      reopenLog: () => this.#logs.reopen(),
      failed: (error) => this.#fail(error),
    })
    this.#resources.defer('signals', release)
  }

  /** Leaves the cluster, then exits even if that fails. A supervisor should start the node again. */
  #fail(error: unknown): void {
    this.#services.logger.scope('node').error('an error that nobody handles ends the node', { error })
    process.exitCode = failedCode
    this.#services.clock.after(failLimitMs, () => process.exit(failedCode))
    this.stop('stop')
  }

  #addListener(setting: string, address: Address): void {
    this.#listeners[setting] = formatAddress(address)
    this.#options.report(`${`${setting}.`.padEnd(19, '.')}${formatAddress(address)}`)
  }

  async #shutDown(how: 'stop' | 'quit'): Promise<void> {
    const logger = this.#services.logger.scope('node')
    logger.info('stopping', { how })
    if (how === 'quit') await this.#drainDelay.wait(this.#config['proxy.drain_delay'], this.#workers, logger)
    // Announced before requests finish, so that other nodes stop waiting for this one.
    const announced = this.#agent.cluster.announceLeave()
    await (how === 'quit' ? this.#workers.drain() : this.#workers.stop())
    await announced
    logger.info('stopped')
    await this.#resources.release()
  }

  /** Changes nothing if the configuration is invalid. */
  #reload(): Promise<Reloaded> {
    const reloaded = this.#reloading.then(() => this.#reloadNow())
    this.#reloading = reloaded.catch(() => undefined)
    return reloaded
  }

  async #reloadNow(): Promise<Reloaded> {
    const { configPath, env = process.env } = this.#options
    const loaded = await loadConfig({ path: configPath, env })
    const config = reloadedConfig(this.#config, loaded.config)
    const wanted = await this.#readProxySetup(config)
    const usable = await loadUsablePlugins(config.custom_plugins, configPath, wanted.pluginVersions)
    const { plugins, failures } = usable
    for (const [name, error] of failures) if (!this.#pluginFailures.has(name)) throw error
    const proxySetup = withCustomPlugins(wanted, usable)
    if (!isDeepStrictEqual(plugins, this.#plugins)) await this.#applyPlugins(plugins)
    const adminPair = await this.#readAdminPair(config)
    await this.#workers.reload(proxySetup)
    const changed = {
      ...changedSettings(this.#config, loaded.config),
      plugins: changedPlugins(this.#proxySetup, proxySetup),
    }
    const files = changedFiles(filesOf(this.#proxySetup, this.#adminPair), filesOf(proxySetup, adminPair))
    changed.applied.push(...files.filter((name) => !changed.applied.includes(name)))
    this.#config = config
    this.#database.changePasswords(passwordsOf(config))
    this.#proxySetup = proxySetup
    this.#adminPair = adminPair
    logSharedNames(this.#services.logger.scope('node'), plugins, this.#plugins)
    this.#plugins = plugins
    this.#pluginFailures = failures
    void this.#problems.reload(this.#problemSources())
    this.#jobs?.reload()
    this.#agent.keep(retentionOf(config))
    this.#workers.setStallLimit(config.worker_timeout)
    this.#admins.reload(this.#adminOptions())
    this.#statusListener.serve(this.#adminOptions())
    this.#files?.retry()
    this.#services.logger.scope('node').info('reloaded', changed)
    return changed
  }

  /** A node that starts may wait for the password. It is offered the other secrets again until it is ready. */
  readonly #takeSecrets = (config: Config): void => {
    this.#database.changePasswords(passwordsOf(config))
    if (!this.#ready) return
    this.#config = config
    this.#admins.reload(this.#adminOptions())
  }

  /** Migrates tables of new plugins, and checks that their Admin routes are free and that no plugin in use goes. */
  async #applyPlugins(plugins: readonly Plugin[]): Promise<void> {
    const differing = this.#agent.catalog.findChangedLookups(entitiesOf(plugins))
    if (differing !== undefined) throw new LookupsChanged(differing)
    this.#admins.check(this.#adminOptions(plugins))
    await migrateDatastore(this.#database, plugins, this.#services, () => undefined)
    const missing = await findMissingPlugins(plugins, this.#agent.store)
    const dropped = this.#plugins.find(({ name }) => missing.includes(name))
    if (dropped) throw new PluginMissing(dropped.name)
    this.#agent.catalog.addEntities(entitiesOf(plugins))
  }

  #changeLog(): ChangeLog {
    return new ChangeLog(this.#database, retentionOf(this.#config))
  }

  async #status(): Promise<NodeStatus> {
    const history = await this.#historyReach.read()
    const { reason: waitsFor } = this.#waitingRoom
    return {
      pid: process.pid,
      version: this.#version,
      uptimeMs: Math.round(systemClock.monotonic() - this.#startedAtMs),
      ready: this.#ready,
      workers: this.#workers.state,
      listeners: this.#listeners,
      datastore: this.#datastore.description,
      ...agentStatus(this.#agent),
      ...(waitsFor !== undefined && { waitsFor }),
      ...(history && { history }),
      problems: this.#problems?.problems.slice(0, problemsMax) ?? [],
      ...flagVariables(this.#options.env ?? process.env),
    }
  }

  #adminOptions(plugins = this.#plugins): AdminApisOptions {
    const config = this.#config
    const { admin_api_token: token } = config
    const { clock, random, logger } = this.#services
    return {
      config,
      name: this.#agent.cluster.name,
      pair: this.#adminPair,
      store: this.#agent.store,
      plugins,
      publish: (written, waitMs) => this.#agent.publish(written, waitMs),
      ackTimeoutMs: config['cluster.ack_timeout'],
      runApart: this.#configurationProcesses.run,
      cluster: this.#agent.cluster,
      activity: new ClusterActivity({
        cluster: this.#agent.cluster,
        transactions: (request) => readTransactions(this.#database, request),
        upstreams: () => this.#activity?.upstreams() ?? [],
        clock,
      }),
      copy: copyViewOf(this.#agent),
      rowSearch: new PostgresRowSearch(this.#database),
      changeLog: this.#changeLog(),
      log: this.#agent.events,
      cache: this.#cacheView,
      metrics: () => this.#metrics.text(),
      targetHealth: {
        health: (upstream) => this.#upstreams.find(upstream),
        mark: (mark) => this.#targetMarks.set(this.#agent.cluster, mark),
      },
      pluginRoutes: this.#pluginHosts.routesOf(plugins),
      status: () => ({
        connections_active: this.#workers.count('active'),
        connections_reading: this.#workers.count('reading'),
        connections_writing: this.#workers.count('writing'),
        connections_waiting: this.#workers.count('waiting'),
        connections_accepted: this.#workers.count('accepted'),
        connections_handled: this.#workers.count('handled'),
        total_requests: this.#workers.count('requests'),
      }),
      health: () => ({
        ...this.#readiness(),
        ...readinessDetails(this.#problems.problems),
        workers: this.#workers.state,
        ...agentHealth(this.#agent),
      }),
      explain: (question) => explain(question, this.#agent.store, this.#workers),
      countNodes: async () => (await this.#agent.cluster.registered()).length,
      configuration: maskConfiguration(config) as JsonObject,
      version: this.#version,
      hostname: hostname(),
      tokens: [token ?? [], config.admin_api_tokens].flat(),
      readTokens: config.admin_api_read_tokens,
      origins: config.admin_api_origins,
      insecure: config.admin_api_insecure,
      accessLog: this.#logs.adminAccessLog,
      logger: logger.scope('admin'),
      clock,
      random,
    }
  }

  /** With the reason if the node should get no traffic. */
  #readiness(): { ready: boolean; reason?: string } {
    const { clock } = this.#services
    const freshness = this.#staleness?.deadline
    if (!this.#ready) return { ready: false, reason: 'the node starts or stops' }
    if (this.#workers.running === 0) return { ready: false, reason: 'no worker runs' }
    if (freshness && new Deadline(freshness, clock).hasPassed()) {
      const reason = 'configuration not confirmed up to date within cluster.max_staleness'
      return { ready: false, reason }
    }
    return { ready: true }
  }

  /** @throws {CertificateUnusable} */
  async #readProxySetup(config: Config): Promise<ProxySetup> {
    const { configPath } = this.#options
    return {
      config: withoutSecrets(config),
      expectsRoutes: config.kong_env || appliedNames(config).length > 0,
      pair: await loadPair('ssl', config, this.#dir, this.#services),
      upstreamTls: {
        authorities: await loadUpstreamAuthorities(config),
        verify: config['proxy.upstream_verify'],
      },
      outgoingProxy: outgoingProxyOf(config),
      pluginDir: pluginDirOf(configPath),
      pluginVersions: await pluginVersions(config.custom_plugins, configPath),
    }
  }

  /** Undefined without an HTTPS listener: a reload opens no port. @throws {CertificateUnusable} */
  async #readAdminPair(config: Config): Promise<KeyPair | undefined> {
    const listeners = [...adminListeners(this.#config), ...(this.#config.status_listen ?? [])]
    if (!listeners.some(({ ssl }) => ssl)) return undefined
    return loadPair('admin_api_ssl', config, this.#dir, this.#services)
  }
}

/** With `refuse`, all threads share the deadline after which they serve nothing. */
function stalenessOf(config: Config): ClusterOptions['staleness'] {
  const maxMs = config['cluster.max_staleness']
  if (maxMs === undefined) return undefined
  return { maxMs, deadline: config['cluster.on_stale'] === 'refuse' ? deadlineBuffer() : undefined }
}

/** Workers and child processes load the custom plugins that this thread could load. */
function withCustomPlugins(setup: ProxySetup, { custom }: LoadedPlugins): ProxySetup {
  return { ...setup, config: { ...setup.config, custom_plugins: custom } }
}

function outgoingProxyOf(config: Config): ProxySetup['outgoingProxy'] {
  const { outgoing_proxy: url, outgoing_proxy_exceptions: exceptions } = config
  return url === undefined ? undefined : { url, exceptions }
}

function retentionOf(config: Config): Retention {
  return { keepDays: config['log.keep_days'], keepEvents: config['log.keep_events'] }
}

function assumesNoLag(config: Config): boolean {
  return config['cluster.unconfirmed_lag'] === 'zero'
}

function cacheBytesOf(config: Config): number {
  return config.memory_cache_size * 2 ** 20
}

/** Custom plugins with changed code. */
function changedPlugins(
  { pluginVersions: before }: ProxySetup,
  { pluginVersions: after }: ProxySetup,
): string[] {
  return Object.keys(after).filter((name) => name in before && before[name] !== after[name])
}

type Files = Partial<Record<SettingName, string | undefined>>

/** Contents of the files that settings name. */
function filesOf({ pair, upstreamTls }: ProxySetup, adminPair: KeyPair | undefined): Files {
  return {
    ssl_cert_path: pair.certificate,
    ssl_key_path: pair.key,
    'proxy.upstream_certificate_authority': upstreamTls.authorities,
    admin_api_ssl_cert_path: adminPair?.certificate,
    admin_api_ssl_key_path: adminPair?.key,
  }
}

/** Settings whose files have changed, even if their paths have not. */
function changedFiles(before: Files, after: Files): SettingName[] {
  return (Object.keys(after) as SettingName[]).filter((name) => before[name] !== after[name])
}
