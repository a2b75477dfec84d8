import { generateKeyPairSync } from 'node:crypto'
import { expect } from 'chai'
import { unsignedInteger } from '../../../../src/base/net/der.ts'
import { signatureOf, verifier } from '../../../../src/plugins/kit/auth/token-algorithms.ts'

describe('signatures of ECDSA', () => {
  it('have their numbers written in the shortest unsigned form (X.690, 8.3)', () => {
    const written = ['00000000', '00007f01', '00008001', 'ff000000'].map((hex) =>
      unsignedInteger(Buffer.from(hex, 'hex')).toString('hex'),
    )
    expect(written).deep.equal(['020100', '02027f01', '0203008001', '020500ff000000'])
  })

  for (const [algorithm, namedCurve] of [
    ['ES256', 'P-256'],
    ['ES384', 'P-384'],
    ['ES512', 'P-521'],
  ] as const) {
    it(`are accepted for ${algorithm} only with two numbers of the curve's size (RFC 7518, 3.4)`, () => {
      const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve })
      const verify = verifier(algorithm, Buffer.from(publicKey.export({ type: 'spki', format: 'pem' })))
      const signature = signatureOf(
        algorithm,
        Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' })),
        'text',
      )
      const [r, s] = [signature.subarray(0, signature.length / 2), signature.subarray(signature.length / 2)]
      expect([verify('text', signature), verify('other', signature)]).deep.equal([true, false])
      const zero = Buffer.of(0)
      const others = [[zero, r, zero, s], [r], [s, r], [Buffer.alloc(signature.length)], []]
      for (const parts of others) expect(verify('text', Buffer.concat(parts))).equal(false)
    })
  }
})
