// Distinguished names (RFC 4514).

/**
 * Builds the name of the entry under `base` whose `attribute` is `value`. Special characters in `value` are
 * escaped as hex, so it can't add components.
 */
export function buildDn(base: string, attribute: string, value: string): string {
  return `${attribute}=${escapeValue(value)},${base}`
}

const type = String.raw`\s*(?:[a-z][\w-]*|(?:oid\.)?\d+(?:\.\d+)*)\s*`
const value = String.raw`(?:[^",;+\\]|\\.|"(?:[^"\\]|\\.)*")*`
const name = new RegExp(`^${type}=${value}(?:[,;+]${type}=${value})*$`, 'is')

/** Accepts `type=value` pairs separated by commas, also in the older forms that servers support. */
export function isDistinguishedName(text: string): boolean {
  return name.test(text)
}

export function isAttributeType(text: string): boolean {
  return new RegExp(`^${type}$`, 'i').test(text)
}

function escapeValue(value: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not pass
  return value.replace(/[\x00-\x1f\x7f"+,;<=>\\]|^[ #]|[ ]$/g, escapeChar)
}

function escapeChar(char: string): string {
  return `\\${char.charCodeAt(0).toString(16).padStart(2, '0')}`
}
