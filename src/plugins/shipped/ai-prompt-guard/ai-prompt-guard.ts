// Allows or rejects the prompts for a model by regular expressions.
import { described, flag, list, record, text, when } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { llmFormat, maxRequestBodySize } from '../../kit/ai/llm-fields.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { patternFormat } from '../../kit/pattern.ts'
import { validatePreparation } from '../../kit/preparation.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { compilePromptPattern } from './prompt-pattern.ts'

const patterns = list(text({ len_min: 1, len_max: 500, format: patternFormat(compilePromptPattern) }), {
  required: false,
  len_max: 10,
})

export const aiPromptGuard = defineShippedPlugin({
  name: 'ai-prompt-guard',
  about: {
    group: 'Allow or refuse',
    purpose: 'Allows or rejects prompts based on patterns.',
    usualFields: ['allow_patterns', 'deny_patterns'],
  },
  priority: 771,
  traits: {
    role: 'refuses',
    distinctiveFields: ['llm_format'],
    plainFields: ['allow_patterns', 'deny_patterns'],
  },
  schema: {
    fields: {
      ...forHttp,
      config: record({
        allow_patterns: described(
          patterns,
          'Regular expressions for allowed prompts. If any are set, a prompt must match at least one.',
        ),
        deny_patterns: described(
          patterns,
          'Regular expressions for prompts to reject, even if they match `allow_patterns`.',
        ),
        allow_all_conversation_history: described(flag(false), "Checks only the user's last message."),
        match_all_roles: described(flag(false), "Checks messages from all roles, not just the user's."),
        llm_format: llmFormat,
        max_request_body_size: maxRequestBodySize,
      }),
    },
    entity_checks: [
      { at_least_one_of: ['config.allow_patterns', 'config.deny_patterns'] },
      when('config.match_all_roles', { eq: true }, 'config.allow_all_conversation_history', { eq: false }),
    ],
  },
  checkStored: ({ allow_patterns, deny_patterns }) =>
    validatePreparation(() =>
      [allow_patterns ?? [], deny_patterns ?? []]
        .flat()
        .map((source) => compilePromptPattern(String(source))),
    ),
  open: () => lazyPhases(async () => ({ access: (await import('./prompt-check.ts')).checkPrompt })),
})
