/** Returns the value of a cookie (RFC 6265, 5.4); undefined if it is missing or empty. */
export function cookieOf(headers: readonly string[], name: string): string | undefined {
  return cookieValues(headers, name)[0] || undefined
}

/**
 * Browsers send several cookies of one name if they have them for different domains or paths (RFC 6265,
 * 4.2.2).
 */
export function cookieValues(headers: readonly string[], name: string): string[] {
  return cookiePairs(headers)
    .filter((pair) => pair.startsWith(`${name}=`))
    .map((pair) => pair.slice(name.length + 1))
}

/** Returns each `name=value` of the `Cookie` headers. */
export function cookiePairs(headers: readonly string[]): string[] {
  return headers.flatMap((header) => header.split(';')).map((pair) => pair.trim())
}
