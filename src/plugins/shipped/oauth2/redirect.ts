// Builds and checks redirect URIs.

/** Undefined values are omitted. */
export type Parameters = Readonly<Record<string, string | number | undefined>>

/**
 * Sets query parameters, replaces existing ones of the same name, and sorts all by name. Spaces become `%20`.
 */
export function withParameters(uri: string, parameters: Parameters): string {
  const [withoutFragment = ''] = uri.split('#', 1)
  const queryStart = withoutFragment.indexOf('?')
  const [address, query] =
    queryStart < 0
      ? [withoutFragment, '']
      : [withoutFragment.slice(0, queryStart), withoutFragment.slice(queryStart + 1)]
  const added = Object.entries(parameters).filter(([, value]) => value !== undefined)
  const existing = [...new URLSearchParams(query)].filter(([name]) =>
    added.every(([other]) => other !== name),
  )
  return `${address}?${encodeSorted([...existing, ...added])}`
}

/** Leaves the query as it is. */
export function withFragment(uri: string, parameters: Parameters): string {
  return `${uri}#${encodeSorted(Object.entries(parameters).filter(([, value]) => value !== undefined))}`
}

function encodeSorted(parameters: readonly (readonly [string, string | number | undefined])[]): string {
  const sorted = parameters.toSorted(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
  return sorted.map(([name, value]) => `${encode(name)}=${encode(String(value))}`).join('&')
}

/** Loopback URI with or without a port. */
const loopback = /^(http:\/\/(?:127\.0\.0\.1|\[::1\]|localhost))(?::\d+)?(?=[/?]|$)/i

/**
 * Checks that the application registered `uri`. Loopback URIs match with any port, as the system assigns it
 * when the application starts to listen (RFC 8252, 7.3).
 */
export function isRegistered(uri: string, registered: readonly string[]): boolean {
  const withoutPort = (one: string) => one.replace(loopback, '$1')
  return registered.some((one) => withoutPort(one) === withoutPort(uri))
}

function encode(text: string): string {
  return encodeURIComponent(text.toWellFormed()).replaceAll(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}
