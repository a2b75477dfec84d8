// How often `access` runs for a request if the configuration changes while a plugin waits.
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { type AccessTools, definePlugin } from '../../../src/plugins/api/plugin.ts'
import type { PluginRequest } from '../../../src/plugins/api/request.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { lookUpAnyRow } from '../../support/plugins/late-lookup.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

type Act = (tools: AccessTools, request: PluginRequest) => unknown

describe('repeated runs of the access phase', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let service: Row
  let runs: number
  /** The `access` phases of two plugins, which both come after key-auth. */
  let first: Act
  let second: Act

  const acting = (name: string, priority: number, act: Act) =>
    definePlugin({
      name,
      priority,
      phases: { access: async (request, _config, tools) => void (await act(tools, request)) },
    })

  beforeEach(async () => {
    runs = 0
    first = second = () => undefined
    const plugins = [
      acting('count', 30, () => runs++),
      acting('first', 20, (tools, request) => first(tools, request)),
      acting('second', 10, (tools, request) => second(tools, request)),
    ]
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ plugins }).start()
    service = gateway.add('services', { host: '127.0.0.1', port: upstream.port })
    gateway.add('routes', { service: service.id as string, hosts: ['test'], paths: ['/'] })
    for (const { name } of plugins) gateway.add('plugins', { name, config: {} })
    gateway.add('plugins', { name: 'key-auth', config: await route.complete('key-auth', {}) })
    const consumer = gateway.add('consumers', { username: 'ada' })
    gateway.add('keyauth_credentials', { consumer: consumer.id as string, key: 'k' })
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const send = async () => (await ask(gateway.port, '/', { headers: ['Host', 'test', 'apikey', 'k'] })).status
  const tagService = () => gateway.catalog.put('gateway_services', { ...service, tags: [`run-${runs}`] })
  const revokeKey = () => gateway.catalog.remove('gateway_keyauth_credentials', () => true)

  it('runs once if the service gets a new tag whenever a plugin waits', async () => {
    first = second = tagService
    expect([await send(), runs]).to.deep.equal([200, 1])
  })

  it('lets a request pass whose key is revoked after its last lookup, and rejects the next one', async () => {
    first = revokeKey
    expect([await send(), await send()]).to.deep.equal([200, 401])
  })

  it('rejects a request whose key is revoked before its last lookup', async () => {
    first = revokeKey
    second = lookUpAnyRow
    expect([await send(), upstream.requests]).to.deep.equal([401, 0])
  })

  it('runs again if a lookup follows the change of the service', async () => {
    first = () => runs === 1 && tagService()
    second = lookUpAnyRow
    expect([await send(), runs]).to.deep.equal([200, 2])
  })

  it('runs again if a read of the current tables follows the change of the service', async () => {
    first = () => runs === 1 && tagService()
    second = ({ catalog }) => catalog.noteLookup?.()
    expect([await send(), runs]).to.deep.equal([200, 2])
  })

  it('keeps the results of once() for each key, plugin and request', async () => {
    let starts = 0
    const results: number[] = []
    const start = async () => ++starts
    first = async ({ once }) => {
      results.push(await once('a', start), await once('b', start))
      if (runs === 1) tagService()
    }
    second = async (tools) => {
      results.push(await tools.once('a', start))
      await lookUpAnyRow(tools)
    }
    expect([await send(), await send()]).to.deep.equal([200, 200])
    expect(results).to.deep.equal([1, 2, 3, 1, 2, 3, 4, 5, 6])
  })

  const removeRoute = () => gateway.catalog.remove('gateway_routes', () => true)
  for (const [title, change, status, expected] of [
    ['passes in its second run', () => runs === 1 && tagService(), 200, [1, 2]],
    ['has used up its runs', () => tagService(), 503, [1, 2, 3, 4, 5]],
    ['has lost its route', removeRoute, 404, [1]],
  ] as const)
    it(`runs the cleanups of every run at the end of a request that ${title}`, async () => {
      const cleaned: number[] = []
      first = (_tools, request) => {
        const run = runs
        request.cleanups = [() => cleaned.push(run)]
        change()
      }
      second = (tools) => (cleaned.length > 0 ? Promise.reject(new Error('too early')) : lookUpAnyRow(tools))
      expect(await send()).to.equal(status)
      await until(() => cleaned.length > 0)
      expect(cleaned).to.deep.equal(expected)
    })

  it('counts a request once for its rate limit, although access runs again', async () => {
    const config = await route.complete('rate-limiting', { year: 1, policy: 'local' })
    gateway.add('plugins', { name: 'rate-limiting', config })
    first = () => runs === 1 && tagService()
    second = lookUpAnyRow
    expect([await send(), runs, await send()]).to.deep.equal([200, 2, 429])
  })
})
