import type { Cluster } from '../../cluster/cluster.ts'
import type { NodeActivity } from '../../features/activity/node-activity.ts'
import type { FileApplier } from '../../features/config-files/file-applier.ts'
import type { PluginHosts } from '../../features/plugins/plugin-hosts.ts'
import type { PluginJobs } from '../../features/plugins/plugin-jobs.ts'
import type { ExpectedConfiguration } from '../../features/problems/expected-configuration.ts'
import type { ProblemMonitor } from '../../features/problems/problem-monitor.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import type { Reloaded } from '../control/control.ts'
import type { WaitingRoom } from '../listeners/waiting-room.ts'
import type { WorkerPool } from '../workers/worker-pool.ts'

/**
 * Parts that an earlier part calls back. Each is undefined until its step has run, and the caller has to
 * allow for that: a signal, a probe or another node can come at any moment of the start.
 */
export interface LaterParts {
  cluster?: Cluster
  workers?: WorkerPool
  pluginHosts?: PluginHosts
  waitingRoom?: WaitingRoom
  /** Stays undefined without files to apply. */
  files?: FileApplier
  expected?: ExpectedConfiguration
  problems?: ProblemMonitor
  activity?: NodeActivity
  /** Stays undefined on a data plane, as does `admins`. */
  jobs?: PluginJobs
  admins?: {
    /** @throws if a route of these plugins is taken */
    check(plugins: readonly Plugin[]): void
    /** Gives the Admin APIs the present settings. */
    reload(): void
  }
  reloader?: Reloading
}

export interface Reloading {
  /** The settings as of the last reload. */
  readonly config: Config
  /** Changes nothing if the configuration is invalid. */
  reload(): Promise<Reloaded>
}
