// HTTPS servers with several sites, each with its own certificate, behind routes with `preserve_host`.

import { once } from 'node:events'
import http2, { type Http2SecureServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { createSecureContext, type TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import {
  certificate,
  certificateKey,
  sitesCertificate,
  sitesCertificateKey,
} from '../../../support/network/certificate.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe('HTTPS upstream with several sites', () => {
  let gateway: TestGateway
  let server: Http2SecureServer
  let connections: TLSSocket[]

  beforeEach(async () => {
    connections = []
    const sites = createSecureContext({ cert: sitesCertificate, key: sitesCertificateKey })
    const own = createSecureContext({ cert: certificate, key: certificateKey })
    server = http2.createSecureServer({
      allowHTTP1: true,
      SNICallback: (name, done) => {
        if (name === 'unknown.example') done(new Error('no such site'))
        else done(null, name === 'localhost' || name === 'old.example' ? own : sites)
      },
    })
    server.on('secureConnection', (socket: TLSSocket) => connections.push(socket))
    server.on('tlsClientError', () => {})
    server.on('request', ({ headers }, response) => {
      response.setHeader('content-type', 'application/grpc')
      response.end(String(headers.host ?? headers[':authority']))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const trust = new UpstreamTlsContext({ authorities: certificate + sitesCertificate, verify: true })
    gateway = await new TestGateway({ outbound: { tlsContext: trust, sitesMax: 2 } }).start()
  })

  afterEach(async () => {
    await gateway.stop()
    server.close()
  })

  const names = () => connections.map(({ servername }) => servername)
  const forward = (scheme: string, host: string) => {
    const url = `${scheme}://${host}:${(server.address() as AddressInfo).port}`
    route.forward(gateway, { path: '/', url, preservesHost: true })
  }
  const get = (host: string) => ask(gateway.port, '/', { headers: ['Host', host] })

  for (const host of ['127.0.0.1', 'localhost']) {
    it(`sends ${host} as server name, on a separate connection`, async () => {
      forward('https', host)
      for (const site of ['shop.example', 'a.blog.example:8000', 'SHOP.example.', 'a.blog.example'])
        expect(await get(site)).include({ status: 200, body: site })
      expect(names()).deep.equal(['shop.example', 'a.blog.example'])
    })
  }

  it("accepts only a certificate for the client's host or the service's host", async () => {
    forward('https', 'localhost')
    expect((await get('old.example')).status).equal(200)
    expect((await get('other.example')).status).equal(502)
    expect(String(gateway.lines[0]?.fields.error)).include(
      "Host: other.example. is not in the cert's altnames",
    )
  })

  it("sends the service's host as server name if the client's Host is an IP address", async () => {
    forward('https', 'localhost.')
    for (const host of ['127.0.0.1:8000', '[::1]', 'localhost'])
      expect((await get(host)).status, host).equal(200)
    expect(names()).deep.equal(['localhost'])
  })

  it("sends the client's host as server name of gRPC calls", async () => {
    forward('grpcs', '127.0.0.1')
    const client = await connectHttp2(gateway.tlsPort)
    for (const site of ['shop.example', 'a.blog.example', 'shop.example'])
      expect(await requestHttp2(client, { ':authority': site })).include({ status: 200, body: site })
    client.close()
    expect(names()).deep.equal(['shop.example', 'a.blog.example'])
  })

  it('keeps connections to a limited number of sites', async () => {
    forward('https', '127.0.0.1')
    for (const site of ['1', '2', '3', '4', '3', '1'])
      expect((await get(`${site}.blog.example`)).status).equal(200)
    expect(names()).deep.equal(['1', '2', '3', '4', '3'].map((site) => `${site}.blog.example`))
  })
})
