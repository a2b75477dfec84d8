import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { isPsk, isTrustFailure } from '../../../src/cluster/transport/tls.ts'

describe('a handshake with a peer', () => {
  const withKey = { authorized: true, isSessionReused: () => true, getPeerX509Certificate: () => undefined }

  it('counts as authenticated by the cluster key only if it is authorized, resumed and without a certificate', () => {
    const changes = [
      {},
      { authorized: false },
      { isSessionReused: () => false },
      { getPeerX509Certificate: () => ({}) },
    ]
    const sockets = changes.map((change) => ({ ...withKey, ...change }) as unknown as TLSSocket)
    expect(sockets.map(isPsk)).to.deep.equal([true, false, false, false])
  })

  it('counts as a trust failure after a TLS error, but not after a network error or a local error', () => {
    const ofTls = ['ERR_SSL_SSLV3_ALERT_HANDSHAKE_FAILURE', 'DEPTH_ZERO_SELF_SIGNED_CERT', 'CERT_HAS_EXPIRED']
    const others = ['ECONNRESET', 'ETIMEDOUT', 'ERR_OSSL_X509_CERT_ALREADY_IN_HASH_TABLE', undefined]
    expect([...ofTls, ...others].filter((code) => isTrustFailure({ code }))).to.deep.equal(ofTls)
    expect(isTrustFailure(undefined)).to.equal(false)
  })
})
