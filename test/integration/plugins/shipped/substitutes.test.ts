// Tests cloud functions and cache hits, which respond instead of the service, combined with other plugins.
// test/system/proxy/combinations pairs them with all security plugins.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { definePlugin, type Phases, Refusal } from '../../../../src/plugins/api/plugin.ts'
import { aiAndFunctionConfigs } from '../../../support/plugins/ai-and-functions.ts'
import { isolateAws } from '../../../support/plugins/aws-environment.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { completionWith, MockProvider } from '../../../support/plugins/mock-provider.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { until } from '../../../support/wait.ts'

describe('plugins that respond instead of the service', () => {
  const cached = { strategy: 'memory', content_type: ['application/json'] }
  let resources: AsyncDisposableStack
  let route: RoutePlugin
  let cloud: MockProvider
  let late: Phases
  let middle: Phases['access']

  beforeEach(async () => {
    resources = new AsyncDisposableStack()
    cloud = resources.adopt(await new MockProvider().start(), (made) => made.stop())
    cloud.reply = (response) => response.setHeader('Content-Type', 'application/json').end('{"card":"4111"}')
    resources.defer(isolateAws(cloud.url))
    late = {}
    const phases: Phases = {
      access: (...args) => late.access?.(...args),
      headers: (...args) => late.headers?.(...args),
      log: (...args) => late.log?.(...args),
    }
    const plugins = [
      definePlugin({ name: 'middle', priority: 500, phases: { access: (...args) => middle?.(...args) } }),
      definePlugin({ name: 'late', priority: 1, phases }),
    ]
    const options = { plugins, lua: luaOptions() }
    route = resources.adopt(await RoutePlugin.start('proxy-cache', options), (made) => made.stop())
    route.setup.configure('late', {})
  })
  afterEach(() => resources.disposeAsync())

  describe('a cache hit', () => {
    it('is withheld from a request that a later plugin rejects, and leaves no trace in its response', async () => {
      await route.configure(cached)
      await route.setup.add('post-function', {
        header_filter: [
          'kong.response.set_header("X-Seen", tostring(kong.ctx.shared.proxy_cache_hit ~= nil))',
        ],
      })
      await route.send('/')
      expect((await route.send('/')).headers)
        .include({ 'x-cache-status': 'Hit', 'x-seen': 'true' })
        .and.have.property('via')
      late.access = () => Promise.reject(new Refusal(403, 'Forbidden'))
      const { status, headers } = await route.send('/')
      expect(status).equal(403)
      expect(headers)
        .include({ 'x-cache-status': 'Bypass', 'x-seen': 'false' })
        .and.not.have.any.keys('age', 'via')
    })

    it('matches the request as the last plugin has left it', async () => {
      route.upstream.answer = ({ headers }, response) =>
        response.setHeader('Content-Type', 'application/json').end(`"${headers['x-tenant']}"`)
      await route.configure({ ...cached, vary_headers: ['X-Tenant'] })
      await route.setup.add('post-function', {
        access: ['ngx.req.set_header("X-Tenant", kong.request.get_header("X-Org"))'],
      })
      const seen = []
      for (const org of [[], ['X-Org', 'acme'], ['X-Org', 'globex'], ['X-Org', 'acme']]) {
        const { body, headers } = await route.send('/', org)
        seen.push(`${headers['x-cache-status']} ${JSON.parse(body)}`)
      }
      expect(seen).deep.equal(['Miss undefined', 'Miss acme', 'Miss globex', 'Hit acme'])
    })

    it('matches the server that a plugin has chosen', async () => {
      await route.configure(cached)
      const choose = `kong.service.set_target("127.0.0.1", tonumber(kong.request.get_header("X-Port")))`
      await route.setup.add('post-function', { access: [`${choose} ngx.req.set_header("Host", "shop")`] })
      route.upstream.answer = (_, response) =>
        response.setHeader('Content-Type', 'application/json').end('{}')
      const bodies = []
      for (const port of [new URL(cloud.url).port, route.upstream.port])
        bodies.push((await route.send('/', ['X-Port', String(port)])).body)
      expect(bodies).deep.equal(['{"card":"4111"}', '{}'])
    })

    it('matches the caller whom a later plugin has authenticated', async () => {
      late.access = (request) => {
        request.credential = { id: request.headers.get('x-name') ?? null }
        return undefined
      }
      await route.configure(cached)
      route.upstream.answer = (_, response) =>
        response.setHeader('Content-Type', 'application/json').end('{}')
      const statuses = []
      for (const name of ['bob', 'ann', 'bob'])
        statuses.push((await route.send('/', ['X-Name', name])).headers['x-cache-status'])
      expect(statuses).deep.equal(['Miss', 'Miss', 'Hit'])
    })

    it('survives a write that could not reach the service', async () => {
      await route.configure(cached)
      route.upstream.answer = (_, response) =>
        response.writeHead(200, { 'Content-Type': 'application/json', Connection: 'close' }).end('{}')
      await route.send('/')
      await route.upstream.stop()
      expect((await route.send('/', [], { method: 'DELETE' })).status).equal(502)
      expect((await route.send('/')).headers['x-cache-status']).equal('Hit')
    })

    it("has the service's address for Lua", async () => {
      await route.configure(cached)
      await route.setup.add('post-function', {
        header_filter: ['kong.response.set_header("X-Served-By", ngx.var.upstream_addr)'],
      })
      await route.send('/')
      expect((await route.send('/')).headers).include({
        'x-cache-status': 'Hit',
        'x-served-by': `127.0.0.1:${route.upstream.port}`,
      })
    })

    it("is rewritten by a plugin that edits only the service's responses", async () => {
      route.upstream.answer = (_, response) =>
        response.setHeader('Content-Type', 'application/json').end('{}')
      late.headers = (response) => {
        if (response.source === 'service') response.changeBody(() => Buffer.from('masked'))
      }
      await route.configure(cached)
      const [miss, hit] = [await route.send('/'), await route.send('/')]
      expect([miss.body, hit.body, hit.headers['x-cache-status']]).deep.equal(['masked', 'masked', 'Hit'])
    })

    it('is withheld from a consumer as soon as request-termination blocks that consumer', async () => {
      const consumer = route.setup.addConsumer('bob')
      route.setup.addKey(consumer, 'key')
      await route.configure(cached)
      await route.setup.add('key-auth')
      await route.send('/?apikey=key')
      expect((await route.send('/?apikey=key')).headers).include({ 'x-cache-status': 'Hit' })
      await route.setup.add('request-termination', { status_code: 403 }, consumer)
      expect((await route.send('/?apikey=key')).status).equal(403)
    })
  })

  describe('the model of ai-request-transformer', () => {
    beforeEach(() => {
      cloud.reply = completionWith('rewritten')
      return route.setup.add(
        'ai-request-transformer',
        aiAndFunctionConfigs(cloud.port)['ai-request-transformer'],
      )
    })
    const post = async (target: string) =>
      (await route.send(target, [], { method: 'POST', body: 'text' })).status

    it('is not called for a request with the trigger of request-termination', async () => {
      await route.setup.add('request-termination', { status_code: 403, trigger: 'stop' })
      expect([await post('/?stop=1'), cloud.requests]).deep.equal([403, 0])
    })

    it('does not hide the trigger that a later plugin sets', async () => {
      route.setup.configure('middle', {})
      middle = (request) => void request.headers.set('stop', '1')
      await route.setup.add('request-termination', { status_code: 403, trigger: 'stop' })
      expect(await post('/')).equal(403)
    })

    it('does not hide the ban of a consumer that a later plugin identifies', async () => {
      const consumer = route.setup.addConsumer('bob')
      route.setup.configure('middle', {})
      middle = (request) => void Object.assign(request, { consumer })
      await route.setup.add('request-termination', { status_code: 403 }, consumer)
      expect([await post('/'), route.upstream.requests]).deep.equal([403, 0])
    })
  })

  for (const name of ['aws-lambda', 'azure-functions'])
    describe(`the function of ${name}`, () => {
      beforeEach(() => route.setup.add(name, aiAndFunctionConfigs(cloud.port)[name]))

      it('gets the edits of later plugins, and responds as the service', async () => {
        const sources: string[] = []
        const records: JsonObject[] = []
        late.access = (request) => void request.setBody(Buffer.from('{"late":1}'))
        late.headers = ({ source }) => void sources.push(source)
        late.log = (record) => void records.push(record)
        const { headers } = await route.send('/', ['Content-Type', 'application/json'], { method: 'POST' })
        await until(() => records.length > 0)
        expect([cloud.asked[0]?.text, sources]).deep.equal(['{"late":1}', ['service']])
        expect(records[0]).deep.include({ upstream_status: '200', tries: [] })
        expect(headers).include.keys('via', 'x-kong-upstream-latency', 'x-kong-response-latency')
      })

      it('has its response rewritten by ai-response-transformer', async () => {
        const model = resources.adopt(await new MockProvider().start(), (made) => made.stop())
        model.reply = completionWith('masked')
        await route.setup.add(
          'ai-response-transformer',
          aiAndFunctionConfigs(model.port)['ai-response-transformer'],
        )
        expect((await route.send('/')).body).equal('masked')
        cloud.reply = (response) => response.destroy()
        expect([(await route.send('/')).status, model.requests]).deep.equal([500, 1])
      })

      it('is neither cached nor given to a canary', async () => {
        const paths: string[] = []
        late.access = ({ path }) => void paths.push(path)
        await route.configure(cached)
        await route.setup.add('canary', { upstream_uri: '/canary', percentage: 100 })
        await route.send('/')
        expect((await route.send('/')).headers).not.have.property('x-cache-status')
        expect([cloud.requests, paths]).deep.equal([2, ['/', '/']])
      })

      it('is not called if the key was revoked during the upload', async () => {
        const key = route.setup.addKey(route.setup.addConsumer('bob'), 'key')
        await route.setup.add('key-auth')
        late.access = () => void route.setup.remove('keyauth_credentials', key)
        const { status } = await route.send('/?apikey=key', [], { method: 'POST', body: 'text' })
        expect([status, cloud.requests]).deep.equal([401, 0])
      })

      it('is not called in a loop', async () => {
        const { status } = await route.send('/', ['Via', Array(10).fill('1.1 troop/1').join(', ')])
        expect([status, cloud.requests]).deep.equal([508, 0])
      })

      it('sends no body for HEAD, nor after a plugin has replaced it', async () => {
        expect(await route.send('/', [], { method: 'HEAD' })).include({ status: 200, body: '' })
        late.headers = (response) => response.replaceBody(Buffer.from('other'))
        expect((await route.send('/')).body).equal('other')
      })
    })
})
