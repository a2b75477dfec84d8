// Finds the values of parameters in a request. Values are bytes, one per character, and keep their
// percent-encoding, so that a list can be split before it is decoded.

import { isUtf8 } from 'node:buffer'
import { cookiePairs, cookieValues } from '../../../base/http/cookie.ts'
import { decodeBytes } from '../../../base/http/header-text.ts'
import { unescapeBytes } from '../../../base/http/query.ts'
import type { PluginRequest } from '../../api/request.ts'
import { isHiddenCredential } from '../auth/hidden-credentials.ts'
import { foldParameter } from '../folded-name.ts'

export const locations = ['path', 'query', 'header', 'cookie'] as const
export type Location = (typeof locations)[number]

export interface ParameterName {
  readonly in: Location
  readonly name: string
}

export class ParameterValues {
  readonly #request: PluginRequest
  readonly #declared: readonly ParameterName[]
  readonly #undeclared: Partial<Record<Location, string[]>> = {}
  readonly #pathValue: (name: string) => string | undefined
  #query: Map<string, string[]> | undefined
  #clientQuery: Map<string, string[]> | undefined

  constructor(
    request: PluginRequest,
    declared: readonly ParameterName[],
    pathValue: (name: string) => string | undefined,
  ) {
    this.#request = request
    this.#declared = declared
    this.#pathValue = pathValue
  }

  /** Returns one value for each occurrence, in the request as earlier plugins have left it. */
  all(location: Location, name: string): readonly string[] {
    const { headers } = this.#request
    if (location === 'query') return this.#forwardedQuery.get(name) ?? []
    if (location === 'header') return headers.all(name)
    if (location === 'cookie') return cookieValues(headers.all('cookie'), name)
    const value = this.#pathValue(name)
    return value === undefined ? [] : [value]
  }

  /** True if a service could read an undeclared name as this one, such as `a[]` as `a`. */
  hasLookalike(location: Location, name: string): boolean {
    if (location === 'path') return false
    this.#undeclared[location] ??= this.#undeclaredNames(location).map((item) => foldName(location, item))
    const prefix = foldName(location, name)
    return this.#undeclared[location].some((other) => other.startsWith(prefix))
  }

  isHiddenCredential(location: Location, name: string): boolean {
    return isHiddenCredential(this.#request, location, name)
  }

  /** Returns the names that the client has sent and that the service would receive. */
  sentNames(location: 'query' | 'header'): string[] {
    const { headers, incoming } = this.#request
    return location === 'query'
      ? [...this.#forwardedQuery.keys()].filter((name) => this.#sentQuery.has(name))
      : Object.keys(incoming.headers.toObject()).filter((name) => headers.has(name))
  }

  #undeclaredNames(location: Exclude<Location, 'path'>): string[] {
    const { headers } = this.#request
    const names = new Set(
      location === 'cookie'
        ? cookiePairs(headers.all('cookie')).map((pair) => pair.split('=', 1).join())
        : location === 'query'
          ? this.#forwardedQuery.keys()
          : Object.keys(headers.toObject()),
    )
    for (const { in: at, name } of this.#declared)
      if (at === location) names.delete(at === 'header' ? name.toLowerCase() : name)
    // Rack 2 and older versions of Go and Python split a query at semicolons too.
    const afterSemicolons = (location === 'query' && this.#request.query?.match(/(?<=;)[^;&=]+(?==)/g)) || []
    return [...names, ...afterSemicolons.map((name) => decodeValue('query', name) ?? name)]
  }

  get #forwardedQuery(): Map<string, string[]> {
    this.#query ??= splitQuery(this.#request.query ?? '')
    return this.#query
  }

  get #sentQuery(): Map<string, string[]> {
    this.#clientQuery ??= splitQuery(this.#request.incoming.target.replace(/^[^?]*\??/, ''))
    return this.#clientQuery
  }
}

/** Returns undefined if the decoded bytes are not UTF-8. Headers are not percent-encoded. */
export function decodeValue(location: Location, value: string): string | undefined {
  if (!/[%+\x80-\xff]/.test(value)) return value
  if (location === 'header') return decodeBytes(Buffer.from(value, 'latin1'))
  const encoded = location === 'query' ? value : value.replaceAll('+', '%2B')
  const bytes = unescapeBytes(Buffer.from(encoded, 'latin1'))
  return isUtf8(bytes) ? bytes.toString() : undefined
}

/** CGI reads `-` and `_` in a header's name alike (RFC 3875, 4.1.18). */
function foldName(location: Location, name: string): string {
  return foldParameter(location === 'header' ? name.replaceAll('-', '_') : name)
}

function splitQuery(query: string): Map<string, string[]> {
  const values = new Map<string, string[]>()
  for (const pair of query.split('&')) {
    if (pair === '') continue
    const end = pair.includes('=') ? pair.indexOf('=') : pair.length
    const name = decodeValue('query', pair.slice(0, end)) ?? pair.slice(0, end)
    const earlier = values.get(name) ?? []
    earlier.push(pair.slice(end + 1))
    values.set(name, earlier)
  }
  return values
}
