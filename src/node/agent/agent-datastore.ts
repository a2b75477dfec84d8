// The interfaces of the datastore that the agent (a node's main thread) uses, and their Postgres
// implementations.

import type { Clock } from '../../base/clock.ts'
import type { Keyring } from '../../base/keyring.ts'
import { type Logger, silentLogger } from '../../base/logs/logger.ts'
import { PostgresRegistry } from '../../cluster/membership/postgres-registry.ts'
import type { OwnRegistry, Registry } from '../../cluster/membership/registry.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import type { Gate } from '../../datastore/postgres/gate.ts'
import { PostgresStore } from '../../datastore/rows/postgres-store.ts'
import type { Store } from '../../datastore/rows/store.ts'
import type { CheckableLog, EventLog } from '../../event-log/event-log.ts'
import { EventPages } from '../../event-log/event-pages.ts'
import type { PrunableLog } from '../../event-log/log-pruner.ts'
import type { Subscribe } from '../../event-log/notification-listener.ts'
import { PostgresEventLog } from '../../event-log/postgres-event-log.ts'
import { postgresSubscription } from '../../event-log/postgres-subscription.ts'
import type { RemoteSponsoring } from '../../hybrid/sponsoring.ts'

export interface AgentDatastore {
  readonly log: EventLog & PrunableLog & CheckableLog
  /** The log for the Admin API. */
  readonly eventPages: Pick<EventPages, 'read'>
  /** Listens for notifications about new events. */
  readonly subscribe: Subscribe
  readonly store: Store
  readonly registry: OwnRegistry
  /** Decrypts the row images of events. The store encrypts and decrypts by itself. */
  readonly keyring: Keyring
  /** Checks before each statement that the database is complete and belongs to this cluster. */
  readonly gate: Pick<Gate, 'attach' | 'onOtherCluster'>
  /**
   * Lets a data plane start or catch up from a control plane's local copy during a Postgres outage. Undefined
   * on other nodes.
   */
  readonly sponsor?: RemoteSponsoring | undefined
}

/** The datastore of a node in the mesh. */
export interface MeshDatastore extends AgentDatastore {
  readonly registry: Registry
}

export function postgresDatastore(
  database: Database,
  clock: Clock,
  logger: Logger = silentLogger,
): MeshDatastore {
  return {
    log: new PostgresEventLog(database),
    eventPages: new EventPages(database),
    subscribe: (onPayload, onDelayed) => postgresSubscription(database, onPayload, onDelayed, logger),
    store: new PostgresStore(database, { clock, logger }),
    registry: new PostgresRegistry(database),
    keyring: database.keyring,
    gate: database.gate,
  }
}
