// The Admin API over TLS: real sockets, and clients that check the certificate.
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { AdminServer } from '../../../src/admin/listeners/admin-server.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { adminSetup, endlessLog, startAdmin, type TestAdmin } from '../../support/admin/test-admin.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { freePort } from '../../support/network/free-port.ts'
import { ask, connectTls, exchange } from '../../support/proxy/raw-http.ts'

describe('Admin API over HTTPS', () => {
  let plain: TestAdmin
  let server: AdminServer
  let port: number
  let host: string

  before(async () => {
    plain = await startAdmin(new MemoryStore(), { log: endlessLog })
    server = new AdminServer(adminSetup({ ...plain.options, tokens: ['t'] }), {
      certificate,
      key: certificateKey,
    })
    port = (await server.start({ host: '127.0.0.1', port: 0, ssl: true })).port
    await server.start({ host: '127.0.0.1', port: 0 })
    host = `localhost:${port}`
  })
  after(async () => {
    await server.stop()
    await plain.stop()
  })

  const get = (target: string, headers: readonly string[] = [], tls = {}) =>
    ask(port, target, { headers: ['Host', host, 'Authorization', 'Bearer t', ...headers], tls })

  it('responds only to clients that trust its certificate', async () => {
    expect((await get('/services')).status).to.equal(200)
    const refused = await get('/services', [], { ca: [] }).catch((error) => error)
    expect(refused.code).to.equal('DEPTH_ZERO_SELF_SIGNED_CERT')
    const elsewhere = await get('/services', [], { servername: 'other.com' }).catch((error) => error)
    expect(elsewhere.code).to.equal('ERR_TLS_CERT_ALTNAME_INVALID')
  })

  it('checks the token, Origin with its scheme, and Host unless the token is valid', async () => {
    expect((await ask(port, '/services', { headers: ['Host', host], tls: {} })).status).to.equal(401)
    expect((await get('/services', ['Origin', `https://${host}`])).status).to.equal(200)
    expect((await get('/services', ['Origin', `http://${host}`])).status).to.equal(403)
    const statusAt = async (...headers: string[]) =>
      (await ask(port, '/services', { headers: ['Host', 'evil.com', ...headers], tls: {} })).status
    expect(await statusAt('Authorization', 'Bearer u')).to.equal(403)
    expect(await statusAt('Authorization', 'Bearer t')).to.equal(200)
    expect(await statusAt('Kong-Admin-Token', 't')).to.equal(200)
    expect(await statusAt('Kong-Admin-Token', 't', 'Origin', 'https://evil.com:1')).to.equal(403)
  })

  it('links to the next page with https and without the default port @slow', async () => {
    expect(JSON.parse((await get('/cluster/events?size=1')).body).next).to.match(
      new RegExp(`^https://${host}/cluster/events\\?`),
    )
    const bare = await ask(port, '/cluster/events?size=1', {
      headers: ['Host', 'localhost:443', 'Authorization', 'Bearer t'],
      tls: {},
    })
    expect(JSON.parse(bare.body).next).to.match(/^https:\/\/localhost\/cluster\/events\?/)
  })

  it('speaks HTTP/1.1 with clients that also offer HTTP/2, like curl and browsers', async () => {
    const socket = await connectTls(port, { ALPNProtocols: ['h2', 'http/1.1'] })
    expect(socket.alpnProtocol).to.equal('http/1.1')
    socket.destroy()
  })

  it('rejects TLS 1.1, and keeps serving after a client without TLS', async () => {
    const old = await connectTls(port, { maxVersion: 'TLSv1.1', minVersion: 'TLSv1.1' }).catch(
      (error) => error,
    )
    expect(old).to.be.instanceOf(Error)
    await exchange(port, 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
    expect((await get('/services')).status).to.equal(200)
  })

  it('uses a new certificate from the next handshake on, and keeps open connections', async () => {
    const socket = await connectTls(port)
    const other = makeSelfSigned({ validFrom: 0, validTo: Date.now() + 1e9, serial: '55'.repeat(16) })
    const setup = adminSetup({ ...plain.options, tokens: ['t'] })
    server.reload(setup, other)
    expect((await get('/services', [], { ca: other.certificate })).status).to.equal(200)
    expect((await get('/services').catch((error) => error)).code).to.equal('DEPTH_ZERO_SELF_SIGNED_CERT')
    socket.write(
      `GET /services HTTP/1.1\r\nHost: ${host}\r\nAuthorization: Bearer t\r\nConnection: close\r\n\r\n`,
    )
    const answer = (await socket.setEncoding('utf8').toArray()).join('')
    expect(answer).to.match(/^HTTP\/1\.1 200 /)
    server.reload(setup, { certificate, key: certificateKey })
  })

  it('closes both ports when it stops', async () => {
    const stopping = new AdminServer(adminSetup(plain.options), { certificate, key: certificateKey })
    const ports = [
      await stopping.start({ host: '127.0.0.1', port: await freePort() }),
      await stopping.start({ host: '127.0.0.1', port: await freePort(), ssl: true }),
    ].map((address: Pick<AddressInfo, 'port'>) => address.port)
    await stopping.stop()
    for (const closed of ports) {
      const error = await ask(closed, '/').catch((thrown) => thrown)
      expect(error.code).to.equal('ECONNREFUSED')
    }
  })
})
