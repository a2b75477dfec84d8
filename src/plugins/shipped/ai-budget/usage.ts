// Reads and corrects a caller's usage for the Admin API.
import { windowEndsAt } from '../../../base/calendar.ts'
import type { Clock } from '../../../base/clock.ts'
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { PeriodUsages, UsageCorrection, UsageQuestion } from '../../api/token-usage.ts'
import { CountersAway } from '../../kit/limits/errors.ts'
import { identifierOfHeader } from '../../kit/limits/period-limit.ts'
import type { PolicyCounters } from '../../kit/limits/policy-counters.ts'
import { Account, remainingOf } from './account.ts'
import type { BudgetConfig } from './budget-fields.ts'

/** Returns undefined if the counters cannot be reached. An operator never gets a node's estimate. */
export async function answerUsage(
  { caller, correction }: UsageQuestion,
  config: BudgetConfig,
  plugin: PluginRow,
  counters: PolicyCounters,
  clock: Clock,
): Promise<PeriodUsages | undefined> {
  const identifier = config.limit_by === 'header' ? identifierOfHeader(caller, config.policy) : caller
  const account = new Account(counters, plugin, { ...config, fault_tolerant: false }, identifier)
  try {
    if (correction) await correct(account, correction)
    return await usageOf(account, clock.now())
  } catch (error) {
    if (error instanceof CountersAway) return undefined
    throw error
  }
}

/** Adds the difference, so that tokens that are spent meanwhile stay counted. */
async function correct(account: Account, { period, spent }: UsageCorrection): Promise<void> {
  const balance = (await account.balances(false)).findLast((one) => one.period === (period ?? one.period))
  if (balance) account.spend(spent - balance.spent)
}

async function usageOf(account: Account, now: number): Promise<PeriodUsages> {
  const reserved = await Promise.all(account.reservationsAt(now).map((counter) => counter.read()))
  const entries = (await account.balances(false, reserved)).map((balance) => {
    const { period, ...counts } = balance
    const resets_at = windowEndsAt(period, now) / 1000
    return [period, { ...counts, remaining: remainingOf(balance), resets_at }]
  })
  return Object.fromEntries(entries)
}
