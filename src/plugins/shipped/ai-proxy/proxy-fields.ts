// The configuration of ai-proxy: Kong's fields, and `fallbacks`.
import { described, list, optional, record, text } from '../../../model/fields.ts'
import { writtenFormOf } from '../../../model/secrets/vault-values.ts'
import type { ValuesOf } from '../../../model/values.ts'
import {
  includeUsage,
  llmFields,
  maxRequestBodySize,
  type Provider,
  providerChecks,
  providerFields,
} from '../../kit/ai/llm-fields.ts'

/** Each fallback can keep a client waiting for the timeouts of the service once more. */
const fallbacksMax = 8

export const proxyFields = {
  ...llmFields,
  fallbacks: described(
    list(record(providerFields, { entity_checks: providerChecks }), { len_max: fallbacksMax }),
    `Up to ${fallbacksMax} additional providers, each with its own \`model\` and \`auth\`. If a provider fails, the request is sent to the next one.`,
  ),
  response_streaming: described(
    text({ ...optional, default: 'allow', one_of: ['allow', 'deny', 'always'] }),
    'Whether streaming is allowed, denied or always used.',
  ),
  model_name_header: described(
    { type: 'boolean', default: true },
    'Reports the provider and model that responded in the `X-Kong-LLM-Model` header.',
  ),
  llm_format: described(
    text({ ...optional, default: 'openai', one_of: ['openai', 'bedrock', 'gemini'] }),
    'The format that clients use. Only `openai` is accepted; for other formats, use `route_type: preserve`.',
  ),
  include_usage: includeUsage,
  max_request_body_size: maxRequestBodySize,
}

export type ProxyConfig = ValuesOf<typeof proxyFields>

/** Leaves out the fallbacks whose key is not available from its vault. */
export function providersOf(config: ProxyConfig): readonly Provider[] {
  return [config, ...(config.fallbacks ?? []).filter((fallback) => !lacksKey(fallback))]
}

/** Returns true if `auth` has a reference that its vault has not resolved. */
function lacksKey({ auth }: Provider): boolean {
  const written = auth && writtenFormOf(auth)
  return Object.entries(auth ?? {}).some(([name, value]) => !value && written?.[name])
}
