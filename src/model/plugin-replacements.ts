// Replacements for plugins that this gateway does not have.

const lua =
  'Lua does not run here: request-transformer has templates for headers, query and path, response-transformer changes responses, request-termination refuses requests'

const replacements: Readonly<Record<string, string>> = { 'pre-function': lua, 'post-function': lua }

export function replacementOf(plugin: string): string | undefined {
  return Object.hasOwn(replacements, plugin) ? replacements[plugin] : undefined
}
