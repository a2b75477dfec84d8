// A caller's usage of a limit, as the Admin API, the Admin UI and the limiting plugins exchange it.
import { type Period, periods } from '../base/calendar.ts'
import { isObject, type Json, type Row } from '../base/json.ts'

export interface UsageRequest {
  /** The value that requests are counted by, with an id in place of a name. */
  readonly caller: string
  /** The values of the other parts of a `compound_identifier`, by identifier. */
  readonly subjects?: Readonly<Record<string, string>> | undefined
  readonly correction?: UsageCorrection | undefined
  /**
   * Makes `correction` a repetition of the one that returned these times. It then changes only a store that
   * does not have it yet.
   */
  readonly correctedAt?: readonly number[] | undefined
  /** True to bring everything that the worker holds for the counter up to date; see `Correcting.refresh`. */
  readonly refreshes?: boolean | undefined
}

export interface UsageReport {
  readonly periods: PeriodUsages
  /** The result of `Correcting.correct` for each counter that the request's correction concerns. */
  readonly correctedAt: readonly number[]
}

/** Has either `spent` or `periods`. */
export interface UsageCorrection {
  readonly spent?: number | undefined
  /** The period of `spent`. Default: the longest period of each limit. */
  readonly period?: string | undefined
  readonly periods?: Readonly<Record<string, { readonly spent: number }>> | undefined
}

export type PeriodUsage = Record<'limit' | 'spent' | 'reserved' | 'remaining' | 'resets_at', number>

/** The keys come from `periodName` or `windowName`. */
export type PeriodUsages = Record<string, PeriodUsage>

/** How one configuration of a plugin counts. */
export interface LimitDescription {
  /** True if each node has its own counters. */
  readonly isLocal: boolean
  /** True if the counters are in Postgres. A Redis address can lead each node to another server. */
  readonly hasSingleStore: boolean
  /** The plugin's `limit_by` or `identifier` values. `UsageRequest.caller` belongs to the first one. */
  readonly identifiers: readonly [string, ...string[]]
  /** The keys of its `PeriodUsages`. */
  readonly periods: readonly string[]
}

/** Returns undefined for a plugin that does not count per caller. */
export function describeLimit({ name, config }: Row): LimitDescription | undefined {
  if (!isObject(config)) return undefined
  const isLocal = (config.policy ?? 'local') === 'local'
  const hasSingleStore = (config.policy ?? config.strategy) === 'cluster'
  const identifiers = [String(config.limit_by ?? 'consumer')] as const
  switch (name) {
    case 'rate-limiting':
    case 'ai-budget':
      return { isLocal, hasSingleStore, identifiers, periods: limitedPeriods(config) }
    case 'response-ratelimiting': {
      const limits = Object.entries(isObject(config.limits) ? config.limits : {})
      return {
        isLocal,
        hasSingleStore,
        identifiers,
        periods: limits.flatMap(([limit, periodLimits]) => limitedPeriods(periodLimits, limit)),
      }
    }
    case 'rate-limiting-advanced': {
      const compound = new Set(listOf(config.compound_identifier).map(String))
      const [first = String(config.identifier)] = compound.has('consumer') ? ['consumer'] : compound
      return {
        isLocal: config.strategy === 'local' || Number(config.sync_rate) < 0,
        hasSingleStore,
        identifiers: [first, ...[...compound].filter((identifier) => identifier !== first)],
        periods: listOf(config.window_size).map((seconds) => windowName(Number(seconds))),
      }
    }
    default:
      return undefined
  }
}

/** @param limit  the name of a limit of response-ratelimiting, whose headers also end in `video-day` */
export function periodName(period: Period, limit?: string): string {
  return limit === undefined ? period : `${limit}-${period}`
}

/** The unit keeps a form from reading the name as an index into a list. */
export function windowName(seconds: number): string {
  return `${seconds}s`
}

function limitedPeriods(limits: Json, limit?: string): string[] {
  const limited = periods.filter((period) => isObject(limits) && limits[period] != null)
  return limited.map((period) => periodName(period, limit))
}

function listOf(value: Json | undefined): readonly Json[] {
  return Array.isArray(value) ? value : []
}
