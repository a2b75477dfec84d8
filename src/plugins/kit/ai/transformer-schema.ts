// The parts of the schema that ai-request-transformer and ai-response-transformer share.
import type { RE2JS } from 're2js'
import { timerMsMax } from '../../../base/clock.ts'
import type { Json, JsonObject } from '../../../base/json.ts'
import { host } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import { described, flag, integer, optional, record, required, text, when } from '../../../model/fields.ts'
import type { PluginTraits } from '../../../model/plugin-traits.ts'
import type { EntityCheck, Format } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { compileProgram } from '../pattern.ts'
import { validatePreparation } from '../preparation.ts'
import { withOllamaCompatibleEndpoint } from './llm-endpoints.ts'
import { type Llm, llmChecks, llmFields, maxRequestBodySize, plainModelFields } from './llm-fields.ts'
import { validateProvider, warnOfProvider } from './llm-support.ts'

const chat = 'llm/v1/chat'

const extractPattern: Format = (source) => {
  const reason = validatePreparation(() => compileExtraction(source))
  return reason ? new Fault('plugin', `not a valid RE2 regular expression: ${reason}`) : undefined
}

export const transformerFields = {
  prompt: described(text(required), 'Instructions that tell the model what to do with the body.'),
  transformation_extract_pattern: described(
    text({ ...optional, format: extractPattern }),
    "A case-insensitive RE2 regular expression. Only the first match in the model's response is used, and a response without a match fails.",
  ),
  llm: record(llmFields, {
    description: "The model, configured with ai-proxy's `route_type`, `model`, `auth` and `logging` fields.",
    entity_checks: llmChecks,
    check(llm: Json) {
      const reason = validateProvider(llm as Llm, chat)
      return reason ? new Fault('plugin', reason) : undefined
    },
    warn: (llm: Json) => warnOfProvider(llm as Llm, chat),
  }),
  http_timeout: described(
    { type: 'integer', ...required, default: 60_000, check: validateTimeout },
    "The timeout for the model's complete response, in milliseconds.",
  ),
  https_verify: described(flag(true), "Verifies the model server's certificate."),
  http_proxy_host: described(
    text({ format: host }),
    'The proxy host to use for a model with an `http:` URL.',
  ),
  http_proxy_port: described(integer(0, 65_535), 'The proxy port for `http:` URLs.'),
  https_proxy_host: described(
    text({ format: host }),
    'The proxy host to use for a model with an `https:` URL.',
  ),
  https_proxy_port: described(integer(0, 65_535), 'The proxy port for `https:` URLs.'),
  max_request_body_size: maxRequestBodySize,
}

export type TransformerConfig = ValuesOf<typeof transformerFields>

export const transformerChecks: readonly EntityCheck[] = [
  {
    ...when('config.llm.route_type', { not_one_of: [chat] }, 'config.llm.route_type', { eq: chat }),
    fault: new Fault('plugin', `'config.llm.route_type' must be '${chat}' for AI transformer plugins`),
  },
  { mutually_required: ['config.http_proxy_host', 'config.http_proxy_port'] },
  { mutually_required: ['config.https_proxy_host', 'config.https_proxy_port'] },
]

export function normalizeTransformer(config: JsonObject): JsonObject {
  return { ...config, llm: withOllamaCompatibleEndpoint(config.llm as Llm, chat) }
}

/**
 * A model can turn a body into anything, and can be instructed to reject one, so the plugin's role is
 * unknown.
 */
export const transformerTraits: PluginTraits = {
  role: 'unknown',
  plainFields: [
    'transformation_extract_pattern',
    'http_proxy_host',
    'https_proxy_host',
    ...plainModelFields('llm.model'),
  ],
}

export const commonTransformerFields = [
  'prompt',
  'llm.route_type',
  'llm.model.provider',
  'llm.model.name',
  'llm.auth.header_name',
  'llm.auth.header_value',
]

/** The flags are Kong's (kong/llm/init.lua). */
export function compileExtraction(source: string): RE2JS {
  return compileProgram(source, (text) => `(?im)${text}`)
}

function validateTimeout(ms: Json): Fault | undefined {
  return Number(ms) > 0 && Number(ms) <= timerMsMax
    ? undefined
    : new Fault('plugin', `value should be between 1 and ${timerMsMax}`)
}
