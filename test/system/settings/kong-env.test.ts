// A node whose behaviour comes from the variables of Kong.
import { X509Certificate } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { expect } from 'chai'
import {
  certificate,
  certificateKey,
  sitesCertificate,
  sitesCertificateKey,
} from '../../support/network/certificate.ts'
import { DnsServer } from '../../support/network/dns-server.ts'
import { UdpSink } from '../../support/network/udp-sink.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { ask, connectTls, exchange } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

describe("a node with Kong's variables", () => {
  let group: NodeGroup
  let dns: DnsServer
  let udp: UdpSink
  let node: NodeProcess
  let env: Record<string, string>
  let gateway: { readonly routes: readonly object[] } & Record<string, unknown>

  before(async () => {
    group = await NodeGroup.make()
    dns = await new DnsServer().start()
    dns.names.set('by-dns.test', { addresses: ['127.0.0.1'], ttlSeconds: 60 })
    const settings = { kong_env: true, admin_ssl_listen: '127.0.0.1:0', cluster: patientCluster }
    node = await NodeProcess.prepare(group.database, settings)
    group.nodes.push(node)
    const { port } = new URL(group.upstream.url)
    const services = ['by-dns', 'by-file'].map((name) => ({
      name,
      url: `http://${name}.test:${port}`,
      routes: [{ name, paths: [`/${name}`] }],
    }))
    udp = await new UdpSink().start()
    const azure = { appname: 'by-file', hostdomain: `test:${port}`, https: false, functionname: 'orders' }
    const plugins = [
      { name: 'azure-functions', config: azure },
      { name: 'forward-auth', config: { uri: `http://by-dns.test:${port}/allow` } },
      { name: 'http-log', config: { http_endpoint: `http://by-file.test:${port}/logs` } },
      {
        name: 'pre-function',
        config: {
          access: [`assert(require("resty.http").new():request_uri("http://by-file.test:${port}/"))`],
        },
      },
      { name: 'udp-log', config: { host: 'by-dns.test', port: udp.port } },
    ]
    const routes = [
      { name: 'function', paths: ['/function'], plugins },
      { name: 'guarded', paths: ['/guarded'], service: 'by-file', plugins: [{ name: 'key-auth' }] },
    ]
    const certificates = [
      { cert: '{vault://env/cert}', key: '{vault://env/key}', snis: [{ name: 'vault.test' }] },
    ]
    gateway = { _format_version: '3.0', services, routes, certificates }
    await writeFile(join(node.dir, 'kong.json'), JSON.stringify(gateway))
    await writeFile(join(node.dir, 'hosts'), '127.0.0.1 by-file.test\n')
    env = {
      KONG_DATABASE: 'off',
      KONG_DECLARATIVE_CONFIG: join(node.dir, 'kong.json'),
      KONG_DNS_RESOLVER: dns.address,
      KONG_UNTRUSTED_LUA_SANDBOX_REQUIRES: 'resty.http',
      KONG_DNS_HOSTSFILE: join(node.dir, 'hosts'),
      KONG_PLUGINS: 'cors,own-auth',
      KONG_VAULT_ENV_PREFIX: 'APP_',
      APP_CERT: sitesCertificate,
      APP_KEY: sitesCertificateKey,
      KONG_SSL_CERT: certificate,
      KONG_SSL_CERT_KEY: Buffer.from(certificateKey).toString('base64'),
      KONG_HEADERS: 'off',
      KONG_HEADERS_UPSTREAM: '',
      KONG_NGINX_HTTP_CLIENT_MAX_BODY_SIZE: '1k',
      KONG_NGINX_HTTP_SENDFILE: 'on',
    }
    node.how = { env }
    await node.launch()
  })
  after(async () => {
    await group?.remove()
    await Promise.all([dns?.stop(), udp?.stop()])
  })

  const proxyPort = () => Number(new URL(node.proxy).port)

  it('serves the file, and resolves its hosts by the configured DNS server and hosts file', async () => {
    expect((await node.call('/by-dns')).status).to.equal(200)
    expect((await node.call('/by-file')).status).to.equal(200)
    expect(dns.asked).to.include('A by-dns.test').and.not.include('A by-file.test')
  })

  it('resolves the servers of plugins through the configured DNS server and hosts file too', async () => {
    expect((await node.call('/function')).body).to.include({ url: '/api/orders' })
    await udp.first(1)
    await until(() => group.upstream.seen.some(({ url }) => url === '/logs'))
  })

  it('runs a security plugin that KONG_PLUGINS leaves out', async () => {
    expect((await node.call('/guarded')).status).to.equal(401)
  })

  it('does not serve a route whose plugin is listed in KONG_PLUGINS but is not installed', async () => {
    const route = { name: 'own', paths: ['/own'], service: 'by-file', plugins: [{ name: 'own-auth' }] }
    const changed = { ...gateway, routes: [...gateway.routes, route] }
    await writeFile(join(node.dir, 'kong.json'), JSON.stringify(changed))
    await node.logged(/own-auth.*files refused/)
    expect((await node.call('/own')).status).to.equal(404)
  })

  async function expectCertificate(servername: string, pem: string): Promise<void> {
    const socket = await connectTls(node.tlsPort, { servername, rejectUnauthorized: false })
    const { fingerprint256 } = socket.getPeerCertificate()
    socket.destroy()
    expect(fingerprint256).to.equal(new X509Certificate(pem).fingerprint256)
  }

  it('reads references with the prefix of the vault', async () => {
    await expectCertificate('vault.test', sitesCertificate)
    expect(node.output).not.to.include('{vault://')
  })

  it('presents the certificate that a variable holds', () => expectCertificate('other.test', certificate))

  it('logs a variable that has no effect, once', () => {
    expect(node.output.match(/KONG_NGINX_HTTP_SENDFILE: has no effect/g)).to.have.length(1)
  })

  it('hides its own headers, even when it rejects an invalid request', async () => {
    const { headers, body } = await node.call('/by-file')
    expect([...headers.keys()].filter((name) => /^(via|x-kong-)/.test(name))).to.deep.equal([])
    expect(body.headers).not.to.have.property('x-kong-request-id')
    const refused = await exchange(proxyPort(), 'GET / HTTP/1.1\r\nno header\r\n\r\n')
    expect(refused)
      .to.match(/^HTTP\/1.1 400 /)
      .and.not.match(/^(server|x-kong-)/im)
  })

  it('rejects a body above the limit', async () => {
    const request = { method: 'POST', headers: ['Host', 'test', 'Content-Length', '1025'], isOpen: true }
    expect((await ask(proxyPort(), '/by-file', request)).status).to.equal(413)
  })

  it("accepts only Kong's default ciphers for the proxy and the Admin API, also after a reload", async () => {
    const accepts = (port: number, options: ConnectionOptions) =>
      connectTls(port, { ...options, maxVersion: 'TLSv1.2', rejectUnauthorized: false }).then(
        (socket) => Boolean(socket.destroy()),
        () => false,
      )
    const outcomes = () =>
      Promise.all(
        [node.tlsPort, node.gatewayAdminTlsPort].flatMap((port) =>
          ['ECDHE+AESGCM', 'ECDHE+SHA256+AES128:!AESGCM'].map((ciphers) => accepts(port, { ciphers })),
        ),
      )
    expect(await outcomes()).to.deep.equal([true, false, true, false])
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    expect(await outcomes()).to.deep.equal([true, false, true, false])
  })

  it('queries the DNS server again after a reload', async () => {
    expect((await node.call('/by-dns')).status).to.equal(200)
    dns.names.delete('by-dns.test')
    const from = node.output.length
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/, from)
    expect((await node.call('/by-dns')).status).to.equal(503)
  })

  it('shows in troop check which variable gave a setting', async () => {
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
    const output = await runProgram(
      'env',
      ...variables,
      process.execPath,
      troopProgram,
      'check',
      '-c',
      node.configPath,
    )
    expect(output).to.include('proxy.body_max: from KONG_NGINX_HTTP_CLIENT_MAX_BODY_SIZE')
  })
})
