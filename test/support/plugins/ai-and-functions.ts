import type { JsonObject } from '../../../src/base/json.ts'
import { lambdaAt } from './aws-environment.ts'

/** Returns a valid configuration for each plugin that was added in 0.7.0. They all call only this port. */
export function aiAndFunctionConfigs(port: number): Record<string, JsonObject> {
  const llm = {
    route_type: 'llm/v1/chat',
    auth: { header_name: 'Authorization', header_value: 'Bearer hush' },
    model: { provider: 'openai', name: 'small', options: { upstream_url: `http://127.0.0.1:${port}/` } },
  }
  return {
    'ai-budget': { day: 1000 },
    'ai-prompt-decorator': { prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] } },
    'ai-prompt-guard': { deny_patterns: ['password'] },
    'ai-prompt-template': { templates: [{ name: 'ask', template: '{"prompt":"{{question}}"}' }] },
    'ai-proxy': llm,
    'ai-request-transformer': { prompt: 'Shorten it.', llm },
    'ai-response-transformer': { prompt: 'Shorten it.', llm },
    'aws-lambda': lambdaAt(port),
    'azure-functions': { appname: '127', hostdomain: `0.0.1:${port}`, https: false, functionname: 'orders' },
  }
}
