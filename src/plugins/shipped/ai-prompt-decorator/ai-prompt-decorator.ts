// Adds messages before and after those of a chat with a model.
import { described, list, optional, record, required, text } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { llmFormat, maxRequestBodySize } from '../../kit/ai/llm-fields.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { forHttp } from '../../kit/schema-fields.ts'

const message = {
  ...record({
    role: described(
      text({ ...required, default: 'system', one_of: ['system', 'assistant', 'user'] }),
      "The role of the message's author.",
    ),
    content: described(text({ ...required, len_min: 1, len_max: 500 }), 'The text of the message.'),
  }),
  ...optional,
}

const messages = list(message, { ...optional, len_max: 15 })

export const aiPromptDecorator = defineShippedPlugin({
  name: 'ai-prompt-decorator',
  about: {
    group: 'Change requests and responses',
    purpose: 'Adds your own messages to each chat with a model.',
  },
  priority: 772,
  // The plugin rejects some requests, and edits the others before ai-prompt-guard reads them.
  traits: { role: 'unknown' },
  schema: {
    fields: {
      ...forHttp,
      config: record({
        prompts: {
          ...record({
            prepend: described(messages, "The messages to insert before the client's messages."),
            append: described(messages, "The messages to insert after the client's messages."),
          }),
          ...optional,
        },
        llm_format: llmFormat,
        max_request_body_size: maxRequestBodySize,
      }),
    },
    entity_checks: [{ at_least_one_of: ['config.prompts.prepend', 'config.prompts.append'] }],
  },
  open: () => lazyPhases(async () => ({ access: (await import('./decoration.ts')).decoratePrompt })),
})
