// The bodies of /plugins/:plugin/usage/:caller.
import { z } from 'zod'

const period = z
  .string()
  .describe('such as `day`; `60s` for rate-limiting-advanced, and `video-day` for response-ratelimiting')

const spent = z.union([z.number(), z.string().regex(/^\d+$/).transform(Number)]).pipe(z.int().min(0))

export const usageCorrection = z
  .strictObject({
    spent: spent
      .optional()
      .describe(
        'the new count; the other periods change by the same amount, but shorter ones stay at or below it',
      ),
    period: period.optional().describe('the period of `spent`; default: the longest period of each limit'),
    periods: z
      .record(period, z.strictObject({ spent }))
      .optional()
      .describe('instead of `spent`: the new count of each listed period; the others do not change'),
  })
  .refine(
    ({ spent, period, periods }) =>
      periods ? Object.keys(periods).length > 0 && (spent ?? period) === undefined : spent !== undefined,
    'expected either spent, with an optional period, or periods with at least one entry',
  )

export const periodUsages = z.record(
  period,
  z.object({
    limit: z.number(),
    spent: z.number().describe('with `sync_rate`, omits requests that workers have not yet written'),
    reserved: z.number().describe('tokens reserved by open requests; 0 except for ai-budget'),
    remaining: z.number(),
    resets_at: z
      .number()
      .describe(
        'the end of the current window, as Unix time in seconds; a sliding count then falls gradually',
      ),
  }),
)

export const callerUsage = z.object({
  periods: periodUsages.exactOptional().describe('absent with local counters'),
  nodes: z
    .record(z.string(), periodUsages)
    .exactOptional()
    .describe('only with local counters; an adjustment applies to each node'),
})

export type CallerUsage = z.output<typeof callerUsage>
