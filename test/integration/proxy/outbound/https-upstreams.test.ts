// Upstreams that speak TLS, on real sockets.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import https from 'node:https'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { systemRandom } from '../../../../src/base/random.ts'
import { makeSelfSigned } from '../../../../src/node/host/self-signed.ts'
import type { KeyPair } from '../../../../src/plugins/api/plugin.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { forRoutesAndApis } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { root } from '../../../support/sources.ts'

forRoutesAndApis('HTTPS upstreams', (model) => {
  const trusting = { tlsContext: new UpstreamTlsContext({ authorities: certificate, verify: true }) }
  let gateway: TestGateway
  let server: https.Server
  /** The SNI name of each request's connection, and the connections themselves. */
  let names: unknown[]
  let sockets: Set<unknown>

  beforeEach(async () => {
    names = []
    sockets = new Set()
    server = https.createServer(
      { cert: certificate, key: certificateKey },
      ({ socket, headers }, response) => {
        names.push((socket as TLSSocket).servername)
        sockets.add(socket)
        response.end(`told ${headers.host}`)
      },
    )
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    gateway = await new TestGateway().start()
  })

  afterEach(async () => {
    await gateway.stop()
    server.closeAllConnections()
    server.close()
  })

  async function restart(options: TestGatewayOptions): Promise<void> {
    await gateway.stop()
    gateway = await new TestGateway(options).start()
  }

  const port = () => (server.address() as AddressInfo).port
  const forward = (url: string, host = 'test') => model.forward(gateway, { host, url })

  it('responds with 502 to an untrusted upstream certificate, and logs the reason', async () => {
    const subject = forward(`https://localhost:${port()}`)
    expect((await ask(gateway.port, '/')).status).equal(502)
    expect(names).deep.equal([])
    const { sentence, fields } = gateway.lines[0] as { sentence: string; fields: Record<string, unknown> }
    expect(sentence).equal('an upstream fails')
    expect(fields).include({ [model.subject]: subject.id, reason: 'tls' })
    expect(fields.error).include({
      code: 'upstream-invalid',
      hint: 'add the CA that signed its certificate to proxy.upstream_certificate_authority',
    })
    expect(String(fields.error)).match(/the upstream failed: self-signed certificate/)
  })

  it("sends the upstream's name by SNI, and trusts configured CAs", async () => {
    await restart({ outbound: trusting })
    forward(`https://localhost:${port()}`)
    expect((await ask(gateway.port, '/')).status).equal(200)
    forward(`https://localhost.:${port()}`, 'dotted')
    expect((await ask(gateway.port, '/', { headers: ['Host', 'dotted'] })).status).equal(200)
    expect(names, 'without the dot of a complete name').deep.equal(['localhost', 'localhost'])
  })

  it("trusts only the system's and the configured CAs @slow", async () => {
    const dir = await mkdtemp(join(tmpdir(), 'troop-trust-'))
    const systems = join(dir, 'system.pem')
    const own = newPair()
    await writeFile(systems, certificate)
    const others = [own, newPair()].map((pair) =>
      https.createServer({ cert: pair.certificate, key: pair.key }),
    )
    for (const other of others) await once(other.listen(0, '127.0.0.1'), 'listening')
    const ports = [server, ...others].map((server) => (server.address() as AddressInfo).port)
    const told = await connectElsewhere(systems, own.certificate, ports)
    expect(told).deep.equal(['trusted', 'trusted', 'DEPTH_ZERO_SELF_SIGNED_CERT'])
    for (const other of others) other.close()
    await rm(dir, { recursive: true })
  })

  it('responds with 502 if the certificate has another name, unless verification is off', async () => {
    await restart({ outbound: trusting })
    forward(`https://127.0.0.1:${port()}`)
    expect((await ask(gateway.port, '/')).status).equal(502)
    expect(String(gateway.lines[0]?.fields.error)).match(/does not match certificate's altnames/)
    await restart({ outbound: { tlsContext: new UpstreamTlsContext({ verify: false }) } })
    forward(`https://127.0.0.1:${port()}`)
    expect((await ask(gateway.port, '/')).status).equal(200)
    // An IP address does not match a name in the certificate.
    expect(names).deep.equal([false])
  })

  it('responds with 502 if the upstream does not speak TLS or closes during the handshake', async () => {
    const plain = createServer((socket) => socket.on('error', () => {}).end('HTTP/1.1 200 OK\r\n\r\n'))
    await new Promise<void>((resolve) => plain.listen(0, '127.0.0.1', resolve))
    await restart({ outbound: trusting })
    forward(`https://localhost:${(plain.address() as AddressInfo).port}`)
    expect((await ask(gateway.port, '/')).status).equal(502)
    plain.close()
  })

  it('responds with 504 if the handshake exceeds the connect timeout', async () => {
    const accepted = new Set<{ destroy(): unknown }>()
    const silent: Server = createServer((socket) => void accepted.add(socket.on('error', () => {})))
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
    await restart({ outbound: { ...trusting, timeouts: { connectMs: 100 } } })
    forward(`https://localhost:${(silent.address() as AddressInfo).port}`)
    expect((await ask(gateway.port, '/')).status).equal(504)
    expect(String(gateway.lines[0]?.fields.error)).match(/did not accept a connection within 100 ms/)
    for (const socket of accepted) socket.destroy()
    silent.close()
  })

  it('keeps separate connections for each name and port at the same address', async () => {
    await restart({ outbound: trusting })
    forward(`https://localhost:${port()}`)
    forward(`https://LOCALHOST:${port()}`, 'other')
    for (let i = 0; i < 3; i++) {
      for (const host of ['test', 'other']) await ask(gateway.port, '/', { headers: ['Host', host] })
    }
    expect(sockets.size).equal(2)
  })
})

function newPair(): KeyPair {
  return makeSelfSigned({ validFrom: 0, validTo: Date.now() + 1e9, serial: systemRandom.hex(16) })
}

/**
 * Returns the results of connecting to these ports from a process whose system trust store is the file
 * `systems`.
 */
async function connectElsewhere(systems: string, authorities: string, ports: number[]): Promise<string[]> {
  const script = `
    import tls from 'node:tls'
    import { UpstreamTlsContext } from ${JSON.stringify(join(root, 'src/proxy/outbound/upstream-tls-context.ts'))}
    const { options } = new UpstreamTlsContext({ authorities: ${JSON.stringify(authorities)}, verify: true })
    const ask = (port) => new Promise((resolve) => {
      const socket = tls.connect({ ...options, host: '127.0.0.1', servername: 'localhost', port })
      socket.once('secureConnect', () => resolve('trusted')).once('error', ({ code }) => resolve(code))
      socket.once('secureConnect', () => socket.destroy())
    })
    console.log(JSON.stringify(await Promise.all(${JSON.stringify(ports)}.map(ask))))`
  const env = { ...process.env, SSL_CERT_FILE: systems, SSL_CERT_DIR: '/nowhere' }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], {
    env,
  })
  return JSON.parse(stdout)
}
