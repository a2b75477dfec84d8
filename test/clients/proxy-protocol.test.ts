// The PROXY protocol as HAProxy, nginx and curl send it, and as nginx reads it.
// The client has another loopback address than the load balancer.

import { existsSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.ts'
import { StreamInbound } from '../../src/proxy/inbound/stream-inbound.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { curl } from '../support/programs/curl.ts'
import { Nginx, streamModule } from '../support/programs/nginx.ts'
import { requireProgram, skipWithout } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { collect, TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'
import { until } from '../support/wait.ts'

describe('the PROXY protocol', () => {
  const client = '127.0.0.7'
  const versions = { http: ['--http1.1', '--http2-prior-knowledge'], https: ['--http1.1', '--http2'] }
  let dir: string
  let upstream: Upstream
  let gateway: TestGateway
  let balancer: ServerProcess | Nginx | undefined

  before(async function () {
    requireProgram(this, 'curl')
    dir = await mkdtemp(join(tmpdir(), 'troop-proxy-protocol-'))
    await writeFile(join(dir, 'pair.pem'), certificate + certificateKey)
  })
  after(async () => {
    if (dir) await rm(dir, { recursive: true })
  })
  beforeEach(async () => {
    balancer = undefined
    upstream = await new Upstream().start()
    gateway = await new TestGateway({
      proxyProtocol: true,
      trustedIps: ['127.0.0.1'],
      sendsProxyHeader: true,
    }).start()
    route.forward(gateway, { path: '/', url: upstream.url, streamsBodies: true })
  })
  afterEach(async () => {
    await balancer?.stop()
    await gateway.stop()
    await upstream.stop()
  })

  const portFor = (scheme: string) => (scheme === 'https' ? gateway.tlsPort : gateway.port)

  async function startHaproxy(context: Mocha.Context, bind: string, backend: string): Promise<number> {
    const config = join(dir, 'haproxy.cfg')
    const defaults = 'defaults\n mode tcp\n timeout connect 60s\n timeout client 60s\n timeout server 60s\n'
    balancer = await ServerProcess.start(requireProgram(context, 'haproxy'), (port) => {
      writeFileSync(
        config,
        `global\n maxconn 100\n${defaults}listen troop\n bind 127.0.0.1:${port} ${bind}\n ${backend}\n`,
      )
      return ['-db', '-f', config]
    })
    return balancer.port
  }

  /** The client also claims another address, which the gateway must not believe. */
  async function addressSeen(url: string, ...options: readonly string[]): Promise<string> {
    const claim = ['--header', 'X-Forwarded-For: 198.51.100.1']
    return JSON.parse(await curl('--insecure', '--interface', client, ...claim, ...options, url)).headers[
      'x-real-ip'
    ]
  }

  for (const scheme of ['http', 'https'] as const) {
    for (const option of ['send-proxy', 'send-proxy-v2']) {
      it(`reports the client address of ${scheme} behind HAProxy with ${option}`, async function () {
        const port = await startHaproxy(this, '', `server one 127.0.0.1:${portFor(scheme)} ${option}`)
        for (const version of versions[scheme]) {
          expect(await addressSeen(`${scheme}://127.0.0.1:${port}`, version), version).to.equal(client)
        }
      })
    }

    it(`reports the client address of ${scheme} behind nginx`, async function () {
      const program = requireProgram(this, 'nginx')
      if (!existsSync(streamModule)) skipWithout(this, streamModule)
      const pass = `proxy_pass 127.0.0.1:${portFor(scheme)}; proxy_protocol on;`
      balancer = await Nginx.start(program, ({ port }) => `server { listen 127.0.0.1:${port}; ${pass} }`, {
        block: 'stream',
      })
      for (const version of versions[scheme]) {
        expect(await addressSeen(`${scheme}://127.0.0.1:${balancer.port}`, version), version).to.equal(client)
      }
    })
  }

  for (const [route, service] of [
    ['tcp', 'tcp'],
    ['tcp', 'tls'],
    ['tls', 'tcp'],
    ['tls', 'tls'],
    ['tls_passthrough', 'tcp'],
  ] as const) {
    it(`passes the client address from a route for ${route} to nginx as a service for ${service}`, async function () {
      const [host, pair] = ['127.0.0.1', join(dir, 'pair.pem')]
      const ssl = service === 'tls' || route === 'tls_passthrough' ? 'ssl' : ''
      balancer = await Nginx.start(
        requireProgram(this, 'nginx'),
        ({ port }) => `server {
          listen ${host}:${port} proxy_protocol ${ssl}; ssl_certificate ${pair}; ssl_certificate_key ${pair};
          return 200 "$proxy_protocol_addr $proxy_protocol_server_port"; }`,
      )
      const inbound = new StreamInbound({
        limits: {},
        handler: gateway.gateway.handleStream,
        clock: systemClock,
        logger: collect(gateway.lines),
        counters: gateway.counters,
        ...(route !== 'tcp' && { tls: { pair: { certificate, key: certificateKey }, policy: undefined } }),
      })
      const { port } = await inbound.start({ host, port: 0 })
      const { id } = gateway.add('services', {
        protocol: service,
        host,
        port: balancer.port,
        tls_verify: false,
      })
      gateway.add('routes', { protocols: [route], destinations: [{ port }], service: id as string })
      const url = `${route === 'tcp' ? 'http' : 'https'}://${host}:${port}`
      const seen = await curl('--insecure', '--interface', client, url).finally(() => inbound.stop())
      expect(seen).to.equal(`${client} ${port}`)
    })
  }

  it('skips the extensions of an HAProxy that terminates TLS', async function () {
    const extensions = 'send-proxy-v2-ssl proxy-v2-options authority,crc32c,ssl-cipher'
    const port = await startHaproxy(
      this,
      `ssl crt ${join(dir, 'pair.pem')}`,
      `server one 127.0.0.1:${gateway.port} ${extensions}`,
    )
    expect(await addressSeen(`https://127.0.0.1:${port}`)).to.equal(client)
  })

  it("passes HAProxy's health check without a warning", async function () {
    const server = `server one 127.0.0.1:${gateway.port} send-proxy-v2 check inter 30s`
    await startHaproxy(
      this,
      '',
      `option httpchk GET /check HTTP/1.1\n http-check send hdr Host test\n ${server}`,
    )
    await until(() => upstream.seen.length > 0)
    expect(upstream.seen[0]?.headers).to.include({ 'x-real-ip': '127.0.0.1' })
    expect(gateway.lines).to.deep.equal([])
  })

  it("accepts curl's PROXY header, over HTTP and HTTPS", async () => {
    for (const scheme of ['http', 'https']) {
      const url = `${scheme}://127.0.0.1:${portFor(scheme)}`
      const claim = ['--header', 'X-Forwarded-For: 198.51.100.1']
      // The header contains curl's own address, which is trusted, so the address that curl claims is used.
      const { headers } = JSON.parse(await curl('--insecure', '--haproxy-protocol', ...claim, url))
      expect(headers, scheme).to.include({ 'x-real-ip': '198.51.100.1' })
    }
  })
})
