// Reads and corrects a caller's usage for the Admin API.
import { windowEndsAt } from '../../../base/calendar.ts'
import type { Clock } from '../../../base/clock.ts'
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { PeriodUsages, UsageReport, UsageRequest } from '../../../model/limit-usage.ts'
import { periodCounter, reportUsage } from '../../kit/limits/caller-usage.ts'
import { identifierOfCaller } from '../../kit/limits/period-limit.ts'
import type { PolicyCounters } from '../../kit/limits/policy-counters.ts'
import { Account, remainingOf } from './account.ts'
import type { BudgetConfig } from './budget-fields.ts'

export function handleBudgetUsage(
  request: UsageRequest,
  config: BudgetConfig,
  plugin: PluginRow,
  counters: PolicyCounters,
  clock: Clock,
): Promise<UsageReport | undefined> {
  const identifier = identifierOfCaller(request.caller, config)
  const account = new Account(counters, plugin, { ...config, fault_tolerant: false }, identifier)
  const spent = periodCounter(counters.exactOf(config), account.spentCounter, clock)
  return reportUsage([{ ...spent, read: () => usageOf(account, clock.now()) }], request)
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
