// The cache key: requests with the same key get the same stored response. The key includes the request both
// as the client sent it and as it goes upstream, because routes and plugins move parts of it to other places,
// where the service still reads them.
import { cookiePairs } from '../../../base/http/cookie.ts'
import { normalizePath } from '../../../base/http/request-path.ts'
import type { Row } from '../../../base/json.ts'
import { type CacheKey, SharedCache } from '../../../base/threads/shared-cache.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'
import type { PluginRequest } from '../../api/request.ts'
import { spellingsOf } from '../../kit/header-spelling.ts'
import { Parameters } from '../../kit/query.ts'
import { correlationHeader } from '../../kit/request-notes.ts'
import { isNoise, withoutNoise } from './noise-headers.ts'

export interface KeyConfig {
  /** Null or empty: all parameters. */
  readonly vary_query_params: readonly string[] | null
  readonly vary_headers: readonly string[] | null
  readonly ignore_uri_case: boolean | null
}

export interface CacheKeys {
  /** For a response that is marked as public. */
  readonly shared: CacheKey
  /** For other responses. It also covers `headers.others`, and equals `shared` if there are none. */
  readonly own: CacheKey
  /** The names of the headers that the service receives and that count. */
  readonly headers: Readonly<Record<'always' | 'others', readonly string[]>>
}

/**
 * @param body    the request body
 * @param groups  the consumer's groups, whose plugins may change the request in any way
 */
export function cacheKeysOf(
  request: TypedRowsRequest,
  config: KeyConfig,
  plugin: string,
  body: Buffer,
  groups: readonly Row[],
): CacheKeys {
  const { incoming, route, service, consumer, credential, callerToken } = request
  const [sent, forwarded] = [incoming.headers.toObject(), request.headers.toObject()]
  const idHeader = correlationHeader.get(request)?.toLowerCase()
  const counted = countedNames(forwarded).filter((name) => name !== idHeader)
  const { always = [], others = [] } = Object.groupBy(counted, (name) =>
    identifiesCaller(name) || selectingHeaders.test(name) ? 'always' : 'others',
  )
  const parts = [
    [
      plugin,
      route?.id,
      service?.id,
      consumer?.id,
      credential?.id,
      callerToken,
      ...groups.map(({ id }) => String(id)),
    ],
    [incoming.method, incoming.encrypted, urlParts(clientUrlOf(request), config)],
    [request.method, urlParts(request, config), body.toString('latin1')],
    // Only cookies that reach the service count, so a route that removes `Cookie` shares responses between
    // browsers.
    cookiesOf(request),
    valuesOf(sent, countedNames(sent).filter(identifiesCaller)),
    valuesOf(forwarded, always),
    config.vary_headers?.flatMap(spellingsOf).map((name) => varyValueOf(request, name)),
  ]
  if (request.variantKey) parts.push([request.variantKey])
  // With `preserve_host`, nothing else shows that a plugin has chosen another server.
  if (request.serviceChanges) parts.push([JSON.stringify(request.serviceChanges)])
  const shared = SharedCache.keyOf(JSON.stringify(parts))
  const own =
    others.length > 0 ? SharedCache.keyOf(shared + JSON.stringify(valuesOf(forwarded, others))) : shared
  return { shared, own, headers: { always, others } }
}

/** For `troop explain`. */
export function describeKeys({ headers: { always, others } }: CacheKeys, config: KeyConfig): string {
  const names = new Set([...always, ...(config.vary_headers ?? []).map((name) => name.toLowerCase())])
  const parts = ['the URL', 'the body', 'the caller', 'cookies', ...names].join(', ')
  return `the key has ${parts}${others.length > 0 ? `; unless the response is public, also ${others.join(', ')}` : ''}`
}

/**
 * Returns the resource (host and path) that a request reads or changes. It is the same for all callers,
 * routes and query strings.
 */
export function resourceOf(request: PluginRequest): string {
  return resourceAt(clientUrlOf(request))
}

/**
 * Returns the resources that a URL entered by an operator can refer to: its path as typed, and as a browser
 * would send it. The list is empty if the string is not a URL.
 */
export function resourcesOfUrl(text: string): string[] {
  const target = /^https?:\/\//i.test(text) ? text : `http://${text}`
  const url = /^https?:\/\/[^/]/i.test(target) ? URL.parse(target) : null
  if (!url) return []
  return [...new Set([target, url.origin + url.pathname].map((one) => resourceAt(splitTarget(one, ''))))]
}

/** Equivalent spellings are one resource. Merging different resources only costs a cache miss. */
export function resourceAt({ host, path }: Omit<Url, 'query'>): string {
  const normal = normalizePath(path || '/') ?? path
  const plain = normal.includes('%') ? normal.replace(/%[2-7][\da-f]/gi, decodeURIComponent) : normal
  return `${host.endsWith('.') ? host.slice(0, -1) : host}${plain.toLowerCase()}`
}

/**
 * Returns the string by which requests are compared for a header that is listed in `Vary` or `vary_headers`.
 */
export function varyValueOf({ incoming, headers, clientAddress }: PluginRequest, name: string): string {
  // The gateway adds these two after all plugins.
  const address = /^x-(?:forwarded-for|real-ip)$/i.test(name) ? clientAddress : null
  return JSON.stringify([incoming.headers.all(name), headers.all(name), address])
}

type Url = Pick<PluginRequest, 'host' | 'path' | 'query'>

export function clientUrlOf({ incoming: { target, headers } }: PluginRequest): Url {
  return splitTarget(target, headers.get('host') ?? '')
}

/** The host has no port, so that nodes on different ports have the same keys. */
function splitTarget(target: string, hostHeader: string): Url {
  const [, authority = hostHeader, path = '', query] =
    /^(?:https?:\/\/([^/?]*))?([^?]*)(?:\?(.*))?$/is.exec(target) ?? []
  return { host: authority.toLowerCase().replace(/:\d*$/, ''), path, query }
}

function urlParts({ host, path, query }: Url, { ignore_uri_case, vary_query_params: names }: KeyConfig) {
  const parameters = new Parameters(query)
  if (names?.length) parameters.keep((name) => names.includes(name) || identifiesCaller(name))
  parameters.sort()
  // As in Kong (kong/plugins/proxy-cache/handler.lua), a URL without a query differs from one whose
  // parameters are all ignored.
  return [host, ignore_uri_case ? path.toLowerCase() : path, query && (parameters.text ?? '')]
}

function cookiesOf({ headers }: PluginRequest): string[] {
  return cookiePairs(headers.all('cookie')).filter((pair) => !analyticsCookie.test(pair))
}

/**
 * Scripts of Google, Meta, Microsoft, Hotjar and Matomo set these cookies for their own use. Each browser has
 * different values, and some change with each page, so no browser would ever get a stored response.
 */
const analyticsCookie =
  /^(?:_ga|_ga_\w+|_gid|_gat|_g(?:at|ac|cl)_[\w-]+|__utm[a-z]|_fb[pc]|_cl[cs]k|_uet[sv]id|_hj\w+|_pk_[\w.]+)=/

/** Leaves out `Cookie`, which `cookiesOf` reads. */
function countedNames(headers: Readonly<Record<string, string>>): string[] {
  return Object.keys(headers)
    .filter((name) => name !== 'cookie' && !isNoise(name))
    .sort()
}

function valuesOf(headers: Readonly<Record<string, string>>, names: readonly string[]) {
  return names.map((name) => [name, withoutNoise(name, headers[name] as string)])
}

/** True for a header or parameter that can hold a credential. It counts even for a public response. */
function identifiesCaller(name: string): boolean {
  return credentialWords.test(name)
}

const credentialWords =
  /auth|cookie|key|token|secret|passw|session|jwt|credential|signature|cert|user|account|tenant|client.?id|consumer-groups/i

/**
 * Headers that select a representation or a part of the response, or that override a part of the request
 * line.
 */
const selectingHeaders =
  /^(?:accept(?:-.*)?|origin|(?:if-)?range|content-(?:type|encoding)|(?:x-)?forwarded.*|x-(?:original|rewrite)-ur[il]|x-.*method-override)$/
