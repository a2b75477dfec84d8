// Matches a request log's routes to the routes in configuration files. Also detects log records whose route
// is uncertain, because plugins had edited the request before it was logged.
import { parseQuery } from '../../base/http/query.ts'
import { normalizePath } from '../../base/http/request-path.ts'
import { isObject, type JsonObject, type Row, stringsIn } from '../../base/json.ts'
import { normalizeHostName } from '../../base/net/host-name.ts'
import { redacted } from '../../base/secret-text.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { parseTarget, type Target } from '../../proxy/http/url.ts'
import { type Candidate, candidatesOf } from '../../proxy/routing/router/candidate.ts'
import { unmetAttributes } from '../../proxy/routing/router/conditions.ts'
import { headerKey } from '../../proxy/routing/router/header-condition.ts'
import { hostAttributes, type RequestAttributes } from '../../proxy/routing/router/request-attributes.ts'
import type { Attribute, Route } from '../../proxy/routing/router/route.ts'
import { bytesOf, type LoggedRequest } from './logged-request.ts'
import { isShipped } from './offline-resolver.ts'

/**
 * Bounds the cache of logged routes by the length of its keys, to about 8,000 routes. A full cache evicts
 * nothing, since evicted entries would pile up in V8's old generation.
 */
const cachedLengthMax = 2 ** 20

const editable: readonly Attribute[] = ['headers', 'methods', 'expression']
const editableWithHost: readonly Attribute[] = [...editable, 'hosts']

/** Troop logs these as the client sent them, and Kong as plugins left them. */
const editedOnlyInKong = [':method', 'host']

interface LoggedRoute {
  readonly candidates: readonly Candidate[]
  /** The routes of the files that count as this route. */
  readonly counterparts: readonly Row[]
}

export class LoggedRoutes {
  readonly #byName: ReadonlyMap<unknown, Row[]>
  readonly #byId: ReadonlyMap<unknown, Row[]>
  readonly #byConditions: ReadonlyMap<string, Row[]>
  /** By the name of a header or a parameter, or `:method`: the routes of the files that compare it. */
  readonly #comparing = new Map<string, Candidate[]>()
  /** The plugin rows that can edit a request, by the id of their route or service; null for the others. */
  readonly #editors: ReadonlyMap<unknown, Row[]>
  readonly #editedNames = new Map<Row, string[]>()
  readonly #cache = new Map<string, LoggedRoute>()
  #cachedLength = 0

  constructor(routes: readonly Row[], pluginRows: readonly Row[], plugins: readonly ShippedPlugin[]) {
    this.#byName = Map.groupBy(routes, ({ name }) => name ?? null)
    this.#byId = Map.groupBy(routes, ({ id }) => id)
    this.#byConditions = Map.groupBy(routes, conditionsOf)
    for (const route of routes as readonly Route[])
      for (const name of comparedNames(route)) {
        const candidates = this.#comparing.get(name) ?? []
        this.#comparing.set(name, candidates)
        candidates.push(...candidatesOf(route))
      }
    const shipped = new Set(plugins.filter(isShipped).map(({ name }) => name))
    const edits = ({ name, config }: Row) =>
      /^(request-transformer|correlation-id)$/.test(String(name)) ||
      (config as JsonObject).hide_credentials === true ||
      !shipped.has(String(name))
    this.#editors = Map.groupBy(pluginRows.filter(edits), ({ route, service }) => route ?? service ?? null)
  }

  /**
   * Returns the routes of the files that count as the logged one: by name, else by id, else by their
   * conditions. Returns undefined if the client's original request may match differently than the record.
   */
  counterpartsOf(logged: LoggedRequest, route: JsonObject): readonly Row[] | undefined {
    if (stringsIn(route.expression).some((text) => text.includes(redacted))) return undefined
    const request = attributesOf(logged)
    const { candidates, counterparts } = this.#lookUp(route)
    if (!request || !candidates.some((candidate) => unmetAttributes(candidate, request).length === 0))
      return undefined
    const [own] = counterparts
    // The request has met its route's condition on a secret header, so it counts as having that value.
    for (const name of maskedConditions(route)) {
      const [value] = stringsIn((own?.headers as JsonObject | null | undefined)?.[name])
      if (!own || value?.startsWith('~*')) return undefined
      if (value !== undefined) logged.incoming.headers.set(name, bytesOf(value))
    }
    const isUnknown = (name: string) => !logged.isFromTroop || !editedOnlyInKong.includes(name)
    const names = own ? this.#namesEditedOn(own).filter(isUnknown) : []
    names.push(...maskedNames(request))
    const uncertain = names.includes('host') ? editableWithHost : editable
    const mayMatch = (rival: Candidate) =>
      request.path.startsWith(rival.path) &&
      rival.route.id !== own?.id &&
      unmetAttributes(rival, request).every((one) => uncertain.includes(one))
    return names.some((name) => this.#comparing.get(name)?.some(mayMatch)) ? undefined : counterparts
  }

  #lookUp(route: JsonObject): LoggedRoute {
    const { id, name } = route
    const conditions = conditionsOf(route)
    const key = JSON.stringify([id, name]) + conditions
    let found = this.#cache.get(key)
    if (found) return found
    const counterparts =
      this.#byName.get(name ?? undefined) ?? this.#byId.get(id) ?? this.#byConditions.get(conditions) ?? []
    found = { candidates: loggedCandidates(route), counterparts }
    this.#cachedLength += key.length
    if (this.#cachedLength <= cachedLengthMax) this.#cache.set(key, found)
    return found
  }

  /** The log does not show the old plugins, so those of the files stand in for them. */
  #namesEditedOn(route: Row): string[] {
    let names = this.#editedNames.get(route)
    if (names) return names
    const rows = [route.id, route.service, null].flatMap((scope) => this.#editors.get(scope) ?? [])
    const configs = rows.map(({ config }) => config as JsonObject)
    names = [...this.#comparing.keys()].filter((name) =>
      configs.some((config) => (name === ':method' ? config.http_method : mentions(config, name))),
    )
    this.#editedNames.set(route, names)
    return names
  }
}

/** True if a plugin's configuration has the name of a header or a parameter as a word, also in code. */
export function mentions(config: JsonObject, name: string): boolean {
  return stringsIn(config).some((text) =>
    headerKey(text)
      .split(/[^\w-]+/)
      .includes(headerKey(name)),
  )
}

/** Returns the headers and parameters whose values the log has masked, in whole or in part. */
function maskedNames({ headers, query }: RequestAttributes): string[] {
  const values = Object.entries({ ...parseQuery(query), ...headers.toObject() })
  return values.filter(([, value]) => String(value).includes(redacted)).map(([name]) => headerKey(name))
}

function maskedConditions({ headers }: JsonObject): string[] {
  if (!isObject(headers)) return []
  return Object.keys(headers).filter((name) => stringsIn(headers[name]).join() === redacted)
}

function comparedNames({ headers, hosts, methods, expression }: Route): Set<string> {
  const fields = [...(expression ?? '').matchAll(/http\.(?:headers|queries)\.(\w+)/g)].map(([, name]) => name)
  const names = [...Object.keys(headers ?? {}), ...(fields as string[])].map(headerKey)
  if (methods?.length || expression?.includes('http.method')) names.push(':method')
  if (hosts?.length || expression?.includes('http.host')) names.push('host')
  return new Set(names)
}

function conditionsOf({ protocols, methods, hosts, paths, headers, snis, expression }: JsonObject): string {
  // Kong writes the members of an object in any order.
  const headerList = isObject(headers) ? Object.entries(headers).sort(([a], [b]) => (a < b ? -1 : 1)) : null
  const lists = [protocols, methods, hosts, paths, headerList, snis].map((value) =>
    Array.isArray(value) && value.length > 0 ? value : null,
  )
  return JSON.stringify([lists, expression])
}

/** Returns no candidate for a route whose fields have other types than in Kong 3. */
function loggedCandidates(route: JsonObject): Candidate[] {
  const { protocols, methods, hosts, paths, headers, snis, expression } = route
  const isList = (list: unknown) =>
    list == null || (Array.isArray(list) && list.every((one) => typeof one === 'string'))
  if (![protocols, methods, hosts, paths, snis].every(isList) || typeof (expression ?? '') !== 'string')
    return []
  try {
    return candidatesOf({ id: '', protocols, methods, hosts, paths, headers, snis, expression } as Route)
  } catch {
    return []
  }
}

function attributesOf({ incoming }: LoggedRequest): RequestAttributes | undefined {
  const { method, headers, localPort, encrypted, connection } = incoming
  const target = parseTarget(incoming.target) as Target
  const path = normalizePath(target.path)
  if (path === undefined) return undefined
  const { hostName, port } = hostAttributes(headers.get('host'), localPort)
  return {
    method,
    hostName,
    port,
    publicPort: localPort,
    path,
    headers,
    serverName: encrypted ? normalizeHostName((connection as { servername: string }).servername) : undefined,
    query: target.query,
    peer: incoming,
    clientAddress: ({ remoteAddress }) => remoteAddress,
  }
}
