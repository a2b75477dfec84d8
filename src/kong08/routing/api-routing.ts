// Matches requests to APIs, with the plugins, headers, pages and log records of Kong 0.8.
import { andThen } from '../../plugins/api/plugin.ts'
import { PathAmbiguous, rejectionPage } from '../../proxy/http/errors.ts'
import { createHeaderField } from '../../proxy/http/header-field.ts'
import { encodeResponse } from '../../proxy/http/response-encoding.ts'
import type { CertificateMatch, Dialect, Kong08Routing, RoutedRequest } from '../../proxy/pipeline/match.ts'
import { isPlainPath, isReadAs } from '../../proxy/pipeline/path-readings.ts'
import type { PluginChains } from '../../proxy/pipeline/plugin-chains.ts'
import { ApiMatch } from './api-match.ts'
import { ApiPlugins } from './api-plugins.ts'
import { apiNotFound, robots, upstreamErrorPage } from './error-pages.ts'
import { logRecord } from './log-record.ts'
import { chooseCertificate } from './plugin-certificate.ts'
import { hostsOf, type Router } from './router.ts'
import { upstreamHeaders } from './upstream-headers.ts'
import { staysBelowUpstream } from './upstream-path.ts'

export class ApiRouting implements Kong08Routing {
  readonly dialect: Dialect
  readonly #router: Router
  readonly #plugins: ApiPlugins

  /** @param product  `troop/<version>`, for `Server` and `Via` */
  constructor(router: Router, chains: PluginChains, product: string) {
    this.dialect = dialectFor(product)
    this.#router = router
    this.#plugins = new ApiPlugins(chains)
  }

  get isEmpty(): boolean {
    return this.#router.isEmpty
  }

  get revision(): number {
    return this.#router.revision
  }

  /**
   * `isReading` is true if the path is one of the alternative interpretations ("readings") of a request's
   * path. It is then not checked for ambiguity again.
   */
  match({ target: { path }, headers }: RoutedRequest, isReading = false): ApiMatch | null {
    const router = this.#router
    const hosts = hostsOf(headers)
    const found = router.match(hosts, path)
    if (!found) return null
    if (!isReading && !isPlainPath(path)) {
      const isSame = (reading: string) => router.match(hosts, reading)?.api === found.api
      const isClear = (found.by !== 'path' || isReadAs(path, isSame)) && staysBelowUpstream(found, path)
      if (!isClear) throw new PathAmbiguous(path, 'API')
    }
    return new ApiMatch(found, this.#plugins, this.dialect, isForRobots(path) ? robots : undefined)
  }

  matchServerName(serverName: string): CertificateMatch | undefined {
    const api = this.#router.matchServerName(serverName)
    return (
      api && {
        exactness: String(api.request_host).includes('*') ? 1 : 2,
        pair: (view) =>
          andThen(this.#plugins.chainFor(view, api), (chain) => chooseCertificate(chain, serverName, view)),
      }
    )
  }
}

function isForRobots(path: string): boolean {
  return path.startsWith('/robots.txt')
}

function dialectFor(product: string): Dialect {
  const via = createHeaderField('Via', product)
  return {
    subject: 'api',
    upstreamHeaders,
    addResponseHeaders(headers, { upstreamMs, proxyMs }) {
      headers.add(via)
      headers.set('X-Troop-Upstream-Latency', wholeMs(upstreamMs))
      headers.set('X-Troop-Proxy-Latency', wholeMs(proxyMs))
    },
    encode: (response) => encodeResponse(response, product),
    rejectionPage,
    invalidTarget: () => ({ status: 400, body: { message: 'Bad Request' } }),
    notFound: ({ target: { path }, headers }) =>
      isForRobots(path) ? robots : apiNotFound(path, hostsOf(headers)),
    rejectionResponse: ({ answer }) => answer,
    withoutUpstream: ({ incoming }) => upstreamErrorPage(undefined, incoming.headers.get('accept')),
    errorPage: (error, { headers }) => upstreamErrorPage(error, headers.get('accept')),
    logRecord,
  }
}

function wholeMs(ms: number): string {
  return String(Math.floor(ms))
}
