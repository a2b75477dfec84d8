import { Validator } from '@seriousme/openapi-schema-validator'
import { expect } from 'chai'
import type { RouteContext } from '../../../../src/admin/kong3/admin.ts'
import { describeError } from '../../../../src/base/errors.ts'
import { endRequestsRoute } from '../../../../src/features/end-requests/routes.ts'
import { shippedParts } from '../../../../src/node/host/plugins.ts'
import type { AdminRoute } from '../../../../src/plugins/api/admin.ts'
import { definePlugin, Refusal } from '../../../../src/plugins/api/plugin.ts'
import { joinPlugins } from '../../../../src/plugins/api/plugin-loader.ts'
import { MemoryStore } from '../../../../src/testing/memory-store.ts'
import { standaloneAdminOptions, standalonePluginRoutes } from '../../../../src/testing/standalone-admin.ts'
import { startBench } from '../../../../src/testing/testing.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../../support/admin/gateway-admin.ts'

const token = 'a-token-for-this-test'

const route = (method: AdminRoute['method'], path: string, handle?: AdminRoute['handle']): AdminRoute => ({
  method,
  path,
  summary: 'A route',
  handle: handle ?? ((request) => ({ status: 200, body: JSON.parse(JSON.stringify(request)) })),
})

/** With these parts, the API has the paths that came after 0.3.0. No test calls them. */
const laterParts = {
  featureRoutes: (context: RouteContext) => [
    ...standaloneAdminOptions.featureRoutes(context),
    endRequestsRoute({} as never),
  ],
}

function start(...adminRoutes: AdminRoute[]): Promise<GatewayAdmin> {
  const pluginRoutes = standalonePluginRoutes([definePlugin({ name: 'echo', phases: {}, adminRoutes })])
  return startGatewayAdmin({
    store: new MemoryStore(),
    plugins: [],
    pluginRoutes,
    tokens: [token],
    ...laterParts,
  })
}

describe('Admin routes of plugins', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await start(
      route('get', '/echo/empty', () => ({ status: 202 })),
      route('get', '/echo/refused', () => Promise.reject(new Refusal(429, 'later', { 'Retry-After': '5' }))),
      route('get', '/echo/broken', () => Promise.reject(new Error('a secret'))),
      route('post', '/echo/:word'),
      route('post', '/consumers/:consumer/echo'),
    )
  })
  after(() => admin?.stop())

  const ask = (path: string, init: RequestInit = {}) =>
    fetch(`${admin.origin}${path}`, { ...init, headers: { 'kong-admin-token': token, ...init.headers } })

  it('gives the handler the parameters, the query and the body', async () => {
    const response = await ask('/echo/a%20b?x=1&x=2', { method: 'POST', body: new URLSearchParams('c.d=e') })
    expect(await response.json()).deep.equal({
      params: { word: 'a b' },
      query: { x: '1' },
      body: { c: { d: 'e' } },
    })
  })

  it('does not call the handler for requests without a token, from other origins, or with a malformed body', async () => {
    const post = { method: 'POST', body: '{', headers: { 'content-type': 'application/json' } }
    const responses = await Promise.all([
      fetch(`${admin.origin}/echo/empty`),
      ask('/echo/empty', { headers: { origin: 'https://elsewhere.test' } }),
      ask('/echo/a', post),
    ])
    expect(responses.map(({ status }) => status)).deep.equal([401, 403, 400])
  })

  it('sends a status without a body, a rejection, and a 500 without the text of the error', async () => {
    const [empty, refused, broken] = [
      await ask('/echo/empty'),
      await ask('/echo/refused'),
      await ask('/echo/broken'),
    ]
    expect([empty.status, await empty.text()]).deep.equal([202, ''])
    expect([refused.status, refused.headers.get('retry-after')]).deep.equal([429, '5'])
    expect([broken.status, await broken.json()]).deep.equal([
      500,
      { message: 'An unexpected error occurred' },
    ])
  })

  it('describes plugin routes in a valid specification @slow', async () => {
    const specification = JSON.parse(await (await ask('/openapi.json')).text())
    const { summary, parameters, responses } = specification.paths['/echo/{word}'].post
    expect([summary, parameters[0].name]).deep.equal(['A route', 'word'])
    expect(responses).include.keys('200', '401')
    expect(await new Validator().validate(specification)).deep.equal({ valid: true })
  })

  it('serves plugin routes on the plugin test bench, which is a cluster of one node', async () => {
    const asking = route('get', '/echo', async (_, { askAll }) => ({
      status: 200,
      body: (await askAll('twice', { n: 2 })).answers,
    }))
    const plugin = definePlugin({
      name: 'echo',
      phases: {},
      adminRoutes: [asking],
      answers: { twice: ({ n }) => 2 * Number(n) },
    })
    await using bench = await startBench({ plugins: [plugin], routes: true })
    expect((await bench.admin('GET', '/echo')).body).deep.equal({ 'gw-1': 4 })
  })

  it('lets a plugin keep /end-requests, since that path was free in 0.3.0', async () => {
    const started = await start(route('post', '/end-requests', () => ({ status: 202 })))
    try {
      const init = { method: 'POST', headers: { 'kong-admin-token': token } }
      expect((await fetch(`${started.origin}/end-requests`, init)).status).equal(202)
    } finally {
      await started.stop()
    }
  })

  it('rejects a plugin route whose requests could also match another route', async () => {
    for (const [routes, said] of [
      [[route('post', '/health')], 'POST /health collides with GET /health of Troop'],
      [[route('get', '/endpoints')], 'collides with GET /endpoints of Troop'],
      [[route('get', '/routes/mine')], 'collides with GET /routes/:routes of Troop'],
      [[route('get', '/proxy-cache/size')], 'of the plugin proxy-cache'],
      [[route('get', '/echo'), route('get', '/echo')], 'of the plugin echo'],
      [[route('get', '/echo/:a'), route('put', '/echo/:b')], 'of the plugin echo'],
    ] as const) {
      const outcome = await start(...routes).then((started) => started.stop(), describeError)
      expect(outcome).include('the plugin echo cannot be used').include(said)
    }
  })

  it('rejects a plugin with a malformed route or metric', () => {
    const metric = { name: 'echoes_total', help: 'Echoes.', labels: [] }
    for (const [parts, said] of [
      [{ adminRoutes: [{ ...route('get', '/echo'), method: 'GET' }] }, 'the method must be one of get'],
      [{ adminRoutes: [route('get', '/:anything')] }, 'adminRoutes[0]: expected a path like'],
      [{ adminRoutes: [route('get', '/echo/*rest')] }, 'expected a path like'],
      [
        { adminRoutes: [route('get', '/echo')], answers: { size: 1 } },
        'its answers must be a table of functions',
      ],
      [{ metrics: [{ ...metric, name: 'echo-es' }] }, 'each metric requires a name'],
      [{ metrics: [{ ...metric, name: 'troop_info' }] }, 'must not start with troop_'],
      [{ metrics: [metric, metric] }, 'the metric echoes_total already exists'],
      [{ metrics: [{ ...metric, labels: ['a b'] }] }, 'requires a list of labels'],
      [{ metrics: [{ ...metric, bounds: [2, 1] }] }, 'requires ascending numbers'],
    ] as const) {
      const plugin = { ...definePlugin({ name: 'echo', phases: {} }), ...parts }
      expect(() => joinPlugins(shippedParts, [{ name: 'echo', plugin }])).throw(said)
    }
  })
})
