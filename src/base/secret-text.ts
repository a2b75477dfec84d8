// Removes known secrets from strings.

/** Stands for a secret in logs. */
export const redacted = 'REDACTED'

/** A shorter value, such as `eu` or `none`, also occurs by chance inside other words. */
export const secretCharsMin = 8

/** Returns each secret as it is, and as JSON and URLs encode it, also in a URL within a URL. */
export function spellingsOf(secrets: readonly string[]): string[] {
  const spellings = secrets.flatMap((secret) => {
    const inJson = JSON.stringify(secret).slice(1, -1)
    const inForm = new URLSearchParams({ '': secret }).toString().slice('='.length)
    const inUrl = encodeURIComponent(secret.toWellFormed())
    const inNginx = inUrl.replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)
    const encoded = [inForm, inUrl, inNginx]
    return [secret, inJson, inJson.replaceAll('/', '\\/'), ...encoded, ...encoded.map(encodeURIComponent)]
  })
  return longestFirst(spellings.filter((spelling) => spelling !== ''))
}

/**
 * Sorts longest first. One secret can contain another, and replacing the shorter first would leave the rest
 * of the longer visible.
 */
export function longestFirst(spellings: readonly string[]): string[] {
  return [...new Set(spellings)].sort((a, b) => b.length - a.length)
}

/** Replaces each of `spellings`. A spelling that is shorter than `secretCharsMin` must be a whole word. */
export function replaceSecrets(text: string, spellings: readonly string[], mask: string): string {
  const replace = (found: string, at: number, fullText: string) =>
    found.length >= secretCharsMin || isWholeWord(fullText, at, at + found.length) ? mask : found
  return spellings.reduce((cleaned, spelling) => cleaned.replaceAll(spelling, replace), text)
}

/** A shorter piece of a secret can also be a word of a message, such as `https://` or `certificate`. */
const pieceChars = 12
/**
 * Only this many leading characters of a secret are split into pieces. Each character adds one piece to
 * memory, and messages quote a long value from its start.
 */
const piecedCharsMax = 4096

/** Returns a function that replaces pieces of secrets, as in a quotation that was cut short or split. */
export function pieceReplacer(spellings: readonly string[], mask: string): (text: string) => string {
  const pieces = new Set(spellings.flatMap((spelling) => piecesOf(spelling.slice(0, piecedCharsMax))))
  return (text) => {
    let replaced = ''
    let end = -1
    for (const [at, piece] of piecesOf(text).entries()) {
      if (!pieces.has(piece)) continue
      if (at > end) replaced += text.slice(Math.max(end, 0), at) + mask
      end = at + pieceChars
    }
    return replaced + text.slice(Math.max(end, 0))
  }
}

function piecesOf(text: string): string[] {
  return Array.from({ length: text.length - pieceChars + 1 }, (_, at) => text.slice(at, at + pieceChars))
}

export interface WithSecrets {
  readonly secrets?: readonly string[] | undefined
}

/** Replaces the vault values that plugins have read for a request. */
export function withoutSecrets(text: string, { secrets }: WithSecrets): string {
  return secrets ? replaceSecrets(text, secrets, redacted) : text
}

/** An encoded character, such as `%20`, ends a word too. */
function isWholeWord(text: string, start: number, end: number): boolean {
  const before = text.slice(Math.max(0, start - 3), start).replace(/%[\da-f]{2}/i, '')
  return !/[a-z\d]$/i.test(before) && !/[a-z\d]/i.test(text.charAt(end))
}
