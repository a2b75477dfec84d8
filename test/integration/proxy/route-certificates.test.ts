// Rows of `certificates` in TLS handshakes with clients and services.
import http2 from 'node:http2'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import tls, { type ConnectionOptions } from 'node:tls'
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { findWarnings } from '../../../src/model/checks/warnings.ts'
import { caCertificates } from '../../../src/model/entities/ca-certificates.ts'
import { certificates } from '../../../src/model/entities/certificates.ts'
import { mixesCertificates } from '../../../src/proxy/inbound/tls-server.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import {
  certificate,
  certificateKey,
  rsaCertificate,
  rsaCertificateKey,
  sitesCertificate,
  sitesCertificateKey,
  weakCertificate,
  weakCertificateKey,
} from '../../support/network/certificate.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { ask, connect, connectTls, exchange } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const rsa = { cert: rsaCertificate, key: rsaCertificateKey }
const ecdsa = { cert: sitesCertificate, key: sitesCertificateKey }
const weak = { cert: weakCertificate, key: weakCertificateKey }

describe('stored certificates', () => {
  let gateway: TestGateway
  beforeEach(async () => {
    gateway = await new TestGateway().start()
  })
  afterEach(() => gateway.stop())

  function serve(row: Row): string {
    const id = gateway.add('certificates', row).id as string
    gateway.add('snis', { name: 'shop.example', certificate: id })
    return id
  }

  async function nameFor(options: ConnectionOptions): Promise<unknown> {
    const socket = await connectTls(gateway.tlsPort, {
      servername: 'shop.example',
      rejectUnauthorized: false,
      ...options,
    })
    const { subject } = socket.getPeerCertificate()
    socket.destroy()
    return subject.CN
  }

  it('serves an RSA certificate although the listener has one for ECDSA', async () => {
    serve(rsa)
    expect(await nameFor({})).equal('rsa')
    expect(await nameFor({ servername: 'other.example' })).equal('localhost')
    expect(await nameFor({ servername: '' })).equal('localhost')
  })

  it('serves an ECDSA certificate although the listener has one for RSA', async () => {
    serve(ecdsa)
    gateway.tlsInbound.present({ certificate: rsa.cert, key: rsa.key })
    expect(await nameFor({ maxVersion: 'TLSv1.2' })).equal('shop.example')
    expect(await nameFor({ servername: 'other.example' })).equal('rsa')
  })

  const clients: [options: ConnectionOptions, name: string][] = [
    [{ maxVersion: 'TLSv1.2', ciphers: 'ECDHE-RSA-AES128-GCM-SHA256' }, 'rsa'],
    [{ maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' }, 'shop.example'],
    [{ maxVersion: 'TLSv1.2', sigalgs: 'rsa_pkcs1_sha256' }, 'rsa'],
    [{ maxVersion: 'TLSv1.2', sigalgs: 'ecdsa_secp256r1_sha256' }, 'shop.example'],
    [{ sigalgs: 'rsa_pss_rsae_sha256' }, 'rsa'],
    [{ sigalgs: 'rsa_pss_rsae_sha256:ecdsa_secp384r1_sha384' }, 'rsa'],
    [{ sigalgs: 'rsa_pkcs1_sha256:ecdsa_secp256r1_sha256' }, 'shop.example'],
  ]
  for (const [usual, other, otherName] of [
    [rsa, ecdsa, 'shop.example'],
    [ecdsa, rsa, 'rsa'],
  ] as const) {
    it(`gives each client the pair that it can use, if cert_alt is for ${otherName}`, async () => {
      serve({ ...usual, cert_alt: other.cert, key_alt: other.key })
      for (const [options, name] of clients)
        expect(await nameFor(options), JSON.stringify(options)).equal(name)
      expect(await nameFor({})).equal(otherName)
    })
  }

  describe('the first bytes of a client', () => {
    const both = { ...rsa, cert_alt: ecdsa.cert, key_alt: ecdsa.key }
    const onlyRsa = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-RSA-AES128-GCM-SHA256' } as const
    const count = (counter: 'accepted' | 'active' | 'handshakesFailed') =>
      new ProxyCounters(gateway.counters).get(counter)
    let clock: ManualClock
    beforeEach(async () => {
      await gateway.stop()
      clock = new ManualClock()
      gateway = await new TestGateway({ clock }).start()
    })

    /** Returns a connection that sends each write in pieces of 10 bytes. */
    async function trickling(): Promise<Duplex> {
      const socket = (await connect(gateway.tlsPort)).setNoDelay()
      async function send(bytes: Buffer): Promise<void> {
        for (let at = 0; at < bytes.length; at += 10) {
          socket.write(bytes.subarray(at, at + 10))
          await setImmediate()
        }
      }
      const stream = new Duplex({ read() {}, write: (bytes, _, done) => send(bytes).then(() => done()) })
      socket.on('data', (bytes) => stream.push(bytes)).on('error', () => {})
      socket.on('close', () => stream.push(null))
      return stream.on('close', () => socket.destroy())
    }

    /** The gateway sets a timer while it waits for the first bytes. */
    async function isAwaited(): Promise<boolean> {
      const [timers, accepted] = [clock.pending, count('accepted')]
      const socket = await connect(gateway.tlsPort)
      await until(() => count('accepted') > accepted)
      const hasTimer = clock.pending > timers
      socket.destroy()
      await eventually(() => expect(count('active')).equal(0))
      return hasTimer
    }

    it('are left to node:tls while no certificate has cert_alt and no route has snis', async function () {
      if (mixesCertificates) this.skip()
      const id = serve(rsa)
      expect(await isAwaited()).equal(false)
      gateway.add('certificates', { ...both, id })
      expect(await isAwaited()).equal(true)
      gateway.add('certificates', { ...rsa, id })
      expect(await isAwaited()).equal(false)
    })

    it('may arrive in pieces, also with a post-quantum key share', async () => {
      serve(both)
      expect(await nameFor({ ...onlyRsa, socket: await trickling() })).equal('rsa')
      expect(await nameFor({ ecdhCurve: 'X25519MLKEM768', socket: await trickling() })).equal('shop.example')
    })

    it('may resume a session', async () => {
      serve(both)
      const options = { ...onlyRsa, servername: 'shop.example', rejectUnauthorized: false }
      const first = await connectTls(gateway.tlsPort, options)
      const second = await connectTls(gateway.tlsPort, { ...options, session: first.getSession() })
      expect(second.isSessionReused()).equal(true)
      for (const socket of [first, second]) socket.destroy()
    })

    it('end the connection if they are malformed or late', async () => {
      serve(both)
      for (const bytes of ['GET / HTTP/1.1\r\n\r\n', `\x16\x03\x01\x00\x40${'\xff'.repeat(64)}`])
        await exchange(gateway.tlsPort, bytes)
      const socket = await connect(gateway.tlsPort)
      await eventually(() => expect(count('accepted')).equal(3))
      clock.advance(60_000)
      await nextEvent(socket.resume(), 'close')
      await eventually(() => expect(count('active')).equal(0))
      expect(count('handshakesFailed')).equal(3)
    })
  })

  it('warns of a certificate or a CA that TLS rejects, with the reason', () => {
    const warnings = findWarnings(
      certificates.fields,
      { ...ecdsa, cert_alt: weak.cert, key_alt: weak.key },
      Date.now(),
    )
    expect(warnings.map(({ path }) => path)).deep.equal([['cert_alt']])
    expect(warnings[0]?.message).include('ee key too small')
    expect(findWarnings(caCertificates.fields, { cert: weak.cert }, Date.now())[0]?.message).include(
      'key too small',
    )
    expect(findWarnings(caCertificates.fields, { cert: rsa.cert }, Date.now())).deep.equal([])
  })

  it('logs the server name and the certificate if TLS rejects it', async () => {
    const id = serve(weak)
    expect(await nameFor({}).catch(() => 'failed')).equal('failed')
    const line = () => gateway.lines.find(({ sentence }) => sentence === 'a TLS handshake failed')
    await until(() => line() !== undefined)
    expect(line()?.fields.reason).include(`certificate ${id} for shop.example`).include('ee key too small')
  })

  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
    it(`matches snis on a resumed session of ${maxVersion}, in HTTP/1.1 and HTTP/2`, async () => {
      serve(ecdsa)
      const route = gateway.add('routes', { snis: ['shop.example'] })
      gateway.add('plugins', {
        name: 'request-termination',
        route: route.id as string,
        config: { status_code: 401 },
      })
      const options = { servername: 'shop.example', rejectUnauthorized: false, maxVersion }
      const agent = new https.Agent()
      const statusOf = async () =>
        (await ask(gateway.tlsPort, '/', { headers: ['Host', 'shop.example'], tls: options, agent })).status
      expect([await statusOf(), await statusOf()]).deep.equal([401, 401])

      const first = tls.connect(gateway.tlsPort, '127.0.0.1', options)
      const [session] = await nextEvent(first.resume(), 'session')
      first.destroy()
      const resumed = await connectTls(gateway.tlsPort, { ...options, session, ALPNProtocols: ['h2'] })
      expect(resumed.isSessionReused()).equal(true)
      const client = http2.connect('https://shop.example', { createConnection: () => resumed })
      const [headers] = await nextEvent(client.request(), 'response')
      client.destroy()
      expect(headers[':status']).equal(401)
    })

  describe('of a service', () => {
    let upstream: https.Server
    beforeEach(async () => {
      upstream = https.createServer({ cert: certificate, key: certificateKey }, (_, response) =>
        response.end(),
      )
      await nextEvent(upstream.listen(0, '127.0.0.1'), 'listening')
    })
    afterEach(() => void upstream.close())

    async function statusWith(row: Row): Promise<number> {
      const service = gateway.add('services', {
        protocol: 'https',
        host: 'localhost',
        port: (upstream.address() as AddressInfo).port,
        ...row,
      })
      const path = `/${service.id}`
      gateway.add('routes', { paths: [path], service: service.id as string })
      return (await ask(gateway.port, path)).status
    }

    it('sends no request without the client certificate, and logs which one it is', async () => {
      const statusOf = (id: unknown) => statusWith({ tls_verify: false, client_certificate: id as string })
      expect(await statusOf(gateway.add('certificates', rsa).id)).equal(200)
      const { id } = gateway.add('certificates', weak)
      expect(await statusOf(id)).equal(503)
      const errors = gateway.lines.map(({ fields }) => String(fields.error))
      expect(errors.join()).include(`TLS rejects the client certificate ${id}`)
      expect(
        await statusOf(gateway.add('certificates', { ...rsa, cert: '{vault://env/troop-none}' }).id),
      ).equal(503)
      expect(await statusOf('00000000-0000-4000-8000-999999999999')).equal(503)
    })

    it('trusts no certificate if the CAs are missing or malformed', async () => {
      const statusOf = (id: unknown) => statusWith({ ca_certificates: [id as string] })
      expect(await statusOf(gateway.add('ca_certificates', { cert: certificate }).id)).equal(200)
      expect(await statusOf(gateway.add('ca_certificates', { cert: 'none' }).id)).equal(502)
      expect(await statusOf('00000000-0000-4000-8000-999999999999')).equal(502)
    })
  })
})
