// Requests through routes and services of a real node, with rows that SQL has written.
import { readFile } from 'node:fs/promises'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import type { Row } from '../../../src/base/json.ts'
import { packageVersion } from '../../../src/base/os/version.ts'
import { sitesCertificate, sitesCertificateKey } from '../../support/network/certificate.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { GrpcClient, GrpcServer } from '../../support/proxy/grpc-server.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { connectTls } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

describe('routes of a node', () => {
  let group: NodeGroup
  let node: NodeProcess
  let ca: string
  let service: string

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start()
    ca = await readFile(join(node.dir, 'work', 'ssl', 'troop-default.crt'), 'utf8')
    service = await insert('services', { host: '127.0.0.1', port: group.upstream.port, protocol: 'http' })
    await insert('routes', { paths: ['/x'], service })
  })
  after(() => group?.remove())

  /** Returns the id of the row. */
  async function insert(entity: string, row: Row): Promise<string> {
    const protocols = ['routes', 'plugins'].includes(entity) ? { protocols: ['http', 'https'] } : {}
    const all = Object.entries({ ...protocols, ...row })
    const values = all.map(([, value]) => (typeof value === 'object' ? JSON.stringify(value) : value))
    const columns = all.map(([name]) => name).join()
    const places = all.map((_, i) => `$${i + 1}`).join()
    const sql = `insert into gateway_${entity} (${columns}) values (${places}) returning id`
    return (await group.database.query(sql, values))[0].id
  }

  /** Waits until the node has applied all that was written. */
  async function get(path: string, headers: Record<string, string> = {}): Promise<TestResponse> {
    const [head] = await group.database.query('select max(position) as position from events')
    return await node.call(path, { headers: { 'x-troop-min-position': String(head.position), ...headers } })
  }

  it('reflect changes to the tables from the next request on', async () => {
    expect((await get('/x/1')).body.url).equal('/1')
    const database = group.database
    await database.query(`update gateway_services set path = '/deep' where id = $1`, [service])
    expect((await get('/x/1')).body.url).equal('/deep/1')
    const plugin = await insert('plugins', {
      name: 'correlation-id',
      service,
      config: { header_name: 'X-Mine', generator: 'uuid', echo_downstream: true },
    })
    expect((await get('/x')).headers.has('x-mine')).equal(true)
    await database.query('update gateway_services set enabled = false')
    expect((await get('/x')).status).equal(404)
    await database.query(`update gateway_services set enabled = true, path = null`)
    await database.query('delete from gateway_plugins where id = $1', [plugin])
    expect((await get('/x')).headers.has('x-mine')).equal(false)
    node.signal('SIGTERM')
    await node.ended()
    await node.revive()
    expect((await get('/x/1')).body.url).equal('/1')
  })

  it('serve HTTP/2', async () => {
    const session = await connectHttp2(node.tlsPort, ca)
    const { status, body } = await requestHttp2(session, { ':path': '/x/2' })
    session.destroy()
    expect(status).equal(200)
    expect(JSON.parse(body).headers).include({
      via: `2 troop/${packageVersion()}`,
      'x-forwarded-proto': 'https',
    })
  })

  it('proxy WebSockets', async () => {
    const server = new WebSocketServer({ port: 0, host: '127.0.0.1' })
    server.on('connection', (socket) => socket.on('message', (data) => socket.send(`told ${data}`)))
    await nextEvent(server, 'listening')
    const { port } = server.address() as AddressInfo
    const sockets = await insert('services', { host: '127.0.0.1', port, protocol: 'http' })
    await insert('routes', { paths: ['/ws'], service: sockets })
    await get('/x')
    const socket = new WebSocket(`${node.proxy.replace('http', 'ws')}/ws`)
    await nextEvent(socket, 'open')
    socket.send('a')
    expect(String((await nextEvent(socket, 'message'))[0])).equal('told a')
    socket.terminate()
    server.close()
  })

  it('proxy gRPC, and reject other requests to a gRPC route', async () => {
    const server = await new GrpcServer().start()
    const calls = await insert('services', { host: '127.0.0.1', port: server.port, protocol: 'grpc' })
    await insert('routes', { protocols: ['grpc', 'grpcs'], paths: ['/test.Echo/'], service: calls })
    expect((await get('/test.Echo/one')).status).equal(415)
    const client = new GrpcClient(node.tlsPort, ca)
    expect(await client.one('one', 'hello')).include({ message: 'hello', code: 0 })
    expect(await client.one('fail', '')).include({ code: 9, details: 'nö: 100 %' })
    client.close()
    server.stop()
  })

  it('present the certificate of the most specific server name', async () => {
    const certificate = await insert('certificates', { cert: sitesCertificate, key: sitesCertificateKey })
    const nameOf = async (servername: string) => {
      await get('/x')
      const socket = await connectTls(node.tlsPort, { servername, rejectUnauthorized: false })
      const { subject } = socket.getPeerCertificate()
      socket.destroy()
      return subject.CN
    }
    expect(await nameOf('shop.example')).not.equal('shop.example')
    await insert('snis', { name: '*.blog.example', certificate })
    expect(await nameOf('a.blog.example')).equal('shop.example')
    expect(await nameOf('a.b.blog.example')).not.equal('shop.example')
    await insert('snis', { name: 'shop.example', certificate })
    expect(await nameOf('SHOP.example')).equal('shop.example')
  })
})
