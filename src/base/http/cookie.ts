/** Returns the value of a cookie (RFC 6265, 5.4); undefined if it is missing or empty. */
export function cookieOf(headers: readonly string[], name: string): string | undefined {
  return cookieValues(headers, name)[0] || undefined
}

/**
 * Like `cookieOf`, but finds the cookie as nginx does if none has the exact name: in any letter case, and
 * with spaces around `=`. A prefix such as `__Host-` protects only the exact name.
 */
export function cookieInAnyCase(headers: readonly string[], name: string): string | undefined {
  const exact = cookieOf(headers, name)
  if (exact !== undefined || name.startsWith('__')) return exact
  const isNamed = (pair: string) => pair.split('=', 1)[0]?.trimEnd().toLowerCase() === name.toLowerCase()
  return (
    cookiePairs(headers)
      .find(isNamed)
      ?.replace(/^[^=]*=? */, '') || undefined
  )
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
