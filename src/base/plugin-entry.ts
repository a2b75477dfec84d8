/** Before a Lua plugin in `custom_plugins` or `KONG_PLUGINS`, it lets that plugin replace a shipped one. */
export const replacePrefix = 'replace:'

export function withoutReplace(entry: string): string {
  return entry.startsWith(replacePrefix) ? entry.slice(replacePrefix.length) : entry
}
