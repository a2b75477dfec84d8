/** Returns path and query as the client sent them. It may send the whole URL (RFC 9112, 3.2.2). */
export function pathAndQuery(target: string): string {
  return target.replace(/^\w+:\/\/[^/?]*/, '').replace(/^(?!\/)/, '/')
}
