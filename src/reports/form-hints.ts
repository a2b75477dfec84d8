// Hints for the Admin UI's forms, taken from the entity and plugin declarations, that Kong's schema format
// cannot express. For compatibility, fields may only be added.
import { z } from 'zod'
import { text, texts } from './member-types.ts'

const formHint = z.object({
  purpose: text.exactOptional(),
  group: text.exactOptional(),
  usual_fields: texts
    .exactOptional()
    .describe('the fields that a form shows initially, e.g. `config.minute`'),
  fields_without_effect: texts,
})
export type FormHint = z.infer<typeof formHint>

const hintsByName = z.record(text, formHint).describe('keyed by the names in `/schemas`')

export const formHints = z.object({ entities: hintsByName, plugins: hintsByName })
export type FormHints = z.infer<typeof formHints>
