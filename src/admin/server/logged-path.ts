// Keeps secrets out of the paths that logs show.

/** Matches the paths that address an item by a secret, such as `/key-auths/{key}`. */
const secretInPath = /(\/(?:key-auths?|oauth2_tokens|sessions|cache)\/+)[^?]+?(?=\/consumer\/?(?:\?|$)|\?|$)/i

/**
 * Matches rate limit usage paths. The caller id in them, or a later parameter, can be a header value that
 * contains an API key.
 */
const callerInPath = /(\/plugins\/+[^/?]+\/+usage\/+).+/i

/** @param target  a path, with or without a query */
export function loggedPath(target: string): string {
  return target.replace(callerInPath, '$1REDACTED').replace(secretInPath, '$1REDACTED')
}
