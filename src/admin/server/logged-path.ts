// Keeps secrets out of the paths that logs show.

/** Matches the paths that address an item by a secret, such as `/key-auths/{key}`. */
const secretInPath = /(\/(?:key-auths?|oauth2_tokens|sessions|cache)\/+)[^?]+?(?=\/consumer\/?(?:\?|$)|\?|$)/i

/** @param target  a path, with or without a query */
export function loggedPath(target: string): string {
  return target.replace(secretInPath, '$1REDACTED')
}
