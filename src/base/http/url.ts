// Validates URLs and origins.

/** True if `text` has a scheme and a host. `URL` alone would accept `http:x` and skip line breaks. */
export function isUrl(text: string): boolean {
  return /^[a-z][a-z0-9+.-]*:\/\/[^/?#\s]\S*$/i.test(text) && URL.canParse(text)
}

/**
 * Normalizes an origin, e.g. `https://app.example.com`; undefined for other text. A final slash, letter case
 * and a default port are ignored.
 */
export function parseOrigin(text: string): string | undefined {
  if (!isUrl(text)) return undefined
  const { protocol, host, href } = new URL(text)
  // `URL.origin` is `null` for `capacitor://localhost`, which browsers in apps send.
  const origin = `${protocol}//${host}`
  return href === origin || href === `${origin}/` ? origin : undefined
}
