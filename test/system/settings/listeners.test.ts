// Real nodes with lists of listeners, on IPv6.
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { freePort } from '../../support/network/free-port.ts'
import { requireIpv6 } from '../../support/network/ipv6.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { textHeader } from '../../support/proxy/proxy-headers.ts'
import { ask, exchange } from '../../support/proxy/raw-http.ts'
import { eventually } from '../../support/wait.ts'

describe('nodes with several listeners and IPv6', () => {
  const ipv6 = { cluster_listen: '[::1]:0', cluster_listen_rpc: '[::1]:0' }
  let group: NodeGroup
  let node: NodeProcess
  /** This node takes no traffic and has no Admin API. */
  let closed: NodeProcess

  before(async function () {
    await requireIpv6(this)
    group = await NodeGroup.make()
    node = await group.start({
      ...ipv6,
      workers: 2,
      proxy_listen:
        '127.0.0.1:0 proxy_protocol, [::1]:0 reuseport backlog=16384, [::]:0 ipv6only=off, 127.0.0.1:0 http2 ssl',
      proxy_listen_ssl: 'off',
      stream_listen: '[::]:0 ipv6only=off, 127.0.0.1:0 ssl',
      admin_listen: ['[::1]:0', '127.0.0.1:0 ssl'],
      trusted_ips: ['127.0.0.1'],
      real_ip_header: 'X-Real-IP',
    })
    const off = { proxy_listen: 'off', proxy_listen_ssl: 'off', admin_listen: 'off', admin_api_listen: 'off' }
    closed = await group.start({ ...ipv6, ...off })
    await node.askGateway('POST', '/services', { name: 'echo', url: group.upstream.url })
    await node.askGateway('POST', '/services/echo/routes', { paths: ['/'] })
  })
  after(() => group?.remove())

  const portOf = (name: string) => Number(node.listeners[name]?.split(':').at(-1))
  const clientOf = async (url: string, headers = {}) =>
    ((await (await fetch(url, { headers })).json()) as { headers: JsonObject }).headers['x-real-ip']
  const troop = async ({ configPath }: NodeProcess, ...words: string[]) =>
    (await promisify(execFile)(process.execPath, [troopProgram, ...words, '-c', configPath])).stdout

  it('pass connections to the targets of a stream route, after its security plugin', async () => {
    const port = portOf('stream_listen')
    await node.askGateway('POST', '/upstreams', { name: 'pool' })
    await node.askGateway('POST', '/upstreams/pool/targets', { target: new URL(group.upstream.url).host })
    await node.askGateway('POST', '/services', { name: 'raw', url: 'tcp://pool' })
    const destinations = [{ port }, { port: portOf('stream_listen_ssl') }]
    await node.askGateway('POST', '/services/raw/routes', { protocols: ['tcp', 'tls'], destinations })
    await node.askGateway('POST', '/services/raw/plugins', {
      name: 'ip-restriction',
      config: { allow: ['127.0.0.1'] },
    })
    const { status, headers } = await ask(port, '/')
    expect([status, headers.via]).to.deep.equal([200, undefined])
    const tls = { rejectUnauthorized: false }
    expect((await ask(portOf('stream_listen_ssl'), '/', { tls })).status).to.equal(200)
    expect(await fetch(`http://[::1]:${port}`).catch(() => 'closed')).to.equal('closed')
  })

  it('serve IPv6 clients, and show IPv4 clients of [::] by their plain address', async () => {
    expect(await clientOf(node.proxy)).to.equal('::1')
    expect(await clientOf(`http://[::1]:${portOf('proxy_listen_2')}`)).to.equal('::1')
    expect(await clientOf(`http://127.0.0.1:${portOf('proxy_listen_2')}`)).to.equal('127.0.0.1')
  })

  it('take the address from real_ip_header, if the peer is trusted', async () => {
    const headers = { 'X-Real-IP': '198.51.100.1', 'X-Forwarded-For': '198.51.100.2' }
    expect(await clientOf(`http://127.0.0.1:${portOf('proxy_listen_2')}`, headers)).to.equal('198.51.100.1')
    expect(await clientOf(node.proxy, headers)).to.equal('::1')
  })

  it('put the client in X-Forwarded-For if the trusted peer has not sent that header', async () => {
    const url = `http://127.0.0.1:${portOf('proxy_listen_2')}`
    const listOf = async (more = {}) => {
      const response = await fetch(url, { headers: { 'X-Real-IP': '192.0.2.9', ...more } })
      return ((await response.json()) as { headers: JsonObject }).headers['x-forwarded-for']
    }
    expect(await listOf()).to.equal('192.0.2.9')
    expect(await listOf({ 'X-Forwarded-For': '192.0.2.8' })).to.equal('192.0.2.8, 127.0.0.1')
  })

  it('speak TLS and the PROXY protocol on the entries with these flags', async () => {
    const tls = { rejectUnauthorized: false }
    expect((await ask(node.tlsPort, '/', { tls })).status).to.equal(200)
    expect(
      (await ask(node.gatewayAdminTlsPort, '/services', { tls, headers: ['Host', 'localhost'] })).status,
    ).to.equal(200)
    const request = `${textHeader('2001:db8::7')}GET / HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n`
    expect(await exchange(portOf('proxy_listen_3'), request)).to.include('"x-real-ip":"2001:db8::7"')
  })

  it("list each entry in GET / in Kong's form", async () => {
    const { proxy_listen, proxy_listeners } = (await node.askGateway('GET', '/')).body.configuration
    expect(proxy_listen).to.have.length(4).and.include('[::1]:0 reuseport backlog=16384')
    expect(proxy_listeners[0]).to.include({ ip: '127.0.0.1', ssl: false, proxy_protocol: true })
    expect(proxy_listeners[3]).to.deep.equal({
      listener: '127.0.0.1:0 http2 ssl',
      ip: '127.0.0.1',
      port: 0,
      ssl: true,
      http2: true,
    })
  })

  it('form a cluster by their IPv6 addresses', async () => {
    const members = async () => (await node.askGateway('GET', '/cluster')).body.data as JsonObject[]
    await eventually(async () =>
      expect((await members()).filter(({ open_requests }) => open_requests !== null).length).to.equal(2),
    )
    expect((await members()).map(({ address }) => address)).to.have.members([
      node.clusterAddress,
      closed.clusterAddress,
    ])
    expect((await members()).map(({ proxy_port }) => proxy_port)).to.have.members([
      portOf('proxy_listen'),
      null,
    ])
    const { headers } = await node.askGateway('POST', '/consumers', { username: 'ada' })
    expect(headers.get('x-troop-applied')).to.equal('2/2')
  })

  it('are reached by commands, and open no listener that is set to off', async () => {
    const { listeners } = JSON.parse(await troop(closed, 'status', '--json')).status
    expect(listeners).to.have.all.keys('cluster_listen', 'cluster_listen_rpc')
    expect(await troop(node, 'config', 'export')).to.include('name: echo')
  })

  it('log the public port of port_maps in the URL of a request', async () => {
    const port = await freePort()
    const mapped = await group.start({ ...ipv6, proxy_listen: `127.0.0.1:${port}`, port_maps: `80:${port}` })
    const path = join(mapped.dir, 'requests.log')
    await mapped.askGateway('POST', '/services/echo/routes', { name: 'logged', paths: ['/logged'] })
    await mapped.askGateway('POST', '/routes/logged/plugins', { name: 'file-log', config: { path } })
    await ask(port, '/logged', { headers: ['Host', 'test'] })
    await eventually(async () =>
      expect(await readFile(path, 'utf8').catch(String)).to.include('"url":"http://test:80/logged"'),
    )
  })
})
