// The messages about the permits (concurrency slots) of limit-conn. Each key has one owner node, which
// decides its permits. A holder is a node that sends claims, which are requests for permits. A view is a
// node's list of cluster members. A session is the exchange between one holder and one owner under one view.
//
// Wire format: kinds and fields may only be added.
import { z } from 'zod'

const session = z.int()
const id = z.int()

const claim = z.object({
  id,
  key: z.string().max(64),
  conn: z.int().nonnegative(),
  burst: z.int().nonnegative(),
  isHeld: z.boolean(),
  isLate: z.boolean(),
})

const toOwner = z.discriminatedUnion('kind', [
  /** The holder needs a new session. */
  z.object({ kind: z.literal('hello') }),
  /** The holder has a different view, and will report its claims once it has the owner's. */
  z.object({ kind: z.literal('differs'), session }),
  z.object({ kind: z.literal('claim'), session, claim }),
  /** The claims of this session so far are all that the holder has. */
  z.object({ kind: z.literal('reported'), session }),
  z.object({ kind: z.literal('expire'), session, id }),
  z.object({ kind: z.literal('release'), session, id }),
])

const toHolder = z.discriminatedUnion('kind', [
  /** Begins a session, and ends the one before. */
  z.object({ kind: z.literal('ask'), session, view: z.string().max(64) }),
  z.object({ kind: z.literal('verdict'), session, id, verdict: z.enum(['granted', 'full', 'timeout']) }),
])

export type ToOwner = z.output<typeof toOwner>
export type ToHolder = z.output<typeof toHolder>
export type PermitMessage = ToOwner | ToHolder

export const permitsMethod = 'places'

export const permitBatch = z.object({
  from: z.string().max(255),
  /**
   * Incremented with each call. A call that has failed for its sender can still arrive after the next one.
   */
  number: z.int(),
  messages: z.array(z.discriminatedUnion('kind', [...toOwner.options, ...toHolder.options])),
})
export type PermitBatch = z.output<typeof permitBatch>
