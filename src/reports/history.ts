// Past changes of the configuration, as the Admin API and the command line tell them. Members are only ever
// added.
import { z } from 'zod'
import { reportedChange } from './configuration-change.ts'

const historyEntry = z.object({
  /** Of its last event. People name the change by it. */
  position: z.number(),
  first: z.number(),
  /** ISO 8601. */
  at: z.string(),
  actor: z.string().nullable(),
  message: z.string().nullable(),
  /** The number of its rows that match the request. `changes` may have only some of them. */
  rows: z.number(),
  changes: z.array(reportedChange),
})
export type HistoryEntry = z.infer<typeof historyEntry>

export const historyPage = z.object({
  /** Newest first. Fewer than were asked for does not mean that these are the last. */
  data: z.array(historyEntry),
  /** The value of `until` for the next page; null at the end. */
  until: z.number().nullable(),
})
export type HistoryPage = z.infer<typeof historyPage>

export const configurationDifference = z.object({
  from: z.number(),
  to: z.number(),
  create: z.number(),
  update: z.number(),
  delete: z.number(),
  changes: z.array(reportedChange),
})
export type ConfigurationDifference = z.infer<typeof configurationDifference>
