// A row of the table `routes`, as far as matching and forwarding read it.
import type { RouteRow } from '../../../model/entity-rows.ts'

/** The router needs only the id. Other fields are unset if they are missing, null or an empty list. */
export type Route = Pick<RouteRow, 'id'> & { readonly [Name in keyof RouteRow]?: RouteRow[Name] | null }

export type RouteAddress = NonNullable<RouteRow['sources']>[number]

/** The fields on which a route matches requests. */
export type Attribute = 'methods' | 'hosts' | 'headers' | 'snis' | 'paths' | 'expression'

/** False for stream routes (tcp, tls, udp, tls_passthrough), which no request can match. */
export function isForRequests({ protocols }: Route): boolean {
  return !protocols || protocols.length === 0 || protocols.some((one) => /^(http|grpc)s?$/.test(one))
}

/** True also for an expression that only contains `tls.sni` inside a string literal, which is harmless. */
export function comparesServerName({ snis, expression }: Route): boolean {
  return Boolean(snis?.length || expression?.includes('tls.sni'))
}

/** Only `!`, `!=` or a class that excludes letters can match a request exactly, but not loosely. */
export function hasNegation({ paths, expression }: Route): boolean {
  return expression
    ? expression.includes('!') || excludesLetters(expression)
    : (paths?.some(excludesLetters) ?? false)
}

function excludesLetters(pattern: string): boolean {
  return pattern.includes('[^') && /\[\^(?:\\.|[^\]a-z\\])*[a-z]/i.test(pattern)
}

/** Matches letters that may be capitals, and their escapes in a regular expression. */
export const capitals = /[A-Z\u0080-\uffff]|\\[xu]|:upper:/

/** Matches a slash that can end a path other than `/`, in a prefix, a regular expression or a string. */
const finalSlash = /[^~"^]\/(?:$|[$")|]|(?:\((?:\?P?<\w+>|\?:)?)?(?:\.|\\\w|\[[^\]]*\])[*?])/

/** True if the route can nearly match a path in lower case and without a final slash. */
export function hasLooseSpelling({ paths, expression }: Route): boolean {
  const texts = expression ? [expression] : (paths ?? [])
  return texts.some((text) => capitals.test(text) || finalSlash.test(text))
}

export function isForGrpc({ protocols }: Route): boolean {
  return protocols?.some((one) => one.startsWith('grpc')) ?? false
}

/** The protocol of a request, as in a route's `protocols`. */
export type Protocol = 'http' | 'https' | 'grpc' | 'grpcs'
