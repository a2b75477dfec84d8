// Translates Kong's variables for plugin servers, with the defaults of kong/conf_loader/init.lua.
import { join } from 'node:path'
import { splitList } from '../../base/list.ts'
import { parsePluginServers } from '../plugin-servers.ts'
import { imagePrefix, kongDefaultPrefix } from './image-prefix.ts'
import {
  type TranslationContext,
  translated,
  unneeded,
  type VariableEffect,
  type VariableRule,
} from './variable-rule.ts'

export const pluginServerVariables: Record<string, VariableRule> = {
  PLUGINSERVER_NAMES: translated(
    ['plugin_servers'],
    'Each server has [its own variables](plugin-servers.md#kongs-variables). A server that cannot be ' +
      'used causes a warning.',
    findServers,
  ),
}

/** Returns the rule of a variable for one specific server, such as `PLUGINSERVER_<NAME>_SOCKET`. */
export function pluginServerOptionRule(name: string): VariableRule | undefined {
  if (!/^PLUGINSERVER_.+_(SOCKET|START_CMD|QUERY_CMD)$/.test(name)) return undefined
  return { ...unneeded('it only describes a server in KONG_PLUGINSERVER_NAMES'), isQuiet: true }
}

/** An error in these variables does not prevent startup: deployments often keep them for unused plugins. */
function findServers(text: string, context: TranslationContext): VariableEffect {
  const usable = {}
  const errors: string[] = []
  for (const name of splitList(text.toLowerCase())) {
    const server = { [name]: serverOptionsOf(name, context) }
    const parsed = parsePluginServers(server)
    if ('reason' in parsed) errors.push(parsed.reason)
    else Object.assign(usable, server)
  }
  return {
    texts: { plugin_servers: JSON.stringify(usable) },
    ...(Object.keys(usable).length === 0 && { unused: 'it lists no usable server' }),
    ...(errors.length > 0 && { warning: `lists a server whose plugins are missing: ${errors.join('; ')}` }),
  }
}

function serverOptionsOf(name: string, { variableValue, exists }: TranslationContext) {
  const variable = `PLUGINSERVER_${name.toUpperCase().replaceAll('-', '_')}`
  const program = `/usr/local/bin/${name}`
  const prefix = variableValue('PREFIX') ?? imagePrefix
  // Plugin servers create their sockets in Kong's default prefix, not in the prefix that Troop's image sets.
  const folder = prefix === imagePrefix ? kongDefaultPrefix : prefix
  return {
    start: variableValue(`${variable}_START_CMD`) ?? (exists(program) ? program : undefined),
    query: variableValue(`${variable}_QUERY_CMD`) ?? `${program} -dump`,
    socket: variableValue(`${variable}_SOCKET`) ?? join(folder, `${name}.socket`),
  }
}
