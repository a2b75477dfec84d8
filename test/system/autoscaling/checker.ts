// Decides from HTTP exchanges alone whether a cluster has kept its guarantee: no lost writes, and no revoked
// key accepted by a node that confirmed the revocation. A history must be shorter than
// `cluster.ttl_on_failure`, since the checker assumes that no node's row expires.
import type { Call, Exchange, FinalState, History, Probe, Removal, Write } from './history.ts'

export interface CheckResult {
  /** Calls that passed with a revoked key, in violation of the guarantee. */
  readonly broken: readonly Call[]
  /** Keys whose state in the end is not the confirmed one. */
  readonly lost: readonly string[]
  /** Final calls whose status disagrees with the stored keys. */
  readonly diverged: readonly Call[]
  /** These numbers show how much the history proves. */
  readonly counts: {
    readonly writes: number
    readonly confirmed: number
    readonly namingNoNode: number
    readonly revokedRefused: number
    readonly passedOnNamed: number
    readonly passedOnRemoved: number
  }
}

/**
 * A removed node first catches up and then registers, so writes in between cannot list it as lagging. It has
 * three heartbeats for that.
 */
const registrationMs = 3000

export function checkHistory(history: History, ending: FinalState): CheckResult {
  const confirmed = history.writes.filter(isConfirmed)
  const revocations = new Map(confirmed.filter(isRevocation).map((write) => [write.key, write]))
  const late = history.calls.flatMap((call) => {
    const revocation = revocations.get(call.key)
    return revocation && revocation.endedAt <= call.sentAt ? { call, revocation } : []
  })
  const passed = late.filter(({ call }) => call.status === 200)
  const unnamed = passed.filter(({ call, revocation }) => !listsAsLagging(revocation, call.host))
  const broken = unnamed.filter(({ call, revocation }) => !isExcused(call, revocation, history))
  return {
    broken: broken.map(({ call }) => call),
    lost: findLost(history.writes, ending),
    diverged: ending.calls.filter(({ key, status }) => status !== (ending.storedKeys.has(key) ? 200 : 401)),
    counts: {
      writes: history.writes.length,
      confirmed: confirmed.length,
      namingNoNode: confirmed.filter(({ lagging }) => lagging.length === 0).length,
      revokedRefused: late.filter(({ call }) => call.status === 401).length,
      passedOnNamed: passed.length - unnamed.length,
      passedOnRemoved: unnamed.length - broken.length,
    },
  }
}

/** A node that reports a missing active key must have reached the datastore. */
export function lacksKey({ health }: Probe): boolean {
  return health?.datastore?.condition === 'key-missing' || /sealed with the key/.test(health?.reason ?? '')
}

function isConfirmed({ status }: Exchange): boolean {
  return status >= 200 && status < 300
}

function isRevocation({ kind }: Write): boolean {
  return kind === 'revocation'
}

/** If the list of lagging nodes is truncated, any node may lack the change. */
function listsAsLagging({ lagging }: Write, host: string): boolean {
  return lagging.some((item) => item.startsWith(`${host}_`) || /^\d+ more$/.test(item))
}

/**
 * Returns whether the node's row was removed before the revocation, and the node has been unreachable since.
 */
function isExcused(call: Call, revocation: Write, { removals, probes }: History): boolean {
  return removals
    .filter((removal) => removal.host === call.host && isConfirmed(removal))
    .filter((removal) => removal.sentAt < revocation.endedAt)
    .some((removal) => !probes.some((probe) => showsReturn(probe, removal, call, revocation)))
}

function showsReturn(probe: Probe, removal: Removal, call: Call, revocation: Write): boolean {
  if (probe.host !== call.host || probe.sentAt < removal.endedAt || probe.endedAt > call.sentAt) return false
  if (lacksKey(probe)) return true
  // A node that is cut off silently reports its datastore as reachable until a timeout ends.
  const currentAt = probe.sentAt - (probe.health?.freshness ?? Number.POSITIVE_INFINITY)
  if (!probe.health?.datastore?.reachable || currentAt < removal.endedAt) return false
  return revocation.endedAt < currentAt || probe.endedAt + registrationMs < call.sentAt
}

/** A write without a confirmation may or may not be stored. */
function findLost(writes: readonly Write[], { initialKeys, storedKeys }: FinalState): string[] {
  const expected = new Map(initialKeys.map((key) => [key, true]))
  for (const write of writes) {
    if (isConfirmed(write)) expected.set(write.key, !isRevocation(write))
    else expected.delete(write.key)
  }
  return [...expected].filter(([key, exists]) => storedKeys.has(key) !== exists).map(([key]) => key)
}
