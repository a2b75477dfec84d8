// Decides from a provider's settings which API Troop calls, and how it authenticates there.
import type { Model, Provider, RouteType } from './llm-fields.ts'

/** Anthropic's API and Bedrock's, to which Troop translates OpenAI's chat format. */
export type NativeFormat = 'messages' | 'converse'

/** @see https://docs.ollama.com/api/openai-compatibility */
const ollamaPath = /^([^?]*)\/api\/(?:chat|generate)\/?(?=\?|$)/

/** migrations/gateway/0043_ai_translation.ts has the same two patterns. */
const messagesPath = /^([^?]*)\/v1\/messages\/?(?=\?|$)/
const conversePath = /^[^?]*\/converse(?:-stream)?\/?(?:\?|$)/

/**
 * Returns undefined if requests are not translated. Without a native path, Anthropic and Bedrock with an API
 * key are called at their OpenAI-compatible endpoints.
 */
export function nativeFormatOf(provider: Provider, routeType: RouteType): NativeFormat | undefined {
  const { model } = provider
  if (routeType !== 'llm/v1/chat' || (model.provider !== 'anthropic' && model.provider !== 'bedrock'))
    return undefined
  const { address } = pathOptionOf(model)
  if (model.provider === 'anthropic') return messagesPath.test(address) ? 'messages' : undefined
  const isNative = cloudOf(provider)
    ? !/\/chat\/completions\/?(?:\?|$)/.test(address)
    : conversePath.test(address)
  return isNative ? 'converse' : undefined
}

/** Returns the cloud to which the gateway signs in, or undefined if it sends an API key. */
export function cloudOf({ auth, model }: Provider): 'aws' | 'google' | undefined {
  if (model.provider === 'bedrock') return auth?.header_name ? undefined : 'aws'
  return model.provider === 'gemini' && auth?.gcp_use_service_account ? 'google' : undefined
}

export function awsRegionOf({ options }: Model): string | undefined {
  return options?.bedrock?.aws_region || process.env.AWS_REGION || process.env.AWS_DEFAULT_REGION || undefined
}

export function serverFormatOf({ provider, options }: Model): string | null | undefined {
  return provider === 'llama2' || provider === 'mistral' ? options?.[`${provider}_format`] : 'openai'
}

/**
 * Replaces the endpoint of Ollama's own API.
 * @returns  `given` itself if it has no such endpoint
 */
export function withOllamaCompatibleEndpoint<Given extends Provider>(
  given: Given,
  routeType: RouteType,
): Given {
  if (routeType === 'preserve' || serverFormatOf(given.model) !== 'ollama') return given
  return withPath(given, ollamaPath, compatiblePath(routeType), {
    [`${given.model.provider}_format`]: 'openai',
  })
}

/** Replaces the endpoint of Anthropic's own API. Returns `given` itself if it has no such endpoint. */
export function withAnthropicCompatibleEndpoint<Given extends Provider>(given: Given): Given {
  return given.model.provider === 'anthropic'
    ? withPath(given, messagesPath, compatiblePath('llm/v1/chat'))
    : given
}

export function compatiblePath(routeType: RouteType): string {
  return routeType === 'llm/v1/chat' ? '/v1/chat/completions' : '/v1/completions'
}

/** Returns the option that determines the path. A path in `upstream_url` wins over `upstream_path`. */
export function pathOptionOf({ options }: Model): { field: string; address: string } {
  const field = /^\w+:\/\/[^/?]*\/[^?]/.test(options?.upstream_url ?? '') ? 'upstream_url' : 'upstream_path'
  return { field, address: options?.[field] ?? '' }
}

function withPath<Given extends Provider>(given: Given, pattern: RegExp, path: string, others = {}): Given {
  const { model } = given
  const { field, address } = pathOptionOf(model)
  if (!pattern.test(address)) return given
  const options = { ...model.options, [field]: address.replace(pattern, `$1${path}`), ...others }
  return { ...given, model: { ...model, options } }
}
