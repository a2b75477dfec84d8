// With its default revocation_check_mode, mtls-auth ignores only an outage of the issuer.
import { generateKeyPairSync } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { expect } from 'chai'
import { element, sequence } from '../../../../src/base/net/der.ts'
import { mtlsAuth } from '../../../../src/plugins/shipped/mtls-auth/mtls-auth.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { type FixedMemory, fixedMemory } from '../../../support/base/fixed-memory.ts'
import {
  type BuiltCertificate,
  buildAuthority,
  buildCertificate,
  buildCrl,
  buildOcspResponse,
  builtAtMs,
  crlDistributionPoints,
  extension,
  ocspResponders,
  singleResponse,
} from '../../../support/network/built-certificates.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'

const revoked = '401 TLS certificate failed verification'
const unusable = '503 TLS certificate cannot be verified'

describe("mtls-auth with an issuer's response", () => {
  let issuer: Upstream
  let plugin: SocketlessPlugin
  let memory: FixedMemory
  let root: BuiltCertificate
  let alice: BuiltCertificate

  before(async () => {
    issuer = await new Upstream().start()
    root = buildAuthority('CN=root')
    alice = issue(root)
  })
  after(() => issuer.stop())
  beforeEach(() => start(root))
  afterEach(() => plugin.stop())

  async function start(...authorities: BuiltCertificate[]): Promise<void> {
    await plugin?.stop()
    const rows = authorities.map(({ certificate }, i) => ({
      id: `00000000-0000-4000-8000-00000000000${i}`,
      cert: certificate.toString(),
    }))
    memory = fixedMemory(1e9)
    plugin = new SocketlessPlugin(mtlsAuth, {
      memory,
      caCertificate: (id) => rows.find((row) => row.id === id) ?? null,
    })
    plugin.clock.advance(builtAtMs)
    plugin.add('consumers', { username: 'alice' })
    await plugin.configure({ ca_certificates: rows.map(({ id }) => id) })
  }

  const issue = (by: BuiltCertificate, source = crlDistributionPoints(issuer.url)) =>
    buildCertificate('CN=alice', { by, extensions: [source] })

  function requestOf(...presented: BuiltCertificate[]) {
    const linked = presented.reduceRight<object | undefined>(
      (issuerCertificate, { certificate: { raw } }) => ({ raw, issuerCertificate }),
      undefined,
    )
    return requestWith([], {}, { connection: { getPeerCertificate: () => linked }, encrypted: true })
  }

  /** Resolves with the outcome once cached results have expired. */
  function outcomeWith(
    reply: Buffer | ((response: ServerResponse) => void),
    ...presented: BuiltCertificate[]
  ) {
    issuer.answer = (_, response) => (Buffer.isBuffer(reply) ? response.end(reply) : reply(response))
    plugin.clock.advance(60_000)
    return plugin.outcomeOf(requestOf(...presented))
  }

  /** Returns a list of 1.6 MB. */
  function largeList(...listed: BuiltCertificate[]): Buffer {
    const others = Array.from({ length: 65_000 }, (_, i) => ({ ...alice, serial: 1_000_000 + i }))
    return buildCrl(root, { revoked: [...others, ...listed] })
  }

  it('finds exactly the revoked certificates in a list above 1 MiB, in DER and PEM @slow', async () => {
    const list = largeList(alice)
    const pem = `-----BEGIN X509 CRL-----\n${list.toString('base64')}\n-----END X509 CRL-----\n`
    expect(list.length).above(2 ** 20)
    expect([await outcomeWith(list, alice), await outcomeWith(list, issue(root))]).deep.equal([
      revoked,
      'alice',
    ])
    await start(root)
    expect(await outcomeWith(Buffer.from(pem), alice)).equal(revoked)
  })

  it('returns 503 while a list does not fit into memory, and tries again after 10 s @slow', async () => {
    memory.freeBytes = 1
    expect(await outcomeWith(largeList(), alice)).equal(unusable)
    memory.freeBytes = 1e9
    expect(await plugin.outcomeOf(requestOf(alice))).equal(unusable)
    plugin.clock.advance(10_000)
    expect(await plugin.outcomeOf(requestOf(alice))).equal('alice')
  })

  it('returns 503 for a list that it cannot use, and reports the field to set', async () => {
    const replies = {
      forged: buildCrl(buildAuthority('CN=root')),
      outdated: buildCrl(root, { nextMs: builtAtMs }),
      'signed with SHA-1': buildCrl(root, { algorithm: 'ecdsa-sha1' }),
      'a web page': Buffer.from('<html>'),
      'moved in a loop': (response: ServerResponse) => response.writeHead(301, { location: '/other' }).end(),
      missing: (response: ServerResponse) => response.writeHead(404).end(),
      'broken off': (response: ServerResponse) => response.write('0', () => response.destroy()),
    }
    for (const [title, reply] of Object.entries(replies))
      expect(await outcomeWith(reply, alice), title).equal(unusable)
    const request = requestOf(alice)
    await plugin.outcomeOf(request)
    expect(request.denial?.message).include('revocation_check_mode')
  })

  it('follows a redirect to the list', async () => {
    const reply = (response: ServerResponse) =>
      response.req.url === '/other'
        ? response.end(buildCrl(root, { revoked: [alice] }))
        : response.writeHead(307, { location: '/other' }).end()
    expect([await outcomeWith(reply, alice), await outcomeWith(reply, issue(root))]).deep.equal([
      revoked,
      'alice',
    ])
  })

  it('returns 503 if the only list is in a directory', async () => {
    const client = issue(root, crlDistributionPoints('ldap://127.0.0.1/cn=root'))
    expect(await outcomeWith(buildCrl(root), client)).equal(unusable)
  })

  it('returns 503 for an OCSP response without a status, unless it reports an outage', async () => {
    const client = issue(root, ocspResponders(issuer.url))
    const [tryLater, unauthorized] = [3, 6]
    expect([
      await outcomeWith(buildOcspResponse(root, [singleResponse(client, root, 'unknown')]), client),
      await outcomeWith(buildOcspResponse(root, [], unauthorized), client),
      await outcomeWith(buildOcspResponse(root, [], tryLater), client),
    ]).deep.equal([unusable, unusable, 'alice'])
  })

  it('accepts the certificate during an outage', async () => {
    expect(await outcomeWith((response) => response.writeHead(502).end('down'), alice)).equal('alice')
    expect(await outcomeWith((response) => response.destroy(), alice)).equal('alice')
  })

  it('reads a list that is signed with RSA-PSS @slow', async () => {
    const { privateKey: key } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    const algorithm = 'pss-sha256'
    const by = buildAuthority('CN=rsa', { key, algorithm })
    const client = buildCertificate('CN=alice', {
      by,
      algorithm,
      extensions: [crlDistributionPoints(issuer.url)],
    })
    await start(by)
    expect(await outcomeWith(buildCrl(by, { algorithm }), client)).equal('alice')
    expect(await outcomeWith(buildCrl(by, { algorithm, revoked: [client] }), client)).equal(revoked)
  })

  it('rejects a client of a revoked intermediate CA, unless that CA is configured', async () => {
    const middle = buildAuthority('CN=middle', { by: root, extensions: [crlDistributionPoints(issuer.url)] })
    const client = buildCertificate('CN=alice', { by: middle })
    const only = (tag: number) => [extension('2.5.29.28', sequence(element(tag, Buffer.of(0xff))), true)]
    const [users, authorities] = [only(0x81), only(0x82)]
    expect([
      await outcomeWith(buildCrl(root, { extensions: authorities }), client, middle),
      await outcomeWith(buildCrl(root, { extensions: users }), client, middle),
      await outcomeWith(buildCrl(root, { revoked: [middle] }), client, middle),
    ]).deep.equal(['alice', unusable, revoked])
    await start(root, middle)
    expect(await outcomeWith(buildCrl(root, { revoked: [middle] }), client, middle)).equal('alice')
  })
})
