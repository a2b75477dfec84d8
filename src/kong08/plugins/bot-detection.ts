// bot-detection for APIs, with the fields of Kong 0.9 (kong/plugins/bot-detection): unlike the plugin for
// routes, it lets ordinary client libraries pass.
import type { Json, JsonObject } from '../../base/json.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { validatePreparation } from '../../plugins/kit/preparation.ts'
import { agentRule, checkAgent, isKnownBot } from '../../plugins/shipped/bot-detection/agents.ts'
import { compileAgentPattern } from './agent-pattern.ts'

export const botDetection = defineShippedPlugin({
  name: 'bot-detection',
  priority: 2500,
  traits: { plainFields: ['whitelist', 'blacklist'] },
  foresees: true,
  perConsumer: false,
  config: {
    whitelist: {
      type: 'array',
      check: checkPatterns,
      help: '`User-Agent` patterns that are always allowed',
    },
    blacklist: {
      type: 'array',
      check: checkPatterns,
      help: '`User-Agent` patterns to reject in addition to known bots',
    },
  },
  checkStored: (config) => validatePreparation(() => mayPass(config)),
  phases: {
    access: (request, config) => checkAgent(request, mayPass(config)),
  },
})

const mayPass = agentRule(
  ({ whitelist, blacklist }: JsonObject) => [whitelist, blacklist] as (readonly string[])[],
  compileAgentPattern,
  isKnownBot,
)

function checkPatterns(list: Json): FieldVerdict {
  for (const source of list as readonly string[]) {
    try {
      compileAgentPattern(source)
    } catch (error) {
      return { error: `'${source}' is not a valid pattern: ${(error as Error).message}` }
    }
  }
  return undefined
}
