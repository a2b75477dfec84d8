// How far back the configuration log reaches. Sent between nodes, so fields may only be added.
import { z } from 'zod'

export const logReach = z.object({
  /** Time of the oldest event that is kept. */
  oldestAtMs: z.number(),
  /**
   * The retention setting that caused older events to be deleted; null if the log has all events, or if no
   * current limit explains its length.
   */
  limit: z.string().nullable(),
})
export type LogReach = z.infer<typeof logReach>

/** For example `back to 2026-03-01 09:12 UTC, limited by log.keep_events`. */
export function describeLogReach({ oldestAtMs, limit }: LogReach): string {
  const time = new Date(oldestAtMs).toISOString().slice(0, 16).replace('T', ' ')
  return `back to ${time} UTC${limit ? `, limited by ${limit}` : ''}`
}
