// Recognizes the texts that a template leaves where it has not filled in a secret.

/**
 * Placeholders that nobody would choose as a secret: `${KEY}`, `${key:-none}`, `$(KEY)`, `{{ key }}` and `${{
 * env "KEY" }}`.
 */
const certain: readonly RegExp[] = [
  /^\$\{[A-Za-z_][\w.]*(?:[:?-][^}]*)?\}$/,
  /^\$\([A-Z_]\w*\)$/,
  /^\$?\{\{.*\}\}$/,
]

/** Every placeholder that `certain` matches contains one of these texts. */
export const placeholderStarts = ['${', '$(', '{{']

/** These patterns are narrow, since `pa$$word`, `$ecret` and `a${b}c` are real passwords. */
const likely: readonly RegExp[] = [
  /^\$[A-Z_][A-Z\d_]*$/,
  /^\$[a-z]+(?:_[a-z\d]+)+$/,
  /^\$\{[A-Za-z_][^}]*\}$/,
  /\$\{[A-Z_][A-Z\d_]+\}/,
  /\{\{ [^{}]+ \}\}/,
]

export function isPlaceholder(text: string): boolean {
  return matchesAny(certain, text)
}

export function looksLikePlaceholder(text: string): boolean {
  return isPlaceholder(text) || matchesAny(likely, text)
}

function matchesAny(patterns: readonly RegExp[], text: string): boolean {
  return patterns.some((pattern) => pattern.test(text.trim()))
}
