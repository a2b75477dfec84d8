import { expect } from 'chai'
import { element, integer, oid, sequence } from '../../../../src/base/net/der.ts'
import { isRevokedByResponse, responderUrlsOf } from '../../../../src/plugins/shipped/mtls-auth/ocsp.ts'
import {
  isListed,
  listUrlsOf,
  readRevocationList,
} from '../../../../src/plugins/shipped/mtls-auth/revocation-list.ts'
import {
  type BuiltCertificate,
  buildAuthority,
  buildCertificate,
  buildCrl,
  buildOcspResponse,
  builtAtMs,
  extendedUsage,
  extension,
  generalName,
  nextUpdate,
  pointName,
  singleResponse,
} from '../../../support/network/built-certificates.ts'

describe('revocation of a client certificate', () => {
  let root: BuiltCertificate
  let alice: BuiltCertificate
  let bob: BuiltCertificate
  before(() => {
    root = buildAuthority('CN=root')
    alice = buildCertificate('CN=alice', { by: root })
    bob = buildCertificate('CN=bob', { by: root })
  })

  async function verdictOf(isRevoked: () => Promise<boolean>): Promise<string> {
    try {
      return (await isRevoked()) ? 'revoked' : 'good'
    } catch (error) {
      return (error as Error).message
    }
  }

  describe('by a revocation list (RFC 5280, 5)', () => {
    const url = 'http://ca.test/list'
    const search = (bytes: Buffer, nowMs = builtAtMs) =>
      verdictOf(async () =>
        isListed(await readRevocationList(bytes, url, root.certificate), alice.certificate, nowMs),
      )

    it('finds the URLs among the names of all distribution points', () => {
      const points = [
        sequence(pointName('dir:CN=root', `URI:${url}`)),
        sequence(element(0xa2, element(0xa4, generalName('URI:http://issuer.test')))),
        sequence(pointName(`URI:${url}2`)),
      ]
      const { certificate } = buildCertificate('CN=alice', {
        extensions: [extension('2.5.29.31', sequence(...points))],
      })
      expect(listUrlsOf(certificate)).deep.equal([url, `${url}2`])
    })

    it('reads both versions, and trusts a list until its next update but a revocation for ever', async () => {
      const nextMs = builtAtMs + 1000
      for (const version of [{}, { extensions: [extension('2.5.29.20', integer(1))] }]) {
        const list = buildCrl(root, { ...version, nextMs, revoked: [bob] })
        expect([await search(list, nextMs), await search(list, nextMs + 1)]).deep.equal([
          'good',
          'the list is outdated',
        ])
        expect(await search(buildCrl(root, { ...version, nextMs, revoked: [bob, alice] }), nextMs + 1)).equal(
          'revoked',
        )
        expect(await search(buildCrl(root, { ...version, revoked: [alice] }))).equal('revoked')
        expect(await search(buildCrl(root, version), 2 * builtAtMs)).equal('good')
      }
    })

    it('reads PEM after explanatory text, but never PEM that is quoted inside DER', async () => {
      const pem = `Issuer: root\n-----BEGIN X509 CRL-----\n${buildCrl(root).toString('base64')}\n-----END X509 CRL-----\n`
      expect(await search(Buffer.from(pem))).equal('good')
      expect(
        await search(
          buildCrl(root, { revoked: [alice], extensions: [extension('1.2.3', Buffer.from(pem))] }),
        ),
      ).equal('revoked')
    })

    const point = (...fields: Buffer[]) => extension('2.5.29.28', sequence(...fields), true)
    const flag = (tag: number) => element(tag, Buffer.of(0xff))
    const scopes: [title: string, isComplete: boolean, extension: Buffer][] = [
      ['for this URL among others', true, point(pointName('URI:http://ca.test/2', `URI:${url}`))],
      ['of end entities', true, point(flag(0x81))],
      ['for another URL', false, point(pointName('URI:http://ca.test/2'))],
      ['of authorities', false, point(pointName(`URI:${url}`), flag(0x82))],
      ['for some reasons', false, point(element(0x83, Buffer.of(6, 0x40)))],
      ['of changes since another list', false, extension('2.5.29.27', integer(1), true)],
    ]
    for (const [title, isComplete, scope] of scopes)
      it(`${isComplete ? 'trusts a' : 'trusts no'} list ${title}`, async () => {
        const list = buildCrl(root, { extensions: [extension('2.5.29.20', integer(2)), scope] })
        expect(await search(list)).equal(isComplete ? 'good' : 'the list covers only some of the revocations')
      })
  })

  describe('by OCSP (RFC 6960)', () => {
    const read = (response: Buffer, afterMs = 0) =>
      verdictOf(() =>
        isRevokedByResponse(response, [alice.certificate, root.certificate], builtAtMs + afterMs),
      )
    const respond = (...statements: Buffer[]) => buildOcspResponse(root, statements)

    it("does not mistake the URL of the issuer's certificate for a responder", () => {
      const access = (method: number, url: string) =>
        sequence(oid(`1.3.6.1.5.5.7.48.${method}`), generalName(`URI:${url}`))
      const value = sequence(access(2, 'http://ca.test/root.cer'), access(1, 'http://ca.test/ocsp'))
      const { certificate } = buildCertificate('CN=alice', {
        extensions: [extension('1.3.6.1.5.5.7.1.1', value)],
      })
      expect(responderUrlsOf(certificate)).deep.equal(['http://ca.test/ocsp'])
    })

    it('reads only the status entry with the serial number, name and key of the issuer', async () => {
      const issuers = [buildAuthority('CN=root'), buildAuthority('CN=other', { key: root.key })]
      const others = [
        singleResponse(bob, root, 'good'),
        ...issuers.map((issuer) => singleResponse(alice, issuer, 'good')),
      ]
      expect(await read(respond(...others))).include('different certificate')
      expect(await read(respond(...others, singleResponse(alice, root, 'revoked')))).equal('revoked')
    })

    it('treats neither an unknown certificate nor an error response as a good status', async () => {
      expect(await read(respond(singleResponse(alice, root, 'unknown')))).include('does not know')
      const tryLater = 3
      expect(await read(buildOcspResponse(root, [singleResponse(alice, root, 'good')], tryLater))).include(
        'outage',
      )
    })

    it('trusts a good status until its next update, or else for five minutes', async () => {
      const extensions = element(0xa1, sequence(extension('1.2.3', sequence())))
      for (const [lifeMs, ...fields] of [
        [1000, nextUpdate(builtAtMs + 1000)],
        [300_000],
        [300_000, extensions],
      ] as const) {
        const response = respond(singleResponse(alice, root, 'good', ...fields))
        expect([await read(response, lifeMs), await read(response, lifeMs + 1)]).deep.equal([
          'good',
          'the response is outdated',
        ])
      }
      expect(await read(respond(singleResponse(alice, root, 'revoked')), builtAtMs)).equal('revoked')
    })

    it('trusts a delegate only for OCSP signing, and only while it is valid', async () => {
      const delegate = (usage: string) =>
        buildCertificate('CN=ocsp', { by: root, toMs: builtAtMs, extensions: [extendedUsage(usage)] })
      const signedBy = (signer: BuiltCertificate) =>
        buildOcspResponse(signer, [singleResponse(alice, root, 'good')])
      const response = signedBy(delegate('1.3.6.1.5.5.7.3.9'))
      expect(await read(response)).equal('good')
      expect(await read(response, 1)).include('not signed for the issuer')
      expect(await read(signedBy(delegate('1.3.6.1.5.5.7.3.2')))).include('not signed for the issuer')
    })
  })
})
