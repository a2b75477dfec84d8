// How far back the log reaches. Wire format: members are only ever added.
import { z } from 'zod'

export const reach = z.object({
  /** Time of the oldest event that is kept. */
  oldestAtMs: z.number(),
  /**
   * The setting by which older events were deleted; null if the log has all events, or if no present limit
   * explains its length.
   */
  limit: z.string().nullable(),
})
export type Reach = z.infer<typeof reach>

/** For example `back to 2026-03-01 09:12 UTC, limited by log.keep_events`. */
export function describeReach({ oldestAtMs, limit }: Reach): string {
  const time = new Date(oldestAtMs).toISOString().slice(0, 16).replace('T', ' ')
  return `back to ${time} UTC${limit ? `, limited by ${limit}` : ''}`
}
