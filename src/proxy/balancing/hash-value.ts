// The value of a request that determines its address under consistent hashing.

import { callerIdOf, type Identified } from '../../base/caller.ts'
import { cookieInAnyCase } from '../../base/http/cookie.ts'
import { decodeHeader } from '../../base/http/header-text.ts'
import type { BalancerSettings, HashSource } from './upstream-state.ts'

/** A request as its client sent it, with what plugins found out about it. */
export interface HashedRequest extends Identified {
  readonly clientAddress: string
  readonly incoming: { readonly headers: HashedHeaders; readonly target: string }
  /** Headers and query for the upstream. Their values take precedence, since plugins can set them. */
  readonly headers: HashedHeaders
  readonly query: string | undefined
  /** Named groups of the route's regular expression. */
  readonly captures?: Readonly<Record<string, string>> | undefined
}

interface HashedHeaders {
  all(name: string): string[]
}

/** Returns undefined without a value: all such requests share one address. */
export function hashValue(
  request: HashedRequest,
  { hashOn, hashFallback }: BalancerSettings,
): string | undefined {
  return readSource(request, hashOn) ?? readSource(request, hashFallback)
}

/** Only plugins may set these headers, so a client's copy that they have removed is ignored. */
const identityHeader = /^x[-_](?:consumer|credential|anonymous|authenticated)[-_]/i

/**
 * A value that a plugin has removed still counts, or `hide_credentials` would send all callers to one
 * address.
 */
function readSource(request: HashedRequest, { kind, name }: HashSource): string | undefined {
  const { clientAddress, incoming, headers, query, captures } = request
  switch (kind) {
    case 'none':
      return undefined
    case 'consumer':
      return callerIdOf(request)
    case 'ip':
      return clientAddress
    case 'header':
      return textOf(
        headerOf(headers, name) ?? (identityHeader.test(name) ? undefined : headerOf(incoming.headers, name)),
      )
    case 'cookie':
      return textOf(
        cookieInAnyCase(headers.all('cookie'), name) ?? cookieInAnyCase(incoming.headers.all('cookie'), name),
      )
    case 'path':
      return decoded(incoming.target.split('?', 1)[0] ?? '')
    case 'query_arg':
      return argumentOf(query, name) ?? argumentOf(queryOf(incoming.target), name)
    case 'uri_capture':
      return captures?.[name]
  }
}

/** Decodes a header value. The ring hashes strings as UTF-8, which restores the header's original bytes. */
function textOf(bytes: string | undefined): string | undefined {
  return bytes && decodeHeader(bytes)
}

function joined(values: readonly string[], separator: string): string | undefined {
  return values.length > 0 ? values.join(separator) : undefined
}

/** Kong 3.9 finds `X-Session` only under the name `x_session`, so its configurations have such names. */
function headerOf(headers: HashedHeaders, name: string): string | undefined {
  return joined(headers.all(name.replaceAll('_', '-')), ', ') ?? joined(headers.all(name), ', ')
}

function queryOf(target: string): string | undefined {
  const queryStart = target.indexOf('?')
  return queryStart < 0 ? undefined : target.slice(queryStart + 1)
}

/**
 * As in Kong (kong/runloop/balancer/init.lua), several values are sorted, and an argument without `=` counts
 * as `true`. An empty value counts as absent, while Kong hashes it.
 */
function argumentOf(query: string | undefined, name: string): string | undefined {
  const pairs = query?.split('&') ?? []
  const values = pairs.flatMap((pair) => {
    const equals = pair.indexOf('=')
    const argument = decoded((equals < 0 ? pair : pair.slice(0, equals)).replaceAll('+', ' '))
    if (argument !== name) return []
    return equals < 0 ? 'true' : decoded(pair.slice(equals + 1).replaceAll('+', ' '))
  })
  const value = joined(values.sort(), ',')
  return value === '' ? undefined : value
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
