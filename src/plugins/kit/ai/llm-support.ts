// Finds the settings of Kong that Troop cannot serve, or serves through an OpenAI-compatible endpoint.
import {
  cloudOf,
  compatiblePath,
  nativeFormatOf,
  pathOptionOf,
  serverFormatOf,
  withOllamaCompatibleEndpoint,
} from './llm-endpoints.ts'
import { compatibleProviders, type Model, type Provider, type RouteType } from './llm-fields.ts'

/** The paths of the providers' own formats end like this. */
const nativePath =
  /(?:\/v\d\/(?:messages|complete|chat|generate)|generateContent|\/converse(?:-stream)?)(?:\?|$)/i

const otherBedrockPath = /\/openai\/v1\b|\/invoke(?:-with-response-stream)?\/?(?:\?|$)/

/** What is wrong with a provider's OpenAI-compatible endpoint, and the path that is translated instead. */
const translatedProviders: Readonly<Record<string, { caveat: string; path: string }>> = {
  // https://docs.anthropic.com/en/api/openai-sdk
  anthropic: { caveat: 'which Anthropic does not recommend for production', path: '/v1/messages' },
  // https://docs.aws.amazon.com/bedrock/latest/userguide/models-api-compatibility.html
  bedrock: { caveat: 'which does not serve Claude, Nova, Titan or Llama models', path: '/converse' },
}

/** Returns why Troop cannot call the provider, and the workaround. */
export function validateProvider(given: Provider, routeType: RouteType): string | undefined {
  const { model } = withOllamaCompatibleEndpoint(given, routeType)
  const format = nativeFormatOf(given, routeType)
  if (format === 'converse' && otherBedrockPath.test(pathOptionOf(model).address))
    return "requests are translated to Bedrock's Converse API: remove the path, or set it to /converse"
  return (
    validateCloudAuth(given) ??
    (routeType === 'preserve' || format ? undefined : validateFormat(model, routeType))
  )
}

export function warnOfProvider(given: Provider, routeType: RouteType): string | undefined {
  const { auth, model } = given
  if (withOllamaCompatibleEndpoint(given, routeType) !== given)
    return `requests are sent untranslated to Ollama's OpenAI-compatible API: the path is stored as ${compatiblePath(routeType)}, and ${model.provider}_format as openai`
  if (auth?.aws_access_key_id && !cloudOf(given))
    return 'auth.aws_access_key_id is not used, because requests carry auth.header_value: remove auth.header_* to sign them'
  if (auth?.gcp_service_account_json && !cloudOf(given))
    return 'auth.gcp_service_account_json is not used: set auth.gcp_use_service_account to true'
  const format = nativeFormatOf(given, routeType)
  const isVertex = model.options?.gemini?.api_endpoint
  if (format || isVertex || routeType === 'preserve' || !compatibleProviders.includes(model.provider))
    return undefined
  return `requests are sent untranslated to the OpenAI-compatible API of ${model.provider}, ${adviceFor(model, routeType)}`
}

function adviceFor(model: Model, routeType: RouteType): string {
  const translated = routeType === 'llm/v1/chat' ? translatedProviders[model.provider] : undefined
  if (!translated)
    return 'which does not support all features: to use its native API, use ai-proxy with route_type preserve'
  const { caveat, path } = translated
  const url = model.provider === 'anthropic' && !model.options?.upstream_url && 'https://api.anthropic.com'
  const change = url
    ? `set model.options.upstream_url to ${url}${path}`
    : `set the path in model.options.${pathOptionOf(model).field} to ${path}`
  return `${caveat}: to translate them to its native API, ${change}`
}

function validateCloudAuth({ auth, model: { provider, options } }: Provider): string | undefined {
  const usesGoogle = auth?.gcp_use_service_account || auth?.gcp_service_account_json
  if (provider !== 'gemini' && (usesGoogle || options?.gemini?.api_endpoint))
    return 'auth.gcp_* and model.options.gemini apply only to the gemini provider'
  if (provider !== 'bedrock' && (auth?.aws_access_key_id || auth?.aws_secret_access_key))
    return 'auth.aws_* applies only to the bedrock provider'
  if (!auth?.aws_access_key_id !== !auth?.aws_secret_access_key)
    return "set both auth.aws_access_key_id and auth.aws_secret_access_key, or neither to use the node's own credentials"
  if (provider === 'bedrock' && auth?.header_name && !options?.bedrock?.aws_region && !options?.upstream_url)
    return 'the bedrock endpoint is unknown: set model.options.bedrock.aws_region or model.options.upstream_url'
  return undefined
}

function validateFormat(model: Model, routeType: RouteType): string | undefined {
  const { provider, options } = model
  const format = serverFormatOf(model)
  if (format !== 'openai')
    return `Troop does not translate to the ${format} format: set model.options.${provider}_format to openai, and upstream_url to the server's OpenAI-compatible endpoint, such as /v1/chat/completions`
  const address = options?.upstream_url ?? options?.upstream_path
  const isCompatible = compatibleProviders.includes(provider)
  if (isCompatible && address && nativePath.test(address))
    return `Troop does not translate ${routeType} to this ${provider} API: specify an OpenAI-compatible endpoint in model.options, or use route_type preserve`
  if (routeType === 'llm/v1/completions' && !address && (isCompatible || provider === 'mistral'))
    return `Troop has no OpenAI-compatible completions endpoint for ${provider}: use route_type llm/v1/chat or preserve, or set model.options.upstream_url`
  return undefined
}
