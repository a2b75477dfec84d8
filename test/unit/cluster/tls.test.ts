import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { isPsk, isTrustFailure } from '../../../src/cluster/transport/tls.ts'

describe('a handshake with a peer', () => {
  const withKey = { authorized: true, isSessionReused: () => true, getPeerX509Certificate: () => undefined }

  it('has used the key only if it is authorized and resumed, and has no certificate', () => {
    const changes = [
      {},
      { authorized: false },
      { isSessionReused: () => false },
      { getPeerX509Certificate: () => ({}) },
    ]
    const sockets = changes.map((change) => ({ ...withKey, ...change }) as unknown as TLSSocket)
    expect(sockets.map(isPsk)).to.deep.equal([true, false, false, false])
  })

  it('has failed for lack of trust after an error of TLS, but not of the network or of this node', () => {
    const ofTls = ['ERR_SSL_SSLV3_ALERT_HANDSHAKE_FAILURE', 'DEPTH_ZERO_SELF_SIGNED_CERT', 'CERT_HAS_EXPIRED']
    const others = ['ECONNRESET', 'ETIMEDOUT', 'ERR_OSSL_X509_CERT_ALREADY_IN_HASH_TABLE', undefined]
    expect([...ofTls, ...others].filter((code) => isTrustFailure({ code }))).to.deep.equal(ofTls)
    expect(isTrustFailure(undefined)).to.equal(false)
  })
})
