import type { Cluster } from '../../cluster/cluster.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import type { Reloaded } from '../control/control.ts'
import type { WaitingRoom } from '../listeners/waiting-room.ts'
import type { WorkerPool } from '../workers/worker-pool.ts'
import type { FeaturePart, NamedParts } from './feature-part.ts'

/**
 * Parts that an earlier part calls back. Each is undefined until its step has run, and the caller has to
 * allow for that: a signal, a probe or another node can come at any moment of the start.
 */
export interface LaterParts {
  cluster?: Cluster
  workers?: WorkerPool
  waitingRoom?: WaitingRoom
  features?: { readonly parts: readonly FeaturePart[]; named(name: 'activity'): NamedParts['activity'] }
  /** Stays undefined on a data plane. */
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
