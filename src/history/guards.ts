// The plugins of a configuration that refuse requests, and the routes that they stand on.
import type { Json, Row } from '../base/json.ts'
import type { StoredRows } from '../declarative/matching.ts'

/** The shipped plugins whose purpose is not to refuse requests. All others count as guards, also limits and custom ones. */
export const harmlessPlugins: ReadonlySet<Json | undefined> = new Set([
  'correlation-id',
  'cors',
  'datadog',
  'file-log',
  'grpc-gateway',
  'grpc-web',
  'http-log',
  'loggly',
  'prometheus',
  'proxy-cache',
  'redirect',
  'request-transformer',
  'response-transformer',
  'statsd',
  'syslog',
  'tcp-log',
  'udp-log',
])

export function isGuard(plugin: Row): boolean {
  return plugin.enabled !== false && !harmlessPlugins.has(plugin.name)
}

export class Guards {
  readonly routes: readonly Row[]
  readonly guardedRoutes: readonly Row[]
  readonly #all: ReadonlySet<Row>
  /** By the id of the route, else of the service. Null is the key of the guards for all routes. */
  readonly #bySubject: ReadonlyMap<Json, readonly Row[]>
  readonly #serviceIds: ReadonlyMap<Json | undefined, Json | undefined>
  readonly #deniedGroups: ReadonlySet<Json | undefined>

  constructor(rows: StoredRows) {
    const guards = rows.get('plugins')?.filter(isGuard) ?? []
    const general = guards.filter(({ consumer }) => !consumer)
    const acls = guards.filter(({ name }) => name === 'acl')
    this.#all = new Set(guards)
    this.#bySubject = Map.groupBy(general, ({ route, service }) => route ?? service ?? null)
    this.#deniedGroups = new Set(acls.flatMap(({ config }) => ((config as Row).deny ?? []) as string[]))
    this.routes = rows.get('routes') ?? []
    this.guardedRoutes = this.routes.filter((route) => this.isGuarded(route))
    this.#serviceIds = new Map(this.routes.map(({ id, service }) => [id, service]))
  }

  has(plugin: Row): boolean {
    return this.#all.has(plugin)
  }

  denies(group: Json | undefined): boolean {
    return this.#deniedGroups.has(group)
  }

  /** Whether the route or its service has a guard. A guard for all routes meets a request wherever it goes. */
  isGuarded(route: Row): boolean {
    return this.ownNamesOn(route).length > 0
  }

  /** Returns the names of the guards of the route and of its service. */
  ownNamesOn({ id, service }: Row): readonly string[] {
    return [...new Set(this.#on([id, service ?? undefined]).map(({ name }) => name as string))]
  }

  /** Like `ownNamesOn`, with the guards for all routes. */
  namesOn({ id, service }: Row): readonly string[] {
    return this.#on([id, service, null]).map(({ name }) => name as string)
  }

  /** Returns a guard of the same name with a wider scope. Only the narrowest one runs for a request. */
  overriddenBy(plugin: Row): Row | undefined {
    const { route, service, consumer } = plugin
    const isForAllRoutes = consumer && !route && !service
    const candidates = isForAllRoutes
      ? this.#all.values().filter((other) => !other.consumer)
      : this.#on([route, service ?? this.#serviceIds.get(route), null]).values()
    return candidates.find((other) => other.name === plugin.name && other.id !== plugin.id)
  }

  #on(subjects: readonly (Json | undefined)[]): readonly Row[] {
    return subjects.flatMap((subject) => (subject === undefined ? [] : (this.#bySubject.get(subject) ?? [])))
  }
}
