// Configurations of both validators that apply one schema to JSON bodies.
import type { JsonObject } from '../../../src/base/json.ts'

export const validators = ['request-validator', 'oas-validation'] as const

/**
 * Bodies of other media types pass unchecked.
 * @param paths  the paths that oas-validation allows, for POST and for GET
 */
export function validatorConfigs(
  schema: JsonObject,
  paths: readonly string[] = ['/', '/{first}'],
): Record<(typeof validators)[number], JsonObject> {
  const operation = { requestBody: { content: { 'application/json': { schema }, '*/*': {} } } }
  const items = paths.map((path) => [path, { get: operation, post: operation }])
  return {
    'request-validator': {
      version: 'draft202012',
      body_schema: JSON.stringify(schema),
      allowed_content_types: ['*/*'],
    },
    'oas-validation': { api_spec: JSON.stringify({ openapi: '3.1.0', paths: Object.fromEntries(items) }) },
  }
}
