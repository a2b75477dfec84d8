// The fields of oas-validation. See https://developer.konghq.com/plugins/oas-validation/reference/
import type { JsonObject } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import {
  added,
  described,
  flag,
  integer,
  record,
  required,
  text,
  withoutEffect,
} from '../../../model/fields.ts'
import type { ConfigOfSchema } from '../../api/plugin.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { skipUnsupportedPatterns } from '../../kit/validation/validator-plugin.ts'

export type OasConfig = ConfigOfSchema<typeof schema>

const onlyFirstErrorReason = 'only the first error is reported'

export const schema = {
  fields: {
    ...forHttp,
    config: record(
      {
        api_spec: described(
          text(required),
          'An OpenAPI 3.0 or 3.1 document: up to 2 MiB of JSON or 512 KiB of YAML.',
        ),
        api_spec_encoded: described(
          flag(true),
          'Decodes `api_spec` if it is URL-encoded. A plain document works with either value.',
        ),
        verbose_response: described(flag(false), 'Tells the client the location and the rule that failed.'),
        structured_errors: described(
          flag(false),
          'With `verbose_response`, also returns the error in an `errors` list.',
        ),
        notify_only_request_validation_failure: described(
          flag(false),
          'Counts and records invalid requests, but forwards them.',
        ),
        validate_request_body: described(flag(true), 'Checks the body and its media type.'),
        validate_request_uri_params: described(flag(true), 'Checks path parameters.'),
        validate_request_query_params: described(flag(true), 'Checks query parameters.'),
        validate_request_header_params: described(flag(true), 'Checks header and cookie parameters.'),
        query_parameter_check: described(
          flag(false),
          'Rejects query parameters that the operation does not declare.',
        ),
        header_parameter_check: described(
          flag(false),
          'Rejects headers that the operation does not declare.',
        ),
        allowed_header_parameters: described(
          text({ default: 'Host,Content-Type,User-Agent,Accept,Content-Length' }),
          'Headers that `header_parameter_check` always allows, separated by commas.',
        ),
        include_base_path: described(
          flag(false),
          "Matches the client's whole path against a base path from `servers`, followed by a path of the document. By default, the path that remains after `strip_path` is matched.",
        ),
        custom_base_path: described(
          text({ starts_with: '/' }),
          'With `include_base_path`, replaces the base paths from `servers`. Separate several with commas.',
        ),
        include_service_path: described(
          added(flag(false)),
          "Matches the path that the service receives, including the service's own `path`. Excludes `include_base_path`.",
        ),
        skip_unsupported_patterns: skipUnsupportedPatterns,
        validate_response_body: described(
          { ...flag(false), eq: false, fault: new Fault('plugin', 'responses cannot be validated') },
          'Must be `false`, because Troop does not validate responses.',
        ),
        notify_only_response_body_validation_failure: withoutEffect(
          flag(false),
          'responses are not validated',
        ),
        collect_all_errors: withoutEffect(flag(false), onlyFirstErrorReason),
        max_structured_errors: withoutEffect(integer(0, 2 ** 31 - 1), onlyFirstErrorReason),
      },
      { check: requireOnePathRule },
    ),
  },
}

function requireOnePathRule({ include_base_path, include_service_path }: JsonObject): Fault | undefined {
  return include_base_path && include_service_path
    ? new Fault('plugin', 'set only one of include_base_path and include_service_path')
    : undefined
}
