// Sends requests to the provider of a model, with a key that the clients do not have.
import type { Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { record, when } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { withOllamaCompatibleEndpoint } from '../../kit/ai/llm-endpoints.ts'
import { llmChecks, type Provider, plainModelFields, type RouteType } from '../../kit/ai/llm-fields.ts'
import { validateProvider, warnOfProvider } from '../../kit/ai/llm-support.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { type ProxyConfig, providersOf, proxyFields } from './proxy-fields.ts'
import { addErrorMember } from './sdk-errors.ts'

export const aiProxy = defineShippedPlugin({
  name: 'ai-proxy',
  about: {
    group: 'Change requests and responses',
    purpose:
      "Sends requests to a model using the provider's key, and falls back to another model if it fails.",
    usualFields: [
      'route_type',
      'model.provider',
      'model.name',
      'model.options.upstream_url',
      'auth.header_name',
      'auth.header_value',
    ],
  },
  priority: 770,
  // The plugin gives every caller the use of a key, so adding it can widen access as much as removing it.
  traits: {
    role: 'unknown',
    standIn: 'providers',
    hidesMethod: ({ route_type }) => route_type !== 'preserve',
    plainFields: ['model', 'fallbacks.model'].flatMap(plainModelFields),
  },
  // A fallback without its key is skipped.
  needsReference: (path) => !path.startsWith('fallbacks.'),
  schema: {
    fields: {
      ...forHttp,
      config: record(proxyFields, {
        entity_checks: llmChecks,
        check(config: Json) {
          const reason = validateConfig(config as ProxyConfig)
          return reason ? new Fault('plugin', reason) : undefined
        },
        warn: (config: Json) => findInProviders(config as ProxyConfig, warnOfProvider),
      }),
    },
    entity_checks: [
      when('config.llm_format', { one_of: ['bedrock', 'gemini'] }, 'config.route_type', {
        eq: 'llm/v1/chat',
      }),
      when('config.llm_format', { eq: 'bedrock' }, 'config.model.provider', { eq: 'bedrock' }),
      when('config.llm_format', { eq: 'gemini' }, 'config.model.provider', { eq: 'gemini' }),
    ],
    normalize: (config: Json) => mapProviders(config as ProxyConfig, withOllamaCompatibleEndpoint),
  },
  open(host) {
    const phases = lazyPhases(async () => (await import('./phases.ts')).openPhases(host))
    return {
      ...phases,
      // An earlier plugin can reject a request before the phases are loaded.
      headers(response, config, request) {
        addErrorMember(response)
        return phases.headers?.(response, config, request)
      },
    }
  },
})

function validateConfig(config: ProxyConfig): string | undefined {
  if ((config.llm_format ?? 'openai') !== 'openai')
    return `Troop does not translate from the ${config.llm_format} format: remove llm_format, and use route_type preserve`
  if (config.fallbacks?.some(({ auth }) => auth?.allow_override))
    return "a client's own key is sent only to the first provider: remove auth.allow_override from fallbacks"
  return findInProviders(config, validateProvider)
}

function mapProviders(
  config: ProxyConfig,
  change: <Given extends Provider>(provider: Given, routeType: RouteType) => Given,
): ProxyConfig {
  const fallbacks = config.fallbacks?.map((fallback) => change(fallback, config.route_type))
  return { ...change(config, config.route_type), ...(fallbacks && { fallbacks }) }
}

/** Returns the first problem found, prefixed with `fallbacks[i]` if it concerns a fallback. */
function findInProviders(
  config: ProxyConfig,
  check: (provider: Provider, routeType: RouteType) => string | undefined,
): string | undefined {
  const findings = providersOf(config).map((provider) => check(provider, config.route_type))
  const index = findings.findIndex(Boolean)
  return index > 0 ? `fallbacks[${index - 1}]: ${findings[index]}` : findings[0]
}
