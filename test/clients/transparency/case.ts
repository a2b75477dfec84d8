// A case is valid traffic that runs once on each "way": a network path from the clients to the services,
// which is direct, through nginx, or through Troop.
import type { JsonObject } from '../../../src/base/json.ts'

export type Service = 'web' | 'django' | 'files' | 'git'

/** Exposes a server that a case has started for itself. */
export interface Gateway {
  readonly name: 'direct' | 'nginx' | 'troop'
  /** The temporary directory of all ways. */
  readonly dir: string
  /** Is disposed of after the last case. */
  readonly stack: AsyncDisposableStack
  /**
   * Passes the requests below `path` to `port`, with the client's `Host`.
   * @param settings  node settings, if the case needs non-default values
   */
  expose(path: string, port: number, settings?: JsonObject): Promise<Origins>
}

export interface PythonWay extends Gateway {
  /** A Python that has the modules of the cases. */
  readonly python: string
}

/** On the direct way, both are the server's own origin. */
export type Origins = Readonly<Record<'HTTP/1.1' | 'HTTP/2', string>>

/** The ports that clients use on one way. A path begins with the name of its service. */
export interface Way extends Gateway, Readonly<Record<Service, number>> {
  readonly grpc: number
  /** Reaches the web service over TLS, with HTTP/2 or HTTP/1.1. */
  readonly tls: number
  /** HAProxy accepts HTTP/1.1 here, and speaks HTTP/2 to the port `tls`. */
  readonly haproxy: number
}

export interface KnownFailure {
  readonly error: RegExp
  readonly reason: string
}

export interface Case<W = Way> {
  readonly title: string
  /** Rejects unless the traffic has arrived in full. */
  run(way: W): Promise<unknown>
  /** Starts the servers that only this case uses. */
  prepare?(way: W): Promise<unknown>
  /** Long cases mostly wait. They all start at the beginning, and run concurrently with the others. */
  readonly isLong?: true
  /** The ways on which the case has to fail. */
  readonly fails?: Readonly<Partial<Record<Gateway['name'], KnownFailure>>>
}

/** More than twice the default timeout of 60 s. */
export const longSeconds = 150

export function urlOf(way: Way, service: Service, path: string): string {
  return `http://127.0.0.1:${way[service]}/${service}/${path}`
}

/** Returns the members of a case that has a server of its own on each way. */
export function withServer<W, Server>(
  start: (way: W) => Promise<Server>,
  traffic: (server: Server) => Promise<unknown>,
): Pick<Case<W>, 'prepare' | 'run'> {
  const servers = new Map<W, Promise<Server>>()
  const prepare = (way: W) => {
    const server = servers.get(way) ?? start(way)
    servers.set(way, server)
    return server
  }
  return { prepare, run: (way) => prepare(way).then(traffic) }
}
