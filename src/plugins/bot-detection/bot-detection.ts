// Refuses known bots, client libraries and configured clients by their `User-Agent`.
import { describeError } from '../../base/errors.ts'
import { Fault } from '../../gateway/fault.ts'
import { list, record, text } from '../../gateway/fields.ts'
import { compilePattern } from '../pattern.ts'
import { definePlugin } from '../plugin.ts'
import { forHttp, notForConsumers } from '../schema-fields.ts'
import { checkAgent, isKnownBot } from './agents.ts'
import { clientLibraries } from './known-bots.ts'

const patterns = list(text({ is_regex: true, format: linearPattern }), { default: [] })

export const botDetection = definePlugin({
  name: 'bot-detection',
  priority: 2500,
  foresees: true,
  schema: {
    fields: { ...forHttp, ...notForConsumers, config: record({ allow: patterns, deny: patterns }) },
  },
  phases: {
    access: checkAgent(({ allow, deny }) => [allow, deny], compilePattern, isBot),
  },
})

/** `Examplebot/1.0`. Letter case counts, since Cubot is a telephone. */
const botWithVersion =
  /(?:[Aa]rchiver|[Ii]ndexer|[Ss]craper|(?<!C[Uu])[Bb]ot|[Ss]pider|[Cc]rawl(?:er|ing)?)[/ ]v?\d/

function isBot(agent: string): boolean {
  return (
    isKnownBot(agent) || botWithVersion.test(agent) || clientLibraries.some((name) => agent.includes(name))
  )
}

function linearPattern(source: string): Fault | undefined {
  try {
    compilePattern(source)
    return undefined
  } catch (error) {
    return new Fault('plugin', `'${source}' is not supported: ${describeError(error)}`)
  }
}
