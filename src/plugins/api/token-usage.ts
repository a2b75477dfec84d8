// What the Admin API asks the plugin ai-budget about one caller.
import type { Period } from '../../base/calendar.ts'

export interface UsageQuestion {
  /** The value that `limit_by` names, with an id in place of a name. */
  readonly caller: string
  readonly correction?: UsageCorrection | undefined
}

export interface UsageCorrection {
  readonly spent: number
  /** Default: the longest period that has a limit. */
  readonly period?: Period | undefined
}

export type PeriodUsages = Partial<
  Record<Period, Record<'limit' | 'spent' | 'reserved' | 'remaining' | 'resets_at', number>>
>
