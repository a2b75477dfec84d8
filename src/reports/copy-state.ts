// The state of a node's local copy (its on-disk replica of the configuration, from which it can start without
// Postgres), as shown in status output and reports.
import { z } from 'zod'

/** Sent between nodes, so fields may only be added. */
export const copyState = z.object({
  state: z.enum(['off', 'filling', 'complete', 'failed']),
  /**
   * Why the copy or its receipt (the on-disk record of the highest log position that the node may have
   * acknowledged) has failed.
   */
  reason: z.string().exactOptional(),
  /**
   * Time since the node started from its copy. Missing after a start from Postgres, and once Postgres is
   * reachable again.
   */
  resumedMs: z.number().exactOptional(),
  /** Why a data plane stays behind its control plane during an outage. */
  behind: z.string().exactOptional(),
})
export type CopyState = z.infer<typeof copyState>
