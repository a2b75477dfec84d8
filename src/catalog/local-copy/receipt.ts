// The receipt is an on-disk record of what a node has acknowledged, and under which registration. A node
// starts from its local copy only if the copy has every change that the receipt covers.
// docs/internals/architecture.md has the rules.
//
// The field `life` is a registration's generation: the log position at which the node registered.
import { z } from 'zod'
import { keyIdOf } from '../../base/keyring.ts'
import { CopyKeyMissing } from './errors.ts'

const savedNodes = z.array(z.object({ name: z.string(), address: z.string(), life: z.int() })).readonly()

const savedRegistration = z.object({
  name: z.string(),
  /** As advertised. */
  address: z.string(),
  life: z.int(),
  /**
   * The datastore does not log the cluster's id and secret, so the copy lacks them. The secret of a receipt
   * that was read is still sealed if its key is missing.
   */
  credentials: z.object({ id: z.string(), secret: z.string() }),
  /** Some cluster members, through which the node can find the rest. */
  peers: savedNodes,
  /** Some registered nodes that are not members. */
  unmet: savedNodes.exactOptional(),
})

export const receiptSchema = z.object({
  copyId: z.string(),
  /** The node has acknowledged nothing after this. */
  stamp: z.object({ position: z.int(), digest: z.string() }),
  /** The receipt's `HistoryTime`, which is absent if it was stored by 0.8.0 or older. */
  seenAt: z.number().exactOptional(),
  /** True if the copy has no rows, so that the node loses nothing by joining another cluster. */
  isEmpty: z.boolean().exactOptional(),
  registration: savedRegistration,
  /** In ms since 1970. */
  writtenAt: z.number(),
  /**
   * Writers wait for this node's acknowledgement at least until then, in ms since 1970. Null without a lease.
   */
  leaseEndsAt: z.number().nullable(),
  /**
   * A fingerprint of the node's environment. These values must be unchanged for the node to start from the
   * copy. Each key is the phrase that names its value in an error message.
   */
  circumstances: z.record(z.string(), z.string()),
})

export type Receipt = z.infer<typeof receiptSchema>

/**
 * Keeps one receipt across restarts and power loss. Undefined stands for an invalidated receipt, which
 * permits no start.
 */
export interface ReceiptStorage {
  /** Returns undefined also for a missing or damaged receipt. Rejects if the disk cannot be read. */
  read(): Promise<Receipt | undefined>
  /**
   * Replaces the receipt, and resolves once that is durable. Until then, and after a rejection, a later run
   * may read the old receipt, the new one or an invalidated one. Calls never overlap.
   */
  write(receipt: Receipt | undefined): Promise<void>
}

/** Describes the node that wants to start from its local copy, for comparison with the receipt. */
export interface StartingNode {
  /** Undefined if the working directory has no name that was generated on this machine. */
  readonly name: string | undefined
  /** Undefined for a data plane, which no node dials. */
  readonly address: string | undefined
  /**
   * Keys that only the receipt has are ignored: a plugin that is missing now blocks only the requests that
   * need it.
   */
  readonly circumstances: Receipt['circumstances']
  /** See the setting `cluster.start_without_postgres`. */
  readonly mode: 'counted' | 'always'
  /** True with `cluster.on_stale: refuse`. */
  readonly rejectsStale: boolean
}

/** The fingerprint keys that describe where a node runs. They do not affect how its copy stores rows. */
export const locations = {
  host: 'the host name',
  postgres: 'the address, database, schema or user of Postgres',
  controlPlane: 'cluster_control_plane',
}

export const noReceiptReason = 'the last run did not leave a complete copy'

/**
 * Returns the reason why the receipt does not permit a start at `now`, in ms since 1970; undefined if it
 * does.
 */
export function findStartBlocker(receipt: Receipt, node: StartingNode, now: number): string | undefined {
  const { name, address, credentials } = receipt.registration
  const missingKey = keyIdOf(credentials.secret)
  if (missingKey) return new CopyKeyMissing(missingKey).message
  const before: Receipt['circumstances'] = {
    ...receipt.circumstances,
    'the node name': name,
    'the advertised address': address,
  }
  const [changed] =
    Object.entries({
      ...node.circumstances,
      'the advertised address': node.address ?? address,
      'the node name': node.name,
    }).find(([subject, value]) => before[subject] !== value) ?? []
  if (changed) return `${changed} has changed since the copy was created`
  if (node.rejectsStale) return 'cluster.on_stale is refuse'
  if (node.mode === 'always') return undefined
  const problem = findLeaseProblem(receipt, now)
  return (
    problem &&
    `${problem}, so it may have missed writes (to accept that risk, set cluster.start_without_postgres: always)`
  )
}

/**
 * Returns the first key of `own` that shows that a copy with the fingerprint `other` has a different version
 * or schema.
 */
export function findFormatMismatch(
  other: Receipt['circumstances'],
  own: Receipt['circumstances'],
): string | undefined {
  return Object.keys(own).find(
    (subject) => other[subject] !== own[subject] && !Object.values(locations).includes(subject),
  )
}

function findLeaseProblem({ leaseEndsAt, writtenAt }: Receipt, now: number): string | undefined {
  if (leaseEndsAt === null)
    return 'this node has left the cluster, was removed from it, or ran with cluster.on_stale: refuse'
  if (now < writtenAt) return "this node's clock was set back"
  if (now >= leaseEndsAt)
    return 'this node has not reached the database for longer than cluster.ttl_on_failure'
  return undefined
}

/** Returns the id of the cluster whose configuration the copy holds; undefined if it holds no rows. */
export function clusterOf(receipt: Receipt | undefined): string | undefined {
  return receipt?.isEmpty ? undefined : receipt?.registration.credentials.id
}
