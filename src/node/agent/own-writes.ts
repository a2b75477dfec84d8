// The way of this node's writes, from their commit until all nodes have them.

import type { Clock } from '../../base/clock.ts'
import type { Stamp } from '../../base/stamp.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import { WriteBatches } from '../../cluster/delivery/write-batches.ts'
import { NotReplicated } from '../../datastore/postgres/database.ts'
import type { Store, WriteResult, WrittenRow } from '../../datastore/rows/store.ts'
import type { Follower } from '../../event-log/follower.ts'

export interface OwnWritesDeps {
  readonly store: Store
  readonly follower: Follower
  readonly cluster: Cluster
  readonly isLogged: (entity: string) => boolean
  /** See `Applier`. */
  readonly settle: () => Promise<void> | undefined
  readonly clock: Clock
}

interface OwnWrite {
  readonly written: WriteResult
  /** The applied position when the transaction began. */
  readonly sentAt: Stamp
}

/**
 * Time to apply a committed write. If Postgres fails in between, the response says that the change is
 * committed but not applied here.
 */
export const applyLimitMs = 5000

/** Stands for this node among the announced pushes, so that it reads none of its own changes from the log. */
const ownName = ''

export class OwnWrites {
  /** All writes of the node must use this store. */
  readonly store: Store
  readonly #deps: OwnWritesDeps
  readonly #batches: WriteBatches<OwnWrite>
  /** The commits of `store`, which compares each with the applied history. */
  readonly #compared = new WeakSet<Stamp>()

  constructor(deps: OwnWritesDeps) {
    const { store, cluster, clock } = deps
    this.#deps = deps
    this.#batches = new WriteBatches({
      onOpen() {
        cluster.announcedPushes.onAnnounced(ownName)
        cluster.announcePush()
      },
      onLeave: (writes) => this.#apply(writes),
      clock,
    })
    this.store = {
      find: (...query) => store.find(...query),
      scan: (entities, take) => store.scan(entities, take),
      page: (entity, page) => store.page(entity, page),
      read: (entity, where) => store.read(entity, where),
      listById: (entity, page) => store.listById(entity, page),
      list: (entity, where, page) => store.list(entity, where, page),
      count: (...entities) => store.count(...entities),
      countUpTo: (entity, rowsMax) => store.countUpTo(entity, rowsMax),
      distinct: (entity, column) => store.distinct(entity, column),
      write: (...write) => this.#write(...write).catch((error) => this.#deliverUnconfirmed(error)),
    }
  }

  /**
   * Applies a committed change here, then delivers it to the other nodes.
   * @param waitMs  limit for their acknowledgements
   * @throws {NotReached} if this node can't apply it
   */
  publish(written: Pick<WriteResult, 'stamp' | 'nodes'>, waitMs: number): Promise<DeliveryReport> {
    return this.#batches.during(this.#deliver(written, waitMs))
  }

  async #write(...[actor, work, options]: Parameters<Store['write']>): Promise<WriteResult> {
    const { store, follower, isLogged } = this.#deps
    const sentAt = follower.applied()
    const { written } = await this.#batches.run(async (join) => {
      const beforeCommit = (rows: readonly WrittenRow[]) => {
        options?.beforeCommit?.(rows)
        if (rows.some(({ entity }) => isLogged(entity))) join()
      }
      return { written: await store.write(actor, work, { ...options, beforeCommit }), sentAt }
    })
    // So a replaced datastore is detected at the next write instead of the next poll: its head is lower than
    // the applied position, or has another digest.
    follower.checkHead(sentAt, written.stamp, 'write')
    this.#compared.add(written.stamp)
    return written
  }

  /** A change that no standby has is in force all the same. The caller gets the error, so nobody waits. */
  #deliverUnconfirmed(error: unknown): never {
    // A node that cannot apply the change now reads it from the log later.
    if (error instanceof NotReplicated) this.publish(error.committed, 0).catch(() => undefined)
    throw error
  }

  /**
   * Applies a batch in one tick, so that it shares a receipt and a commit of the local copy. A transaction
   * that does not follow the applied position is read from the log instead.
   */
  #apply(writes: readonly OwnWrite[]): void {
    const { follower, cluster } = this.#deps
    const inOrder = writes.toSorted((a, b) => a.written.stamp.position - b.written.stamp.position)
    for (const { written, sentAt } of inOrder) {
      // After a full reload, the late answer to a commit may belong to a history that the datastore has lost.
      const isSameHistory = follower.digestAt(sentAt.position) === sentAt.digest
      if (written.events && isSameHistory) follower.applyPushed(written.events, 'write')
    }
    cluster.announcedPushes.onPushed(ownName)
    cluster.sharedPushes.group(inOrder.map(({ written }) => written.stamp))
  }

  async #deliver(
    { stamp, nodes }: Pick<WriteResult, 'stamp' | 'nodes'>,
    waitMs: number,
  ): Promise<DeliveryReport> {
    const { follower, cluster, settle } = this.#deps
    // A child process or an activation commits past `store`. If that was the first write after a failover,
    // the reload must come first, since only then does this node know of lost registrations.
    const isCovered = !this.#compared.has(stamp) && stamp.position <= follower.applied().position
    if (isCovered && follower.contains(stamp) === false) follower.reset('other-history')
    await follower.waitForPosition(stamp.position, applyLimitMs, 'write')
    // Here and on the other nodes at the same time.
    const settled = waitMs > 0 ? settle() : undefined
    const report = await cluster.deliver(stamp, nodes, waitMs)
    if (settled) await settled
    return report
  }
}
