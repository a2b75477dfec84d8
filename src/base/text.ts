/** The most similar name, if at most a third of its letters differ. */
export function nearest(text: string, names: readonly string[]): string | undefined {
  const ranked = names
    .map((name) => ({ name, edits: editDistance(text.toLowerCase(), name.toLowerCase()) }))
    .sort((a, b) => a.edits - b.edits)
  const best = ranked[0]
  return best && best.edits <= Math.max(2, best.name.length / 3) ? best.name : undefined
}

/**
 * Returns the name that `text` is a typo of, as with `key_auth` or `rate-limitng`. Unlike `nearest`, it
 * treats names such as `key-auth-enc` and `saml` as different names, not as typos.
 */
export function misspelt(text: string, names: readonly string[]): string | undefined {
  const typed = lettersOf(text)
  return names.find((name) => {
    const letters = lettersOf(name)
    const editsMax = Math.min(2, Math.floor(letters.length / 4))
    return typed === letters || (!typed.includes(letters) && editDistance(typed, letters) <= editsMax)
  })
}

/** Returns the only name that contains `text`: `username` for `name`. */
export function longerForm(text: string, names: readonly string[]): string | undefined {
  const letters = lettersOf(text)
  const [name, ...others] = names.filter((name) => lettersOf(name).includes(letters))
  return letters.length > 2 && others.length === 0 ? name : undefined
}

function lettersOf(text: string): string {
  return text.toLowerCase().replace(/[\s_-]/g, '')
}

/** Levenshtein distance. */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] as number) + (a[i - 1] === b[j - 1] ? 0 : 1)
      next.push(Math.min(replaced, (row[j] as number) + 1, (next[j - 1] as number) + 1))
    }
    row = next
  }
  return row[b.length] as number
}

/** Postgres stores neither NUL nor, in UTF-8, unpaired surrogates. */
export function isStorable(text: string): boolean {
  return !text.includes('\0') && text.isWellFormed()
}

/**
 * Writes control characters as `\u001b`, so that the text stays on its line and cannot control a terminal.
 * Bidirectional text marks count as control characters.
 */
export function escapeControls(text: string): string {
  const escapeOne = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, escapeOne)
}

/**
 * Replaces Markdown links with their labels, for showing manual text where its relative links would not work.
 */
export function withoutLinks(markdown: string): string {
  return markdown.replace(/\[([^\]]+)\]\([^)\s]+\)/g, '$1')
}
