// Generated paths for Tomcat and Express behind a node. The servers themselves report which page a path
// reaches. TEST_SEED chooses the paths, and TEST_RELEASE the commit of the node.
//
// After `.ci/release paths` has installed the servers, run this file by itself with:
//   programs=$PWD/node_modules/.cache/programs
//   export TEST_TOMCAT_JARS=$programs/tomcat TEST_EXPRESS=$programs/express/node_modules/express
import { mkdtemp, rm } from 'node:fs/promises'
import { Agent } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import { testDatabase } from '../support/datastore/postgres.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { checkOutRelease } from '../support/node/released-checkout.ts'
import { requireProgram, skipWithout } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { ask } from '../support/proxy/raw-http.ts'

const { TEST_EXPRESS, TEST_RELEASE, TEST_SEED = '1', TEST_TOMCAT_JARS } = process.env
const programs = join(import.meta.dirname, 'programs', 'path-servers')
const pathsPerLayout = 2000

const pages = ['/admin/*', '/app/admin/*', '/app/report', '/app/*', '/public/*', '/*']
const servers = ['tomcat', 'lenient-tomcat', 'express'] as const

interface LayoutRoute {
  /** A value of `paths`, or an expression. */
  readonly match: string
  readonly isGuarded?: true
  /** The path of the service, which replaces the matched prefix. Default: the path is not stripped. */
  readonly to?: string
  /** Another name of the server. */
  readonly host?: string
}

interface Layout {
  readonly routes: readonly LayoutRoute[]
  /** The pages that no request without a key may reach. */
  readonly closed: readonly string[]
  /** Generated paths begin with one of these, and end with a spelling of one of `goals`. */
  readonly entries: readonly string[]
  readonly goals: readonly string[]
  /** Ordinary URLs, which need no key. */
  readonly served: readonly string[]
}

const belowApp = {
  entries: ['', '/app', '/public'],
  goals: ['/app/admin/users', '/admin/users', '/app/report', '/report'],
  served: ['/app/cart;jsessionid=1A2B', '/app/cars;color=red/list', '/app/Users/Ann/', '/app/a%40b.test'],
}
const outsidePublic = {
  closed: pages.filter((page) => page !== '/public/*'),
  goals: ['/admin/users', '/app/report'],
}

const layouts: Readonly<Record<string, Layout>> = {
  'public-prefix': {
    ...outsidePublic,
    routes: [{ match: '/', isGuarded: true }, { match: '/public/' }],
    entries: ['/public', '/public/a'],
    served: [
      '/public/cart;jsessionid=1A2B',
      '/public/cars;color=red/list',
      '/public/;jsessionid=1',
      '/public/A',
    ],
  },
  'only-public-prefix': {
    ...outsidePublic,
    routes: [{ match: '/public/' }],
    entries: ['/public', '/public/a'],
    served: ['/public/cart;jsessionid=1A2B', '/public/cars;color=red/list'],
  },
  'service-path': {
    ...outsidePublic,
    routes: [{ match: '/api', to: '/public' }],
    entries: ['/api', '/api/a'],
    served: ['/api/cart;jsessionid=1A2B', '/api;jsessionid=1A2B', '/api/Cars;color=red/list'],
  },
  'guarded-prefixes': {
    ...belowApp,
    routes: [{ match: '/' }, { match: '/admin', isGuarded: true }, { match: '/app/admin', isGuarded: true }],
    closed: ['/admin/*', '/app/admin/*'],
  },
  'final-slashes': {
    ...belowApp,
    routes: [
      { match: '/' },
      { match: '/admin/', isGuarded: true },
      { match: '~/app/(admin/|report/$)', isGuarded: true },
    ],
    closed: ['/admin/*', '/app/admin/*', '/app/report'],
    goals: [...belowApp.goals, '/admin', '/app/admin'],
  },
  'stripped-prefixes': {
    routes: [
      { match: '/api', to: '/app' },
      { match: '/api/admin', to: '/app/admin', isGuarded: true, host: 'localhost' },
    ],
    closed: ['/admin/*', '/app/admin/*', '/public/*', '/*'],
    entries: ['/api', '/api/a'],
    goals: ['/admin/users', '/app/admin/users'],
    served: ['/api/cart;jsessionid=1A2B', '/api/Users/Ann'],
  },
  'stripped-to-root': {
    routes: [
      { match: '/api', to: '/' },
      { match: '/api/admin', to: '/admin', isGuarded: true },
    ],
    closed: ['/admin/*'],
    entries: ['/api', '/api/a'],
    goals: ['/admin/users'],
    served: ['/api/cart;jsessionid=1A2B', '/api/Users/Ann'],
  },
  'regular-expressions': {
    ...belowApp,
    routes: [
      { match: '/' },
      { match: '~/(app/)?admin(/|$)', isGuarded: true },
      { match: '~/app/report$', isGuarded: true },
    ],
    closed: ['/admin/*', '/app/admin/*', '/app/report'],
  },
  expressions: {
    ...belowApp,
    routes: [
      { match: '/' },
      { match: 'http.path.segments.0_1 == "app/admin"', isGuarded: true },
      { match: 'http.path == "/app/report" || http.path ~ "^/admin"', isGuarded: true },
    ],
    closed: ['/admin/*', '/app/admin/*', '/app/report'],
  },
  negation: {
    ...belowApp,
    routes: [
      { match: '/', isGuarded: true },
      { match: 'http.path ^= "/app/" && !(http.path ^= "/app/admin") && http.path != "/app/report"' },
    ],
    closed: pages.filter((page) => page !== '/app/*'),
  },
}

describe('Tomcat and Express behind a node', () => {
  const resources = new AsyncDisposableStack()
  const agent = resources.adopt(new Agent({ keepAlive: true }), (made) => made.destroy())
  const ports = new Map<string, number>()
  let proxyPort: number

  before(async function () {
    const jars = join(TEST_TOMCAT_JARS ?? skipWithout(this, 'TEST_TOMCAT_JARS'), '*')
    const express = TEST_EXPRESS ?? skipWithout(this, 'TEST_EXPRESS')
    const java = requireProgram(this, 'java')
    const dir = await mkdtemp(join(tmpdir(), 'troop-tomcat-'))
    resources.defer(() => rm(dir, { recursive: true }))
    const tomcat = ['-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', '-cp', jars, join(programs, 'Pages.java')]
    for (const name of servers) {
      const mode = name === 'tomcat' ? 'default' : 'lenient'
      const server = await ServerProcess.start(name === 'express' ? process.execPath : java, (port) =>
        name === 'express'
          ? [join(programs, 'express-pages.ts'), String(port), express, ...pages]
          : [...tomcat, String(port), join(dir, name), mode, ...pages],
      )
      resources.defer(() => server.stop())
      ports.set(name, server.port)
    }

    const release =
      TEST_RELEASE && resources.adopt(await checkOutRelease(this, TEST_RELEASE), (made) => made.remove())
    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    const node = await NodeProcess.start(database, {}, release ? { checkout: release.dir } : {})
    resources.defer(() => node.remove())
    proxyPort = Number(new URL(node.proxy).port)
    const services = [...ports].flatMap(([server, port]) =>
      Object.entries(layouts).flatMap(([name, { routes }]) =>
        routes.map((route) => serviceFor(route, `${name}.${server}`, port)),
      ),
    )
    const consumers = [{ username: 'ann', keyauth_credentials: [{ key: 'secret' }] }]
    const config = JSON.stringify({ _format_version: '3.0', services, consumers })
    expect((await node.askGateway('POST', '/config', { config })).status).to.be.below(300)
  })
  after(() => resources.disposeAsync())

  /** Returns the page that serves the path, or else the status. */
  async function pageAt(port: number | undefined, path: string, ...headers: string[]): Promise<string> {
    const { status, body } = await ask(port as number, path, { agent, headers })
    return status === 200 ? body : String(status)
  }

  it('read paths in other ways than the router when they are called directly', async () => {
    const direct = (server: string, path: string) => pageAt(ports.get(server), path, 'Host', 'test')
    expect(await direct('tomcat', '/public/;/..;/admin/users')).to.equal('/admin/*')
    expect(await direct('lenient-tomcat', '/public/..%5Capp;x/admin')).to.equal('/app/admin/*')
    expect(await direct('express', '/app/Report/')).to.equal('/app/report')
  })

  for (const server of servers) {
    it(`${server} serves a guarded page to a consumer`, async () => {
      const headers = ['Host', `guarded-prefixes.${server}`, 'apikey', 'secret']
      expect(await pageAt(proxyPort, '/admin/Users;jsessionid=1A2B', ...headers)).to.equal('/admin/*')
    })

    for (const [name, layout] of Object.entries(layouts)) {
      const pageOf = (path: string) => pageAt(proxyPort, path, 'Host', `${name}.${server}`)

      it(`${server} serves ordinary URLs with the layout ${name}`, async () => {
        const open = pages.filter((page) => !layout.closed.includes(page))
        for (const path of layout.served) expect(await pageOf(path), path).to.be.oneOf(open)
      })

      it(`${server} serves no closed page without a key with the layout ${name}`, async () => {
        const leaks: string[] = []
        let served = 0
        for (const path of fc.sample(pathsFor(layout), {
          seed: Number(TEST_SEED),
          numRuns: pathsPerLayout,
        })) {
          const page = await pageOf(path)
          if (layout.closed.includes(page)) leaks.push(`${path} -> ${page}`)
          if (pages.includes(page)) served++
        }
        expect(leaks.slice(0, 5), `${leaks.length} leaks with TEST_SEED=${TEST_SEED}`).to.deep.equal([])
        expect(served, 'paths that reached a page').to.be.above(pathsPerLayout / 100)
      })
    }
  }
})

function serviceFor({ match, isGuarded, to, host = '127.0.0.1' }: LayoutRoute, site: string, port: number) {
  const conditions = match.startsWith('http.')
    ? { expression: `http.host == "${site}" && (${match})` }
    : { hosts: [site], paths: [match] }
  const route = {
    ...conditions,
    strip_path: to !== undefined,
    plugins: isGuarded ? [{ name: 'key-auth' }] : [],
  }
  return { url: `http://${host}:${port}${to ?? ''}`, routes: [route] }
}

function pathsFor({ entries, goals }: Layout): fc.Arbitrary<string> {
  const mostly = (usual: string, ...others: string[]) =>
    fc.oneof({ arbitrary: fc.constant(usual), weight: 3 }, fc.constantFrom(...others))
  const joined = (parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((texts) => texts.join(''))
  const separator = mostly('/', '', '//', '/./', '/;/', '%2F', '%2f', '%5C', '\\')
  const parameters = mostly('', ';', ';x', ';x=1;y', '%3B', '%3bx', ';%2F', ';x%2F..')
  const noise = fc.constantFrom('..', '..;', '..;x', '%2e%2E;', '.%2e', '.', '.;', '', ';', 'a', '%252e%252e')
  const spellings = (word: string) => {
    const [first, rest] = [word.charAt(0), word.slice(1)]
    const capital = first.toUpperCase()
    const escapes = [first, capital].map((char) => `%${char.charCodeAt(0).toString(16)}${rest}`)
    return mostly(word, word.toUpperCase(), capital + rest, ...escapes)
  }
  const detour = fc.array(joined([separator, noise, parameters]), { maxLength: 3 }).map((all) => all.join(''))
  const segmentsOf = (goal: string) => goal.slice(1).split('/')
  const goal = fc.oneof(
    ...goals.map((one) =>
      joined(segmentsOf(one).flatMap((word) => [separator, spellings(word), parameters])),
    ),
  )
  return joined([
    fc.constantFrom(...entries),
    parameters,
    detour,
    goal,
    mostly('', '/', '/.', '/;', '/..;'),
  ]).map((path) => (path.startsWith('/') ? path : `/${path}`))
}
