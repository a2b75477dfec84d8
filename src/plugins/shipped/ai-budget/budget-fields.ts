// ai-budget has the fields of rate-limiting, with defaults of its own, and some for counting tokens.
import { added, described, integer, required } from '../../../model/fields.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { includeUsage, mediaTokens } from '../../kit/ai/llm-fields.ts'
import { periodLimitFields } from '../../kit/limits/period-limit.ts'

export const budgetFields = {
  ...periodLimitFields,
  policy: { ...periodLimitFields.policy, ...required, default: 'cluster' },
  error_message: { ...periodLimitFields.error_message, default: 'Token budget exceeded' },
  max_tokens: described(
    added(integer(1, 2 ** 31 - 1)),
    'The maximum response length for requests that do not set their own limit. Troop adds it to the request, so longer responses are truncated. If not set, responses are not truncated.',
  ),
  file_tokens: described(
    added(integer(1, 2 ** 31 - 1, { ...required, default: mediaTokens })),
    'The number of tokens to reserve for each document, audio clip or video in a prompt. Set it to the size of your largest files.',
  ),
  include_usage: includeUsage,
} as const

export type BudgetConfig = ValuesOf<typeof budgetFields>
