// The client's protocol as reported by a proxy that terminates TLS.

export type Scheme = 'http' | 'https'

/**
 * Returns undefined without a value, or for several values, some of which may come from the client.
 * @param headers  without headers of untrusted peers
 */
export function forwardedScheme(headers: { all(name: string): readonly string[] }): Scheme | undefined {
  const [proto, ...others] = headers.all('x-forwarded-proto')
  if (proto === undefined || others.length > 0) return undefined
  // Some proxies send `ws` or `wss`.
  const [, s] = /^(?:http|ws)(s?)$/i.exec(proto) ?? []
  return s === undefined ? undefined : s === '' ? 'http' : 'https'
}
