// Counts the calls to models that a log record lists, with Kong's names, labels and buckets.
import { isObject, type Json } from '../../../base/json.ts'
import { workspace } from '../../../model/logged-row.ts'
import type { SeriesMetric, SeriesWriter } from '../../api/host.ts'
import { recordMember } from '../../kit/logging/record-member.ts'

/** These stay empty. They describe a cache of Kong's paid edition, and dashboards group by them. */
const cacheLabels = ['cache_status', 'vector_db', 'embeddings_provider', 'embeddings_model']
const modelLabels = ['ai_provider', 'ai_model', ...cacheLabels]
const byModel = {
  labels: [...modelLabels, 'workspace'],
  keptLabels: ['ai_provider', 'token_type', 'workspace'],
}

export const modelMetrics = {
  requests: { ...byModel, name: 'kong_ai_llm_requests_total', help: 'Requests to models.' },
  cost: { ...byModel, name: 'kong_ai_llm_cost_total', help: 'Cost of the tokens, by the configured prices.' },
  tokens: {
    ...byModel,
    name: 'kong_ai_llm_tokens_total',
    help: 'Tokens of prompts, of answers, and of both.',
    labels: [...modelLabels, 'token_type', 'workspace'],
  },
  latency: {
    ...byModel,
    name: 'kong_ai_llm_provider_latency_ms',
    help: 'Time until a model had answered in full.',
    bounds: [250, 500, 1000, 1500, 2000, 2500, 3000, 3500, 4000, 4500, 5000, 10_000, 30_000, 60_000],
  },
} satisfies Record<string, SeriesMetric>

/** @param use  one entry of the log record's `ai` object */
export function countModelUse(series: SeriesWriter, use: Json): void {
  const meta = recordMember(use, 'meta')
  if (!isObject(meta)) return
  const model = [
    String(meta.provider_name ?? ''),
    String(meta.request_model ?? ''),
    ...cacheLabels.map(() => ''),
  ]
  const add = (metric: SeriesMetric, value: Json | undefined, others: string[] = [workspace.name]) => {
    if (typeof value === 'number' && value > 0) series.add(metric, [...model, ...others], value)
  }
  add(modelMetrics.requests, 1)
  add(modelMetrics.cost, recordMember(use, 'usage', 'cost'))
  add(modelMetrics.latency, meta.llm_latency)
  for (const type of ['prompt_tokens', 'completion_tokens', 'total_tokens'])
    add(modelMetrics.tokens, recordMember(use, 'usage', type), [type, workspace.name])
}
