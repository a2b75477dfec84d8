// Tests plugin servers with a scripted fake. test/clients/plugin-servers.test.ts has real servers and nodes.
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  loadConfiguredPlugins,
  loadUsablePlugins,
  requireRoutePlugins,
  serverWarnings,
} from '../../../../src/node/host/plugins.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { serverOf } from '../../../../src/plugins/api/plugin-server.ts'
import { exited, ServerClient } from '../../../../src/plugins/servers/server-client.ts'
import { ServerSilent } from '../../../../src/plugins/servers/server-link.ts'
import { loadServerPlugins } from '../../../../src/plugins/servers/servers.ts'
import { loadConfig } from '../../../../src/settings/config.ts'
import { parsePluginServers } from '../../../../src/settings/plugin-servers.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { lookUpAnyRow } from '../../../support/plugins/late-lookup.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { ScriptedServer, scriptedSchema } from '../../../support/plugins/scripted-server.ts'
import { inTime, until } from '../../../support/wait.ts'

describe('a plugin server', () => {
  let dir: string
  let server: ScriptedServer

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-server-'))
    server = await new ScriptedServer(join(dir, 'socket'), ['rewrite', 'access', 'response', 'log']).start()
  })
  afterEach(async () => {
    await server.stop()
    await rm(dir, { recursive: true })
  })

  describe('in a gateway', () => {
    let lua: LuaGateway
    let passes: number
    const late = definePlugin({
      name: 'late',
      priority: 1,
      config: {},
      phases: {
        access(_request, _config, tools) {
          passes++
          return lookUpAnyRow(tools)
        },
      },
    })

    /** Adds a route that takes over the requests for /new. */
    const addRoute = () =>
      lua.gateway.add('routes', {
        name: 'new',
        service: lua.route.service as string,
        hosts: ['test'],
        paths: ['/new'],
      })
    /** Runs before the server's plugin, and makes the request restart once that plugin has finished. */
    const early = definePlugin({
      name: 'early',
      priority: 2000,
      config: {},
      phases: {
        access(_request, _config, tools) {
          if (passes++ === 0) addRoute()
          return lookUpAnyRow(tools)
        },
      },
    })

    beforeEach(async () => {
      passes = 0
      lua = await LuaGateway.start({
        plugins: [...loadServerPlugins('mock', JSON.stringify(server.description)), early, late],
      })
      lua.gateway.add('plugins', { name: 'scripted', config: { key: null } })
    })
    afterEach(() => lua.stop())

    it('runs all four phases with one kong.ctx.shared, and gets no nulls', async () => {
      const logged = Promise.withResolvers()
      server.script = function* (phase, config) {
        const earlier = (yield ['kong.ctx.shared.get', 'phases']) ?? 'ran'
        yield ['kong.ctx.shared.set', 'phases', `${earlier} ${phase}`]
        if (phase === 'response') yield ['kong.response.exit', 202, 'replaced']
        if (phase !== 'log') return
        const { response } = JSON.parse(String(yield ['kong.log.serialize']))
        logged.resolve([earlier, response.status, 'key' in config])
      }
      expect(await lua.send()).to.include({ status: 202, body: 'replaced' })
      expect(await inTime(logged.promise, 'the log')).to.deep.equal([
        'ran rewrite access response',
        202,
        false,
      ])
    })

    for (const [kind, body, method, status] of [
      ['a body', 'card 4111', 'GET', 200],
      ['an empty body', '', 'GET', 200],
      ['a response to HEAD', 'card 4111', 'HEAD', 200],
      ['a 204', '', 'GET', 204],
    ] as const)
      it(`inspects ${kind} from the cache in the response phase, and logs it as an exit`, async () => {
        const sources: unknown[] = []
        await lua.add('proxy-cache', { strategy: 'memory', response_code: [status] })
        lua.upstream.answer = (_, response) =>
          response.writeHead(status, { 'Content-Type': 'text/plain', Owner: 'ann' }).end(body)
        server.script = function* (phase) {
          if (phase === 'log') sources.push(yield ['kong.response.get_source'])
          if (phase !== 'response') return
          const owner = yield ['kong.service.response.get_header', 'owner']
          const text = String(yield ['kong.service.response.get_raw_body'])
          yield ['kong.response.exit', owner === 'ann' ? 403 : 500, text.replace(/\d/g, '*')]
        }
        const expected = { status: 403, body: method === 'GET' ? body.replace('4111', '****') : '' }
        for (const count of [1, 2]) {
          expect(await lua.send('/', [], { method })).to.include(expected)
          await until(() => sources.length === count)
        }
        expect([lua.upstream.requests, sources[1]]).to.deep.equal([1, 'exit'])
      })

    for (const name of ['kong.request.get_nothing', 'kong..request.get_path', 'os.exit'])
      it(`responds with 500 for the call ${name}`, async () => {
        server.script = function* () {
          yield [name]
        }
        expect([(await lua.send()).status, lua.upstream.requests]).to.deep.equal([500, 0])
        expect(lua.errors.join()).to.include(`${name} does not exist in Troop`)
      })

    for (const [fault, hex] of Object.entries({
      'hangs up': '',
      'sends nonsense': 'c1',
      'announces 4 GB': 'c6ffffffff',
    }))
      it(`responds with 503 without a retry if it ${fault} after a call`, async () => {
        let runs = 0
        server.script = function* (phase, _config, socket) {
          if (phase !== 'access') return
          runs++
          yield ['kong.request.get_path']
          if (hex) socket.write(hex, 'hex')
          else socket.destroy()
        }
        expect([(await lua.send()).status, lua.upstream.requests, runs]).to.deep.equal([503, 0, 1])
      })

    for (const config of [{ key: '{vault://env/absent}' }, { denied: ['{vault://env/absent}', 'other'] }])
      it(`responds with 503 while a reference in ${Object.keys(config)} has no value`, async () => {
        lua.gateway.add('plugins', { name: 'scripted', route: lua.route.id as string, config })
        expect([(await lua.send()).status, lua.upstream.requests]).to.deep.equal([503, 0])
      })

    it('receives undefined, and not null, for a missing header', async () => {
      server.script = function* () {
        if ((yield ['kong.request.get_header', 'x-key']) === undefined) yield ['kong.response.exit', 401]
      }
      expect((await lua.send()).status).to.equal(401)
    })

    it('gets an empty table as a list, except for headers and the query', async () => {
      const results: unknown[] = []
      await lua.add('pre-function', { access: ['kong.ctx.shared.snippet = {}'] })
      server.script = function* (phase) {
        if (phase !== 'access') return
        const many = Array.from({ length: 300 }, (_, n) => `é${n}`)
        yield ['kong.ctx.shared.set', 'user', { roles: [], many }]
        expect(yield ['kong.ctx.shared.get', 'user']).to.deep.equal({ roles: [], many })
        results.push(yield ['kong.ctx.shared.get', 'snippet'], yield ['kong.request.get_query'])
        results.push(yield ['kong.request.get_body', 'application/json'])
        results.push(yield ['kong.request.get_body', 'text/plain'])
      }
      expect(
        (await lua.send('/', [], { method: 'POST', body: '{"a":[[]],"b":{},"c":null}' })).status,
      ).to.equal(200)
      expect(results).to.deep.equal([[], {}, { a: [[]], b: [], c: null }, undefined])
    })

    it('responds with 400 for a parsed body that the server could not read', async () => {
      server.script = function* (phase) {
        if (phase === 'access') yield ['kong.request.get_body', 'application/json']
      }
      const nested = (depth: number) => `${'['.repeat(depth)}1${']'.repeat(depth)}`
      const bodies = ['{"a":[{"__proto__":1}]}', nested(91), '{"a":"__proto__"}', nested(90)]
      const responses = await Promise.all(bodies.map((body) => lua.send('/', [], { method: 'POST', body })))
      expect(responses.map(({ status }) => status)).to.deep.equal([400, 400, 200, 200])
    })

    it('responds with 500, instead of passing an empty string, for a body that was too large to buffer', async () => {
      server.script = function* (phase) {
        if (phase === 'response') yield ['kong.request.get_raw_body']
      }
      const { status } = await lua.send('/', [], { method: 'POST', body: 'x'.repeat(200_000) })
      expect(status).to.equal(500)
      expect(lua.errors.join()).to.include('larger than proxy.held_body_max')
    })

    for (const [method, call, outcome] of [
      ['GET', 'kong.request.get_path', { status: 200, runs: 1, passes: 2 }],
      ['GET', 'kong.router.get_route', { status: 200, runs: 2, passes: 2 }],
      ['POST', 'kong.router.get_route', { status: 503, runs: 1, passes: 1 }],
    ] as const)
      it(`responds with ${outcome.status} for a ${method} that restarts on another route after ${call}`, async () => {
        let runs = 0
        lua.gateway.add('plugins', { name: 'late', config: {} })
        server.script = function* (phase) {
          if (phase !== 'access') return
          yield ['kong.service.request.add_header', 'x-run', ++runs]
          yield [call]
          if (runs === 1) addRoute()
        }
        const { status, body } = await lua.send('/new', [], { method })
        expect({ status, runs, passes }).to.deep.equal(outcome)
        if (status === 200) expect(JSON.parse(body).headers['x-run']).to.equal(String(runs))
      })

    it('lets a security plugin decide again if its nonce differs after the request restarts', async () => {
      const nonces: unknown[] = []
      lua.gateway.add('plugins', { name: 'late', config: {} })
      const access = ['kong.service.request.set_header("x-nonce", tostring(math.random()))']
      await lua.add('pre-function', { access }, {})
      server.script = function* (phase) {
        if (phase !== 'access') return
        if (nonces.push(yield ['kong.request.get_header', 'x-nonce']) === 1) addRoute()
        else yield ['kong.response.exit', 403]
      }
      const { status } = await lua.send('/new')
      expect([status, lua.upstream.requests, new Set(nonces).size]).to.deep.equal([403, 0, 2])
    })

    it('keeps the request id, the correlation id and the trace of a request that restarts', async () => {
      const seen: Record<string, string[]> = {}
      lua.gateway.add('plugins', { name: 'late', config: {} })
      await lua.add('correlation-id', {}, {})
      await lua.add('zipkin', { default_header_type: 'w3c' }, {})
      server.script = function* (phase) {
        if (phase !== 'access') return
        Object.assign(seen, yield ['kong.request.get_headers'])
        seen['x-kong-request-id'] = [String(yield ['kong.nginx.get_var', 'request_id'])]
        addRoute()
      }
      const { headers } = await lua.forwarded('/new', [], { method: 'POST' })
      expect(passes).to.equal(2)
      for (const name of ['x-kong-request-id', 'kong-request-id', 'traceparent'])
        expect(seen[name], name).to.deep.equal([headers[name]])
    })

    it('responds with 503 for a request that restarts after the server has failed in the middle of a phase', async () => {
      let runs = 0
      lua.gateway.add('plugins', { name: 'early', config: {} })
      server.script = function* (phase, _config, socket) {
        if (phase !== 'access') return
        runs++
        yield ['kong.request.get_path']
        socket.destroy()
      }
      const { status } = await lua.send('/new')
      expect({ status, forwarded: lua.upstream.requests, runs, passes }).to.deep.equal({
        status: 503,
        forwarded: 0,
        runs: 1,
        passes: 2,
      })
    })
  })

  describe('and its instances', () => {
    let clock: ManualClock
    let client: ServerClient
    const run = (row: string, key: string) =>
      client.run({ plugin: 'scripted', row, config: JSON.stringify({ key }) }, 'access', () => exited)
    const keysOf = ({ instances }: ScriptedServer) => [...instances.values()].map(({ key }) => key)

    beforeEach(() => {
      clock = new ManualClock()
      client = new ServerClient(server.description, clock)
    })
    afterEach(() => client.stop())

    it('starts an instance again that the server has forgotten', async () => {
      await run('a', 'one')
      server.instances.clear()
      await run('a', 'one')
      expect(keysOf(server)).to.deep.equal(['one'])
    })

    it('does not reuse an instance id from an earlier server process', async () => {
      await run('a', 'strict')
      await using releases = new AsyncDisposableStack()
      const next = releases.adopt(await new ScriptedServer(join(dir, 'next')).start(), (one) => one.stop())
      await rename(next.description.socket, server.description.socket)
      clock.advance(1000)
      await run('b', 'lax')
      await run('a', 'strict')
      expect(keysOf(next)).to.deep.equal(['lax', 'strict'])
    })

    it('causes no socket error in a server that responds just after the timeout', async () => {
      const closed = Promise.withResolvers<Error | null>()
      server.script = function* (_phase, _config, socket) {
        socket.on('close', () => closed.resolve(socket.errored))
        clock.advance(server.description.timeoutMs)
        yield ['kong.request.get_path']
      }
      expect(await run('a', 'slow').catch(({ cause }) => cause)).to.be.instanceOf(ServerSilent)
      expect(String(await closed.promise)).to.not.match(/EPIPE|ECONNRESET/)
    })

    it('closes a replaced instance soon, and that of a deleted row after an hour', async () => {
      await run('a', 'old')
      await run('a', 'new')
      clock.advance(60_000)
      await until(() => String(keysOf(server)) === 'new' && clock.hasTimerIn(60_000))
      clock.hold(3_600_000)
      clock.advance(0)
      await until(() => server.instances.size === 0)
    })
  })

  describe('in the settings', () => {
    const printed = (more = {}) => ({
      Name: 'door',
      Priority: 1,
      Phases: ['access'],
      Schema: scriptedSchema,
      ...more,
    })
    const printing = (...plugins: object[]) => ['printf', 'loading\n%s\n{}', JSON.stringify(plugins)]
    const withQuery = (query: string[]) => ({
      custom_plugins: [],
      plugin_servers: [{ name: 'mock', start: undefined, query, socket: join(dir, 'socket'), timeoutMs: 1 }],
      fromKong: [],
    })

    it('splits a command at spaces outside of quotes', () => {
      expect(
        parsePluginServers({ a: { start: `"/my door" --word='$a b' ''` } }),
      ).to.have.deep.nested.property('value[0].query', ['/my door', '--word=$a b', '', '-dump'])
    })

    it('reports what is wrong with an invalid setting', () => {
      const faults = {
        '[a]': 'must map server names',
        '{a: door}': 'a must be a mapping',
        '{a: {}}': 'a requires start or query',
        '{a: {strat: door}}': 'a.strat is not one of',
        '{a: {start: []}}': 'a.start must be a command',
        '{a: {start: door > log}}': 'requires a shell',
        '{a: {start: door "$HOME"}}': 'requires a shell',
        '{a: {start: door, timeout: 5}}': 'a.timeout must be a duration',
      }
      for (const [text, reason] of Object.entries(faults))
        expect(parsePluginServers(text)).to.have.property('reason').that.includes(reason)
    })

    it("uses Kong's defaults, and only warns of a command that needs a shell", async () => {
      const env = {
        HOME: dir,
        TROOP_KONG_ENV: 'true',
        KONG_PLUGINSERVER_NAMES: 'My-Door,piped',
        KONG_PLUGINSERVER_PIPED_QUERY_CMD: 'a | b',
      }
      const { config, warnings } = await loadConfig({ env })
      expect(config.plugin_servers?.map(({ query, socket }) => [...query, socket])).to.deep.equal([
        ['/usr/local/bin/my-door', '-dump', '/usr/local/kong/my-door.socket'],
      ])
      expect(JSON.stringify(warnings)).to.include('piped.query has an unclosed quote or requires a shell')
    })

    it("reports a failing query command, which is not fatal if it comes from Kong's variables @slow", async () => {
      const faults = {
        ENOENT: [join(dir, 'absent')],
        'its query exited with 1': ['false'],
        'did not print a valid plugin list: $HOME': ['echo', '$HOME'],
        'printed more than': ['yes'],
        'door uses the preread phase': printing(printed({ Phases: ['preread'] })),
        'the schema of door: config must be': printing(printed({ Schema: {} })),
      }
      for (const [reason, query] of Object.entries(faults)) {
        expect(await loadConfiguredPlugins(withQuery(query), undefined).catch(String))
          .to.include('server mock')
          .and.include(reason)
        await loadConfiguredPlugins({ ...withQuery(query), fromKong: ['plugin_servers'] }, undefined)
      }
    })

    it("reports a plugin that the server has skipped, and a name in Kong's plugin list that no server has", async () => {
      const reason = 'error loading plugin "two": No module named x'
      const helper = `error loading plugin "helper": module 'helper' has no attribute 'Plugin'`
      const query = ['printf', '%s\n', `WARN - [10:00:00] ${reason}`, helper, JSON.stringify([printed()])]
      const plugins = await loadConfiguredPlugins(withQuery(query), undefined)
      const env = {
        HOME: dir,
        TROOP_KONG_ENV: 'true',
        KONG_PLUGINSERVER_NAMES: 'a',
        KONG_PLUGINS: 'door,dor',
      }
      expect(serverWarnings(plugins, (await loadConfig({ env })).config)).to.deep.equal([
        `the server mock reports: ${reason}`,
        'KONG_PLUGINS lists dor, which was not found in any plugin server or in KONG_LUA_PACKAGE_PATH',
      ])
      expect(() => requireRoutePlugins(plugins, [{ name: 'two' }]))
        .to.throw()
        .with.property('hint', reason)
    })

    it('loads all of its plugins except one whose name a custom plugin has', async () => {
      const path = join(dir, 'door.mjs')
      await writeFile(
        path,
        "import { definePlugin } from 'troop'\nexport default definePlugin({ name: 'door', priority: 1, config: {}, phases: {} })",
      )
      const settings = {
        ...withQuery(printing(printed(), printed({ Name: 'gate' }))),
        custom_plugins: [path],
      }
      const { plugins } = await loadUsablePlugins(settings, undefined)
      expect(plugins.slice(-2).map((one) => [one.name, serverOf(one)?.name])).to.deep.equal([
        ['door', undefined],
        ['gate', 'mock'],
      ])
    })
  })
})
