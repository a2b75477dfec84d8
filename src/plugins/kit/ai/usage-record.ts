// The member `ai` of a log record, with Kong's names
// (kong/llm/plugin/shared-filters/serialize-analytics.lua).
import { isObject, type JsonObject } from '../../../base/json.ts'
import type { LogRecord } from '../../api/request.ts'
import type { Usage } from './completion-meter.ts'
import type { Llm, Model } from './llm-fields.ts'

export interface ModelUse {
  readonly pluginId: string
  readonly model: Model
  readonly responseModel: string | undefined
  readonly usage: Usage
  readonly latencyMs: number
  readonly payload: { readonly request: string; readonly response: string } | undefined
}

/** @param name  `proxy`, or the name of a transformer */
export function addModelUse(record: LogRecord, name: string, logging: Llm['logging'], use: ModelUse): void {
  const entry = {
    ...(logging.log_statistics && { meta: metaOf(use), usage: usageOf(use) }),
    ...(logging.log_payloads && { payload: use.payload }),
  }
  if (Object.keys(entry).length === 0) return
  Object.assign(record, { ai: { ...(isObject(record.ai) && record.ai), [name]: entry } })
}

function metaOf({
  pluginId,
  model: { provider, name, options },
  responseModel,
  latencyMs,
}: ModelUse): JsonObject {
  const requestModel = name ?? 'UNSPECIFIED'
  return {
    plugin_id: pluginId,
    provider_name: provider,
    request_model: requestModel,
    response_model: responseModel ?? requestModel,
    llm_latency: Math.ceil(latencyMs),
    ...(provider === 'azure' &&
      options && {
        azure_instance_id: options.azure_instance,
        azure_deployment_id: options.azure_deployment_id,
        azure_api_version: options.azure_api_version,
      }),
  }
}

function usageOf({ model: { options }, usage, latencyMs }: ModelUse): JsonObject {
  const { promptTokens, completionTokens, totalTokens, isEstimated } = usage
  return {
    prompt_tokens: promptTokens,
    completion_tokens: completionTokens,
    total_tokens: totalTokens,
    cost: (promptTokens * (options?.input_cost ?? 0) + completionTokens * (options?.output_cost ?? 0)) / 1e6,
    time_per_token: completionTokens > 0 ? Math.ceil(latencyMs) / completionTokens : 0,
    ...(isEstimated && { estimated: true }),
  }
}
