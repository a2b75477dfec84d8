// mtls-auth on real sockets, with the certificates, revocation lists and OCSP responses of openssl.
import { X509Certificate } from 'node:crypto'
import { connect } from 'node:http2'
import { Agent } from 'node:https'
import type { Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import type { ConnectionOptions } from 'node:tls'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { bits, hexOf, integer, partAt, readElement, sequence } from '../../../../src/base/net/der.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../../support/admin/gateway-admin.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { rootCertificate } from '../../../support/network/certificate.ts'
import { type Issued, isAuthority, OpensslIssuer } from '../../../support/network/issuing.ts'
import { requireProgram } from '../../../support/programs/program.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { beginHttp2 } from '../../../support/proxy/http2-client.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask, type RawRequest, type RawResponse, readFullResponse } from '../../../support/proxy/raw-http.ts'
import { shadowed } from '../../../support/proxy/shadowed.ts'
import { eventually, nextEvent } from '../../../support/wait.ts'

const missing = '401 No required TLS certificate was sent'
const failed = '401 TLS certificate failed verification'
const unusable = '503 TLS certificate cannot be verified'
const demandsPolicy = 'policyConstraints=critical,requireExplicitPolicy:0'
const dayMs = 24 * 60 * 60_000

/** If (r, s) is a valid signature of ECDSA, then so is (r, n - s), where n is the order of the curve. */
function withMirroredSignature(issued: Issued): Issued {
  const order = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n
  const whole = readElement(new X509Certificate(issued.cert).raw)
  const signature = readElement(partAt(whole, 2).content.subarray(1))
  const digits = (order - BigInt(`0x${hexOf(partAt(signature, 1))}`)).toString(16)
  const padding = digits.length % 2 === 1 ? '0' : /^[0-7]/.test(digits) ? '' : '00'
  const mirrored = sequence(partAt(signature, 0).bytes, integer(Buffer.from(padding + digits, 'hex')))
  const der = sequence(partAt(whole, 0).bytes, partAt(whole, 1).bytes, bits(mirrored))
  return { ...issued, cert: new X509Certificate(der).toString() }
}

describe('mtls-auth', () => {
  let issuing: OpensslIssuer
  let root: Issued
  let stranger: Issued
  let alice: Issued
  let upstream: Upstream
  let gateway: TestGateway
  let service: string
  let guarded: string
  let rootId: string
  let consumer: Row
  let aheadMs: number
  let agent: Agent

  before(async function () {
    requireProgram(this, 'openssl')
    issuing = new OpensslIssuer()
    root = issuing.authority('root')
    // Only its key distinguishes it from the real CA.
    stranger = issuing.authority('root')
    alice = issuing.issue('/O=Shop, Inc./CN=alice', { by: root })
    upstream = await new Upstream().start()
  })
  after(async () => {
    issuing?.stop()
    await upstream?.stop()
  })
  beforeEach(async () => {
    aheadMs = 0
    gateway = await new TestGateway({
      pluginClock: {
        now: () => fairClock.now() + aheadMs,
        monotonic: () => fairClock.monotonic() + aheadMs,
        after: (...args) => fairClock.after(...args),
        sleep: (...args) => fairClock.sleep(...args),
      },
    }).start()
    agent = new Agent({ keepAlive: true })
    service = add('services', { host: '127.0.0.1', port: upstream.port })
    guarded = add('routes', { service, hosts: ['guarded.test'] })
    add('routes', { service, hosts: ['open.test'] })
    rootId = trust(root)
    consumer = gateway.add('consumers', { username: 'alice', custom_id: null })
    await configure()
  })
  afterEach(async () => {
    agent.destroy()
    await gateway.stop()
  })

  const add = (entity: string, row: Row) => gateway.add(entity, row).id as string
  const trust = ({ cert }: Issued) => add('ca_certificates', { cert: new X509Certificate(cert).toString() })
  const named = (names: string) =>
    issuing.issue('/CN=alice', { by: root, extensions: [`subjectAltName=${names}`] })
  const seen = () => upstream.seen.at(-1)?.headers

  async function configure(given: JsonObject = {}, place: Row = { route: guarded }): Promise<void> {
    const config = await route.complete('mtls-auth', { ca_certificates: [rootId], ...given })
    add('plugins', { id: 'mtls', name: 'mtls-auth', enabled: true, config, ...place })
  }

  function tlsOf(client: Issued | undefined, servername = 'guarded.test'): ConnectionOptions {
    return { servername, rejectUnauthorized: false, ...(client && { cert: client.cert, key: client.key }) }
  }

  /** Resolves with the consumer that is reported to the service, or with the rejection. */
  async function send(client?: Issued, { headers = [], tls, ...rest }: RawRequest = {}): Promise<string> {
    const request = {
      ...rest,
      headers: ['Host', 'guarded.test', ...headers],
      tls: { ...tlsOf(client), ...tls },
    }
    return outcomeOf(await ask(gateway.tlsPort, '/', request))
  }

  function outcomeOf({ status, body }: RawResponse): string {
    const { message, headers } = JSON.parse(body)
    return status === 200 ? (headers['x-consumer-username'] ?? 'passed') : `${status} ${message}`
  }

  const reasons = () => gateway.lines.flatMap(({ fields }) => fields.reason ?? []).join('\n')

  it('starts a session that ends when the certificate expires @slow', async () => {
    add('consumers', { username: 'guest', custom_id: null })
    await configure({ anonymous: 'guest' })
    const endless = { secret: 's'.repeat(32), idling_timeout: 0, rolling_timeout: 0, absolute_timeout: 0 }
    add('plugins', {
      name: 'session',
      enabled: true,
      config: await route.complete('session', endless),
      route: guarded,
    })
    const login = await ask(gateway.tlsPort, '/', { headers: ['Host', 'guarded.test'], tls: tlsOf(alice) })
    const headers = ['Cookie', String(login.headers['set-cookie']).split(';')[0] as string]
    expect(await send(undefined, { headers })).to.equal('alice')
    aheadMs = Number(new X509Certificate(alice.cert).validToDate) - fairClock.now() + 1000
    expect(await send(undefined, { headers })).to.equal('guest')
  })

  describe('identity', () => {
    const forged = ['X-Client-Cert-Dn', 'CN=boss', 'X_Client_Cert_San', 'boss', 'X-Client-Cert-San', 'boss']

    it("identifies the consumer and the certificate to the service, in place of the client's headers", async () => {
      expect(await send(alice, { headers: forged })).equal('alice')
      expect(seen()).include({
        'x-client-cert-dn': 'CN=alice,O=Shop\\, Inc.',
        'x-credential-identifier': 'alice',
      })
      expect(JSON.stringify(seen())).not.include('boss')
    })

    it('rejects clients without a certificate, with and without TLS', async () => {
      expect(await send()).equal(missing)
      expect(outcomeOf(await ask(gateway.port, '/', { headers: ['Host', 'guarded.test'] }))).equal(missing)
    })

    it('admits clients without a certificate as the anonymous consumer, without the headers of a certificate', async () => {
      add('consumers', { username: 'guest' })
      await configure({ anonymous: 'guest' })
      for (const client of [undefined, issuing.issue('/CN=alice', { by: stranger })]) {
        expect(await send(client, { headers: forged })).equal('guest')
        expect(JSON.stringify(seen())).not.match(/cert/)
      }
    })

    it('ignores the common name of a certificate with alternative names @slow', async () => {
      const client = named('DNS:a.test,email:b@a.test,URI:spiffe://a.test/c')
      expect(await send(client)).equal('401 Unauthorized')
      expect(reasons()).include('no consumer matches any of its names: a.test, b@a.test')
      add('consumers', { username: 'carl', custom_id: 'spiffe://a.test/c' })
      expect(await send(client)).equal('carl')
      expect(seen()).include({ 'x-client-cert-san': 'a.test,b@a.test,spiffe://a.test/c' })
      await configure({ consumer_by: ['username'] })
      expect(await send(client)).equal('401 Unauthorized')
      await configure({ consumer_by: [], default_consumer: consumer.id as string })
      expect(await send(client)).equal('alice')
    })

    it('lets no alternative name look like two', async () => {
      await configure({ skip_consumer_lookup: true })
      expect(await send(named(`DER:300a8608${Buffer.from('a:b,boss').toString('hex')}`))).equal('passed')
      expect(seen()).include({ 'x-client-cert-san': 'a:b%2Cboss' })
    })

    it('prefers a mapping for the issuer to one for all, and ignores one for another issuer', async () => {
      const strangerId = trust(stranger)
      await configure({ ca_certificates: [strangerId, rootId] })
      for (const [username, ca_certificate, expected] of [
        ['other', strangerId, 'alice'],
        ['any', null, 'any'],
        ['exact', rootId, 'exact'],
      ] as const) {
        const consumer = add('consumers', { username })
        add('mtls_auth_credentials', { consumer, subject_name: 'alice', ca_certificate })
        expect(await send(alice)).equal(expected)
      }
    })

    it('gives acl the name as a group with skip_consumer_lookup', async () => {
      const config = await route.complete('acl', { allow: ['bob', 'CN=alice,O=Shop\\, Inc.'] })
      add('plugins', { name: 'acl', enabled: true, route: guarded, config })
      await configure({ skip_consumer_lookup: true })
      expect(await send(issuing.issue('/CN=bob', { by: root }))).equal('passed')
      expect(await send(alice)).match(/^403/)
      await configure({ skip_consumer_lookup: true, authenticated_group_by: 'DN' })
      expect(await send(alice)).equal('passed')
    })

    it('rejects a configuration without CAs, or with a proxy', async () => {
      const refusalOf = (config: JsonObject) => configure(config).then(() => 'accepted', String)
      expect(await refusalOf({ ca_certificates: [] })).include('ca_certificates')
      expect(await refusalOf({ http_proxy_host: 'proxy.test' })).include('through a proxy')
    })

    it("drops Kong's san_dirname_matcher while it is unset, and reports it otherwise", async () => {
      for (const san_dirname_matcher of [null, []]) await configure({ san_dirname_matcher })
      const refusal = await configure({ san_dirname_matcher: ['CN'] }).catch(String)
      expect(refusal).include('Troop does not support this Kong field')
    })
  })

  describe('verification', () => {
    const below = (by: Issued) => issuing.issue('/CN=alice', { by })
    const having = (extension: string) => issuing.issue('/CN=alice', { by: root, extensions: [extension] })
    const middle = (...extensions: string[]) => issuing.authority('middle', { by: root, extensions })
    const refused: Readonly<Record<string, readonly [reason: string, make: () => Issued]>> = {
      'of another issuer with the same name': ['does not lead', () => below(stranger)],
      'that brings its own root': ['does not lead', () => below({ ...stranger, isRoot: false })],
      'that signs itself': ['does not lead', () => issuing.authority('alice')],
      'that quotes a valid one': [
        'does not lead',
        () => {
          const quote = Buffer.from(`\n${alice.cert}`).toString('hex')
          return issuing.issue('/CN=eve', { extensions: [`1.2.3.4=DER:${quote}`] })
        },
      ],
      'of an issuer that has expired': [
        'does not lead',
        () => {
          aheadMs = 2 * dayMs
          return below(issuing.authority('middle', { by: root, flags: ['-days', '1'] }))
        },
      ],
      'that a client has issued': ['does not lead', () => below(issuing.issue('/CN=bob', { by: root }))],
      'of an issuer whose key is not for certificates': [
        'does not lead',
        () => below(middle(isAuthority, 'keyUsage=digitalSignature')),
      ],
      'for servers': ['not valid for client authentication', () => having('extendedKeyUsage=serverAuth')],
      'for servers by the type of Netscape': [
        'not valid for client authentication',
        () => having('nsCertType=server'),
      ],
      'for encryption': ['not valid for signatures', () => having('keyUsage=keyEncipherment')],
      'with an unknown critical extension': ['unknown critical', () => having('1.2.3.4=critical,ASN1:NULL')],
      'that is signed with SHA-1': ['weak', () => issuing.issue('/CN=alice', { by: root, flags: ['-sha1'] })],
      'with a short key': ['1024 bits', () => issuing.issue('/CN=alice', { by: root, rsaBits: 1024 })],
      'below too many authorities': [
        'path length constraint',
        () => below(issuing.authority('lower', { by: middle(`${isAuthority},pathlen:0`) })),
      ],
      'without the policy that its issuer demands': [
        'requires a policy',
        () => below(middle(isAuthority, 'certificatePolicies=1.2.3', demandsPolicy)),
      ],
      'below name constraints that it does not meet': [
        'name constraints',
        () =>
          issuing.issue('/CN=b.test', { by: middle(isAuthority, 'nameConstraints=permitted;DNS:a.test') }),
      ],
    }
    for (const [title, [reason, make]] of Object.entries(refused))
      it(`rejects a certificate ${title}`, async () => {
        expect(await send(make(), { tls: { ciphers: 'DEFAULT@SECLEVEL=0' } })).equal(failed)
        expect(reasons()).include(reason)
      })

    it('follows intermediate CAs, and trusts one without its root only with allow_partial_chain @slow', async () => {
      const by = middle(`${isAuthority},pathlen:0`, 'keyUsage=critical,keyCertSign')
      const extensions = ['extendedKeyUsage=clientAuth', 'keyUsage=critical,digitalSignature']
      const client = issuing.issue('/CN=alice', { by, extensions })
      expect([await send(client, { agent }), await send(client, { agent })]).deep.equal(['alice', 'alice'])
      const ca_certificates = [trust(by)]
      await configure({ ca_certificates })
      expect(await send(client, { agent })).equal(failed)
      await configure({ ca_certificates, allow_partial_chain: true })
      expect([await send(client, { agent }), await send(alice)]).deep.equal(['alice', failed])
      await configure()
      expect(await send(client, { agent })).equal('alice')
    })

    it('ignores a private extension that is not critical, whatever its content is', async () => {
      expect(await send(having('1.2.3.4=DER:616263'))).equal('alice')
    })

    it('does not count the new key of a CA against its path length @slow', async () => {
      const renewed = issuing.authority('middle', { by: middle(`${isAuthority},pathlen:0`) })
      expect(await send(below(renewed))).equal('alice')
    })

    it('finds the valid chain despite a cross-signed copy of the root, in any order @slow', async () => {
      const crossed = issuing.authority('root', {
        by: issuing.authority('older'),
        flags: ['-key', `${root.path}.key`],
      })
      const both = [trust(crossed), rootId]
      for (const ca_certificates of [both, both.toReversed()]) {
        await configure({ ca_certificates })
        expect(await send(alice)).equal('alice')
      }
    })

    it('finds the valid chain despite an invalid copy of its issuer @slow', async () => {
      const by = middle(isAuthority)
      const weak = issuing.authority('middle', { by: root, flags: ['-key', `${by.path}.key`, '-sha1'] })
      await configure({ ca_certificates: [trust(weak), rootId] })
      expect(await send(below(by))).equal('alice')
    })

    it('gives up on copies of a CA that sign each other and lead nowhere @slow', async () => {
      const first = issuing.authority('loop')
      const copy = () => issuing.authority('loop', { by: first, flags: ['-key', `${first.path}.key`] })
      const own = below(first)
      const cert = [own, ...Array.from({ length: 5 }, copy)].map((one) => one.cert).join('')
      expect(await send({ ...own, cert })).equal(failed)
      expect(reasons()).include('too many')
    })

    it('accepts policy constraints that the chain meets @slow', async () => {
      const limits = ['policyConstraints=critical,inhibitPolicyMapping:0', 'inhibitAnyPolicy=critical,0']
      expect(await send(below(middle(isAuthority, ...limits)))).equal('alice')
      const by = middle(isAuthority, 'certificatePolicies=1.2.3,1.2.4', demandsPolicy)
      const under = (policy: string) =>
        issuing.issue('/CN=alice', { by, extensions: [`certificatePolicies=${policy}`] })
      expect([await send(under('1.2.4')), await send(under('1.2.5'))]).deep.equal(['alice', failed])
    })

    it('enforces policy constraints at the specified depth, also if they are not critical @slow', async () => {
      const any = 'certificatePolicies=2.5.29.32.0'
      const own = ['certificatePolicies=1.2.3']
      const cases: [ofIssuer: string[], ofClient: string[], outcome: string][] = [
        [['policyConstraints=requireExplicitPolicy:1'], [], failed],
        [['policyConstraints=requireExplicitPolicy:2'], [], 'alice'],
        [[demandsPolicy, any], own, 'alice'],
        [[demandsPolicy, ...own, 'inhibitAnyPolicy=1'], [any], 'alice'],
        [[demandsPolicy, ...own, 'inhibitAnyPolicy=0'], [any], failed],
      ]
      for (const [ofIssuer, extensions, outcome] of cases) {
        const client = issuing.issue('/CN=alice', { by: middle(isAuthority, ...ofIssuer), extensions })
        expect(await send(client), String(ofIssuer)).equal(outcome)
      }
    })

    it('follows policy mappings, unless a higher CA forbids them @slow', async () => {
      const maps = [isAuthority, 'certificatePolicies=1.2.3', 'policyMappings=1.2.3:1.2.4']
      const cases: [limits: string, policy: string, outcome: string][] = [
        ['requireExplicitPolicy:0', '1.2.4', 'alice'],
        ['requireExplicitPolicy:0', '1.2.3', failed],
        ['requireExplicitPolicy:0,inhibitPolicyMapping:1', '1.2.4', 'alice'],
        ['requireExplicitPolicy:0,inhibitPolicyMapping:0', '1.2.4', failed],
        ['requireExplicitPolicy:0,inhibitPolicyMapping:0', '1.2.3', failed],
      ]
      for (const [limits, policy, outcome] of cases) {
        const upper = middle(isAuthority, 'certificatePolicies=1.2.3', `policyConstraints=${limits}`)
        const by = issuing.authority('bridge', { by: upper, extensions: maps })
        const client = issuing.issue('/CN=alice', { by, extensions: [`certificatePolicies=${policy}`] })
        expect(await send(client), `${limits} ${policy}`).equal(outcome)
      }
    })

    it("enforces a root's explicit policy requirement only if it is critical @slow", async () => {
      for (const [demand, outcome] of [
        [demandsPolicy, failed],
        ['policyConstraints=requireExplicitPolicy:0', 'alice'],
      ] as const) {
        const demanding = issuing.authority('demanding', { extensions: [isAuthority, demand] })
        await configure({ ca_certificates: [trust(demanding)] })
        expect(await send(below(demanding)), demand).equal(outcome)
      }
    })

    it('checks the common name against name constraints, unless an alternative name has the same type @slow', async () => {
      const by = middle(isAuthority, 'nameConstraints=permitted;DNS:a.test')
      const beside = (name: string) =>
        send(issuing.issue('/CN=b.test', { by, extensions: [`subjectAltName=${name}`] }))
      await configure({ skip_consumer_lookup: true })
      expect([await beside('IP:10.0.0.1'), await beside('DNS:a.test')]).deep.equal([failed, 'passed'])
    })

    // The subtree O=Shop, which `openssl req -addext` can only take as DER.
    const shop = '153013a411300f310d300b060355040a130453686f70'
    const constrained: [constraints: string, inside: string[], outside: string[]][] = [
      [
        'permitted;DNS:a.test',
        ['DNS:a.test', 'DNS:x.A.test', '/CN=alice'],
        ['DNS:xa.test', 'DNS:a.test,DNS:b.test'],
      ],
      [
        'excluded;DNS:x.a.test',
        ['DNS:a.test'],
        ['DNS:X.a.test', 'DNS:x.a.test.', 'DNS:*.a.test', '/CN=x.a.test'],
      ],
      [
        'permitted;email:a.test',
        ['email:b@a.test'],
        ['email:b@x.a.test', '/CN=b@b.test', '/emailAddress=b@b.test'],
      ],
      ['permitted;URI:.a.test', ['URI:spiffe://x.a.test/b'], ['URI:spiffe://a.test/b', 'URI:urn:x.a.test']],
      ['permitted;DNS:c.test', ['URI:urn:b.test', '/CN=J. Doe'], ['email:b.test', 'URI:b.test']],
      ['permitted;email:b@a.test', ['email:b@A.test'], ['email:B@a.test', 'DNS:c@a.test', 'URI:c@a.test']],
      ['excluded;email:b@a.test', ['email:c@a.test'], ['email:B@a.test']],
      [
        'excluded;URI:a.test',
        ['URI:https://b.test/a.test'],
        ['URI:https://10.0.0.1/', 'URI:https://b.test\\\\@a.test/', 'DNS:spiffe://a.test/b'],
      ],
      ['permitted;IP:10.0.0.0/255.0.0.0', ['IP:10.1.2.3'], ['IP:11.1.2.3', 'IP:::1']],
      ['excluded;RID:1.2.3', ['DNS:a.test'], ['RID:1.2.4']],
      [`DER:3017a0${shop}`, ['/O=shop/CN=alice'], ['/O=Other/CN=alice', '/CN=alice']],
      [`DER:3017a1${shop}`, ['/O=Other/CN=alice'], ['/O=SHOP/CN=alice']],
    ]
    for (const [constraints, inside, outside] of constrained)
      it(`enforces the name constraints ${constraints} @slow`, async () => {
        await configure({ skip_consumer_lookup: true })
        const by = middle(isAuthority, `nameConstraints=critical,${constraints}`)
        for (const name of [...inside, ...outside]) {
          const client = name.startsWith('/')
            ? issuing.issue(name, { by })
            : issuing.issue('/CN=alice', { by, extensions: [`subjectAltName=${name}`] })
          expect(await send(client), name).equal(inside.includes(name) ? 'passed' : failed)
        }
      })

    it('accepts the intermediate certificates of a client whose CA is announced @slow', async () => {
      await configure({ send_ca_dn: true })
      const by = issuing.authority('middle', { by: root })
      expect(await send(issuing.issue('/CN=alice', { by }))).equal('alice')
    })

    it('announces CAs that have signed each other, and still responds @slow', async () => {
      const other = issuing.authority('other', { by: root })
      const crossed = issuing.authority('root', { by: other, flags: ['-key', `${root.path}.key`] })
      const ca_certificates = [trust(other), trust(crossed)]
      await configure({ ca_certificates, send_ca_dn: true, allow_partial_chain: true })
      expect(await send(alice)).equal('alice')
    })

    it('accepts a certificate only within its validity period, also on an open connection', async () => {
      aheadMs = -dayMs
      expect(await send(alice, { agent })).equal(failed)
      aheadMs = 0
      expect(await send(alice, { agent })).equal('alice')
      aheadMs = 31 * dayMs
      expect(await send(alice, { agent })).equal(failed)
    })

    it('rejects requests on an open connection once its CA is deleted', async () => {
      expect(await send(alice, { agent })).equal('alice')
      gateway.catalog.remove('gateway_ca_certificates', ({ id }) => id === rootId)
      expect(await send(alice, { agent })).equal(failed)
    })
  })

  describe('server names', () => {
    /** The protected route sees a certificate only if the handshake has asked for it. */
    const isAsked = async (servername: string) => (await send(alice, { tls: { servername } })) === 'alice'
    const askedOf = (...names: string[]) => Promise.all(names.map(isAsked))

    it('requests a certificate only for the server names of protected routes, as those change @slow', async () => {
      expect(await askedOf('guarded.test', 'GUARDED.test', 'open.test', '')).deep.equal([
        true,
        true,
        false,
        false,
      ])
      add('routes', { id: guarded, service, hosts: ['guarded.test', '*.b.test:8443', '127.0.0.1'] })
      expect(await askedOf('a.b.test', '', 'open.test')).deep.equal([true, true, false])
      await configure({}, { service })
      expect(await askedOf('open.test', 'other.test')).deep.equal([true, false])
      await configure({}, {})
      expect(await isAsked('other.test')).equal(true)
    })

    it('stops inspecting ClientHello messages when the last configuration is deleted', () => {
      expect(gateway.gateway.needsHellos()).equal(true)
      gateway.catalog.remove('gateway_plugins', ({ id }) => id === 'mtls')
      expect(gateway.gateway.needsHellos()).equal(false)
    })

    it('presents a reloaded listener certificate to clients from which it requests a certificate', async () => {
      const server = issuing.issue('/CN=guarded.test', { by: root })
      expect(await send(alice)).equal('alice')
      gateway.tlsInbound.present({ certificate: server.cert, key: server.key })
      expect(await send(alice, { tls: { ca: root.cert, rejectUnauthorized: true } })).equal('alice')
    })

    /** Resolves with the outcome for each host, all on one connection of HTTP/2. */
    async function sendOnOne(tls: ConnectionOptions, ...hosts: string[]): Promise<string[]> {
      const session = connect(`https://127.0.0.1:${gateway.tlsPort}`, tls)
      await nextEvent(session, 'connect')
      const all = hosts.map((host) => readFullResponse(beginHttp2(session, '/', { headers: ['Host', host] })))
      return (await Promise.all(all).finally(() => session.destroy())).map(outcomeOf)
    }

    it('makes a client open a new connection if it reuses the HTTP/2 connection of an unprotected name', async () => {
      const [open, other] = await sendOnOne(tlsOf(alice, 'open.test'), 'open.test', 'guarded.test')
      expect([open, other?.slice(0, 3)]).deep.equal(['passed', '421'])
      expect(await sendOnOne(tlsOf(undefined), 'guarded.test:443')).deep.equal([missing])
    })

    it("checks each request of a connection against its own route's CAs", async () => {
      const config = await route.complete('mtls-auth', { ca_certificates: [trust(stranger)] })
      const partner = add('routes', { service, hosts: ['partner.test'] })
      add('plugins', { name: 'mtls-auth', enabled: true, route: partner, config })
      const outcomes = await sendOnOne(tlsOf(alice), 'guarded.test', 'partner.test', 'open.test')
      expect(outcomes).deep.equal(['alice', failed, 'passed'])
    })
  })

  describe('revocation', () => {
    let issuer: Upstream
    let reply: (request: Buffer) => Buffer | undefined
    let listed: Issued
    let asked: Issued
    before(async () => {
      issuer = await new Upstream().start()
      issuer.answer = async (request, response) => {
        const body = reply(await buffer(request))
        response.writeHead(body ? 200 : 503).end(body)
      }
      const list = `crlDistributionPoints=URI:${issuer.url}/list`
      listed = issuing.issue('/CN=alice', { by: root, extensions: [list] })
      asked = issuing.issue('/CN=alice', {
        by: root,
        extensions: [list, `authorityInfoAccess=OCSP;URI:${issuer.url}`],
      })
    })
    after(() => issuer?.stop())
    beforeEach(() => configure({ revocation_check_mode: 'STRICT', cert_cache_ttl: 0 }))

    it('reads the CRL once within cert_cache_ttl, and keeps a revocation through an outage @slow', async () => {
      await configure({ cert_cache_ttl: dayMs / 4 })
      const before = issuer.requests
      reply = () => issuing.list(root, [alice])
      expect(await Promise.all([send(listed), send(listed)])).deep.equal(['alice', 'alice'])
      reply = () => issuing.list(root, [alice, listed])
      expect([await send(listed), issuer.requests - before]).deep.equal(['alice', 1])
      aheadMs += dayMs / 4
      expect(await send(listed)).equal(failed)
      reply = () => undefined
      aheadMs += dayMs / 4
      expect([await send(listed), issuer.requests - before]).deep.equal([failed, 3])
    })

    it('caches a revocation result no longer than the CRL that it came from', async () => {
      await configure({ cert_cache_ttl: dayMs / 4 })
      aheadMs += dayMs / 4
      const extensions = [`crlDistributionPoints=URI:${issuer.url}/list`]
      const second = issuing.issue('/CN=alice', { by: root, extensions })
      reply = () => issuing.list(root, [alice])
      await send(listed)
      reply = () => issuing.list(root, [second])
      aheadMs += dayMs / 8
      expect(await send(second)).equal('alice')
      aheadMs += dayMs / 8
      expect(await send(second)).equal(failed)
    })

    it('recognises a revoked certificate in an outage, whichever form its signature has', async () => {
      await configure({ cert_cache_ttl: 0 })
      reply = () => issuing.list(root, [listed])
      expect(await send(listed)).equal(failed)
      reply = () => undefined
      expect(await send(withMirroredSignature(listed))).equal(failed)
      expect(reasons()).not.include('does not lead')
    })

    async function shadow(client: Issued, given: JsonObject) {
      const config = await route.complete('mtls-auth', { ca_certificates: [rootId], ...given })
      const planned = { id: 'mtls', name: 'mtls-auth', route: guarded, config }
      const { groups, unknown } = await shadowed(gateway.gateway, [planned], () => send(client))
      return [...groups.map(({ kind }) => kind), ...unknown]
    }

    it('queries no issuer in a shadow run, and uses the results from real requests', async () => {
      await configure({ revocation_check_mode: 'SKIP' })
      const before = issuer.requests
      reply = () => undefined
      const strict = { revocation_check_mode: 'STRICT', cert_cache_ttl: dayMs }
      expect([await shadow(asked, strict), issuer.requests - before]).deep.equal([['mtls-auth'], 0])
      await configure({ cert_cache_ttl: dayMs })
      await send(listed)
      expect(await shadow(listed, strict)).deep.equal(['refused'])
    })

    it('logs no rejection of a shadow run', async () => {
      await configure()
      expect(await shadow(alice, { ca_certificates: [trust(stranger)] })).deep.equal(['refused'])
      expect(reasons()).equal('')
    })

    it('follows the revocation check mode if the issuer does not respond', async () => {
      reply = () => undefined
      expect([await send(listed), await send(alice)]).deep.equal([failed, failed])
      await configure()
      expect([await send(listed), await send(alice)]).deep.equal(['alice', 'alice'])
    })

    /** Resolves with the responder's end of a call whose only client has left. */
    async function abandonCall(): Promise<Socket> {
      const { answer } = issuer
      const call = new Promise<Socket>((resolve) => {
        issuer.answer = ({ socket }) => resolve(socket)
      })
      const left = send(asked, { agent }).catch(() => 'left')
      const socket = await call
      issuer.answer = answer
      agent.destroy()
      expect(await left).equal('left')
      await eventually(() => expect(new ProxyCounters(gateway.counters).get('open')).equal(0))
      return socket
    }

    it("does not mistake a client's disconnect for an outage of the issuer", async () => {
      await configure({ revocation_check_mode: 'IGNORE_CA_ERROR' })
      const socket = await abandonCall()
      reply = () => issuing.list(root, [asked])
      const next = send(asked)
      socket.destroy()
      expect(await next).equal(failed)
    })

    it('detects an outage although its clients give up before http_timeout', async () => {
      await configure({ revocation_check_mode: 'IGNORE_CA_ERROR', cert_cache_ttl: 60_000 })
      const socket = await abandonCall()
      const { answer } = issuer
      const methods: unknown[] = []
      issuer.answer = ({ method }, response) => {
        methods.push(method)
        response.writeHead(503).end()
      }
      socket.destroy()
      const outcome = await send(asked)
      issuer.answer = answer
      // The responder, which takes a POST, is not queried again.
      expect([outcome, methods]).deep.equal(['alice', ['GET']])
    })

    it('queries no issuer with SKIP, or for a certificate that is not trusted', async () => {
      const before = issuer.requests
      await configure({ revocation_check_mode: 'SKIP' })
      expect(await send(listed)).equal('alice')
      await configure({ ca_certificates: [trust(stranger)] })
      expect([await send(listed), issuer.requests]).deep.equal([failed, before])
    })

    it('trusts no CRL that is forged, truncated or expired', async () => {
      const list = issuing.list(root, [])
      const der = Buffer.from(list.toString().replaceAll(/-.*-/g, ''), 'base64')
      for (const [body, expected] of [
        [der, 'alice'],
        [issuing.list(stranger, []), unusable],
        [der.subarray(0, -1), unusable],
      ] as const) {
        reply = () => body
        expect(await send(listed)).equal(expected)
      }
      reply = () => list
      aheadMs = 2 * dayMs
      expect(await send(listed)).equal(unusable)
    })

    it('trusts the OCSP responses of the issuer and of its delegate, and no others @slow', async () => {
      const delegate = (by: Issued) =>
        issuing.issue('/CN=ocsp', { by, extensions: ['extendedKeyUsage=OCSPSigning'] })
      const good = [asked]
      for (const [state, expected] of [
        [{ good }, 'alice'],
        [{ good, signer: delegate(root) }, 'alice'],
        [{ good, signer: delegate(stranger) }, unusable],
        [{ good, signer: asked }, unusable],
        [{ good: [alice] }, unusable],
      ] as const) {
        reply = (request) =>
          request.length > 0 ? issuing.respond(request, { by: root, ...state }) : undefined
        expect(await send(asked)).equal(expected)
      }
    })

    it('rejects a certificate that OCSP reports as revoked, and reads the CRL if the responder is unreachable', async () => {
      await configure({ cert_cache_ttl: 0 })
      reply = (request) => issuing.respond(request, { by: root, revoked: [asked] })
      expect(await send(asked)).equal(failed)
      reply = (request) => (request.length > 0 ? undefined : issuing.list(root, []))
      expect(await send(asked)).equal('alice')
    })
  })
})

describe('mappings of mtls-auth', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdminOnPostgres({ plugins: pluginTypes([]) })
  })
  after(() => admin?.stop())

  async function call(method: string, path: string, body?: JsonObject) {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(admin.origin + path, {
      method,
      headers,
      ...(body && { body: JSON.stringify(body) }),
    })
    return { status: response.status, text: await response.text() }
  }

  it('can come from a file, are unique per name and CA, and are deleted with their CA', async () => {
    const id = '322dce96-d434-4e0d-9038-311b3520f0a3'
    const mtls_auth_credentials = [{ subject_name: 'till' }, { subject_name: 'till', ca_certificate: id }]
    const text = JSON.stringify({
      _format_version: '3.0',
      ca_certificates: [{ id, cert: rootCertificate }],
      consumers: [{ username: 'ann', mtls_auth_credentials }, { username: 'bob' }],
      plugins: [{ name: 'mtls-auth', config: { ca_certificates: [id] } }],
    })
    const apply = () => call('POST', '/config/apply', { files: [{ name: 'kong.yml', text }], prune: true })
    expect((await apply()).text).include('"outcome":"saved"')
    expect((await apply()).text).include('"outcome":"unchanged"')
    expect(await call('POST', '/consumers/bob/mtls-auth', { subject_name: 'till' })).include({ status: 409 })
    expect(await call('DELETE', `/ca_certificates/${id}`)).include({ status: 204 })
    const { data } = JSON.parse((await call('GET', '/mtls-auths')).text)
    expect(data.map(({ ca_certificate }: Row) => ca_certificate)).deep.equal([null])
  })
})
