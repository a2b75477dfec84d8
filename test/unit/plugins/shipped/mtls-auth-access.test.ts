// The access phase of mtls-auth, on connections that only have the members of a TLS socket.
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { presentedOn } from '../../../../src/base/net/x509/presented.ts'
import { originOfCredential } from '../../../../src/plugins/kit/auth/authenticator.ts'
import { ClientVerifier } from '../../../../src/plugins/shipped/mtls-auth/client.ts'
import { mtlsAuth } from '../../../../src/plugins/shipped/mtls-auth/mtls-auth.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import {
  alternativeNames,
  type BuiltCertificate,
  buildAuthority,
  buildCertificate,
  buildCrl,
  buildOcspResponse,
  builtAtMs,
  crlDistributionPoints,
  ocspResponders,
  singleResponse,
} from '../../../support/network/built-certificates.ts'
import { requestWith, SocketlessPlugin } from '../../../support/plugins/socketless-plugin.ts'

const missing = '401 No required TLS certificate was sent'
const failed = '401 TLS certificate failed verification'
const [rootId, otherId] = ['00000000-0000-4000-8000-000000000001', '00000000-0000-4000-8000-000000000002']

function connectionOf(...presented: BuiltCertificate[]) {
  const linked = presented.reduceRight<object | undefined>(
    (issuerCertificate, { certificate: { raw } }) => ({ raw, issuerCertificate }),
    undefined,
  )
  return { getPeerCertificate: () => linked ?? {} }
}

const requestOn = (connection: object, more = {}, fields: string[] = []) =>
  requestWith(fields, more, { connection, encrypted: true })

describe('the access phase of mtls-auth', () => {
  let root: BuiltCertificate
  let alice: BuiltCertificate
  let plugin: SocketlessPlugin
  let authorities: Map<string, Row>
  let aliceId: string

  before(() => {
    root = buildAuthority('CN=root')
    alice = issue('CN=alice')
  })
  beforeEach(async () => {
    authorities = new Map()
    trust(rootId, root)
    plugin = new SocketlessPlugin(mtlsAuth, { caCertificate: (id) => authorities.get(id) ?? null })
    plugin.clock.advance(builtAtMs)
    aliceId = plugin.add('consumers', { username: 'alice' }).id
    await configure()
  })
  afterEach(() => plugin.stop())

  const trust = (id: string, { certificate }: BuiltCertificate) =>
    authorities.set(id, { id, cert: certificate.toString() })
  const issue = (subject: string, ...extensions: Buffer[]) =>
    buildCertificate(subject, { by: root, extensions })
  const configure = (config: JsonObject = {}) =>
    plugin.configure({ ca_certificates: [rootId, otherId], revocation_check_mode: 'SKIP', ...config })
  const send = (client: BuiltCertificate) => plugin.outcomeOf(requestOn(connectionOf(client)))

  async function passed(client: BuiltCertificate, more = {}) {
    const request = requestOn(connectionOf(client), more)
    expect(await plugin.outcomeOf(request)).not.match(/^\d/)
    return request
  }

  it('reads at most six certificates of a connection, a root once, and none after it has closed', () => {
    expect(presentedOn(connectionOf(...Array(7).fill(alice)))).length(6)
    const own: Record<string, unknown> = { raw: root.certificate.raw }
    own.issuerCertificate = own
    expect(presentedOn({ getPeerCertificate: () => own })).length(1)
    expect(presentedOn({ ...connectionOf(alice), destroyed: true })).length(0)
  })

  const [dn, san, identifier] = ['x-client-cert-dn', 'x-client-cert-san', 'x-credential-identifier']
  const identities: [subject: string, names: string[], groups: string[], headers: JsonObject][] = [
    ['CN=a/O=Shop/CN=b', [], ['b'], { [dn]: 'CN=b,O=Shop,CN=a', [identifier]: 'b' }],
    ['O=Shop/CN=a+OU=b', [], ['a'], { [dn]: 'CN=a+OU=b,O=Shop', [identifier]: 'a' }],
    ['O=Shop', [], [], { [dn]: 'O=Shop' }],
    ['', ['IP:0a000001', 'DNS:a.test'], [], { [san]: 'a.test', [identifier]: 'a.test' }],
    ['CN=a', ['IP:0a000001'], ['a'], { [dn]: 'CN=a' }],
    ['', ['DNS:', 'DNS:a\0b', 'DNS:c'], [], { [san]: ',a%00b,c', [identifier]: 'c' }],
  ]
  for (const [subject, names, groups, headers] of identities)
    it(`identifies the subject "${subject}" with the alternative names ${JSON.stringify(names)}`, async () => {
      await configure({ skip_consumer_lookup: true })
      const request = await passed(issue(subject, ...(names.length > 0 ? [alternativeNames(...names)] : [])))
      expect({ ...request.headers.toObject() }).deep.equal(headers)
      expect(request.authenticatedGroups).deep.equal(groups)
    })

  it('tries mappings, then each name as username and custom id, then the default consumer', async () => {
    const client = issue('CN=alice', alternativeNames('DNS:first', 'DNS:second'))
    await configure({ default_consumer: 'default' })
    expect(await send(client)).equal('401 Unauthorized')
    for (const [consumer, name] of [
      [{ username: 'default' }, 'first'],
      [{ username: 'second' }, 'second'],
      [{ username: 'custom', custom_id: 'first' }, 'first'],
      [{ username: 'first' }, 'first'],
    ] as const) {
      plugin.add('consumers', consumer)
      const request = await passed(client)
      expect([request.consumer?.username, request.headers.get(identifier)]).deep.equal([
        consumer.username,
        name,
      ])
      expect(originOfCredential(request)).include({ table: undefined })
    }
    plugin.add('mtls_auth_credentials', { consumer: aliceId, subject_name: 'second' })
    const mapped = await passed(client)
    expect([mapped.consumer?.id, originOfCredential(mapped)?.table?.name]).deep.equal([
      aliceId,
      'gateway_mtls_auth_credentials',
    ])
  })

  it('matches no consumer by name if consumer_by is null', async () => {
    await configure({ consumer_by: null })
    expect(await send(alice)).equal('401 Unauthorized')
  })

  it('gives each certificate of a consumer its own caller identity for response caches, and keeps earlier callers apart', async () => {
    const requests = [
      passed(alice),
      passed(alice),
      passed(issue('CN=alice')),
      passed(alice, { callerToken: 'x' }),
    ]
    const tokens = (await Promise.all(requests)).map(({ callerToken }) => callerToken)
    expect(tokens.map((token) => tokens.indexOf(token))).deep.equal([0, 0, 2, 3])
  })

  it('skips a caller that another plugin has identified only if anonymous is set', async () => {
    const identified = () => requestOn(connectionOf(alice), { credential: { id: 'key' } })
    expect(await plugin.outcomeOf(identified())).equal('alice')
    await configure({ anonymous: 'guest' })
    const request = identified()
    expect([await plugin.outcomeOf(request), request.headers.has(dn)]).deep.equal(['passed', false])
    expect(await send(alice)).equal('alice')
  })

  it('follows the validity period to the millisecond on an open connection', async () => {
    const connection = connectionOf(
      buildCertificate('CN=alice', { by: root, fromMs: builtAtMs + 1000, toMs: builtAtMs + 2000 }),
    )
    const outcomes = []
    for (const ms of [999, 1, 1000, 1]) {
      plugin.clock.advance(ms)
      outcomes.push(await plugin.outcomeOf(requestOn(connection)))
    }
    expect(outcomes).deep.equal([failed, 'alice', 'alice', failed])
  })

  it('verifies the chain of a connection only once while its certificates are valid', () => {
    const verifier = new ClientVerifier([...authorities.values()], false)
    const presented = [alice.certificate]
    const client = verifier.verify(presented, builtAtMs)
    expect(client).an('object')
    expect(verifier.verify(presented, builtAtMs + 1000)).equal(client)
  })

  it('follows the replacement of one of its CAs on an open connection', async () => {
    const connection = connectionOf(alice)
    trust(otherId, buildAuthority('CN=other'))
    expect(await plugin.outcomeOf(requestOn(connection))).equal('alice')
    trust(rootId, buildAuthority('CN=root'))
    expect(await plugin.outcomeOf(requestOn(connection))).equal(failed)
    expect(plugin.lines.map(({ fields }) => fields.subject)).deep.equal(['CN=alice'])
    expect(plugin.refusal?.answer.headers).deep.equal({ 'WWW-Authenticate': 'Certificate' })
  })

  it('responds with 421 only on an HTTP/2 connection for another name, unless anonymous is set', async () => {
    const status = async (alpnProtocol: string, servername: string | false, ...host: string[]) =>
      (
        await plugin.outcomeOf(
          requestOn(
            { alpnProtocol, servername },
            {},
            host.flatMap((one) => ['Host', one]),
          ),
        )
      ).slice(0, 5)
    expect(await status('h2', 'a.test', 'b.test')).match(/^421/)
    expect(await status('h2', 'a.test', 'A.test:8443')).match(/^401/)
    expect(await status('h2', false, 'b.test')).match(/^401/)
    expect(await status('http/1.1', 'a.test', 'b.test')).match(/^401/)
    await configure({ anonymous: 'alice' })
    expect(await status('h2', 'a.test', 'b.test')).equal('alice')
  })

  it('explains a missing certificate, and predicts nothing for a connection that has closed', async () => {
    const closed = () => requestOn({ destroyed: true })
    expect(await plugin.explain(closed())).deep.equal(['passed', 'the connection has closed: unknown'])
    expect(await plugin.outcomeOf(closed())).equal(missing)
    for (const request of [requestOn(connectionOf()), requestWith()])
      expect(String(await plugin.explain(request))).include(
        `${missing},this request has no client certificate`,
      )
  })

  it('announces its CAs in the handshake only with send_ca_dn', async () => {
    expect(mtlsAuth.asksForCertificate?.(plugin.config)).deep.equal([])
    await configure({ send_ca_dn: true })
    expect(mtlsAuth.asksForCertificate?.(plugin.config)).deep.equal([rootId, otherId])
  })

  describe('with a revocation check', () => {
    let issuer: Upstream
    let bodies: Record<string, Buffer>
    let calls: string[]
    before(async () => {
      issuer = await new Upstream().start()
      issuer.answer = ({ method, url = '', headers }, response) => {
        calls.push([method, url, headers['content-type']].join(' ').trim())
        response.writeHead(bodies[url] ? 200 : 503).end(bodies[url] ?? buildCrl(root))
      }
    })
    after(() => issuer.stop())
    beforeEach(async () => {
      bodies = {}
      calls = []
      await configure({ revocation_check_mode: 'STRICT' })
    })

    it('queries the OCSP responders and then the revocation lists in their order, until one responds', async () => {
      const { url } = issuer
      const other = `${url.replace('http', 'ldap')}/http:`
      const client = issue(
        'CN=alice',
        ocspResponders(other, `${url}/a`),
        crlDistributionPoints(other, `${url}/b`, `${url.toUpperCase()}/c`, `${url}/d`),
      )
      bodies['/c'] = buildCrl(root, { revoked: [client] })
      expect(await send(client)).equal(failed)
      expect(calls).deep.equal(['POST /a application/ocsp-request', 'GET /b', 'GET /c'])
      plugin.clock.advance(10_000)
      const failures = plugin.lines.map(({ fields }) => fields).filter(({ calls }) => calls)
      expect(failures).deep.equal([
        { calls: 1, error: `${url}/a: status 503` },
        { calls: 1, error: `${url}/b: status 503` },
      ])
    })

    it('shares one OCSP request between connections, and keeps the status for cert_cache_ttl', async () => {
      const client = issue('CN=alice', ocspResponders(`${issuer.url}/a`))
      bodies['/a'] = buildOcspResponse(root, [singleResponse(client, root, 'good')])
      expect(await Promise.all([send(client), send(client)])).deep.equal(['alice', 'alice'])
      bodies['/a'] = buildOcspResponse(root, [singleResponse(client, root, 'revoked')])
      plugin.clock.advance(59_999)
      expect([await send(client), calls.length]).deep.equal(['alice', 1])
      plugin.clock.advance(1)
      expect([await send(client), calls.length]).deep.equal([failed, 2])
    })

    it('downloads each revocation list once for all certificates, even if that fails', async () => {
      bodies['/a'] = buildCrl(root)
      const outcomes = []
      for (const path of ['/a', '/b', '/a', '/b'])
        outcomes.push(await send(issue('CN=alice', crlDistributionPoints(issuer.url + path))))
      expect([outcomes, calls]).deep.equal([
        ['alice', failed, 'alice', failed],
        ['GET /a', 'GET /b'],
      ])
    })

    it('lets a good certificate pass an outage with IGNORE_CA_ERROR, and one whose revocation is lifted', async () => {
      await configure({ revocation_check_mode: 'IGNORE_CA_ERROR', cert_cache_ttl: 0 })
      const client = issue('CN=alice', crlDistributionPoints(`${issuer.url}/a`))
      const outcomes = []
      for (const list of [buildCrl(root, { revoked: [client] }), buildCrl(root), undefined]) {
        bodies = list ? { '/a': list } : {}
        outcomes.push(await send(client))
      }
      expect(outcomes).deep.equal([failed, 'alice', 'alice'])
    })
  })
})
