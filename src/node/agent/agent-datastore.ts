// The interfaces of the datastore that an agent uses, and their Postgres implementations.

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
  /** Opens the row images of events. The store seals and opens by itself. */
  readonly keyring: Keyring
  /** All of the above pass it. */
  readonly gate: Pick<Gate, 'attach' | 'onOtherCluster'>
  /** Only a data plane has one. */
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
