// The state of a node's local copy, as status and reports show it.
import { z } from 'zod'

/** Wire format: members are only ever added. */
export const copyState = z.object({
  state: z.enum(['off', 'filling', 'complete', 'failed']),
  /** Why the copy or its receipt has failed. */
  reason: z.string().exactOptional(),
  /**
   * Time since the node started from its copy. Missing after a start from Postgres, and once Postgres is
   * back.
   */
  resumedMs: z.number().exactOptional(),
  /** Why a data plane stays behind its control plane during an outage. */
  behind: z.string().exactOptional(),
})
export type CopyState = z.infer<typeof copyState>
