// Security plugins built on Kong's real PDKs for Go, Python and JavaScript. They run on a data plane with two
// workers.
import { cp, readdir, utimes, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { Agent, request } from 'undici'
import { WebSocket, WebSocketServer } from 'ws'
import type { JsonObject } from '../../src/base/json.ts'
import { isRunning } from '../../src/base/os/process.ts'
import { Reader } from '../support/manual/reader.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { troopProgram } from '../support/node/bundle.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Planes } from '../support/node/planes.ts'
import { MockProvider } from '../support/plugins/mock-provider.ts'
import { buildGoProgram, sharedBuildCache } from '../support/programs/go-program.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { GrpcClient, GrpcServer } from '../support/proxy/grpc-server.ts'
import { root } from '../support/sources.ts'
import { childrenOf } from '../support/usage.ts'
import { inTime, nextEvent, retryUntil, until } from '../support/wait.ts'

const guards = ['go-guard', 'python-guard', 'js-guard'] as const
const key = { 'x-key': 'open' }
const timeout = '3s'

describe('plugin servers', () => {
  let planes: Planes
  let control: NodeProcess
  let node: NodeProcess
  let goGuard: string
  let servers: Record<(typeof guards)[number], JsonObject>

  before(async function () {
    const go = requireProgram(this, 'go')
    const python = requireProgram(this, 'kong-python-pluginserver')
    const js = requireProgram(this, 'kong-js-pluginserver')
    planes = await Planes.make()
    const { dir } = planes
    goGuard = await buildGoProgram(go, 'go-guard', dir)
    const serverFor = (language: string, ...program: string[]) => {
      const start = [...program, '-p', dir, '-d', join(root, `test/clients/programs/${language}-guard`)]
      return {
        start,
        query: [...start, '--dump-all-plugins'],
        socket: join(dir, `${language}_pluginserver.sock`),
        timeout,
      }
    }
    servers = {
      'go-guard': { start: `${goGuard} -kong-prefix ${dir}`, timeout },
      'python-guard': serverFor('python', 'env', 'PYTHONDONTWRITEBYTECODE=1', python, '--no-lua-style'),
      'js-guard': serverFor('js', js),
    }
    control = await planes.startControlPlane({ plugin_servers: servers })
    const pair = await planes.writePair('proxy', { certificate, key: certificateKey })
    const tls = { ssl_cert_path: pair.cluster_cert, ssl_key_path: pair.cluster_cert_key }
    node = await planes.startDataPlane(
      [control],
      { ...tls, plugin_servers: servers, workers: 2 },
      { env: { GUARD_KEY: 'from-vault' } },
    )
    for (const guard of guards) await addRoute(guard, guard)
  })
  beforeEach(() => node.revive())
  after(() => planes?.remove())

  async function addRoute(
    name: string,
    guard: string,
    url = planes.group.upstream.url,
    route: JsonObject = {},
  ) {
    await write('POST', '/services', { name, url })
    await write('POST', `/services/${name}/routes`, { name, paths: [`/${name}`], ...route })
    await write('POST', `/routes/${name}/plugins`, {
      name: guard,
      instance_name: name,
      config: { key: 'open' },
    })
  }

  async function write(method: string, path: string, body: JsonObject) {
    const response = await control.askGateway(method, path, body)
    expect(response.status, response.text).to.be.below(300)
    return response
  }

  const setKey = (name: string, key: string) => write('PATCH', `/plugins/${name}`, { config: { key } })
  const statusOf = async (name: string, headers = {}) => (await node.call(`/${name}`, { headers })).status
  const troop = (on: NodeProcess, ...words: string[]) =>
    runProgram(process.execPath, troopProgram, ...words, '-c', on.configPath).catch(
      ({ stdout, stderr }) => `failed: ${stdout}${stderr}`,
    )

  /** Waits until the plugin serves. */
  async function pidOf(guard: string): Promise<number> {
    const { body } = await retryUntil(
      () => node.call(`/${guard}`, { headers: key }),
      ({ status }) => status === 200,
    )
    return Number(body.headers['x-pid'])
  }

  /** Returns the statuses of the requests that are sent while `act` runs. */
  async function statusesDuring(names: readonly string[], headers: object, act: () => Promise<unknown>) {
    const statuses = new Set<number>()
    let isDone = false
    const clients = names.map(async (name) => {
      while (!isDone) statuses.add(await statusOf(name, headers))
    })
    await act().finally(() => {
      isDone = true
    })
    await Promise.all(clients)
    return [...statuses]
  }

  for (const guard of guards)
    describe(guard, () => {
      it("publishes the plugin's schema on a control plane, which runs no plugin server", async () => {
        expect((await control.askGateway('GET', '/plugins/enabled')).body.enabled_plugins).to.include(guard)
        expect((await control.askGateway('GET', `/schemas/plugins/${guard}`)).text).to.include('"key"')
        const refused = await control.askGateway('POST', '/plugins', { name: guard, config: { kye: 'x' } })
        expect(refused.status).to.equal(400)
        expect(await childrenOf(control.pid)).to.deep.equal([])
      })

      it('does not pass the key that the plugin checks to an AI provider', async () => {
        await using releases = new AsyncDisposableStack()
        const provider = releases.adopt(await new MockProvider().start(), (made) => made.stop())
        const { model, auth } = provider.fieldsFor('one')
        const headers = { ...key, authorization: 'Bearer open', 'x-api-key': 'open' }
        const auths = [null, { allow_override: true }, { ...auth, allow_override: true }]
        for (const [at, auth] of auths.entries()) {
          const name = `model-${at}-${guard}`
          await addRoute(name, guard)
          const config = { route_type: 'preserve', model, auth }
          await write('POST', `/routes/${name}/plugins`, { name: 'ai-proxy', config })
          expect([await statusOf(name), await statusOf(name, headers)]).to.deep.equal([401, 200])
        }
        const received = provider.asked.map(({ headers }) => headers)
        expect(received.map(({ authorization }) => authorization)).to.deep.equal([
          undefined,
          undefined,
          auth.header_value,
        ])
        expect(JSON.stringify(received)).not.to.match(/open|x-pid/)
      })

      it('returns no stale response after a change', async () => {
        await addRoute(`changed-${guard}`, guard)
        for (let n = 1; n <= 10; n++) {
          await setKey(`changed-${guard}`, `key-${n}`)
          const sent = [n, n, n, n - 1, n - 1, n - 1].map((at) =>
            statusOf(`changed-${guard}`, { 'x-key': `key-${at}` }),
          )
          expect(await Promise.all(sent)).to.deep.equal([200, 200, 200, 401, 401, 401])
        }
      })

      it('passes the plugin the value of a vault reference, and never the reference', async () => {
        const [name, reference] = [`vault-${guard}`, '{vault://env/guard-key}']
        await addRoute(name, guard)
        await setKey(name, reference)
        expect(await statusOf(name, { 'x-key': 'from-vault' })).to.equal(200)
        expect(await statusOf(name, { 'x-key': reference })).to.equal(401)
        await setKey(name, '{vault://env/no-guard-key}')
        expect(await statusOf(name)).to.equal(503)
      })

      it('lets the plugin read a large binary body, the route and the TLS version', async () => {
        const body = Buffer.alloc(400_000, Buffer.from([0, 200, 255]))
        for (const allowH2 of [false, true]) {
          const dispatcher = new Agent({ allowH2, connect: { ca: certificate, servername: 'localhost' } })
          const response = await request(`https://localhost:${node.tlsPort}/${guard}`, {
            method: 'POST',
            headers: { 'x-task': 'echo' },
            body,
            dispatcher,
          })
          const echoed = await response.body.bytes()
          await dispatcher.close()
          expect([response.statusCode, response.headers['x-seen']]).to.deep.equal([201, `${guard} TLSv1.3`])
          expect(body.equals(echoed)).to.equal(true)
        }
      })

      it('protects a WebSocket route', async () => {
        using releases = new DisposableStack()
        const service = releases.adopt(new WebSocketServer({ host: '127.0.0.1', port: 0 }), (one) =>
          one.close(),
        )
        await nextEvent(
          service.on('connection', (socket) => socket.close(4000)),
          'listening',
        )
        await addRoute(`ws-${guard}`, guard, `http://127.0.0.1:${(service.address() as AddressInfo).port}`)
        const url = `${node.proxy}/ws-${guard}`
        expect(String(await nextEvent(new WebSocket(url), 'error'))).to.include('401')
        expect((await nextEvent(new WebSocket(url, { headers: key }), 'close'))[0]).to.equal(4000)
      })

      it('protects a gRPC call', async () => {
        using releases = new DisposableStack()
        const service = releases.adopt(await new GrpcServer().start(), (one) => one.stop())
        const client = releases.adopt(new GrpcClient(node.tlsPort), (one) => one.close())
        const route = {
          protocols: ['grpcs'],
          paths: ['/test.Echo'],
          headers: { guard: [guard] },
          strip_path: false,
        }
        await addRoute(`grpc-${guard}`, guard, `grpc://127.0.0.1:${service.port}`, route)
        expect(await client.one('one', 'hello', { guard })).to.include({ code: 16 })
        expect(await client.one('one', 'hello', { guard, ...key })).to.include({ code: 0 })
        expect(service.calls).to.have.length(1)
      })

      it('returns 503 for a phase that hangs, and logs the output of the server', async () => {
        expect(await statusOf(guard, { 'x-task': 'hang' })).to.equal(503)
        await node.logged(new RegExp(`${guard} hangs.*a plugin server wrote a line`))
      })

      it('rejects the request after an exception', async () => {
        expect(await statusOf(guard, { 'x-task': 'raise' })).to.equal(guard === 'js-guard' ? 500 : 503)
      })

      for (const signal of ['SIGKILL', 'SIGSTOP'])
        it(`admits no request without a key between ${signal} and the start of a new server process`, async () => {
          const pid = await pidOf(guard)
          const statuses = await statusesDuring([guard, guard], {}, async () => {
            process.kill(pid, signal)
            await until(async () => (await pidOf(guard)) !== pid)
          })
          expect([401, 503]).to.include.members(statuses)
          expect(await isRunning(pid)).to.equal(false)
        })
    })

  it("logs the JavaScript server's messages without colour codes and draft lines", async () => {
    await statusOf('js-guard', { 'x-task': 'raise' })
    await node.logged(/\[WARN\] unhandled exception in js-guard/)
    expect(node.output).to.not.match(/"js-guard".*\[ERROR\]/)
  })

  it('gives a Go plugin memory statistics in a format that it can decode', async () => {
    expect(await statusOf('go-guard', { ...key, 'x-task': 'memory' })).to.equal(200)
  })

  it('gives JavaScript an empty list of roles as a list', async () => {
    await addRoute('roles', 'js-guard')
    const access = ['kong.ctx.shared.roles = { kong.request.get_header("x-role") or nil }']
    await write('POST', '/routes/roles/plugins', { name: 'pre-function', config: { access } })
    const roles = [{ 'x-role': 'admin' }, { 'x-role': 'user' }, {}]
    const sent = roles.map((role) => statusOf('roles', { ...key, ...role, 'x-task': 'roles' }))
    expect(await Promise.all(sent)).to.deep.equal([200, 403, 403])
  })

  it('reports an unparsable body to Python and JavaScript as an error', async () => {
    const headers = { ...key, 'x-task': 'body' }
    const { status, text } = await node.call('/python-guard', { headers })
    expect([status, text]).to.deep.equal([400, 'exception from kong.request.get_body: missing content type'])
    expect((await node.call('/js-guard', { headers })).text).to.match(
      /get_body failed: +missing content type/,
    )
  })

  for (const [guard, captures] of Object.entries({ 'go-guard': '[1]', 'python-guard': "['/y', []]" }))
    it(`gives ${guard} no capture at a wrong index after an unused group`, async () => {
      await addRoute(`captures-${guard}`, guard, undefined, { paths: [`~/${guard}-(\\d+)(/x)?(/y)`] })
      const { text } = await node.call(`/${guard}-1/y`, { headers: { 'x-task': 'captures' } })
      expect(text).to.equal(captures)
    })

  it("gives a Go plugin nginx's variables", async () => {
    const variables = {
      server_name: 'kong',
      proxy_add_x_forwarded_for: '127.0.0.1',
      ssl_protocol: '',
      ssl_client_s_dn: '',
      upstream_addr: '',
    }
    for (const [name, text] of Object.entries(variables)) {
      const headers = { 'x-task': 'variable', 'x-name': name }
      expect(await node.call('/go-guard', { headers }), name).to.include({ status: 201, text })
    }
  })

  it('serves a request that waits in a Go plugin during a write, and runs the phase again only if it must', async () => {
    await addRoute('waiting', 'go-guard')
    await write('POST', '/consumers', { username: 'waiting' })
    await write('POST', '/consumers/waiting/key-auth', { key: 'waiting' })
    await write('POST', '/routes/waiting/plugins', { name: 'key-auth' })
    // Only a lookup after the plugin notices a change.
    await write('POST', '/routes/waiting/plugins', { name: 'acl', config: { deny: ['none'] } })
    await write('POST', '/routes/waiting/plugins', { name: 'correlation-id' })
    async function sendDuring(method: string, change: () => Promise<unknown>) {
      let runs = 0
      await using gate = createServer(async (_, response) => {
        if (++runs === 1) await change()
        response.setHeader('connection', 'close').end()
      })
      await nextEvent(gate.listen(0, '127.0.0.1'), 'listening')
      const url = `http://127.0.0.1:${(gate.address() as AddressInfo).port}`
      const headers = { ...key, apikey: 'waiting', 'x-task': 'wait', 'x-gate': url }
      return [(await node.call('/waiting', { method, headers })).status, runs]
    }
    const addPlugin = () => write('POST', '/routes/waiting/plugins', { name: 'prometheus' })
    const setRetries = (retries: number) => () => write('PATCH', '/services/waiting', { retries })
    expect(await sendDuring('POST', addPlugin)).to.deep.equal([200, 1])
    expect(await sendDuring('GET', setRetries(1))).to.deep.equal([200, 2])
    expect(await sendDuring('POST', setRetries(2))).to.deep.equal([503, 1])
    expect(await sendDuring('GET', () => setKey('waiting', 'other'))).to.deep.equal([401, 2])
  })

  it('keeps the server for JavaScript alive when phases end just at their timeout', async () => {
    const pid = await pidOf('js-guard')
    for (let round = 0; round < 3; round++) {
      const sent = Array.from({ length: 200 }, (_, n) =>
        statusOf('js-guard', { ...key, 'x-task': 'sleep', 'x-ms': String(2800 + n) }),
      )
      expect([200, 503]).to.include.members(await Promise.all(sent))
    }
    expect(await pidOf('js-guard')).to.equal(pid)
  })

  it('replaces a Python server whose lock was left held by an exception, long before the timeout', async () => {
    await node.configure({
      plugin_servers: { ...servers, 'python-guard': { ...servers['python-guard'], timeout: '1h' } },
    })
    await troop(node, 'reload')
    await addRoute('broken', 'python-guard')
    await setKey('broken', 'broken')
    const pid = await pidOf('python-guard')
    expect(await inTime(statusOf('broken'), 'a response')).to.equal(503)
    expect(await pidOf('python-guard')).to.not.equal(pid)
    await node.configure({})
    await troop(node, 'reload')
  })

  for (const [guard, file, source, reason] of [
    ['python-guard', 'two.py', 'import not_installed', "No module named 'not_installed'"],
    ['js-guard', 'two.cjs', "require('not-installed')", "Cannot find module 'not-installed'"],
  ] as const)
    it(`reports why the server has skipped ${file}, and ignores a file that is not a plugin`, async () => {
      await using releases = new AsyncDisposableStack()
      const { group, dir } = releases.adopt(await Planes.make(), (one) => one.remove())
      const folder = join(dir, 'plugins')
      await cp(join(root, 'test/clients/programs', guard), folder, { recursive: true })
      const [original = ''] = await readdir(folder)
      const two = join(folder, file)
      await cp(join(folder, original), two)
      await writeFile(two.replace(/two(?=\.\w+$)/, 'helper'), '')
      const start = [...(servers[guard].start as string[]).slice(0, -4), '-p', dir, '-d', folder]
      const socket = String(servers[guard].socket).replace(planes.dir, dir)
      const query = [...start, '--dump-all-plugins']
      const own = await group.start({ plugin_servers: { own: { start, query, socket } } })
      expect((await own.askGateway('POST', '/plugins', { name: 'two' })).status).to.equal(201)
      expect(await troop(own, 'plugin', 'check', '--server', 'own')).to.not.match(/^failed|helper/)

      await writeFile(two, source)
      expect(await troop(own, 'plugin', 'check', '--server', 'own'))
        .to.match(/^failed/)
        .and.include(reason)
      expect(await troop(own, 'check')).to.include(reason)
      expect(await troop(own, 'reload'))
        .to.include(reason)
        .and.not.include('delete')
      expect(own.output).to.match(/error loading plugin/)
    })

  it('replaces a server in Python that has run out of threads', async () => {
    const pid = await pidOf('python-guard')
    await statusOf('python-guard', { 'x-task': 'exhaust' })
    expect(await pidOf('python-guard')).to.not.equal(pid)
  })

  it('replaces only the servers that may have changed at a reload, and fails no request', async () => {
    const reload = async () => {
      const before = await Promise.all(guards.map(pidOf))
      expect(await statusesDuring(guards, key, () => troop(node, 'reload'))).to.deep.equal([200])
      const after = await Promise.all(guards.map(pidOf))
      for (const pid of before) await until(async () => after.includes(pid) || !(await isRunning(pid)))
      return guards.filter((_, index) => before[index] !== after[index])
    }
    const from = node.output.length
    expect(await reload()).to.deep.equal(['python-guard', 'js-guard'])
    expect(node.output.slice(from)).to.not.match(/server:.*reloaded/)
    await utimes(goGuard, 0, 0)
    expect(await reload()).to.deep.equal(guards)
    await node.logged(/server:go-guard.*reloaded/, from)
  })

  it('keeps all old servers if a new one deletes the socket and then fails', async () => {
    const before = await Promise.all(guards.map(pidOf))
    const socket = `${goGuard}.socket`
    await node.configure({
      plugin_servers: {
        ...servers,
        'go-guard': { start: ['rm', socket], query: [goGuard, '-dump'], socket },
      },
    })
    expect(await troop(node, 'reload')).to.match(/^failed.*server go-guard cannot be used: it exited/s)
    await until(async () => String(await Promise.all(guards.map(pidOf))) === String(before))
    expect((await readdir(planes.dir)).join()).to.not.include(`.${node.pid}`)
  })

  it('aborts a reload whose new server never responds, and serves with the old one meanwhile', async () => {
    const before = await pidOf('go-guard')
    const silent = { start: 'sleep 3600', query: [goGuard, '-dump'], socket: `${goGuard}.socket` }
    await node.configure({ plugin_servers: { ...servers, 'go-guard': silent } })
    const reload = troop(node, 'reload')
    expect(await statusesDuring(['go-guard'], key, () => reload)).to.deep.equal([200])
    expect(await reload).to.match(/^failed.*go-guard cannot be used: it has not created the socket/s)
    expect(await pidOf('go-guard')).to.equal(before)
  })

  it('reports a server that is down in the status and in the response to a write', async () => {
    const absent = { query: [goGuard, '-dump'], socket: join(planes.dir, 'absent.socket') }
    await node.configure({ plugin_servers: { ...servers, 'go-guard': absent } })
    await troop(node, 'reload')
    expect(await statusOf('go-guard', key)).to.equal(503)
    expect(await troop(node, 'status')).to.match(/go-guard.*the plugin server is down/)
    const { headers } = await write('PATCH', '/plugins/go-guard', { tags: ['changed'] })
    expect(headers.get('x-troop-warning')).to.include('the server for the plugin go-guard is down on')
    await node.configure({})
    await troop(node, 'reload')
  })

  for (const signal of ['SIGKILL', 'SIGQUIT'] as const)
    it(`terminates all servers, even a hung one, when the node receives ${signal}`, async () => {
      process.kill(await pidOf('go-guard'), 'SIGSTOP')
      const pids = await childrenOf(node.pid)
      expect(pids).to.have.length.of.at.least(guards.length)
      node.signal(signal)
      await node.ended()
      for (const pid of pids) await until(async () => !(await isRunning(pid)))
    })

  it("starts with Kong's variables, and only warns of a server whose query fails", async () => {
    const env = {
      KONG_PLUGINS: 'bundled,go-guard',
      KONG_PREFIX: planes.dir,
      KONG_PLUGINSERVER_NAMES: 'go-guard,gone',
      KONG_PLUGINSERVER_GO_GUARD_START_CMD: `${goGuard} -kong-prefix ${planes.dir}`,
      KONG_PLUGINSERVER_GO_GUARD_QUERY_CMD: `${goGuard} -dump`,
      KONG_PLUGINSERVER_GONE_QUERY_CMD: join(planes.dir, 'gone'),
    }
    await using releases = new AsyncDisposableStack()
    const { group } = releases.adopt(await Planes.make(), (one) => one.remove())
    const kong = await group.start({ kong_env: true, database: 'postgres', status_listen: 'off' }, { env })
    expect(kong.output).to.match(/the plugin server gone cannot be used: .*ENOENT/)
    await kong.askGateway('POST', '/routes', { paths: ['/'] })
    await kong.askGateway('POST', '/plugins', { name: 'go-guard', config: { key: 'open' } })
    expect(await kong.call('/')).to.include({ status: 401, text: 'no key' })
  })

  it('works as the guide describes', async () => {
    await using releases = new AsyncDisposableStack()
    const { group } = releases.adopt(await Planes.make(), (one) => one.remove())
    const own = await group.start()
    const reader = new Reader({
      dir: own.dir,
      env: { ...process.env, ...sharedBuildCache, TROOP_CONFIG: own.configPath },
      localize: (page) =>
        page
          .replaceAll('http://127.0.0.1:8000', own.proxy)
          .replaceAll('http://127.0.0.1:8009', group.upstream.url),
      configure: (settings) => own.configure(settings),
    })
    await reader.follow('go-plugin.md')
    await writeFile(
      join(own.dir, 'wrong.yml'),
      '_format_version: "3.0"\nplugins: [{ name: door, config: { wrod: x } }]',
    )
    expect(await troop(own, 'config', 'validate', join(own.dir, 'wrong.yml'))).to.match(/^failed.*wrod/s)
  })
})
