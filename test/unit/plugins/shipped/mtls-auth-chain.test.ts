// Path validation (RFC 5280, 6) at its boundaries. The integration test uses certificates from openssl.
import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { expect } from 'chai'
import { bits, element, integer, oid, readElement, sequence } from '../../../../src/base/net/der.ts'
import { verifyChain } from '../../../../src/base/net/x509/chain.ts'
import { meetsConstraints } from '../../../../src/base/net/x509/name-constraints.ts'
import { meetsPolicies } from '../../../../src/base/net/x509/policies.ts'
import { isListed, readRevocationList } from '../../../../src/plugins/shipped/mtls-auth/revocation-list.ts'
import {
  alternativeNames,
  type BuiltCertificate,
  buildAuthority,
  buildCertificate,
  buildCrl,
  builtAtMs,
  distinguishedName,
  extendedUsage,
  extension,
  generalName,
} from '../../../support/network/built-certificates.ts'
import { rsaCertificateKey, weakCertificateKey } from '../../../support/network/certificate.ts'

const [permitted, excluded] = [0xa0, 0xa1]
const subtrees = (kind: number, ...names: string[]) =>
  sequence(element(kind, ...names.map((name) => sequence(generalName(name)))))

describe('the chain of a client certificate', () => {
  let root: BuiltCertificate
  before(() => {
    root = buildAuthority('CN=root')
  })

  function verdictOf(
    own: BuiltCertificate,
    others: BuiltCertificate[] = [],
    trusted = root,
    nowMs = builtAtMs,
  ): string {
    const trust = { authorities: [trusted.certificate], allowsPartial: false }
    try {
      verifyChain(
        own.certificate,
        others.map(({ certificate }) => certificate),
        trust,
        nowMs,
      )
      return 'valid'
    } catch (error) {
      return (error as Error).message
    }
  }
  const below = (by: BuiltCertificate, ...extensions: Buffer[]) =>
    buildCertificate('CN=alice', { by, extensions })
  const middle = (...extensions: Buffer[]) => buildAuthority('CN=middle', { by: root, extensions })

  it('is valid from notBefore through notAfter', () => {
    const own = buildCertificate('CN=alice', { by: root, fromMs: builtAtMs, toMs: builtAtMs + 1000 })
    const isValid = [-1, 0, 1000, 1001].map((ms) => verdictOf(own, [], root, builtAtMs + ms) === 'valid')
    expect(isValid).deep.equal([false, true, true, false])
  })

  const rsa = () => createPrivateKey(rsaCertificateKey)
  const ecdsa = () => root.key
  for (const [makeKey, algorithms] of [
    [rsa, ['rsa-sha256', 'rsa-sha384', 'rsa-sha512']],
    [ecdsa, ['ecdsa-sha256', 'ecdsa-sha384', 'ecdsa-sha512']],
    [() => generateKeyPairSync('ed25519').privateKey, ['ed25519']],
    [() => generateKeyPairSync('ed448').privateKey, ['ed448']],
  ] as const)
    it(`can have certificates and revocation lists that are signed with ${algorithms.join(', ')}`, async () => {
      const by = buildAuthority('CN=root', { key: makeKey(), algorithm: algorithms[0] })
      for (const algorithm of algorithms) {
        const own = buildCertificate('CN=alice', { by, algorithm })
        expect(verdictOf(own, [], by), algorithm).equal('valid')
        const list = await readRevocationList(buildCrl(by, { revoked: [own], algorithm }), '', by.certificate)
        expect(isListed(list, own.certificate, builtAtMs), algorithm).equal(true)
      }
    })

  it('can have SHA-1 only in the signature of the trusted root', async () => {
    const by = buildAuthority('CN=root', { key: rsa(), algorithm: 'rsa-sha1' })
    const verdicts = (['pss-sha256', 'pss-sha1', 'rsa-sha1'] as const).map((algorithm) =>
      verdictOf(buildCertificate('CN=alice', { by, algorithm }), [], by),
    )
    expect(verdicts).deep.equal(['valid', 'it has a weak signature', 'it has a weak signature'])
    const weak = buildAuthority('CN=middle', { by: root, algorithm: 'ecdsa-sha1' })
    expect(verdictOf(below(weak), [weak])).equal('one of its issuers has a weak signature')
    const list = buildCrl(by, { algorithm: 'rsa-sha1' })
    expect(await readRevocationList(list, '', by.certificate).catch(String)).include(
      'not signed by the issuer',
    )
  })

  it('needs RSA keys of 2,048 bits, also in the root', () => {
    expect(verdictOf(buildCertificate('CN=alice', { by: root, key: rsa() }))).equal('valid')
    const by = buildAuthority('CN=root', {
      key: createPrivateKey(weakCertificateKey),
      algorithm: 'rsa-sha256',
    })
    expect(verdictOf(buildCertificate('CN=alice', { by, algorithm: 'rsa-sha256' }), [], by)).include(
      '1024 bits',
    )
  })

  it('limits the extended key usage of issuers, but not their Netscape type or key usage', () => {
    const forServers = middle(extendedUsage('1.3.6.1.5.5.7.3.1'))
    expect(verdictOf(below(forServers), [forServers])).include('not valid for client authentication')
    const type = (bit: number) => extension('2.16.840.1.113730.1.1', bits(Buffer.of(bit)), true)
    const usage = (bit: number) => extension('2.5.29.15', bits(Buffer.of(bit)), true)
    const by = middle(type(0x04), usage(0x04))
    expect(verdictOf(below(by, type(0x80), usage(0x80), extendedUsage('1.3.6.1.5.5.7.3.2')), [by])).equal(
      'valid',
    )
  })

  it('can have an unknown extension that is explicitly not critical, or has 0xFF as its content', () => {
    expect(verdictOf(below(root, extension('1.2.3', sequence(), false)))).equal('valid')
    expect(verdictOf(below(root, extension('1.2.3', Buffer.of(0xff))))).equal('valid')
    expect(verdictOf(below(root, extension('1.2.3', sequence(), true)))).include('unknown critical')
  })

  it('has at most as many CAs below a CA as its path length allows', () => {
    const top = buildAuthority('CN=top', { pathLength: 1 })
    const first = buildAuthority('CN=first', { by: top })
    const second = buildAuthority('CN=second', { by: first })
    expect(verdictOf(below(first), [first], top)).equal('valid')
    expect(verdictOf(below(second), [first, second], top)).include('path length')
  })

  it('applies name constraints to the CAs below them, but not to the common names of those CAs', () => {
    const constraints = extension('2.5.29.30', subtrees(permitted, 'DNS:a.test'), true)
    const upper = buildAuthority('CN=upper', {
      by: root,
      extensions: [constraints, alternativeNames('DNS:b.test')],
    })
    const through = (lower: BuiltCertificate) => verdictOf(below(lower), [lower, upper])
    expect(through(buildAuthority('CN=b.test', { by: upper }))).equal('valid')
    expect(
      through(buildAuthority('CN=lower', { by: upper, extensions: [alternativeNames('DNS:b.test')] })),
    ).include('name constraints')
    expect(verdictOf(below(root, constraints, alternativeNames('DNS:b.test')))).equal('valid')
  })

  it('reports the error of the first chain that leads to the root', () => {
    const forServers = middle(extendedUsage('1.3.6.1.5.5.7.3.1'))
    const weak = buildAuthority('CN=middle', { by: root, key: forServers.key, algorithm: 'ecdsa-sha1' })
    expect(verdictOf(below(weak), [weak, forServers])).include('weak signature')
  })

  it('is given up after 100 signatures, not counting CAs with other names', () => {
    const [namesake, other] = [buildAuthority('CN=middle'), buildAuthority('CN=other')]
    const by = middle()
    const own = below(by)
    expect(verdictOf(own, [...Array(98).fill(namesake), other, by])).equal('valid')
    expect(verdictOf(own, [...Array(99).fill(namesake), by])).include('too many')
  })
})

describe('name constraints', () => {
  let key: BuiltCertificate['key']
  before(() => {
    key = buildCertificate('CN=any').key
  })

  function meets(constraints: Buffer, subject: string | Buffer, ...names: string[]): boolean {
    const { certificate } = buildCertificate(subject, {
      key,
      extensions: names.length > 0 ? [alternativeNames(...names)] : [],
    })
    return meetsConstraints(certificate, readElement(constraints), true)
  }
  /** A name without a type prefix is the subject. */
  const meetsWith = (constraints: Buffer, name: string) =>
    /^\w+=/.test(name) ? meets(constraints, name) : meets(constraints, '', name)

  const cases: [base: string, inside: string[], outside: string[], unclear?: string[]][] = [
    [
      'DNS:a.test',
      ['DNS:a.test', 'DNS:xx.yy.A.TEST', 'CN=www.a.test', 'URI:x.a.test'],
      ['DNS:aa.test', 'DNS:a.test.org', 'DNS:test', 'CN=www.b.test'],
      ['DNS:*.b.test', 'DNS:b.test.', 'DNS:.b.test', 'DNS:b..test', 'DNS:b%2etest', 'CN=*.b.test'],
    ],
    ['DNS:.A.test', ['DNS:x.a.test'], ['DNS:a.test', 'DNS:xa.test']],
    ['DNS:', ['DNS:a.test', 'DNS:b'], []],
    [
      'email:a.test',
      ['email:bob@a.test', 'E=bob@A.test', 'CN=bob@a.test'],
      ['email:bob@x.a.test', 'E=bob@b.test', 'CN=a.test@b.test'],
      ['email:bob', 'email:@a.test', 'email:"bob"@b.test', 'email:bob@b.test@a.test', 'email:bob@b.test\nx'],
    ],
    ['email:.a.test', ['email:bob@x.a.test'], ['email:bob@a.test']],
    ['email:bob@a.test', ['email:bob@A.test'], ['email:bob@b.test', 'email:bobby@a.test']],
    [
      'URI:a.test',
      ['URI:https://bob@A.test:8443/b.test', 'DNS:spiffe://a.test', 'email:ssh://a.test'],
      ['URI:https://x.a.test', 'URI:https://a.test@b.test', 'DNS:svn+ssh://b.test'],
      ['URI:b.test', 'URI:urn:b.test', 'URI:https://10.0.0.1', 'URI:https://[::1]', 'URI:https://b.test\\x'],
    ],
    [
      'IP:0a000100ffffff00',
      ['IP:0a000100', 'IP:0a0001ff'],
      ['IP:0a000201', 'IP:0b000101', `IP:0a0001${'00'.repeat(13)}`],
    ],
    [
      `IP:fd${'00'.repeat(15)}ff${'00'.repeat(15)}`,
      [`IP:fd${'12'.repeat(15)}`],
      [`IP:fe${'00'.repeat(15)}`, 'IP:fd000000'],
    ],
    [
      'dir:O=My Shop/OU=a',
      ['O=My Shop/OU=a', 'O=  MY   SHOP /OU=ａ/CN=x', 'dir:O=my shop/OU=a/CN=x'],
      [
        'O=My Shop',
        'O=MyShop/OU=a',
        'O=My Shop/OU=b',
        'O=My Shop/CN=a',
        'OU=a/O=My Shop',
        'O=My Shop/OU=a+CN=x',
      ],
    ],
    ['dir:O=a+OU=b', ['OU=b+O=a/CN=x'], ['O=a/OU=b']],
    ['RID:2a03', [], [], ['RID:2a03', 'RID:6140622e74657374']],
  ]
  for (const [base, inside, outside, unclear = []] of cases)
    it(`permit or exclude the subtree ${base}, and reject names that cannot be compared with it`, () => {
      for (const name of [...inside, ...outside, ...unclear]) {
        const results = [permitted, excluded].map((kind) => meetsWith(subtrees(kind, base), name))
        expect(results, name).deep.equal([inside.includes(name), outside.includes(name)])
      }
    })

  it('need one permitted subtree of the same form for each name, and no excluded one', () => {
    const bases = ['DNS:a.test', 'DNS:b.test', 'email:c.test']
    const names = ['DNS:a.test', 'DNS:b.test', 'DNS:c.test', 'email:x@a.test', 'IP:0a000001']
    const resultsFor = (kind: number) => names.map((name) => meetsWith(subtrees(kind, ...bases), name))
    expect(resultsFor(permitted)).deep.equal([true, true, false, false, true])
    expect(resultsFor(excluded)).deep.equal([false, false, true, true, true])
  })

  it('do not apply to an empty subject, nor to strings that do not look like a host or URI', () => {
    expect(meets(subtrees(permitted, 'dir:O=Shop'), '', 'DNS:a.test')).equal(true)
    const hosts = subtrees(permitted, 'DNS:a.test', 'URI:a.test', 'email:a.test')
    for (const subject of [
      'CN=alice',
      'CN=Team: Sales',
      'CN=12:30',
      'CN=Shop b.test',
      'CN=b.test Shop',
      'O=b.test',
    ])
      expect(meets(hosts, subject), subject).equal(true)
    expect(meets(hosts, '', `RID:${Buffer.from('b.test').toString('hex')}`)).equal(true)
  })

  it('compare directory names in any string type that Troop can read', () => {
    const [inShop, outsideShop] = [subtrees(permitted, 'dir:O=Shop'), subtrees(excluded, 'dir:O=Other')]
    const [printable, teletex, ia5, bmp] = [19, 20, 22, 30]
    for (const tag of [printable, teletex, ia5])
      expect(meets(inShop, distinguishedName('O=Shop', tag)), String(tag)).equal(true)
    expect(meets(subtrees(permitted, 'dir:O=Café'), distinguishedName('O=CAFÉ', teletex, 'latin1'))).equal(
      true,
    )
    expect(meets(outsideShop, distinguishedName('O=\0S\0h\0o\0p', bmp))).equal(false)
  })

  it('reject all names if a subtree is empty or has a minimum distance (RFC 5280, 4.2.1.10)', () => {
    for (const subtree of [sequence(), sequence(generalName('DNS:b.test'), element(0x80, Buffer.of(1)))])
      expect(meets(sequence(element(excluded, subtree)), '', 'DNS:a.test')).equal(false)
  })

  it('reject a certificate that needs more than 250,000 comparisons', () => {
    const half = (kind: number) => element(kind, ...Array(250).fill(sequence(generalName('DNS:a.test'))))
    const constraints = sequence(half(permitted), half(excluded))
    const results = [500, 501].map((count) => meets(constraints, '', ...Array(count).fill('IP:0a000001')))
    expect(results).deep.equal([true, false])
  })
})

describe('certificate policies', () => {
  const any = '2.5.29.32.0'
  const has = (...ids: string[]) =>
    extension('2.5.29.32', sequence(...ids.map((id) => sequence(oid(id)))), true)
  const limit = (tag: number, count: number) =>
    extension('2.5.29.36', sequence(element(tag, Buffer.of(count))), true)
  const demands = (count: number) => limit(0x80, count)
  const inhibitsMapping = (count: number) => limit(0x81, count)
  const inhibitsAny = (count: number) => extension('2.5.29.54', integer(count), true)
  const maps = (...pairs: string[][]) =>
    extension('2.5.29.33', sequence(...pairs.map((pair) => sequence(...pair.map(oid)))), true)
  const [a, b, c] = ['1.2.1', '1.2.2', '1.2.3']
  /** Marks an authority that has the name of its issuer. */
  const renewed = extension('1.2.9', sequence())

  /** Each case has the extensions of its certificates, from the root to the client. */
  const cases: [title: string, isMet: boolean, ...levels: Buffer[][]][] = [
    ['a client that demands a policy and has none', false, [], [demands(0)]],
    ['a client that demands a policy and has one', true, [], [demands(0), has(a)]],
    ['a client whose demand concerns later certificates', true, [], [demands(1)]],
    ['a demand that reaches the client', false, [demands(2)], [], []],
    ['a demand that ends behind the client', true, [demands(3)], [], []],
    ['a demand that only a renewed authority would use up', true, [demands(2)], [renewed], []],
    ['a demand that a lower authority tries to postpone', false, [demands(0)], [demands(5)], []],
    ['a policy that an authority in between lacks', false, [demands(0)], [has(a)], [has(b)], [has(b)]],
    ['a policy that anyPolicy passes on', true, [demands(0)], [has(a)], [has(any)], [has(a)]],
    ['a policy that anyPolicy would add', false, [demands(0)], [has(a)], [has(any)], [has(b)]],
    [
      'anyPolicy in an authority where it is inhibited',
      false,
      [demands(0), inhibitsAny(0)],
      [has(any)],
      [has(a)],
    ],
    [
      'anyPolicy in the last authority that may have it',
      true,
      [demands(0), inhibitsAny(1)],
      [has(any)],
      [has(a)],
    ],
    [
      'anyPolicy in a client where it is inhibited',
      false,
      [demands(0), inhibitsAny(1)],
      [has(any)],
      [has(any)],
    ],
    ['anyPolicy in a renewed authority', true, [demands(0), inhibitsAny(0)], [renewed, has(any)], [has(a)]],
    ['a mapping of a valid policy', true, [demands(0)], [has(a), maps([a, b])], [has(b)]],
    ['a policy beside a mapped one', true, [demands(0)], [has(a, c), maps([a, b])], [has(c)]],
    ['a mapping of a policy that the authority lacks', false, [demands(0)], [has(c), maps([a, b])], [has(b)]],
    ['a mapping to anyPolicy', false, [demands(0)], [has(a), maps([a, any])], [has(b)]],
    ['a mapping from anyPolicy', false, [demands(0)], [has(any), maps([any, b])], [has(b)]],
    [
      'a mapping beyond its limit',
      false,
      [inhibitsMapping(1)],
      [has(a)],
      [has(a), maps([a, b])],
      [demands(0), has(b)],
    ],
    [
      'a mapping within its limit',
      true,
      [inhibitsMapping(2)],
      [has(a)],
      [has(a), maps([a, b])],
      [demands(0), has(b)],
    ],
  ]
  for (const [title, isMet, ...levels] of cases)
    it(`${isMet ? 'allow' : 'reject'} ${title}`, () => {
      const chain: BuiltCertificate[] = []
      for (const extensions of levels) {
        const [by] = chain
        const subject = by && extensions.includes(renewed) ? by.subject : `CN=${chain.length}`
        chain.unshift(buildCertificate(subject, { extensions, ...(by && { by, key: by.key }) }))
      }
      const [own, ...issuers] = chain.map(({ certificate }) => certificate)
      expect(own && meetsPolicies(own, issuers)).equal(isMet)
    })
})
