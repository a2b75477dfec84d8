// Each protocol and each kind of plugin, written through one node and served by a real node.
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { freePort } from '../../support/network/free-port.ts'
import { asReader, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { connectTls, exchange } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

describe('traffic through a cluster', () => {
  let cluster: SharedCluster

  before(async () => {
    cluster = await sharedCluster()
    await cluster.addRoute('secure')
    await cluster.write('POST', '/certificates', {
      cert: certificate,
      key: certificateKey,
      snis: ['localhost'],
    })
  })

  it('serves HTTPS with a stored certificate', async () => {
    const socket = await connectTls(cluster.two.tlsPort, { ca: certificate, servername: 'localhost' })
    socket.write('GET /secure HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n')
    const response = (await socket.toArray()).join('')
    expect(response)
      .to.match(/^HTTP\/1\.1 200 /)
      .and.include('"x-forwarded-proto":"https"')
  })

  it('serves HTTP/2 with and without TLS', async () => {
    const { tlsPort, proxy } = cluster.two
    for (const [port, ca] of [
      [tlsPort, certificate],
      [Number(new URL(proxy).port), null],
    ] as const) {
      const session = await connectHttp2(port, ca)
      const { status, body } = await requestHttp2(session, { ':path': '/secure/page' })
      session.destroy()
      expect([status, JSON.parse(body).url]).to.deep.equal([200, '/page'])
    }
  })

  it('passes the messages of a WebSocket in both directions, until end-requests ends it', async () => {
    const server = new WebSocketServer({ port: 0, host: '127.0.0.1' })
    server.on('connection', (socket) => socket.on('message', (data) => socket.send(`told ${data}`)))
    await nextEvent(server, 'listening')
    try {
      await cluster.addRoute('socket', `http://127.0.0.1:${(server.address() as AddressInfo).port}`)
      const client = new WebSocket(`${cluster.two.proxy.replace('http', 'ws')}/socket`)
      await nextEvent(client, 'open')
      client.send('hello')
      expect(String((await nextEvent(client, 'message'))[0])).to.equal('told hello')
      const closed = nextEvent(client, 'close')
      expect(await cluster.troop('end-requests', 'route', 'socket')).to.equal(
        'Ended 1 WebSocket of route socket, on 2 of 2 nodes.\n',
      )
      await closed
    } finally {
      for (const socket of server.clients) socket.terminate()
      server.close()
    }
  })

  it('shows a failed request live, logs who watches, and lists the request afterwards', async () => {
    const target = `127.0.0.1:${await freePort()}`
    await cluster.addRoute('dead', `http://${target}`)
    const refused = await cluster.one.askGateway('GET', '/cluster/requests', undefined, asReader)
    expect(refused.status).to.equal(403)
    let printed: string | undefined
    const tail = cluster.troop('tail', '--route', 'dead', '--count', '1').then((text) => (printed = text))
    await cluster.one.logged(/"caller":"[^"]+".*"filter":{"route":"dead"}.*"msg":"requests watched"/)
    await until(async () => (await cluster.two.call('/dead/7?key=1')).status === 502 && printed !== undefined)
    const line = `^[\\d:.]{12}  \\S+  #\\d+  502  GET \\S+/dead/7  -  ${target}  \\S+ m?s  refused  (\\w{32})\n$`
    const [, id = ''] = new RegExp(line).exec(await tail) ?? []
    expect(id, printed).to.not.equal('')
    expect(await cluster.troop('failures', id)).to.include(`${target} refused the connection: 502`)
  })

  it('forwards the bytes of a TCP connection unchanged, to the standby target if the primary target is dead', async () => {
    const port = Number(cluster.two.listeners.stream_listen?.split(':').at(-1))
    const target = `127.0.0.1:${cluster.upstream.port}`
    const { id } = (await cluster.write('POST', '/upstreams', { name: 'bytes' })).body
    await cluster.write('POST', '/upstreams/bytes/targets', { target: `127.0.0.1:${await freePort()}` })
    await cluster.write('POST', '/upstreams/bytes/targets', { target, failover: true })
    await cluster.write('PUT', `/upstreams/bytes/targets/${target}`, { target, weight: 5 })
    await cluster.write('POST', '/services', { name: 'bytes', url: 'tcp://bytes:1' })
    await cluster.write('POST', '/services/bytes/routes', { protocols: ['tcp'], destinations: [{ port }] })
    const response = await exchange(port, 'GET /raw HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n')
    expect(response).to.include('"url":"/raw","headers":{"host":"a","connection":"close"}')

    const { text } = await cluster.two.askGateway(
      'GET',
      `/cluster/targets?upstream=${id}`,
      undefined,
      asReader,
    )
    expect(text).to.include('"standby":"waiting"')
    await cluster.addRoute('spare', 'http://bytes')
    expect(await cluster.troop('explain', 'http://localhost/spare')).to.include(`standby: ${target}`)
    await cluster.write('DELETE', '/upstreams/bytes')
  })

  it('runs a snippet of Lua', async () => {
    await cluster.addRoute('snippet')
    const access = ['kong.response.exit(418, "brewed " .. kong.request.get_query_arg("kind"))']
    await cluster.write('POST', '/routes/snippet/plugins', { name: 'pre-function', config: { access } })
    expect(await cluster.two.call('/snippet?kind=tea')).to.include({ status: 418, text: 'brewed tea' })
  })

  it("gives Lua code the node's settings under Kong's names, without secrets", async () => {
    await cluster.addRoute('settings')
    const access = [
      'local c = kong.configuration; kong.response.exit(200, { c.role, c.database, type(c.pg_password) })',
    ]
    await cluster.write('POST', '/routes/settings/plugins', { name: 'pre-function', config: { access } })
    expect((await cluster.two.call('/settings')).body).to.deep.equal(['traditional', 'postgres', 'nil'])
  })

  it("gives Lua code the cluster's id and the node's totals", async () => {
    await cluster.addRoute('totals')
    const access = [
      'kong.response.exit(200, { id = kong.cluster.get_id(), totals = kong.nginx.get_statistics() })',
    ]
    await cluster.write('POST', '/routes/totals/plugins', { name: 'pre-function', config: { access } })
    const { id, totals } = (await cluster.two.call('/totals')).body
    expect(id).to.match(/^[\da-f-]{36}$/)
    expect((await cluster.one.call('/totals')).body.id).to.equal(id)
    expect(totals.connections_active).to.be.above(0)
    expect((await cluster.two.call('/totals')).body.totals.total_requests).to.be.above(totals.total_requests)
  })

  it('runs custom plugins in JavaScript and in Lua', async () => {
    await cluster.addRoute('custom')
    for (const name of ['stamp', 'lua-stamp'])
      await cluster.write('POST', '/routes/custom/plugins', { name, config: { word: `by ${name}` } })
    const { headers } = (await cluster.two.call('/custom')).body
    expect(headers).to.include({ 'x-stamp': 'by stamp', 'x-lua-stamp': 'by lua-stamp' })
  })

  it('counts the requests of all workers in the metrics', async () => {
    const { one } = cluster
    await cluster.addRoute('counted')
    await cluster.write('POST', '/routes/counted/plugins', {
      name: 'prometheus',
      config: { status_code_metrics: true },
    })
    for (let i = 0; i < 4; i++) await one.call('/counted', { headers: { connection: 'close' } })
    const counted = async () => {
      const { text } = await one.askGateway('GET', '/metrics', undefined, asReader)
      return Number(/^kong_http_requests_total\{.*route="counted",code="200".*\} (\d+)$/m.exec(text)?.[1])
    }
    await eventually(async () => expect(await counted()).to.be.at.least(4))
    expect(await counted()).to.equal(4)
  })

  it('writes a request to the access log, without its key', async () => {
    await cluster.addRoute('logged')
    await cluster.write('POST', '/routes/logged/plugins', { name: 'key-auth' })
    await cluster.two.call('/logged?apikey=secret')
    await cluster.two.logged(/GET \/logged.*\n/)
    expect(cluster.two.output).to.match(
      /^127\.0\.0\.1 - - \[.+\] "GET \/logged\?apikey=REDACTED HTTP\/1\.1" 401 /m,
    )
  })
})
