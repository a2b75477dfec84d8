import type { JsonObject, Row } from '../../../base/json.ts'
import { host } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import { described, integer, record, required, text, withoutEffect } from '../../../model/fields.ts'
import type { ConfigOfSchema } from '../../api/plugin.ts'
import { forHttp, httpUrl } from '../../kit/schema-fields.ts'

const secret = text({ encrypted: true, referenceable: true })
const millisecondsField = { type: 'number', ...required, default: 60_000 } as const
const off = { type: 'boolean', default: false } as const
const on = { type: 'boolean', default: true } as const

export const schema = {
  fields: {
    ...forHttp,
    config: record({
      function_name: described(text({ required: false }), "The function's name or ARN."),
      qualifier: described(text(), "The function's version or alias."),
      aws_region: described(
        text({ format: host }),
        "The function's region. If not set, the node's `AWS_REGION` or `AWS_DEFAULT_REGION` is used.",
      ),
      aws_key: described(secret, "The access key id. If not set, the node's own credentials are used."),
      aws_secret: described(secret, 'The secret access key.'),
      aws_assume_role_arn: described(secret, 'The role that the gateway assumes to call the function.'),
      aws_role_session_name: described(text({ default: 'kong' }), 'The session name for the assumed role.'),
      aws_sts_endpoint_url: described(
        text({ format: httpUrl }),
        'The endpoint URL to use when assuming the role.',
      ),
      aws_imds_protocol_version: described(
        text({ ...required, default: 'v1', one_of: ['v1', 'v2'] }),
        'The oldest protocol version to use for reading the instance role. Version 2 is always tried first.',
      ),
      invocation_type: described(
        text({ ...required, default: 'RequestResponse', one_of: ['RequestResponse', 'Event', 'DryRun'] }),
        'Whether Lambda waits for the result, queues the event, or only validates the call.',
      ),
      log_type: withoutEffect(
        text({ ...required, default: 'None', hasNewDefault: true, one_of: ['Tail', 'None'] }),
        "clients never receive the function's log",
      ),
      awsgateway_compatible: described(
        off,
        'Sends the request as an Amazon API Gateway event, in version 1.0 format.',
      ),
      forward_request_method: described(off, 'Sends `request_method`.'),
      forward_request_uri: described(off, 'Sends `request_uri` and `request_uri_args`.'),
      forward_request_headers: described(off, 'Sends `request_headers`.'),
      forward_request_body: described(off, 'Sends `request_body` and `request_body_args`.'),
      base64_encode_body: described(on, 'Base64-encodes bodies that may be binary.'),
      skip_large_bodies: withoutEffect(on, 'a body is either sent in full or the request is rejected'),
      is_proxy_integration: described(off, "Uses the status, headers and body from the function's result."),
      unhandled_status: described(
        integer(100, 999),
        'The status code with which clients receive an unhandled error, including its stack trace. If not set, they receive a 502 without details.',
      ),
      empty_arrays_mode: described(
        text({ ...required, default: 'correct', hasNewDefault: true, one_of: ['legacy', 'correct'] }),
        'With `legacy`, each `[]` in a result becomes `{}`, unless `is_proxy_integration` is set.',
      ),
      host: described(text({ format: host }), "The Lambda host to use instead of the region's default."),
      port: described(integer(0, 65_535, { default: 443 }), 'The Lambda port.'),
      disable_https: described(off, 'Calls Lambda without TLS.'),
      proxy_url: described(text({ format: httpUrl }), 'The HTTP proxy for calls to Lambda and STS.'),
      timeout: described(millisecondsField, 'The timeout for the entire call, in milliseconds.'),
      keepalive: described(millisecondsField, 'How long an idle connection stays open, in milliseconds.'),
    }),
  },
  entity_checks: [
    { mutually_required: ['config.aws_key', 'config.aws_secret'] },
    { custom_entity_check: { field_sources: ['config.proxy_url'] }, check: validateProxy },
  ],
} as const

export type LambdaConfig = ConfigOfSchema<typeof schema>

function validateProxy({ config }: Row): Fault | undefined {
  const isEncrypted = URL.parse(String((config as JsonObject).proxy_url))?.protocol === 'https:'
  return isEncrypted ? new Fault('plugin', 'proxy_url scheme must be http') : undefined
}
