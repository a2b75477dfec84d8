// Counts the work of a write in the system calls of the nodes and of Postgres. That needs no help from the
// gateway, so it works for every version and for Kong.
import { childrenOf } from '../../support/usage.ts'
import type { Cluster } from './clusters.ts'
import { type SystemCall, traceCalls } from './system-calls.ts'

/** The counts for one write, by column heading. */
export type Counts = Readonly<Record<string, number>>

/** A message of Postgres has a type of one byte, and then its length, which leaves the type out. */
const messageHeadBytes = 5
const notificationType = 'A'.charCodeAt(0)

/**
 * @param write  resolves with the number of writes
 * @returns      undefined, without a call of `write`, if the system forbids tracing
 */
export async function countWork(
  strace: string,
  cluster: Cluster,
  write: () => Promise<number>,
): Promise<Counts | undefined> {
  const { nodes, postgres, clusterAddresses } = cluster
  const pids = [...nodes.map(({ pid }) => pid), postgres.pid, ...(await childrenOf(postgres.pid))]
  const trace = await traceCalls(strace, pids, write)
  if (!trace) return undefined
  const { calls, result: writes } = trace
  const count = (act: SystemCall['act'], file: RegExp) =>
    calls.filter((call) => call.act === act && file.test(call.file)).length
  const withPostgres = calls.filter(({ file }) => file.endsWith(`:${postgres.address.port}]`))
  const packets = calls.filter(
    ({ act, file }) => act === 'write' && clusterAddresses.some((address) => file.includes(address)),
  )
  return {
    'Round trips to Postgres': roundTripsOf(withPostgres) / writes,
    'Postgres fsyncs': count('flush', /\/pg_wal\//) / writes,
    'Packets per peer': packets.length / (nodes.length - 1) / writes,
    // The receipt (the on-disk record of acknowledged changes) is opened with O_DSYNC, so each write is a
    // flush.
    'Receipt flushes': count('write', /\/[^/]*receipt[^/]*$/) / nodes.length / writes,
    'SQLite commits': count('flush', /\.db-wal$/) / nodes.length / writes,
    Notifications: notificationsOf(withPostgres) / nodes.length / writes,
  }
}

/** A round trip is a read that follows a write on its connection. */
export function roundTripsOf(calls: readonly SystemCall[]): number {
  const waiting = new Set<string>()
  let roundTrips = 0
  for (const { act, file } of calls) {
    if (act === 'write') waiting.add(file)
    else if (waiting.delete(file)) roundTrips++
  }
  return roundTrips
}

/** Relies on each read beginning with a message, as is the case with short responses. */
export function notificationsOf(calls: readonly SystemCall[]): number {
  let notifications = 0
  for (const { data } of calls.filter(({ act }) => act === 'read'))
    for (let at = 0; at + messageHeadBytes <= data.length; at += 1 + data.readUInt32BE(at + 1))
      if (data[at] === notificationType) notifications++
  return notifications
}
