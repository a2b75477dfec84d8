// The plugins of a configuration that refuse requests, and the routes that they stand on.
import type { Json, Row } from '../base/json.ts'
import type { StoredRows } from '../declarative/matching.ts'

/** The shipped plugins that are not meant to refuse requests. All others count as guards, also limits and custom ones. */
export const harmlessPlugins: ReadonlySet<Json | undefined> = new Set([
  'correlation-id',
  'cors',
  'datadog',
  'file-log',
  'grpc-gateway',
  'grpc-web',
  'http-log',
  'loggly',
  'opentelemetry',
  'prometheus',
  'proxy-cache',
  'redirect',
  'request-transformer',
  'response-transformer',
  'statsd',
  'syslog',
  'tcp-log',
  'udp-log',
  'zipkin',
])

export function isGuard(plugin: Row): boolean {
  return plugin.enabled !== false && !harmlessPlugins.has(plugin.name)
}

export class Guards {
  /** The routes of a group have the same protocols and equal guards, so one of them can stand for all. */
  readonly routeGroups: readonly (readonly Row[])[]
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
    const routes = rows.get('routes') ?? []
    this.routeGroups = [...Map.groupBy(routes, (route) => this.#groupKeyOf(route)).values()]
    this.#serviceIds = new Map(routes.map(({ id, service }) => [id, service]))
  }

  has(plugin: Row): boolean {
    return this.#all.has(plugin)
  }

  denies(group: Json | undefined): boolean {
    return this.#deniedGroups.has(group)
  }

  /** Returns the guards that run for the route. Of several with one name, that is the narrowest. */
  runningOn({ id, service }: Row): readonly Row[] {
    const widestFirst = this.#on([null, service ?? undefined, id])
    return [...new Map(widestFirst.map((guard) => [guard.name, guard])).values()]
  }

  /** Returns the other configurations of this guard plugin that cover the scope of `plugin`. */
  overriddenBy(plugin: Row): readonly Row[] {
    const { route, service, consumer } = plugin
    const isForAllRoutes = consumer && !route && !service
    const candidates = isForAllRoutes
      ? [...this.#bySubject.values()].flat()
      : this.#on([route ?? undefined, service ?? this.#serviceIds.get(route) ?? undefined, null])
    return candidates.filter((other) => other.name === plugin.name && other.id !== plugin.id)
  }

  #groupKeyOf(route: Row): string {
    const guards = this.runningOn(route).map(({ name, config, protocols }) => [name, config, protocols])
    return JSON.stringify([route.protocols, guards])
  }

  #on(subjects: readonly (Json | undefined)[]): readonly Row[] {
    return subjects.flatMap((subject) => (subject === undefined ? [] : (this.#bySubject.get(subject) ?? [])))
  }
}
