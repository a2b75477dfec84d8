// Finds the changes that let callers of an AI model use more tokens, although no limit in the file has grown.
import { memberAt, type Row } from '../../../base/json.ts'
import { BudgetLoosened } from '../errors.ts'
import { locationOf } from '../yaml/source-locations.ts'
import type { Change } from './plan.ts'

export function describeLoosenedBudgets(changes: readonly Change[]): BudgetLoosened[] {
  const budgets = changes.filter(
    ({ kind, before, after }) => kind === 'plugins' && (after ?? before)?.name === 'ai-budget',
  )
  // A file renames a route by deleting it with its plugins, and creating others.
  const deleted = budgets.flatMap(({ before, after }) => (before && !after ? [before] : []))
  const deletedByCaller = Map.groupBy(deleted, callerOf)
  return budgets.flatMap(({ before, after, entry, label }) => {
    const previous = after && (before ?? deletedByCaller.get(callerOf(after))?.[0])
    if (!entry || !after || !previous) return []
    const location = { ...locationOf(entry.source), entity: label }
    const warnings: BudgetLoosened[] = []
    if (maxTokensOf(previous) && !maxTokensOf(after))
      warnings.push(
        new BudgetLoosened(
          `the file removes max_tokens, so responses are no longer limited to ${maxTokensOf(previous)} tokens`,
          { ...location, field: 'config.max_tokens' },
          `to keep that limit, set max_tokens: ${maxTokensOf(previous)}`,
        ),
      )
    if (scopeOf(previous) !== scopeOf(after))
      warnings.push(
        new BudgetLoosened(
          'the budget moves to another route or service, where its counters start at zero',
          location,
          'to rename a route or service and keep the counters, specify its current id in the file',
        ),
      )
    return warnings
  })
}

function callerOf({ consumer, consumer_group }: Row): string {
  return `${consumer ?? ''} ${consumer_group ?? ''}`
}

function scopeOf({ route, service }: Row): unknown {
  return route ?? service ?? null
}

function maxTokensOf(row: Row): unknown {
  return memberAt(row, ['config', 'max_tokens'])
}
