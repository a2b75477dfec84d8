// Messages between members. Wire format: kinds and fields may only be added. `life` is the generation of a
// member's registration, and a rumour is a gossiped member state.
import { z } from 'zod'
import { memberStates } from './member.ts'

/** Applied log position, sent with each ack. */
export const progress = z.object({
  position: z.int().nonnegative(),
  digest: z.string().length(64),
  /** Age of the last proof that no event was missing. Omitted if there was none. */
  freshnessMs: z.number().nonnegative().exactOptional(),
})
export type Progress = z.infer<typeof progress>

const name = z.string().min(1).max(255)
const count = z.int().nonnegative()

const rumour = z.object({
  name,
  address: z.string().min(1).max(255),
  life: count,
  incarnation: count,
  state: z.enum(memberStates),
  by: name,
  ageMs: z.number().nonnegative().exactOptional(),
})

/** Rejects oversized messages. Profiles stay far below this. */
const rumoursMax = 4096

/** Every message carries the sender's own state, so its peers receive a new incarnation first. */
const head = {
  life: count,
  incarnation: count,
  leaving: z.boolean().exactOptional(),
  /** Hash of the sender's member table. Different hashes trigger a `sync`. */
  view: z.string().max(16),
  rumours: z.array(rumour).max(rumoursMax).exactOptional(),
}

const anyMessage = z.discriminatedUnion('kind', [
  z.object({ ...head, kind: z.literal('probe'), sequence: count }),
  /** Sent by the target, or passed on by a helper. */
  z.object({ ...head, kind: z.literal('ack'), sequence: count, progress: progress.exactOptional() }),
  /** Sent by a helper that has no ack from the target either. */
  z.object({ ...head, kind: z.literal('nack'), sequence: count }),
  /** Requests that a helper probe `target`. */
  z.object({ ...head, kind: z.literal('probe-for'), sequence: count, target: name }),
  /** A witness request: does the port of `target` refuse connections from the receiver too? */
  z.object({ ...head, kind: z.literal('ask-witness'), target: name, targetLife: count }),
  /**
   * The reply to a witness request. `refused: false` can also mean that the witness could not determine it.
   */
  z.object({ ...head, kind: z.literal('testify'), target: name, targetLife: count, refused: z.boolean() }),
  /** Carries only rumours. Must not get a reply. */
  z.object({ ...head, kind: z.literal('gossip') }),
  /** Carries the entire member table. `answer` requests the receiver's table. */
  z.object({ ...head, kind: z.literal('sync'), answer: z.boolean() }),
])
/** Compiled, it takes a fraction of the time, and checking these messages is much of an idle node's work. */
export const membershipMessage = z.compile(anyMessage)
export type MembershipMessage = z.infer<typeof membershipMessage>

/** A message without the common fields. */
export type MessageBody = BodyOf<MembershipMessage>
type BodyOf<Message> = Message extends MembershipMessage ? Omit<Message, keyof typeof head> : never

/** Delivery is not guaranteed: messages are dropped without a connection. */
export interface Outgoing {
  readonly to: string
  readonly message: MembershipMessage
}
