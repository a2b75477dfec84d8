// Reports that nodes send to each other and to the command line. Old and new versions run side by side, so
// fields may only be added. A "position" is the sequence number of an event in the configuration log, and a
// "member" is a node of the cluster.
import { z } from 'zod'
import { copyComparisonResult } from './copy-comparison.ts'
import { copyState } from './copy-state.ts'

/** The stored rows that a node cannot run, so that their requests are rejected (fail closed). */
const unusableRows = z.object({ rows: z.int(), missingPlugins: z.array(z.string()).readonly() })

/** A node that has the configuration, and cannot run all of it. */
export const degradedNode = unusableRows.extend({ name: z.string() })
export type DegradedNode = z.infer<typeof degradedNode>

export const nodeLoad = z.object({
  /** Null without an Admin API that other machines can reach. */
  adminUrl: z.string().nullable(),
  /** 0 if the node has no plain HTTP listener. */
  proxyPort: z.int(),
  openRequests: z.int(),
  /** Counts of the last 5 minutes. */
  requests: z.int(),
  errors: z.int(),
  /** Missing unless the node serves traffic and has stored rows that it cannot run. */
  closed: unusableRows.exactOptional(),
})
export type NodeLoad = z.infer<typeof nodeLoad>

/** How far one member has applied the log. */
const memberPosition = z.object({
  name: z.string(),
  address: z.string(),
  status: z.string(),
  /** Reported by the member, else from its last heartbeat; null if neither is known. */
  applied: z.int().nullable(),
  /** See `lagOf`. Null also for a member that has left, or whose history is longer than the log. */
  lag: z.int().nullable(),
  /** Time since the member last confirmed that it is up to date; null if unknown. */
  freshnessMs: z.number().nullable(),
  /** Age of its last heartbeat in the datastore; null if unknown. */
  silentMs: z.number().nullable(),
  /** Delivery time of the newest change on each path, such as `push` or `notify`. */
  propagationMs: z.record(z.string(), z.number()),
  /** The Troop version. Null if the member did not report. */
  version: z.string().nullable().exactOptional(),
  uptimeMs: z.number().nullable().exactOptional(),
  /** See the setting `role`. Missing if a member of the mesh did not report. */
  role: z.string().exactOptional(),
  zone: z.string().exactOptional(),
  /**
   * Only for a data plane that is not registered yet. The sponsor is the control plane that vouches for it
   * during a datastore outage. Null if the sponsor did not report.
   */
  sponsor: z.string().nullable().exactOptional(),
  /** Missing if the member did not report it. */
  load: nodeLoad.exactOptional(),
  /** Missing if the member did not report it. */
  copy: copyState.exactOptional(),
})
export type MemberPosition = z.infer<typeof memberPosition>

export function findDegradedNodes(members: readonly Pick<MemberPosition, 'name' | 'load'>[]): DegradedNode[] {
  return members.flatMap(({ name, load }) => (load?.closed ? { name, ...load.closed } : []))
}

/**
 * Nodes confirm their state about once per second, against the datastore, or through a member that can reach
 * it.
 */
const confirmedWithinMs = 3000

/**
 * Returns the number of events that a node has not applied, or null if that is unknown. Without the
 * datastore, `head` is only the newest position among the nodes that respond. It can then show that a node
 * lags, but never that it is fully up to date.
 */
export function lagOf(
  applied: number | null,
  head: number,
  isDatastoreReachable: boolean,
  freshnessMs: number | null | undefined,
): number | null {
  if (applied === null) return null
  if (applied < head) return head - applied
  return isDatastoreReachable || (freshnessMs ?? Number.POSITIVE_INFINITY) <= confirmedWithinMs ? 0 : null
}

export const clusterPositions = z.object({
  /** Newest event of the log; while the datastore is down, the newest one that a node has applied. */
  head: z.int(),
  digest: z.string(),
  members: z.array(memberPosition).readonly(),
})
export type ClusterPositions = z.infer<typeof clusterPositions>

/** Round trip from one node to another; null if it failed, with the reason in `error`. */
export const peerRoundTrip = z.object({
  to: z.string(),
  roundTripMs: z.number().nullable(),
  error: z.string().exactOptional(),
})
export type PeerRoundTrip = z.infer<typeof peerRoundTrip>

export const nodeReachability = z.object({
  name: z.string(),
  address: z.string(),
  isDataPlane: z.literal(true).exactOptional(),
  /** One for each other node of the mesh. A data plane has only one, to the node that was queried. */
  links: z.array(peerRoundTrip).readonly(),
})
export type NodeReachability = z.infer<typeof nodeReachability>

const mismatch = z.object({
  /** `node`, `local copy`, or `worker <i>`: numbered from 1 in start order. */
  where: z.string(),
  /**
   * First part of the cache keys, e.g. `keyauth_credentials`, or the name of a table that is kept entirely in
   * memory.
   */
  family: z.string(),
  count: z.int(),
})
export type Mismatch = z.infer<typeof mismatch>

/** Result of comparing a node's cached data with the datastore. */
export const consistencyReport = z.object({
  /** Position and digest that the node had applied at the end of the check. */
  position: z.int(),
  digest: z.string(),
  /** Entries of the node's own cache, of all its workers' caches, and rows of the in-memory tables. */
  checked: z.object({ entries: z.int(), workerEntries: z.int(), rows: z.int() }),
  wrong: z.array(mismatch).readonly(),
  /** Keys that changed during each comparison, or that no lookup of this node uses. */
  unsettled: z.int().exactOptional(),
  /** Mismatches that had disappeared by the next comparison. */
  repaired: z.int(),
  /**
   * Hash of the datastore's rows under the checked keys, by family: equal on nodes that checked the same
   * keys.
   */
  digests: z.record(z.string(), z.string()),
  /** Added by the command, which compares the local copies in separate steps. */
  copy: copyComparisonResult.omit({ wrong: true }).exactOptional(),
})
export type ConsistencyReport = z.infer<typeof consistencyReport>

/** `caller` is the same for all steps of one command. */
const verifyStep = z.object({ caller: z.string().max(64), isFirst: z.boolean() })
export type VerifyStep = z.infer<typeof verifyStep>

export const verifyRequest = z.object({
  limitMs: z.number().nonnegative(),
  /**
   * If set, a node that has made progress responds with null after `limitMs`, and expects the next step.
   * Otherwise, `limitMs` limits the entire check.
   */
  step: verifyStep.optional(),
  /** The nodes to query. Default: all. */
  only: z.array(z.string()).optional(),
})
export type VerifyRequest = z.infer<typeof verifyRequest>

/** Response of one node, not validated yet, or the reason why there is none. */
export type NodeReply = { readonly value: unknown } | { readonly error: string }

/** The names of the nodes after a rotation of the cluster key. */
export const keyHolders = z.object({
  /** The nodes that have responded over a connection that was made with the new key. */
  confirmed: z.array(z.string()),
  lagging: z.array(z.string()),
})
export type KeyHolders = z.infer<typeof keyHolders>

/** The registered nodes that do not respond to the queried node. This is only that one node's view. */
export const failedNodes = z.object({
  /** Nodes whose heartbeats have stopped as well. */
  silent: z.array(z.string()),
  /** Nodes that have a fresh heartbeat, and so may still be serving traffic. */
  beating: z.array(z.string()),
})
export type FailedNodes = z.infer<typeof failedNodes>

/** An access setting, such as `enforce_rbac`, whose value differs between nodes. `troop status` shows it. */
export const accessDifference = z.object({
  setting: z.string(),
  /** The names of the nodes that have the same value, the largest group first. */
  groups: z.array(z.array(z.string())),
})
export type AccessDifference = z.infer<typeof accessDifference>
