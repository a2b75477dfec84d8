// The history of configuration changes, as the Admin API and the command line report it. For compatibility,
// fields may only be added.
import { z } from 'zod'
import { reportedChange } from './configuration-change.ts'
import { count, countOrNull, text, textOrNull } from './member-types.ts'

const historyEntry = z.object({
  position: count.describe('the change number of its last event, which identifies the change'),
  first: count,
  at: text.meta({ format: 'date-time' }),
  actor: textOrNull,
  message: textOrNull,
  rows: count.describe('the number of matching entities; `changes` may list only some of them'),
  changes: z.array(reportedChange),
})
export type HistoryEntry = z.infer<typeof historyEntry>

export const historyPage = z.object({
  data: z.array(historyEntry).describe('newest first; a short page is not necessarily the last'),
  until: countOrNull.describe('the value of `until` for the next page; null at the end'),
})
export type HistoryPage = z.infer<typeof historyPage>

export const configurationDifference = z.object({
  from: count,
  to: count,
  create: count,
  update: count,
  delete: count,
  changes: z.array(reportedChange),
})
export type ConfigurationDifference = z.infer<typeof configurationDifference>
