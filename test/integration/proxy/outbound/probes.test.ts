// Active health checks of each type, against real servers.

import { once } from 'node:events'
import http2 from 'node:http2'
import net, { type AddressInfo, type Server, type Socket } from 'node:net'
import tls from 'node:tls'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { type ProbeOptions, probe } from '../../../../src/proxy/balancing/probe.ts'
import { upstreamSettings } from '../../../../src/proxy/balancing/upstream-settings.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { upstreamRow } from '../../../support/proxy/balanced.ts'
import { GrpcServer, tlsCredentials } from '../../../support/proxy/grpc-server.ts'

describe('a health check probe', () => {
  let servers: Server[]

  beforeEach(() => {
    servers = []
  })
  afterEach(() => {
    for (const server of servers) server.close()
  })

  async function serve(server: Server): Promise<number> {
    servers.push(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  }

  /** @param answer  what the server sends after a request; undefined for nothing */
  const httpServer = (answer: string | undefined, received: string[] = []) =>
    serve(net.createServer((socket) => respond(socket, answer, received)))

  function respond(socket: Socket, answer: string | undefined, received: string[] = []): void {
    socket.on('error', () => undefined)
    socket.once('data', (data) => {
      received.push(String(data))
      if (answer !== undefined) socket.end(answer)
    })
  }

  const check = async (...given: Parameters<typeof run>) => (await run(...given))?.report

  function run(
    port: number,
    active: JsonObject = {},
    options: Partial<ProbeOptions> = {},
    row: JsonObject = {},
  ) {
    const statuses = { healthy: { http_statuses: [200] }, unhealthy: { http_statuses: [500] } }
    const { probe: settings } = upstreamSettings(
      upstreamRow('u', { ...row, healthchecks: { active: { timeout: 0.2, ...statuses, ...active } } }),
      null,
    )
    const tls = () => ({ ca: certificate })
    return probe({
      address: '127.0.0.1',
      port,
      host: 'localhost',
      settings,
      tls,
      clock: fairClock,
      onUnlisted: () => {},
      ...options,
    })
  }

  it('evaluates the status of a response', async () => {
    expect(await check(await httpServer('HTTP/1.1 200 OK\r\n\r\n'))).to.equal('success')
    expect(await check(await httpServer('HTTP/1.0 500 Oh\r\n\r\n'))).to.equal('http')
    expect(await check(await httpServer('HTTP/1.1 302 Found\r\n\r\n'))).to.equal(undefined)
    const hints = 'HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n'
    expect(await check(await httpServer(`${hints}HTTP/1.1 500 Oh\r\n\r\n`))).to.equal('http')
    expect(await check(await httpServer('220 mail ready\r\n'))).to.equal('http')
  })

  it('sends the configured path and headers, and no further lines that a value tries to inject', async () => {
    const received: string[] = []
    const headers = { 'X-Probe': ['a', 'b\r\nX-Other: c'] }
    await check(await httpServer('HTTP/1.1 200 OK\r\n\r\n', received), { http_path: '/up?x', headers })
    expect(received).to.deep.equal([
      'GET /up?x HTTP/1.1\r\nX-Probe: a\r\nX-Probe: bX-Other: c\r\nHost: localhost\r\nConnection: close\r\n\r\n',
    ])
  })

  it('sends one Host header: from its configured headers, else the one that requests use, else the target', async () => {
    const received: string[] = []
    const port = await httpServer('HTTP/1.1 200 OK\r\n\r\n', received)
    await run(port, { headers: { host: ['own.test'] } }, {}, { host_header: 'shop.test' })
    await run(port, {}, {}, { host_header: 'shop.test' })
    await run(port, {}, { host: '::1' })
    expect(received.map((head) => head.match(/^host: .*/gim))).to.deep.equal([
      ['Host: own.test'],
      ['Host: shop.test'],
      ['Host: [::1]'],
    ])
  })

  it("sends the requests' host in the TLS handshake and to gRPC servers, which also get its headers", async () => {
    const server = http2.createSecureServer({ cert: certificate, key: certificateKey })
    const seen: unknown[] = []
    server.on('secureConnection', ({ servername }) => seen.push(servername))
    server.on('stream', (stream, headers) => {
      seen.push(headers[':scheme'], headers[':authority'], headers.authorization)
      stream.respond({ 'grpc-status': 12 }, { endStream: true })
    })
    const active = { type: 'grpcs', timeout: 5, headers: { Authorization: ['key'], Connection: ['close'] } }
    const row = { host_header: 'localhost:8443' }
    expect(await check(await serve(server), active, { host: '127.0.0.1' }, row)).to.equal('success')
    expect(seen).to.deep.equal(['localhost', 'https', 'localhost:8443', 'key'])
  })

  it('reports why it has failed', async () => {
    const untrusted = await serve(tls.createServer({ cert: certificate, key: certificateKey }))
    const closed = await freePort()
    const outcomes = [
      await run(closed, { type: 'https', timeout: 5 }),
      await run(untrusted, { type: 'https', timeout: 5 }, { tls: () => ({}) }),
      await run(await httpServer('HTTP/1.1 500 Oh\r\n\r\n')),
      await run(await httpServer(undefined)),
    ]
    expect(outcomes).to.deep.equal([
      { report: 'tcp', reason: `connect ECONNREFUSED 127.0.0.1:${closed}` },
      { report: 'tcp', reason: 'TLS failed: self-signed certificate' },
      { report: 'http', reason: 'status 500' },
      { report: 'timeout', reason: 'no response within 200 ms' },
    ])
  })

  it('distinguishes refused connections, timeouts and closed connections', async () => {
    expect(await check(await freePort())).to.equal('tcp')
    expect(await check(await httpServer(undefined))).to.equal('timeout')
    expect(await check(await httpServer(''))).to.equal('tcp')
  })

  it('of type tcp only connects', async () => {
    expect(await check(await httpServer(undefined), { type: 'tcp' })).to.equal('success')
    expect(await check(await freePort(), { type: 'tcp' })).to.equal('tcp')
  })

  it('of type https verifies the certificate, unless verification is off', async () => {
    const server = tls.createServer({ cert: certificate, key: certificateKey }, (socket) =>
      respond(socket, 'HTTP/1.1 200 OK\r\n\r\n'),
    )
    server.on('tlsClientError', () => undefined)
    const port = await serve(server)
    const https = { type: 'https', timeout: 5 }
    expect(await check(port, https)).to.equal('success')
    expect(await check(port, https, { host: 'other.test' })).to.equal('tcp')
    expect(await check(port, { ...https, https_sni: 'localhost' }, { host: 'other.test' })).to.equal(
      'success',
    )
    expect(await check(port, https, { tls: () => ({}) })).to.equal('tcp')
    const unverified = { ...https, https_verify_certificate: false }
    expect(await check(port, unverified, { host: 'other.test', tls: () => ({}) })).to.equal('success')
  })

  it("of type grpc calls the server's health service @slow", async () => {
    for (const type of ['grpc', 'grpcs']) {
      const credentials = type === 'grpcs' ? tlsCredentials() : undefined
      const server = await new GrpcServer().start(credentials)
      // This server has no health checks.
      expect(await check(server.port, { type, timeout: 5 }), type).to.equal('success')
      for (const [status, report] of [
        ['SERVING', 'success'],
        ['NOT_SERVING', 'http'],
      ] as const) {
        const checked = await new GrpcServer().start(credentials, undefined, status)
        expect(await check(checked.port, { type, timeout: 5 }), type).to.equal(report)
        checked.stop()
      }
      server.stop()
    }
    expect(await check(await httpServer('HTTP/1.1 200 OK\r\n\r\n'), { type: 'grpc', timeout: 5 })).to.equal(
      'http',
    )
  })
})
