// Time to find the route of a request, and to change one route, by the number of routes and by how they
// differ.
import { availableParallelism, loadavg } from 'node:os'
import { clientAddressRule } from '../../src/proxy/http/client-address.ts'
import { Headers } from '../../src/proxy/http/headers.ts'
import type { RequestAttributes } from '../../src/proxy/routing/router/request-attributes.ts'
import type { Route } from '../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../src/proxy/routing/router/route-index.ts'
import { markdownTable, median } from '../support/measure.ts'
import { makeRoute } from '../support/proxy/routing.ts'
import type { BenchOptions } from './bench.ts'

interface Plan {
  readonly sizes: readonly number[]
  readonly requests: number
  readonly changes: number
  readonly rounds: number
}

const full: Plan = { sizes: [10, 1000, 100_000], requests: 20_000, changes: 5000, rounds: 5 }
const toySize: Plan = { sizes: [10, 50], requests: 100, changes: 10, rounds: 1 }

interface Table {
  readonly name: string
  route(i: number): Omit<Route, 'id'>
  /** A request that route `i` takes. */
  request(i: number): { host: string; path: string; method?: string; header?: string }
}

const tables: readonly Table[] = [
  {
    name: '3 routes per host',
    route: (i) => ({ hosts: [`h${Math.floor(i / 3)}.test`], paths: [`/service-${i % 3}`] }),
    request: (i) => ({ host: `h${Math.floor(i / 3)}.test`, path: `/service-${i % 3}/items/7` }),
  },
  {
    name: 'one host',
    route: (i) => ({ hosts: ['api.test'], paths: [`/service-${i}/v1`] }),
    request: (i) => ({ host: 'api.test', path: `/service-${i}/v1/items/7` }),
  },
  {
    name: 'one host, 10 % regexes',
    route: (i) => ({ hosts: ['api.test'], paths: [i % 10 ? `/service-${i}/v1` : `~/service-${i}/v\\d+`] }),
    request: (i) => ({ host: 'api.test', path: `/service-${i}/v1/items/7` }),
  },
  {
    name: '5 methods per path',
    route: (i) => ({ methods: [methods[i % 5] as string], paths: [`/service-${Math.floor(i / 5)}/v1`] }),
    request: (i) => ({
      host: 'api.test',
      path: `/service-${Math.floor(i / 5)}/v1/a`,
      method: methods[i % 5] as string,
    }),
  },
  {
    name: 'one path, a header value per route',
    route: (i) => ({ paths: ['/'], headers: { 'x-tenant': [`tenant-${i}`] } }),
    request: (i) => ({ host: 'api.test', path: '/items/7', header: `tenant-${i}` }),
  },
  {
    name: 'expressions, a host each',
    route: (i) => ({ expression: `http.host == "h${i}.test" && http.method != "DELETE"`, priority: i % 7 }),
    request: (i) => ({ host: `h${i}.test`, path: '/items/7' }),
  },
  {
    name: 'expressions, a path each',
    route: (i) => ({
      expression: `(http.path == "/service-${i}" || http.path ^= "/service-${i}/") && http.method != "DELETE"`,
      priority: i % 7,
    }),
    request: (i) => ({ host: 'api.test', path: `/service-${i}/v1/items/7` }),
  },
  {
    name: 'expressions, a regex each',
    route: (i) => ({ expression: `http.path ~ r#"^/service-${i}/v\\d+"#`, priority: i % 7 }),
    request: (i) => ({ host: 'api.test', path: `/service-${i}/v1/items/7` }),
  },
]

const methods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE']

/** Requests for so many routes find what they need in the processor's caches. */
const hotRoutes = 64

const head = ['table', 'routes', 'hot ns', 'any ns', 'build ms', 'replace µs']

export async function bench({ toy, report = () => {} }: BenchOptions): Promise<string> {
  const plan = toy ? toySize : full
  const machine = `${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)} before it began`
  const rows: string[][] = []
  for (const table of tables) {
    for (const size of plan.sizes) {
      rows.push([table.name, String(size), ...measure(table, size, plan)])
      report(rows.at(-1)?.join('  ') ?? '')
    }
  }
  return `${machine}\n\n${markdownTable([head, ...rows])}`
}

function measure(table: Table, size: number, { requests, changes, rounds }: Plan): string[] {
  const routes = Array.from({ length: size }, (_, i) => makeRoute(String(i), table.route(i)))
  const index = new RouteIndex()
  const buildNs = time(() => {
    for (const route of routes) index.insert(route)
  })
  const matchNs = (among: number) => {
    const step = Math.max(1, Math.floor(size / among))
    const times = Array.from({ length: rounds }, () => {
      const asked = Array.from({ length: requests }, (_, i) =>
        requestOf(table, (((i * 7919) % Math.min(among, size)) * step) % size),
      )
      let missed = 0
      const ns = time(() => {
        for (const request of asked) if (!index.match(request)) missed++
      })
      if (missed > 0) throw new Error(`${missed} requests without a route`)
      return ns / requests
    })
    return median(times).toFixed(0)
  }
  const replaceNs = time(() => {
    for (let i = 0; i < changes; i++) index.insert(routes[(i * 7919) % size] as Route)
  })
  const cells = [matchNs(hotRoutes), matchNs(size), (buildNs / 1e6).toFixed(0)]
  return [...cells, (replaceNs / 1000 / changes).toFixed(1)]
}

/** With strings of its own, as a parser makes them. */
function requestOf(table: Table, i: number): RequestAttributes {
  const { host, path, method = 'GET', header = 'none' } = table.request(i)
  const own = (text: string) => Buffer.from(text).toString('latin1')
  const headers = Headers.from(['Host', own(host), 'Accept', '*/*', 'X-Tenant', own(header)])
  return {
    method: own(method),
    hostName: own(host),
    port: 80,
    publicPort: 80,
    path: own(path),
    headers,
    serverName: undefined,
    query: undefined,
    peer,
    clientAddress,
  }
}

const peer = { remoteAddress: '10.0.0.7' }
const clientAddress = clientAddressRule([])

/** In nanoseconds of this thread, so that other programs on the machine count little. */
function time(act: () => void): number {
  const before = process.threadCpuUsage()
  act()
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) * 1000
}
