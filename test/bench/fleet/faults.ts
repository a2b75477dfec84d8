// Puts a cluster through one fault after the other, and counts what its clients saw.
import { systemClock } from '../../../src/base/clock.ts'
import { Clients } from './clients.ts'
import type { Acknowledged } from './ledger.ts'
import type { Stage } from './stage.ts'

export interface FaultsPlan {
  /** How long the clients go on after the cluster has recovered from a fault. */
  readonly calmMs: number
  /** How long killed nodes and Postgres stay down. */
  readonly outageMs: number
}

/** Returns the reason for each failed start. */
type Fault = (stage: Stage, plan: FaultsPlan) => Promise<readonly string[]>

const faults = {
  none: async () => [],
  'a third is killed': killThird,
  'all are replaced': replaceAll,
  'Postgres restarts': restartPostgres,
} satisfies Record<string, Fault>

export const faultsHead: readonly string[] = [
  'fault',
  'stale',
  'lost writes',
  'starts given up',
  'requests',
  'failed requests',
  'writes',
  'failed writes',
  'false verdicts',
  'most connections',
  'took s',
  'then whole after s',
]

/** Hands the row of each fault to `add`. Returns a message for each pass criterion that was not met. */
export async function runFaults(
  stage: Stage,
  plan: FaultsPlan,
  add: (row: readonly string[]) => void,
): Promise<string[]> {
  const { failures } = await stage.fill()
  if (failures.length > 0) return [`${failures.length} first starts gave up; the first: ${failures[0]}`]
  if (!(await stage.formed())) return ['The nodes started, but do not all list each other as alive.']
  const clients = new Clients(stage)
  const breaches: string[] = []
  await clients.start()
  // The start of all nodes is a row of `costs`.
  stage.verdicts.takeFalse()
  stage.monitor.takeConnections()
  try {
    for (const [name, fault] of Object.entries(faults)) {
      const outcome = await runFault(stage, clients, fault, plan)
      add([name, ...outcome.cells])
      breaches.push(...outcome.breaches.map((breach) => `Fault "${name}": ${breach}`))
    }
  } finally {
    await clients.stop()
  }
  return breaches
}

async function runFault(stage: Stage, clients: Clients, fault: Fault, plan: FaultsPlan) {
  const beganMs = systemClock.monotonic()
  const givenUp = await fault(stage, plan)
  const endedMs = systemClock.monotonic()
  const isWhole = (await stage.formed()) && (await clients.confirmedByAll())
  const wholeMs = systemClock.monotonic()
  await systemClock.sleep(plan.calmMs)
  const { requests, stale, writes, failedWrites } = clients.takeCounts()
  const failedRequests = tally(clients.failures.splice(0))
  const [firstStale] = clients.staleResponses.splice(0)
  const connections = Math.max(0, ...stage.monitor.takeConnections())
  const lost = await findLost(stage, [...clients.ledger.writes])
  const gates = [stale, lost.length, givenUp.length]
  const counts = [requests, failedRequests, writes, failedWrites, stage.verdicts.takeFalse(), connections]
  const seconds = (ms: number) => (ms / 1000).toFixed(1)
  const breaches = [
    stale > 0 && `${stale} responses were stale; the first: ${firstStale}`,
    lost.length > 0 && `${lost.length} writes are lost; the first: ${lost[0]?.name}`,
    givenUp.length > 0 && `${givenUp.length} starts gave up; the first: ${givenUp[0]}`,
    !isWhole && 'the cluster did not become whole again',
    requests === 0 && 'no response was checked',
  ]
  return {
    cells: [
      ...[...gates, ...counts].map(String),
      seconds(endedMs - beganMs),
      isWhole ? seconds(wholeMs - endedMs) : 'never',
    ],
    breaches: breaches.filter((breach) => breach !== false),
  }
}

/** Returns e.g. `3 × 503, 1 × timeout`. */
function tally(kinds: readonly string[]): string {
  const groups = [...Map.groupBy(kinds, (kind) => kind)]
  return groups.map(([kind, { length }]) => `${length} × ${kind}`).join(', ') || '0'
}

async function killThird(stage: Stage, { outageMs }: FaultsPlan): Promise<readonly string[]> {
  const victims = [...stage.serving].filter((_, i) => i % 3 === 1)
  await stage.end(victims, 'SIGKILL')
  await systemClock.sleep(outageMs)
  return (await stage.launch(victims)).failures
}

/** Like a rolling update: a new node with an empty directory starts, and then an old one stops. */
async function replaceAll(stage: Stage): Promise<readonly string[]> {
  for (const old of [...stage.serving]) {
    const { failures } = await stage.add(1)
    // A rolling update halts here too.
    if (failures.length > 0) return failures
    await stage.end([old], 'SIGTERM')
  }
  return []
}

async function restartPostgres({ server }: Stage, { outageMs }: FaultsPlan): Promise<readonly string[]> {
  await server.stop()
  await systemClock.sleep(outageMs)
  await server.start()
  return []
}

/** Returns the acknowledged writes that Postgres does not have. */
async function findLost(stage: Stage, writes: readonly Acknowledged[]): Promise<readonly Acknowledged[]> {
  const statement = 'select name from gateway_routes union all select key from gateway_keyauth_credentials'
  const stored = new Set<string>()
  // The server may have no connection to spare for a while.
  const isRead = await stage.eventually(async () => {
    for (const { name } of await stage.database.query(statement)) stored.add(name)
    return true
  })
  if (!isRead) throw new Error('the routes and keys could not be read from Postgres')
  return writes.filter(({ kind, name }) => (stored.has(name) ? kind === 'revocation' : kind === 'route'))
}
