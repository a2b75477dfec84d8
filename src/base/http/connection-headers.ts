// The headers that describe one connection, and so cannot be copied to another (RFC 9110, 7.6.1).

/** `TE` and `Proxy-Connection` are such headers too, but some callers let them pass. */
export const connectionHeaders: readonly string[] = [
  'connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
]

/**
 * Returns a pattern that matches the names of connection headers and `others`, in any case.
 * @param others  names or regular expressions, such as `content-.*`
 */
export function connectionHeadersAnd(...others: readonly string[]): RegExp {
  return new RegExp(`^(?:${[...connectionHeaders, ...others].join('|')})$`, 'i')
}
