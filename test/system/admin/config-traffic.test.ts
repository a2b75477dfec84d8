// Loads real-world configuration files into a node, and checks that each route serves its requests.
import { expect } from 'chai'
import { parse } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import type { ConfigurationReport } from '../../../src/reports/configuration-change.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../support/admin/gateway-admin.ts'
import { kongFiles } from '../../support/admin/kong-files.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { ask } from '../../support/proxy/raw-http.ts'

interface Plugin {
  readonly name: string
  readonly config?: JsonObject
}
interface Route {
  readonly name?: string
  readonly protocols?: readonly string[]
  readonly methods?: readonly string[]
  readonly hosts?: readonly string[]
  readonly expression?: string
  readonly paths?: readonly string[]
  readonly plugins?: readonly Plugin[]
}
interface Service {
  readonly name?: string
  readonly url?: string
  readonly host?: string
  readonly routes?: readonly Route[]
  readonly plugins?: readonly Plugin[]
}
interface Consumer {
  readonly keyauth_credentials?: readonly { readonly key: string }[]
  readonly jwt_secrets?: readonly { readonly key: string; readonly secret: string }[]
  readonly plugins?: readonly Plugin[]
}
interface Config {
  readonly _transform?: boolean
  readonly services?: readonly Service[]
  readonly routes?: readonly Route[]
  readonly upstreams?: readonly { readonly name: string }[]
  readonly consumers?: readonly Consumer[]
  readonly plugins?: readonly Plugin[]
}

/**
 * Requests that do not get 200 from their intended route, with the route and status that they get instead.
 */
const expected = [
  // The request has no credentials that the route accepts.
  'badge-route: badge-route 401',
  'bakery-route: bakery-route 401',
  'office-up: office-up 401',
  'orchard-row-b: orchard-row-b 403',
  'orchard-scales: orchard-scales 403',
  'room-all: room-all 401',
  // request-termination rejects requests on these routes.
  'helper: helper 403',
  'helper-closed: helper-closed 403',
  'live-v2-doc: live-v2-doc 403',
  'live-v2-tenants: live-v2-tenants 403',
  // A route with methods and paths takes precedence over one with paths alone, and a regular expression over
  // a prefix.
  'voice-live: voice-rest 200',
  'unmarked: regex 200',
  // A regular expression of another route matches the bare prefix of this route.
  'charts-v2-all: charts-v2-root 200',
]

/**
 * Plugins that open no connection. Others would send to the addresses in the files, or to their default ones.
 */
const quiet = new Set([
  'acl',
  'basic-auth',
  'bot-detection',
  'cors',
  'hmac-auth',
  'ip-restriction',
  'jwt',
  'key-auth',
  'oauth2',
  'prometheus',
  'request-size-limiting',
  'request-termination',
  'request-transformer',
  'response-transformer',
])

function opensNoConnection({ name, config }: Plugin): boolean {
  return quiet.has(name) || (name === 'rate-limiting' && !JSON.stringify(config).includes('redis'))
}

/**
 * Returns the configuration with the test's upstream in the place of all others, and with a header that
 * identifies each route. Services and upstreams are rebuilt, so that no address of the file can remain.
 */
function redirect(config: Config, port: number): { file: JsonObject; routes: readonly Route[] } {
  const names = new Set((config.upstreams ?? []).map(({ name }) => name))
  const routes: Route[] = []
  const local = (plugins: readonly Plugin[] = []) => plugins.filter(opensNoConnection)
  const marked = (route: Route) => {
    const mark = { header_name: `X-Route-${routes.length}`, echo_downstream: true }
    routes.push(route)
    return { ...route, plugins: [...local(route.plugins), { name: 'correlation-id', config: mark }] }
  }
  const services = (config.services ?? []).map(({ name, url, host, routes = [], plugins }) => {
    const named = host ?? URL.parse(url ?? '')?.hostname ?? ''
    const to = { protocol: 'http', host: names.has(named) ? named : '127.0.0.1', port }
    return { name, ...to, routes: routes.map(marked), plugins: local(plugins) }
  })
  const file = {
    _format_version: '3.0',
    _transform: config._transform ?? true,
    services,
    routes: (config.routes ?? []).map(marked),
    upstreams: [...names].map((name) => ({ name, targets: [{ target: `127.0.0.1:${port}` }] })),
    consumers: (config.consumers ?? []).map(({ plugins, ...rest }) => ({ ...rest, plugins: local(plugins) })),
    plugins: local(config.plugins),
  }
  return { file: JSON.parse(JSON.stringify(file)), routes }
}

describe('real-world configuration files', () => {
  let group: NodeGroup
  let node: NodeProcess
  /** Loads the files as they are: it has no proxy, which would probe their targets. */
  let admin: GatewayAdmin
  before(async () => {
    group = await NodeGroup.make()
    admin = await startGatewayAdminOnPostgres({ plugins: pluginTypes(gatewayPlugins) })
    node = await group.start()
  })
  after(async () => {
    await admin?.stop()
    await group?.remove()
  })

  async function apply(origin: string, name: string, text: string, options: JsonObject = {}) {
    const body = JSON.stringify({ files: [{ name, text }], prune: true, ...options })
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${origin}/config/apply`, { method: 'POST', headers, body })
    return (await response.json()) as ConfigurationReport
  }

  it('serve a request on each of their routes', async function () {
    const others: string[] = []
    let count = 0
    for (const { name, text, environment } of kongFiles(this)) {
      const options = { skip_unknown: true, env: true, environment }
      if ((await apply(admin.origin, name, text, options)).outcome === 'refused') continue
      const exported = (await (await fetch(`${admin.origin}/config`)).json()) as { config: string }
      const config: Config = parse(exported.config)
      const { file, routes } = redirect(config, group.upstream.port)
      expect((await apply(node.gatewayAdmin, name, JSON.stringify(file))).errors, name).deep.equal([])
      const headers = credentialsOf(config)
      for (const [at, route] of routes.entries()) {
        if (!isReachable(route)) continue
        count++
        const { status, headers: received } = await send(route, headers)
        const answered = routes.filter((_, other) => `x-route-${other}` in received)
        if (status !== 200 || answered[0] !== routes[at] || answered.length > 1)
          others.push(`${route.name}: ${answered.map(({ name }) => name)} ${status}`)
      }
    }
    expect(others).have.members(expected)
    expect(count).above(150)
  })

  function send({ protocols, methods, hosts, paths, expression }: Route, headers: readonly string[]) {
    const isEncrypted = protocols !== undefined && !protocols.includes('http')
    const path = /^http\.path == "(.*)"$/.exec(expression ?? '')?.[1] ?? exampleOf(paths?.[0] ?? '/')
    return ask(isEncrypted ? node.tlsPort : Number(new URL(node.proxy).port), path, {
      ...(methods && { method: methods[0] as string }),
      ...(isEncrypted && { tls: { rejectUnauthorized: false } }),
      headers: ['Host', hosts?.[0] ?? 'localhost', ...headers],
    })
  }
})

/** No path of a request has `?` or `#`. */
function isReachable({ protocols = ['http'], paths = ['/'] }: Route): boolean {
  const [path = ''] = paths
  return (
    protocols.some((protocol) => protocol.startsWith('http')) && (path.startsWith('~') || !/[?#]/.test(path))
  )
}

function credentialsOf({ consumers = [] }: Config): string[] {
  const [key] = consumers.flatMap(({ keyauth_credentials = [] }) => keyauth_credentials)
  const [secret] = consumers.flatMap(({ jwt_secrets = [] }) => jwt_secrets)
  const exp = Math.floor(Date.now() / 1000) + 1000
  return [
    ...(key ? ['apikey', key.key] : []),
    ...(secret ? ['Authorization', `Bearer ${signedToken({ iss: secret.key, exp }, secret.secret)}`] : []),
  ]
}

/** Returns a path that matches. */
function exampleOf(path: string): string {
  if (!path.startsWith('~')) return encodeURI(path)
  return path
    .slice(1)
    .replace(/\\d\+|\[0-9\]\+/g, '1')
    .replace(/\(\?<\w+>[^)]*\)|\[[^\]]*\]\+?|\\w\+/g, 'a')
    .replace(/\.\*|\$$/g, '')
}
