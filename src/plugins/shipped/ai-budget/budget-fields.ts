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
    // Nodes on 0.7.0 read an absent value as 1,024.
    added(integer(1, 2 ** 31 - 1, { wasRequired: true })),
    'The largest answer to a request that sets no limit of its own. Troop writes it into the request, so longer answers are cut. Without it, answers are complete.',
  ),
  file_tokens: described(
    added(integer(1, 2 ** 31 - 1, { ...required, default: mediaTokens })),
    'The tokens to reserve for each document, sound or video in a prompt. Set it to the size of your largest files.',
  ),
  include_usage: includeUsage,
} as const

export type BudgetConfig = ValuesOf<typeof budgetFields>
