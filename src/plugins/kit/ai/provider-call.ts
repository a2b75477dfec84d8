// Builds the request for one provider: its address, its key, its model and its options.
import { type JsonObject, setMember } from '../../../base/json.ts'
import type { Destination } from '../../api/stand-in.ts'
import { withAnswerLimit } from './answer-limit.ts'
import type { Model, Provider, RouteType } from './llm-fields.ts'

/** The part of a request that is the same for all providers. */
export interface ProviderRequest {
  readonly routeType: RouteType
  /** Bytes go to the provider as they are. */
  readonly body: JsonObject | Buffer
  /** The client's path, for `preserve`. */
  readonly path?: string
  readonly query?: readonly [name: string, value: string][]
  /** The names are in lower case. */
  readonly headers?: Readonly<Record<string, string>>
}

/** Older versions of Azure's API refuse `stream_options` and `max_completion_tokens`, by its changelog. */
const azureUsageSince = '2024-09-01'

export function providerCall(provider: Provider, question: ProviderRequest): Destination {
  const { model } = provider
  const auth = question.routeType === 'preserve' ? provider.auth : compatibleAuth(provider)
  const url = providerUrl(model, question)
  const headers: Record<string, string> = { ...question.headers, 'accept-encoding': 'identity' }
  if (model.provider === 'anthropic') headers['anthropic-version'] = model.options?.anthropic_version ?? ''
  if (auth?.header_name) headers[auth.header_name.toLowerCase()] = auth.header_value ?? ''
  if (auth?.param_name && auth.param_location === 'query')
    url.searchParams.set(auth.param_name, auth.param_value ?? '')
  if (Buffer.isBuffer(question.body)) return { url, headers, body: question.body }

  const body = { ...promptFor(model, url, question.body, question.routeType) }
  // Mistral's own API reports the usage of a stream unasked, and answers 422 if it is asked.
  if (isOldAzure(model, url) || url.hostname.endsWith('.mistral.ai')) delete body.stream_options
  if (auth?.param_name && auth.param_location === 'body') setMember(body, auth.param_name, auth.param_value)
  headers['content-type'] = 'application/json'
  return { url, headers, body: Buffer.from(JSON.stringify(body)) }
}

/** Moves a key from where the provider's own API wants it to where OpenAI's format does. */
function compatibleAuth({ auth, model: { provider } }: Provider): Provider['auth'] {
  if (!auth || (provider !== 'gemini' && provider !== 'anthropic')) return auth
  const asBearer = (key: string | null) => ({
    ...auth,
    header_name: 'authorization',
    header_value: `Bearer ${key}`,
  })
  if (/^x-(?:goog-)?api-key$/i.test(auth.header_name ?? '')) return asBearer(auth.header_value)
  return auth.param_name === 'key' && !auth.header_name
    ? { ...asBearer(auth.param_value), param_name: null }
    : auth
}

export function providerUrl(model: Model, question: Omit<ProviderRequest, 'body'>): URL {
  const { provider, options } = model
  const url = new URL(options?.upstream_url ?? baseOf(model))
  url.pathname = pathOf(url.pathname, model, question)
  const configured = new Set(url.searchParams.keys())
  for (const [name, value] of question.query ?? [])
    if (!configured.has(name)) url.searchParams.append(name, value)
  if (provider === 'azure' && !configured.has('api-version')) {
    // With an older version than the configured one, a client could hide the usage of its stream.
    const versions = [options?.azure_api_version ?? '', ...url.searchParams.getAll('api-version')]
    url.searchParams.set('api-version', versions.sort().at(-1) as string)
  }
  return url
}

/** Returns the URL below which the provider serves OpenAI's format. */
function baseOf({ provider, options }: Model): string {
  const bases = {
    openai: 'https://api.openai.com/v1',
    azure: `https://${options?.azure_instance}.openai.azure.com/openai/deployments/${options?.azure_deployment_id}`,
    anthropic: 'https://api.anthropic.com/v1',
    cohere: 'https://api.cohere.ai/compatibility/v1',
    mistral: 'https://api.mistral.ai/v1',
    gemini: 'https://generativelanguage.googleapis.com/v1beta/openai',
    bedrock: `https://bedrock-runtime.${options?.bedrock?.aws_region}.amazonaws.com/openai/v1`,
    huggingface: 'https://router.huggingface.co/v1',
  }
  // The schema requires `upstream_url` of llama2.
  return bases[provider as keyof typeof bases]
}

/** @param base  the path of `upstream_url`, or else of the provider's own URL */
function pathOf(
  base: string,
  { provider, options }: Model,
  { routeType, path = '/' }: Omit<ProviderRequest, 'body'>,
): string {
  const chosen = options?.upstream_path?.replace(/^\/*/, '/')
  const operation = routeType === 'llm/v1/chat' ? '/chat/completions' : '/completions'
  if (routeType === 'preserve' && !chosen) return path
  if (!options?.upstream_url) {
    if (!chosen) return base + operation
    return provider === 'azure' ? base + chosen : chosen
  }
  if (chosen) return base === '/' ? chosen : base
  // Kong takes the URL of Hugging Face as a base (kong/llm/drivers/huggingface.lua).
  const isBase = provider === 'huggingface' && !base.endsWith(operation)
  return isBase ? `${base.replace(/(?:\/v1)?\/?$/, '')}/v1${operation}` : base
}

function promptFor(model: Model, url: URL, asked: JsonObject, routeType: RouteType): JsonObject {
  const named = model.name ? { ...asked, model: model.name } : asked
  if (routeType !== 'preserve') return withLimit(withOptions(named, model), model, url)
  return 'model' in asked ? named : asked
}

function withOptions(asked: JsonObject, { provider, options }: Model): JsonObject {
  const body = { ...asked }
  for (const name of ['temperature', 'top_p', 'top_k'] as const)
    if (options?.[name] != null) body[name] = options[name]
  // OpenAI's format has no `top_k`, and hosted providers refuse unknown members.
  if (provider !== 'llama2') delete body.top_k
  return body
}

/**
 * Sets the lower one of the request's limit and the model's, under the name that this model knows. The limit
 * is never raised, since ai-budget has reserved no more than the request's.
 */
function withLimit(body: JsonObject, model: Model, url: URL): JsonObject {
  const { max_tokens, max_completion_tokens, ...others } = body
  const asked = [max_tokens, max_completion_tokens].flatMap((limit) =>
    typeof limit === 'number' && limit >= 1 ? limit : [],
  )
  const tokens = Math.min(tokensMaxOf(model), ...asked)
  if (tokens === Infinity) return body
  const keepsNewName =
    max_completion_tokens != null && ['openai', 'azure'].includes(model.provider) && !isOldAzure(model, url)
  return withAnswerLimit(keepsNewName ? body : others, '/completions', tokens)
}

/** Returns Infinity for a model without a limit. */
export function tokensMaxOf({ options }: Model): number {
  return options?.max_tokens && options.max_tokens > 0 ? options.max_tokens : Infinity
}

function isOldAzure({ provider }: Model, { searchParams }: URL): boolean {
  return provider === 'azure' && (searchParams.get('api-version') ?? '') < azureUsageSince
}
