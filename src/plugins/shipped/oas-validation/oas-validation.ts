// Rejects requests that do not match an OpenAPI document. See kit/validation/DESIGN.md.
import { defineShippedPlugin } from '../../api/shipped.ts'
import { validatorParts } from '../../kit/validation/validator-plugin.ts'
import { type OasConfig, schema } from './schema.ts'

export const oasValidation = defineShippedPlugin({
  name: 'oas-validation',
  about: {
    group: 'Allow or refuse',
    purpose: 'Rejects requests that do not match an OpenAPI document.',
    usualFields: ['api_spec', 'verbose_response', 'notify_only_request_validation_failure'],
  },
  priority: 840,
  traits: {
    role: ({ notify_only_request_validation_failure: onlyNotifies }) =>
      onlyNotifies ? 'harmless' : 'refuses',
    distinctiveFields: ['api_spec_encoded', 'structured_errors'],
    plainFields: ['allowed_header_parameters', 'custom_base_path'],
    validatesRequests: true,
    findRepeatedServicePath: async (config, paths) =>
      (await import('./validator.ts')).findRepeatedServicePath(config as OasConfig, paths),
  },
  example: { api_spec: '{"openapi": "3.1.0", "paths": {"/": {"get": {}}}}' },
  ...validatorParts(schema, () => import('./validator.ts')),
})
