// The datastore as the startup steps see it: Postgres, or the control plane of a data plane.

import assert from 'node:assert/strict'
import type { PeerHost, PeerNetwork } from '../../cluster/peers.ts'
import type { DataPlaneLinks } from '../../cluster/relay/data-plane-links.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import type { Notes } from '../../datastore/postgres/notes.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import type { SuspectRows } from '../../datastore/rows/suspect-rows.ts'
import type { Invalidations } from '../../hybrid/calls.ts'
import type { Uplink } from '../../hybrid/uplink.ts'
import type { OnOutcome, PermitDecider } from '../../limits/concurrency/node-permits.ts'
import type { CountAll } from '../../limits/counters/counter-queue.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import type { Agent } from '../agent/agent.ts'
import type { AgentDatastore } from '../agent/agent-datastore.ts'
import type { LinkCertificates } from '../host/link-certificates.ts'
import type { NodeSetup } from './node-setup.ts'
import type { WithStatus } from './status.ts'

export interface WithPlugins extends WithStatus {
  readonly setup: NodeSetup
  /** Undefined with the role `traditional`. */
  readonly linkCertificates: LinkCertificates | undefined
}

/** Everything that a node needs from its datastore. */
export interface NodeDatastore extends AgentDatastore {
  /** The description has no secrets. It changes with the Postgres user. */
  readonly description: string
  /**
   * Undefined on a data plane, which leaves migrations, maintenance, jobs and the Admin API to other nodes.
   */
  readonly database: Database | undefined
  /** Undefined unless this node is a control plane. */
  readonly links?: DataPlaneLinks | undefined
  /** Undefined unless this node is a data plane. */
  readonly uplink?: Pick<Uplink, 'carrier' | 'failure' | 'onControlPlaneChanged'>
  readonly notes: Notes
  readonly suspects: SuspectRows
  readonly countAll: CountAll
  /** Connects the node to the other nodes: through the mesh, or through its control plane. */
  readonly attach: (host: PeerHost) => PeerNetwork
  /** Returns the writer for the rows of plugins. */
  readonly writerOf: (agent: Agent) => RowWriter
  /**
   * Returns the component that grants permits (slots of cluster-wide concurrency limits). Default: the mesh
   * decides.
   */
  readonly decidePermits?: (agent: Agent, onOutcome: OnOutcome) => PermitDecider
  /** Returns the manual health overrides of targets. Default: the node queries the other nodes itself. */
  readonly readHealthOverrides?: () => Promise<unknown>
  /** Undefined unless this node is a data plane. */
  readonly sendInvalidations?: (batch: Invalidations) => Promise<void>
  /**
   * Checks the schema, and changes nothing.
   * @throws unless the node could serve with these plugins
   */
  readonly requireSchema: (plugins: readonly Plugin[]) => Promise<void>
  /** Applies rotated logins and keys. */
  readonly applySecrets: (config: Config) => void
}

/** Returns Postgres to code that never runs on a data plane, such as the Admin routes. */
export function databaseOf({ database }: NodeDatastore): Database {
  return database ?? assert.fail('a data plane has no Postgres')
}
