// The receipt says what a node has acknowledged, and under which registration. A node starts from its copy only if the
// copy has everything that the receipt names. docs/internals/architecture.md has the rules.
import { z } from 'zod'

const savedLife = z.object({
  name: z.string(),
  /** As advertised. */
  address: z.string(),
  life: z.int(),
  /** The datastore does not log the cluster's id and secret, so the copy lacks them. */
  credentials: z.object({ id: z.string(), secret: z.string() }),
  /** Some members, which introduce the others. */
  peers: z.array(z.object({ name: z.string(), address: z.string(), life: z.int() })).readonly(),
})

export const receiptSchema = z.object({
  copyId: z.string(),
  /** The node has acknowledged nothing after this. */
  stamp: z.object({ position: z.int(), digest: z.string() }),
  registration: savedLife,
  /** In ms since 1970. */
  writtenAt: z.number(),
  /** Writers count the node at least until then, in ms since 1970. Null without a lease. */
  leaseEndsAt: z.number().nullable(),
  /** The values that a start from the copy must find unchanged, by the words that a message uses for them. */
  circumstances: z.record(z.string(), z.string()),
})

export type Receipt = z.infer<typeof receiptSchema>

/** Keeps one receipt across restarts and power loss. Undefined stands for the void receipt, which permits no start. */
export interface ReceiptStorage {
  /** Returns undefined also for a missing or damaged receipt. Rejects if the disk cannot tell. */
  read(): Promise<Receipt | undefined>
  /**
   * Replaces the receipt, and resolves once that is durable. Until then, and after a rejection, a later run may read
   * the old receipt, the new one or the void one. Calls never overlap.
   */
  write(receipt: Receipt | undefined): Promise<void>
}
