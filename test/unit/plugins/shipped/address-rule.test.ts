import { expect } from 'chai'
import { addressRule } from '../../../../src/plugins/shipped/ip-restriction/ip-restriction.ts'

describe('addressRule', () => {
  const denying = (...deny: string[]) => addressRule(() => ({ allow: null, deny }))({})

  it('rejects a client whose address is unknown', () => {
    expect(['10.0.0.1', '10.1.0.1', ''].map(denying('10.0.0.0/16'))).deep.equal([false, true, false])
  })

  it('needs no deny list beside an allow list', () => {
    const mayPass = addressRule(() => ({ allow: ['10.0.0.0/16'], deny: null }))({})
    expect(['10.0.0.1', '10.1.0.1'].map(mayPass)).deep.equal([true, false])
  })

  it('rejects a denied address that has a zone', () => {
    expect(denying('fe80::/10')('fe80::1%eth0')).equal(false)
  })

  it('throws for an element that is not an address, instead of skipping it', () => {
    expect(() => denying('10.0.0.0/8', '10.0.0.256')).throw("cannot parse '10.0.0.256'")
  })
})
