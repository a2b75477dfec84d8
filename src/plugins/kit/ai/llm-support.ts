// Finds the settings of Kong that need a translation between formats or cloud authentication. Troop does
// neither, so a write replaces them with an OpenAI-compatible endpoint of the same server, or rejects them.
import { compatibleProviders, type Model, type Provider, type RouteType } from './llm-fields.ts'

/** The paths of the providers' own formats end like this. */
const nativePath =
  /(?:\/v\d\/(?:messages|complete|chat|generate)|generateContent|\/converse(?:-stream)?)(?:\?|$)/i

/** @see https://docs.ollama.com/api/openai-compatibility */
const ollamaPath = /^([^?]*)\/api\/(?:chat|generate)\/?(?=\?|$)/
/** @see https://docs.anthropic.com/en/api/openai-sdk */
const anthropicPath = /^([^?]*)\/v1\/messages\/?(?=\?|$)/

/** @see https://docs.aws.amazon.com/bedrock/latest/userguide/models-api-compatibility.html */
const bedrockLimit = "Bedrock does not serve Claude, Nova, Titan or Llama models in OpenAI's format"

const caveats: Readonly<Record<string, string>> = {
  anthropic: ', which Anthropic does not recommend for production',
  bedrock: `, and ${bedrockLimit}`,
}

/** Returns why Troop cannot call the provider, and the workaround. */
export function validateProvider(provider: Provider, routeType: RouteType): string | undefined {
  const { model } = withCompatibleEndpoint(provider, routeType)
  return (
    validateCloudAuth(provider) ?? (routeType === 'preserve' ? undefined : validateFormat(model, routeType))
  )
}

export function warnOfProvider(given: Provider, routeType: RouteType): string | undefined {
  const { provider } = given.model
  const isMoved = withCompatibleEndpoint(given, routeType) !== given
  const move = `the path is stored as ${compatiblePath(routeType)}`
  if (isMoved && provider !== 'anthropic')
    return `requests are sent untranslated to Ollama's OpenAI-compatible API: ${move}, and ${provider}_format as openai`
  if (routeType === 'preserve' || !compatibleProviders.includes(provider)) return undefined
  const caveat = caveats[provider] ?? ', which does not support all features'
  return `${isMoved ? `${move}; ` : ''}requests are sent untranslated to the OpenAI-compatible API of ${provider}${caveat}: to use its native API, use ai-proxy with route_type preserve`
}

/**
 * Replaces the endpoint of Ollama's or Anthropic's own API. The result is stored, so that nodes before 0.8.0
 * can serve it too: they would send OpenAI's format to the original path.
 * @returns  `given` itself if it has no such endpoint
 */
export function withCompatibleEndpoint<Given extends Provider>(given: Given, routeType: RouteType): Given {
  const { provider, options } = given.model
  const isOllama = formatOf(given.model) === 'ollama'
  const isAnthropic = provider === 'anthropic' && routeType === 'llm/v1/chat'
  if (routeType === 'preserve' || !options || !(isOllama || isAnthropic)) return given
  const nativeApiPath = isOllama ? ollamaPath : anthropicPath
  // A path in `upstream_url` wins over `upstream_path`.
  const field = /^\w+:\/\/[^/?]*\/[^?]/.test(options.upstream_url ?? '') ? 'upstream_url' : 'upstream_path'
  const address = options[field] ?? ''
  if (!nativeApiPath.test(address)) return given
  const moved = {
    [field]: address.replace(nativeApiPath, `$1${compatiblePath(routeType)}`),
    ...(isOllama && { [`${provider}_format`]: 'openai' }),
  }
  return { ...given, model: { ...given.model, options: { ...options, ...moved } } }
}

function compatiblePath(routeType: RouteType): string {
  return routeType === 'llm/v1/chat' ? '/v1/chat/completions' : '/v1/completions'
}

function formatOf({ provider, options }: Model): string | null | undefined {
  return provider === 'llama2' || provider === 'mistral' ? options?.[`${provider}_format`] : 'openai'
}

function validateCloudAuth({ auth, model: { provider, options } }: Provider): string | undefined {
  if (auth?.gcp_use_service_account || auth?.gcp_service_account_json || options?.gemini?.api_endpoint)
    return 'Troop does not authenticate with Google Cloud, so it cannot call Vertex AI this way, even with route_type preserve: remove auth.gcp_* and model.options.gemini, and put a Gemini API key in auth.header_value'
  if (
    auth?.aws_access_key_id ||
    auth?.aws_secret_access_key ||
    (provider === 'bedrock' && !auth?.header_name)
  )
    return `Troop does not sign or translate requests for Bedrock, and ${bedrockLimit}. For other models, or for clients that call Converse with route_type preserve: remove auth.aws_*, and set auth.header_name to Authorization and auth.header_value to 'Bearer <Bedrock API key>'`
  if (provider === 'bedrock' && !options?.bedrock?.aws_region && !options?.upstream_url)
    return 'the bedrock endpoint is unknown: set model.options.bedrock.aws_region or model.options.upstream_url'
  return undefined
}

function validateFormat(model: Model, routeType: RouteType): string | undefined {
  const { provider, options } = model
  const format = formatOf(model)
  if (format !== 'openai')
    return `Troop does not translate to the ${format} format: set model.options.${provider}_format to openai, and upstream_url to the server's OpenAI-compatible endpoint, such as /v1/chat/completions`
  const address = options?.upstream_url ?? options?.upstream_path
  const isCompatible = compatibleProviders.includes(provider)
  if (isCompatible && address && nativePath.test(address))
    return `Troop does not translate to the ${provider} format: specify an OpenAI-compatible endpoint in model.options, or use route_type preserve`
  if (routeType === 'llm/v1/completions' && !address && (isCompatible || provider === 'mistral'))
    return `Troop has no OpenAI-compatible completions endpoint for ${provider}: use route_type llm/v1/chat or preserve, or set model.options.upstream_url`
  return undefined
}
