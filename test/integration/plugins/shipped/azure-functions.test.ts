import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

describe('azure-functions', () => {
  let plugin: RoutePlugin
  let app: Upstream
  before(async () => {
    plugin = await RoutePlugin.start('azure-functions')
    app = await new Upstream().start()
  })
  after(() => Promise.all([plugin?.stop(), app?.stop()]))
  beforeEach(async () => {
    app.answer = undefined
    await configure()
  })

  const configure = (config: JsonObject = {}, port = app.port) =>
    plugin.configure({
      appname: '127',
      hostdomain: `0.0.1:${port}`,
      https: false,
      functionname: 'orders',
      ...config,
    })

  it('passes on the method, the query, the headers and the body, but not the path', async () => {
    await plugin.send('/other?a=%20&b', ['X-A', '1'], { method: 'DELETE', body: 'text' })
    expect(app.seen.at(-1)).include({ method: 'DELETE', url: '/api/orders?a=%20&b', body: 'text' })
    expect(app.seen.at(-1)?.headers).include({ 'x-a': '1', host: `127.0.0.1:${app.port}` })
    expect(plugin.upstream.requests).equal(0)
  })

  it("sends the gateway's forwarding headers in place of a client's", async () => {
    await plugin.send('/a', [
      'X-Real-IP',
      '192.0.2.1',
      'X-Forwarded-For',
      '192.0.2.1',
      'X-Forwarded-Proto',
      'https',
    ])
    expect(app.seen.at(-1)?.headers).include({
      'x-real-ip': '127.0.0.1',
      'x-forwarded-for': '192.0.2.1, 127.0.0.1',
      'x-forwarded-proto': 'http',
      'x-forwarded-host': 'test',
      'x-forwarded-port': String(plugin.gateway.port),
      via: '1.1 troop/1.2.3',
    })
  })

  it('joins the prefix and the name with one slash', async () => {
    for (const [routeprefix, url] of [
      ['/a/b/', '/a/b/c'],
      [null, '/c'],
    ] as const) {
      await configure({ routeprefix, functionname: '/c/' })
      await plugin.send('/')
      expect(app.seen.at(-1)?.url).equal(url)
    }
  })

  it("sends its own key, and never a client's", async () => {
    await configure({ apikey: 'own' })
    await plugin.send('/', [
      'X-Functions-Key',
      'other',
      'X-Functions-ClientId',
      'other',
      'Connection',
      'x-functions-key',
    ])
    expect(app.seen.at(-1)?.headers)
      .include({ 'x-functions-key': 'own' })
      .and.not.have.property('x-functions-clientid')
  })

  it("returns the function's error with its cookies", async () => {
    app.answer = (_request, response) => response.writeHead(404, { 'Set-Cookie': ['a=1', 'b=2'] }).end('no')
    const { status, headers, body } = await plugin.send('/')
    expect([status, body, headers['set-cookie']]).deep.equal([404, 'no', ['a=1', 'b=2']])
    expect(headers).include.keys('via', 'content-length')
  })

  for (const method of ['GET', 'POST'])
    it(`responds with 500 if the connection breaks, and does not repeat a ${method}`, async () => {
      await plugin.send('/')
      const before = app.requests
      app.answer = ({ socket }) => socket.destroy()
      expect((await plugin.send('/', [], { method })).status).equal(500)
      expect(app.requests).equal(before + 1)
    })

  it('rejects an unknown certificate only with https_verify', async () => {
    await using server = createServer({ cert: certificate, key: certificateKey }, (_request, response) =>
      response.end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    for (const https_verify of [false, true]) {
      await configure({ https: true, https_verify }, (server.address() as AddressInfo).port)
      expect((await plugin.send('/')).status).equal(https_verify ? 500 : 200)
    }
  })
})
