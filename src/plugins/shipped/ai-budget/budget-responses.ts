// Builds the rejections and headers that report the budget to a client. The bodies have OpenAI's format, and
// the SDKs obey `X-Should-Retry`.
import { windowEndsAt } from '../../../base/calendar.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { remainingOf } from './account.ts'
import { type BudgetConfig, budgetFields } from './budget-fields.ts'
import type { Reservation, ReservationResult } from './reservation.ts'

/** SDKs retry twice, so a shorter wait would use up their attempts before most running completions finish. */
const reservedWaitSeconds = 2

/** SDKs ignore a longer `Retry-After`, and would retry at once. */
const obeyedWaitSeconds = 60

export function budgetRejection(
  result: ReservationResult,
  reservation: Reservation,
  config: BudgetConfig,
): Refusal {
  if (result.outcome === 'reserved') {
    const message = 'Open requests have reserved the rest of the token budget'
    const error = { message, type: 'tokens', param: null, code: 'rate_limit_exceeded' }
    return new Refusal(429, { error }, { 'X-Should-Retry': 'true', 'Retry-After': `${reservedWaitSeconds}` })
  }
  const { demand, takenAt } = reservation
  const exhausted = result.balances.filter(({ limit, spent }) => limit - spent < demand.minTokens)
  const endsAt = Math.max(...exhausted.map(({ period }) => windowEndsAt(period, takenAt)))
  const waitSeconds = Math.ceil((endsAt - takenAt) / 1000)
  const fitsSoon =
    waitSeconds <= obeyedWaitSeconds && exhausted.every(({ limit }) => limit >= demand.minTokens)
  const left = Math.max(0, Math.min(...exhausted.map(({ limit, spent }) => limit - spent)))
  const message = messageOf(demand.minTokens, left, config)
  const error = { message, type: 'insufficient_quota', param: null, code: 'insufficient_quota' }
  const headers = {
    'X-Should-Retry': `${fitsSoon}`,
    ...(!config.hide_client_headers && { 'Retry-After': `${waitSeconds}` }),
  }
  return new Refusal(config.error_code ?? 429, { error }, headers)
}

/**
 * A custom message is not extended, since clients may compare it. `hide_client_headers` keeps the budget
 * private.
 */
function messageOf(needed: number, left: number, config: BudgetConfig): string {
  const defaultMessage = budgetFields.error_message.default
  const message = config.error_message ?? defaultMessage
  if (message !== defaultMessage || config.hide_client_headers || left === 0) return message
  return `${message}: the prompt and the output limit need ${needed} tokens, but the budget has ${left} left`
}

export function setBudgetHeaders(headers: PluginHeaders, { balances }: ReservationResult): void {
  for (const balance of balances) {
    const name = balance.period.replace(/^./, (first) => first.toUpperCase())
    headers.set(`X-AI-Budget-Limit-${name}`, String(balance.limit))
    headers.set(`X-AI-Budget-Remaining-${name}`, String(remainingOf(balance)))
  }
}
