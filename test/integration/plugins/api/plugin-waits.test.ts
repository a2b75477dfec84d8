// Tests plugin calls to servers that hang. A call is cancelled when its client disconnects, and the number of
// open calls is limited.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'
import { begin } from '../../../support/proxy/raw-http.ts'
import { eventually, until } from '../../../support/wait.ts'

describe('calls of plugins to a server that hangs', () => {
  let plugin: RoutePlugin
  let clock: ManualClock
  let server: Server
  let port: number
  let sockets: Set<Socket>

  beforeEach(async () => {
    sockets = new Set()
    server = createServer((socket) => {
      sockets.add(socket)
      socket
        .on('error', () => {})
        .on('close', () => sockets.delete(socket))
        .resume()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    port = (server.address() as AddressInfo).port
  })
  afterEach(async () => {
    server.close()
    for (const socket of sockets) socket.destroy()
    await plugin?.stop()
  })

  async function start(name: string, config: JsonObject, callsMax = 4): Promise<void> {
    clock = new ManualClock()
    const lua = luaOptions({ modules: ['resty.http', 'resty.redis'] })
    plugin = await RoutePlugin.start(name, { pluginClock: clock, callsMax, lua })
    await plugin.configure(config)
  }

  const counts = () => plugin.gateway.pluginCounters.all()
  const openRequests = () => new ProxyCounters(plugin.gateway.counters).get('open')
  const connectedClients = () => new ProxyCounters(plugin.gateway.counters).get('active')
  const times = <T>(length: number, act: (i: number) => T) => Array.from({ length }, (_, i) => act(i))

  /** Sends a request, and returns a function that disconnects its client. */
  function visit(...headers: string[]): () => void {
    const { answer, abandon } = begin(plugin.gateway.port, '/', { headers: ['Host', 'test', ...headers] })
    answer.catch(() => undefined)
    return abandon
  }

  async function expectNoTrace(): Promise<void> {
    await until(() => openRequests() === 0 && counts().callsOpen === 0)
    expect([plugin.upstream.seen, plugin.gateway.lines.filter(({ fields }) => fields.error)]).deep.equal([
      [],
      [],
    ])
  }

  const httpCall = () => `require("resty.http").new():request_uri("http://127.0.0.1:${port}")`

  /** Opens as many calls as the server may hold, and returns the functions that disconnect their clients. */
  async function reachBound(): Promise<(() => void)[]> {
    const clients = times(4, () => visit())
    await eventually(() => expect(sockets.size).equal(4))
    const { status, headers } = await plugin.send('/')
    expect([status, headers['retry-after']]).deep.equal([503, '1'])
    expect(counts()).include({ callsOpen: 4, callsRefused: 1 })
    return clients
  }

  it('get 503 at the concurrency limit, and are cancelled when their clients disconnect, for forward-auth', async () => {
    await start('forward-auth', { uri: `http://127.0.0.1:${port}` })
    for (const leave of await reachBound()) leave()
    await eventually(() => expect(sockets.size).equal(0))
    await expectNoTrace()
  })

  it('get 503 at the concurrency limit, even if Lua catches errors @slow', async () => {
    await start('pre-function', { access: [`pcall(function() ${httpCall()} end)`] })
    for (const leave of await reachBound()) leave()
    await eventually(() => expect(connectedClients()).equal(0))
    clock.advance(60_000)
    await expectNoTrace()
  })

  it('do not block calls to another server', async () => {
    await start('forward-auth', { uri: `http://127.0.0.1:${port}` })
    times(6, () => visit())
    await until(() => counts().callsRefused === 2)
    const healthy = await new Upstream().start()
    try {
      await plugin.configure({ uri: healthy.url })
      expect((await plugin.send('/')).status).equal(200)
    } finally {
      await healthy.stop()
    }
  })

  it('continue in Lua after their client disconnects, so that the code can release its lock', async () => {
    const code = `
      local isLocked = false
      return function()
        if kong.request.get_path() == "/lock" then return kong.response.exit(isLocked and 423 or 200) end
        isLocked = true
        ${httpCall()}
        isLocked = false
      end`
    await start('pre-function', { access: [code] })
    const leave = visit()
    await eventually(() => expect(sockets.size).equal(1))
    leave()
    await eventually(() => expect(connectedClients()).equal(0))
    clock.advance(60_000)
    await expectNoTrace()
    expect((await plugin.send('/lock')).status).equal(200)
  })

  describe('of ldap-auth', () => {
    const login = (i: number) => ['Authorization', `ldap ${btoa(`user${i}:secret`)}`]
    beforeEach(async () => {
      const directory = { ldap_host: '127.0.0.1', ldap_port: port, base_dn: 'dc=test', attribute: 'uid' }
      await start('ldap-auth', { ...directory, timeout: 1000 }, 100)
    })

    it('are removed from the queue when their clients disconnect', async () => {
      const clients = times(20, (i) => visit(...login(i)))
      await until(() => counts().callsOpen === 20)
      for (const leave of clients) leave()
      await eventually(() => expect(openRequests()).equal(0))
      expect(counts().callsOpen).equal(16)
    })

    it('wait no longer than the timeout, however long the queue is @slow', async () => {
      const responses = times(40, (i) => plugin.send('/', login(i)))
      await until(() => counts().callsOpen === 40 && sockets.size === 16)
      clock.advance(1000)
      expect((await Promise.all(responses)).map(({ status }) => status)).deep.equal(times(40, () => 503))
    })
  })

  it('time out if Redis sends its reply very slowly, and the request is recorded as uncounted @slow', async () => {
    server.on('connection', (socket) =>
      socket.on('data', (data) => socket.write(data.includes('eval') ? '*' : '+OK\r\n')),
    )
    const asked = new Promise((resolve) =>
      server.on('connection', (socket) => socket.on('data', (data) => data.includes('eval') && resolve(0))),
    )
    await start('rate-limiting', {
      day: 1,
      policy: 'redis',
      redis: { host: '127.0.0.1', port, timeout: 50_000 },
    })
    const response = plugin.send('/')
    await asked
    clock.advance(50_000)
    expect([(await response).status, counts().uncountedRequests]).deep.equal([200, 1])
  })

  it('cancel an introspection when the last client that shares it disconnects @slow', async () => {
    const issuer = await new ScriptedIssuer().start()
    const calls: IncomingMessage[] = []
    issuer.intercept = (request) =>
      request.url?.endsWith('/introspection') === true && calls.push(request.resume()) > 0
    try {
      await start('openid-connect', {
        issuer: issuer.url,
        client_id: 'a',
        client_secret: 'b',
        auth_methods: ['introspection'],
      })
      const [first, second] = times(2, () => visit('Authorization', 'Bearer opaque'))
      await until(() => openRequests() === 2 && calls.length === 1)
      first?.()
      await eventually(() => expect(openRequests()).equal(1))
      expect(counts().callsOpen).equal(1)
      second?.()
      await until(() => calls[0]?.socket.destroyed === true)
      await expectNoTrace()
      issuer.intercept = undefined
      expect((await plugin.send('/', ['Authorization', 'Bearer opaque'])).status).equal(401)
    } finally {
      await issuer.stop()
    }
  })
})
