import type { Cluster } from '../../cluster/cluster.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import type { Reloaded } from '../control/control.ts'
import type { StartupWait } from '../listeners/startup-wait.ts'
import type { WorkerPool } from '../workers/worker-pool.ts'
import type { FeaturePart, NamedParts } from './feature-part.ts'

/**
 * Parts of the node that later startup steps create, and that earlier parts need to call. Each is undefined
 * until its step has run, and callers must allow for that: a signal, a probe or a call from another node can
 * arrive at any moment during startup.
 */
export interface LaterParts {
  cluster?: Cluster
  workers?: WorkerPool
  startupWait?: StartupWait
  features?: { readonly parts: readonly FeaturePart[]; named(name: 'activity'): NamedParts['activity'] }
  /** Stays undefined on a data plane. */
  admins?: {
    /** @throws if a route of these plugins is taken */
    check(plugins: readonly Plugin[]): void
    /** Gives the Admin APIs the current settings. */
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
