/**
 * Prefix for a Lua plugin's entry in `custom_plugins` or `KONG_PLUGINS`. It lets that plugin replace a
 * built-in plugin.
 */
export const replacePrefix = 'replace:'

export function withoutReplacePrefix(entry: string): string {
  return entry.startsWith(replacePrefix) ? entry.slice(replacePrefix.length) : entry
}
