import { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { type AdmittedPeer, Trust, type TrustOptions } from '../../../src/hybrid/tls/trust.ts'
import { sharedPair } from '../../support/node/planes.ts'

describe("the rule for the certificate of a link's other end", () => {
  const pair = sharedPair()
  const [own, other] = [pair, sharedPair()].map(({ certificate }) => new X509Certificate(certificate)) as [
    X509Certificate,
    X509Certificate,
  ]
  const name = String(own.toLegacyObject().subject.CN)
  const trustOf = (options: Partial<TrustOptions>) =>
    new Trust({ pair, mode: 'pki', accepted: [own], names: undefined, ...options })
  /** @param authorizationError  OpenSSL's verification result */
  const handshake = (certificate?: X509Certificate, authorizationError?: string) =>
    ({
      getPeerCertificate: () => ({ raw: certificate?.raw }),
      authorized: authorizationError === undefined,
      authorizationError,
    }) as unknown as TLSSocket

  it('requires a certificate', () => {
    expect(trustOf({}).admit(handshake(), Date.now())).to.equal('no certificate was presented')
  })

  it('admits each shared certificate and no other, whatever OpenSSL reports', () => {
    const selfSigned = handshake(other, 'DEPTH_ZERO_SELF_SIGNED_CERT')
    expect(trustOf({ mode: 'shared', accepted: [own, other] }).admit(selfSigned, Date.now())).to.be.an(
      'object',
    )
    expect(trustOf({ mode: 'shared' }).admit(handshake(other), Date.now()))
      .to.include('not listed in cluster_cert')
      .and.include(`"${name}" (SHA-256 ${other.fingerprint256.slice(0, 11)}…)`)
  })

  it('admits a certificate from the first to the last moment of its validity', () => {
    const [from, to] = [own.validFromDate.getTime(), own.validToDate.getTime()]
    const admitAt = (ms: number) => trustOf({}).admit(handshake(own), ms)
    for (const ms of [from, to]) expect(admitAt(ms)).to.be.an('object')
    expect(admitAt(from - 1)).to.include('is not valid before')
    expect(admitAt(to + 1)).to.include('expired at')
  })

  it('compares common names without regard to case', () => {
    const admitWith = (names: string[]) => trustOf({ names }).admit(handshake(own), Date.now())
    expect(admitWith(['stranger', name.toUpperCase()])).to.be.an('object')
    for (const names of [[], ['stranger']])
      expect(admitWith(names)).to.include('cluster_allowed_common_names')
  })

  it('rejects what OpenSSL rejects, with the cause', () => {
    const reasonFor = (code: string) => trustOf({}).admit(handshake(own, code), Date.now())
    expect(reasonFor('INVALID_PURPOSE')).to.include('extended key usage')
    expect(reasonFor('CERT_SIGNATURE_FAILURE')).to.include('cluster_ca_cert (CERT_SIGNATURE_FAILURE)')
  })

  it('keeps a link of an intermediate CA while CAs are added, but not after one is removed', () => {
    const third = new X509Certificate(sharedPair().certificate)
    const link = trustOf({ accepted: [own, third] }).admit(handshake(other), Date.now()) as AdmittedPeer
    const reasonWith = (accepted: X509Certificate[]) => trustOf({ accepted }).whyRejected(link, Date.now())
    expect(reasonWith([third, new X509Certificate(sharedPair().certificate), own])).to.equal(undefined)
    expect(reasonWith([own])).to.include('was removed')
  })
})
