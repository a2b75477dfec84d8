// Lets clients request a stored prompt template, and fill in its placeholders.
import { described, flag, list, record, required, text } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { maxRequestBodySize } from '../../kit/ai/llm-fields.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { forHttp } from '../../kit/schema-fields.ts'

const template = record({
  name: described(
    text(required),
    'The name that clients use to request the template, as `{template://name}`.',
  ),
  template: described(
    text(required),
    'The body to send to the model, with `{{placeholders}}` inside its strings.',
  ),
})

export const aiPromptTemplate = defineShippedPlugin({
  name: 'ai-prompt-template',
  about: {
    group: 'Change requests and responses',
    purpose: 'Fills in stored prompt templates with values from clients.',
  },
  priority: 773,
  // The plugin rejects some requests, and edits the others before ai-prompt-guard reads them.
  traits: { role: 'unknown', plainFields: ['templates.name'] },
  schema: {
    fields: {
      ...forHttp,
      config: record({
        templates: described(list(template, required), 'The templates that clients can request.'),
        allow_untemplated_requests: described(flag(true), 'Allows prompts that do not use a template.'),
        log_original_request: described(
          flag(false),
          "Adds the client's body to the log record, as `ai.payload.original_request`.",
        ),
        max_request_body_size: maxRequestBodySize,
      }),
    },
  },
  open: () => lazyPhases(async () => ({ access: (await import('./rendering.ts')).renderPrompt })),
})
