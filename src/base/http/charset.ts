// The charset that responses of routes get if they specify none.

/** nginx's `charset_types`, without parameters. */
const bareTextType = /^(?:text\/(?:html|xml|plain|vnd\.wap\.wml)|application\/(?:javascript|rss\+xml))$/i

/** Returns the content type with the charset, or undefined if the response keeps its type. */
export function withCharset(type: string, status: number): string | undefined {
  return bareTextType.test(type) && status !== 301 && status !== 302 ? `${type}; charset=UTF-8` : undefined
}
