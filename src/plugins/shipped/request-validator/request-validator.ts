// The request-validator plugin checks bodies and parameters against JSON Schemas.
// See kit/validation/DESIGN.md.
import { defineShippedPlugin } from '../../api/shipped.ts'
import { validatorParts } from '../../kit/validation/validator-plugin.ts'
import { schema } from './schema.ts'

export const requestValidator = defineShippedPlugin({
  name: 'request-validator',
  about: {
    group: 'Allow or refuse',
    purpose: 'Rejects requests whose body or parameters do not match a schema.',
    usualFields: ['body_schema', 'version', 'verbose_response'],
  },
  priority: 999,
  traits: {
    role: 'refuses',
    distinctiveFields: ['array_length_compat', 'content_type_parameter_validation'],
    plainFields: ['allowed_content_types', 'parameter_schema.name'],
    validatesRequests: true,
  },
  example: { body_schema: '{}', version: 'draft202012' },
  ...validatorParts(schema, () => import('./validator.ts')),
})
