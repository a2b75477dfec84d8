import { X509Certificate } from 'node:crypto'
import { expect } from 'chai'
import { expiryTimeOf } from '../../../../src/admin/ui/certificate-fields.ts'
import { makeSelfSigned } from '../../../../src/node/host/self-signed.ts'
import { chain } from '../../../support/network/certificate.ts'

describe('the expiry of a certificate in the Admin UI', () => {
  it('is read with a year of two digits and of four', () => {
    for (const time of ['1999-03-04T05:06:07Z', '2049-12-31T23:59:59Z', '2050-01-01T00:00:00Z']) {
      const validTo = Date.parse(time)
      const { certificate } = makeSelfSigned({ validFrom: 0, validTo, serial: '00'.repeat(16) })
      expect(expiryTimeOf(certificate), time).to.equal(validTo)
    }
  })

  it('is that of the first certificate in a chain, also with CRLF', () => {
    expect(expiryTimeOf(chain.replaceAll('\n', '\r\n'))).to.equal(
      new X509Certificate(chain).validToDate.getTime(),
    )
  })

  it('is unknown for a vault reference and for a damaged certificate', () => {
    for (const text of ['{vault://env/cert}', '', chain.slice(0, 92)])
      expect(expiryTimeOf(text)).to.equal(undefined)
  })
})
