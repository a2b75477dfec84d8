// The fields of request-validator. See https://developer.konghq.com/plugins/request-validator/reference/
import type { JsonObject } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { described, flag, list, record, required, set, text } from '../../../model/fields.ts'
import type { ConfigOfSchema } from '../../api/plugin.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { skipUnsupportedPatterns } from '../../kit/validation/validator-plugin.ts'

export type ValidatorConfig = ConfigOfSchema<typeof schema>

const versions = ['kong', 'draft4', 'draft6', 'draft7', 'draft201909', 'draft202012'] as const
const styles = ['label', 'form', 'matrix', 'simple', 'spaceDelimited', 'pipeDelimited', 'deepObject'] as const

const parameter = record({
  in: described(text({ ...required, one_of: ['query', 'header', 'path'] }), 'Where the parameter is sent.'),
  name: described(
    text(required),
    "The parameter's name. For `path`, it is a named capture in the route's regular expression.",
  ),
  // decK writes null for a parameter without `required`: https://github.com/Kong/go-apiops/issues/203
  required: described({ type: 'boolean' }, 'Rejects requests without the parameter.'),
  schema: described(text(), 'The JSON Schema for the value. With `version` set to `kong`, it is draft 4.'),
  style: described(text({ one_of: styles }), 'How a list is written, as in OpenAPI.'),
  explode: described(
    { type: 'boolean' },
    'Whether a list is sent by repeating the parameter, as in OpenAPI.',
  ),
})

export const schema = {
  fields: {
    ...forHttp,
    config: record(
      {
        body_schema: described(text(), 'The schema for JSON bodies, as JSON text of up to 2 MiB.'),
        version: described(
          text({ ...required, default: 'kong', one_of: versions }),
          "The language of the schemas: Kong's list of fields, or a JSON Schema draft.",
        ),
        parameter_schema: described(list(parameter), 'The parameters to check.'),
        allowed_content_types: described(
          set(text(required), { default: ['application/json'] }),
          'With `body_schema`, the media types that a body can have. `*` stands for any type or subtype. Only JSON is checked.',
        ),
        content_type_parameter_validation: described(
          flag(true),
          'Rejects a `charset` other than that of the entry in `allowed_content_types`, or UTF-8 if it has none.',
        ),
        array_length_compat: described(
          flag(true),
          'With `draft4`, applies `minLength` and `maxLength` to arrays too.',
        ),
        skip_unsupported_patterns: skipUnsupportedPatterns,
        verbose_response: described(flag(false), 'Tells the client the location and the rule that failed.'),
      },
      { check: requireSchema },
    ),
  },
}

/** An empty list is accepted, because decK writes one for an operation without parameters. */
function requireSchema({ body_schema, parameter_schema }: JsonObject): Fault | undefined {
  return (body_schema ?? parameter_schema)
    ? undefined
    : new Fault('plugin', 'set body_schema or parameter_schema')
}
