// Recognizes the placeholders that a template leaves behind when a secret was not filled in.

/**
 * Placeholders that nobody would choose as a secret: `${KEY}`, `${key:-none}`, `$(KEY)`, `{{ key }}` and `${{
 * env "KEY" }}`.
 */
const certainPatterns: readonly RegExp[] = [
  /^\$\{[A-Za-z_][\w.]*(?:[:?-][^}]*)?\}$/,
  /^\$\([A-Z_]\w*\)$/,
  /^\$?\{\{.*\}\}$/,
]

/** Every placeholder that `certainPatterns` matches contains one of these strings. */
export const placeholderStarts = ['${', '$(', '{{']

/** These patterns are narrow, since `pa$$word`, `$ecret` and `a${b}c` are real passwords. */
const likelyPatterns: readonly RegExp[] = [
  /^\$[A-Z_][A-Z\d_]*$/,
  /^\$[a-z]+(?:_[a-z\d]+)+$/,
  /^\$\{[A-Za-z_][^}]*\}$/,
  /\$\{[A-Z_][A-Z\d_]+\}/,
  /\{\{ [^{}]+ \}\}/,
]

export function isPlaceholder(text: string): boolean {
  return matchesAny(certainPatterns, text)
}

export function looksLikePlaceholder(text: string): boolean {
  return isPlaceholder(text) || matchesAny(likelyPatterns, text)
}

function matchesAny(patterns: readonly RegExp[], text: string): boolean {
  return patterns.some((pattern) => pattern.test(text.trim()))
}
