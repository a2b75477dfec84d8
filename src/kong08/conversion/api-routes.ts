// Converts a Kong 0.8 API to a service and routes that serve the same requests, both before and after the API
// is deleted.
import type { Json, JsonObject, Row } from '../../base/json.ts'
import { parseUpstreamUrl } from '../entities/upstream-url.ts'

/** The values of the settings `proxy.*_timeout`, in milliseconds. */
export interface Timeouts {
  readonly connect_timeout: number
  readonly write_timeout: number
  readonly read_timeout: number
}

/** Returns undefined for a URL that was written with manual SQL and is unusable. */
export function serviceFields(api: Row, timeouts: Timeouts): JsonObject | undefined {
  const url = parseUpstreamUrl(String(api.upstream_url))
  if (!url) return undefined
  const { isGrpc, encrypted, host, port } = url
  const path = Buffer.from(url.path, 'latin1').toString()
  return {
    protocol: `${isGrpc ? 'grpc' : 'http'}${encrypted ? 's' : ''}`,
    host,
    port,
    // An API appends `/` too, so a request for `/` gets the same path.
    path: path === '' ? null : `${path}/`,
    ...timeouts,
  }
}

/** Builds the routes for APIs. How precise a route has to be depends on the other APIs. */
export class ApiRoutes {
  readonly #paths: ReadonlySet<string>
  readonly #hasWildcards: boolean
  readonly #names: Set<string>

  constructor(apis: readonly Row[]) {
    this.#paths = new Set(apis.flatMap(({ request_path }) => (request_path ? [String(request_path)] : [])))
    this.#hasWildcards = apis.filter(({ request_host }) => isWildcard(request_host)).length > 1
    this.#names = new Set(apis.map(({ name }) => String(name)))
  }

  /**
   * An API is matched by its host or by its path, a route by both. So an API with both becomes two routes.
   */
  fieldsOf(api: Row): readonly JsonObject[] {
    const { name = null, request_host: host, request_path: path, preserve_host = false } = api
    const routes: JsonObject[] = []
    if (host)
      routes.push({ name, preserve_host, strip_path: false, ...this.#hostFields(String(host).toLowerCase()) })
    if (path)
      routes.push({
        name: host ? this.#unusedName(name && `${name}-path`) : name,
        preserve_host,
        strip_path: api.strip_request_path === true,
        ...this.#pathFields(String(path)),
      })
    return routes
  }

  /**
   * Without a path, a route for a wildcard host would rank below routes for paths, and in arbitrary order
   * among other wildcard routes.
   */
  #hostFields(host: string): JsonObject {
    const isContested = isWildcard(host) && (this.#hasWildcards || this.#paths.size > 0)
    return { hosts: [host], ...(isContested && { paths: ['~/'], regex_priority: host.length }) }
  }

  /**
   * A route for `/orders` also matches `/orders2`. If another API serves that path, its requests must keep
   * their upstream and plugins, so a regular expression is used. Those are not ranked by length, so
   * `regex_priority` makes the longer one win.
   */
  #pathFields(path: string): JsonObject {
    const segments = path.split('/')
    const isWithinOther = segments.some((_, at) => this.#paths.has(segments.slice(0, at).join('/') || '/'))
    if (path === '/' || !isWithinOther) return { paths: [path] }
    const literal = path.replaceAll('.', '\\.')
    return { paths: [`~${literal}(?:/|$)`], regex_priority: segments.length - 1 }
  }

  #unusedName(name: Json): Json {
    if (typeof name !== 'string') return null
    if (this.#names.has(name)) return this.#unusedName(`${name}-path`)
    this.#names.add(name)
    return name
  }
}

function isWildcard(host: Json | undefined): boolean {
  return typeof host === 'string' && host.includes('*')
}
