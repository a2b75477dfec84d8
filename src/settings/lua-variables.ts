// The format of the setting `lua.variables`.

/** Returns the values by their names in lower case, since nginx ignores the case of a variable's name. */
export function parseLuaVariables(text = ''): Map<string, string> {
  // A secret in base64 contains `+`, which must not become a space.
  const pairs = new URLSearchParams(text.trim().replaceAll('+', '%2B'))
  return new Map([...pairs].map(([name, value]) => [name.toLowerCase(), value]))
}

export function formatLuaVariables(variables: ReadonlyMap<string, string>): string {
  return [...variables].map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&')
}
