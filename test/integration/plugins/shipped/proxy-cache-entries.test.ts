import { expect } from 'chai'
import { SharedCache, sharedCacheBuffer } from '../../../../src/base/threads/shared-cache.ts'
import { adminRoutes } from '../../../../src/plugins/shipped/proxy-cache/admin-routes.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

describe('a stored response of proxy-cache', () => {
  const clock = new ManualClock()
  const responseCache = new SharedCache(sharedCacheBuffer(2 ** 20))
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('proxy-cache', { pluginClock: clock, responseCache, lua: luaOptions() })
    plugin.upstream.answer = (_, response) =>
      response.writeHead(200, { 'Content-Type': 'text/plain' }).end('ok')
  })
  after(() => plugin?.stop())

  async function store(config = {}) {
    await plugin.configure({ strategy: 'memory', cache_ttl: 10, ...config })
    return (await plugin.send('/')).headers['x-cache-key']
  }
  const show = (key: unknown) =>
    adminRoutes
      .find(({ method }) => method === 'get')
      ?.handle({ params: { key } } as never, { responseCache, clock } as never)

  for (const [seconds, config] of [
    [10, {}],
    [60, { storage_ttl: 60 }],
  ] as const)
    it(`is in the Admin API for ${seconds} s with ${JSON.stringify(config)}`, async () => {
      const key = await store(config)
      clock.advance(seconds * 1000 - 1)
      expect(await show(key)).nested.include({ 'body.body': 'ok', 'body.headers.X-Cache-Key': key })
      clock.advance(1)
      expect(await show(key)).include({ status: 404 })
    })

  it('disappears from the Admin API after a write to its path', async () => {
    const key = await store()
    await plugin.send('/', [], { method: 'DELETE' })
    expect(await show(key)).include({ status: 404 })
  })

  it('is in kong.ctx.shared after a hit @slow', async () => {
    await store()
    const code = `local hit = kong.ctx.shared.proxy_cache_hit
      kong.response.set_header("X-Hit", hit and hit.res.status .. hit.res.body or "no")`
    await plugin.setup.add('post-function', { header_filter: [code] })
    for (const expected of ['no', '200ok'])
      expect((await plugin.send('/new')).headers['x-hit']).equal(expected)
  })
})
