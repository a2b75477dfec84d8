// The faults that the soak test injects. None of them may fail a request to a node that goes on running.
import { systemClock } from '../../../src/base/clock.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

export interface Victims {
  readonly database: TestDatabase
  readonly paused: NodeProcess
  readonly restarted: NodeProcess
}

export type Fault = (victims: Victims) => Promise<void>

export const faults: readonly Fault[] = [restartNode, cutPostgresConnections, pauseNode]

/** With default settings, the other nodes mark the paused node as failed within this time. */
const pauseMs = 1500

async function restartNode({ restarted }: Victims): Promise<void> {
  restarted.signal('SIGTERM')
  await restarted.ended()
  await restarted.launch()
}

async function cutPostgresConnections({ database }: Victims): Promise<void> {
  await database.query(
    `select pg_terminate_backend(pid) from pg_stat_activity
     where datname = current_database() and pid <> pg_backend_pid() and application_name like 'troop%'`,
  )
}

async function pauseNode({ paused }: Victims): Promise<void> {
  paused.signal('SIGSTOP')
  await systemClock.sleep(pauseMs)
  paused.signal('SIGCONT')
}
