import { expect } from 'chai'
import { KnownTokens, presentedToken } from '../../../../src/admin/server/known-tokens.ts'
import { contextOf, noTokens } from '../../../support/admin/request-context.ts'

describe('the tokens of an Admin API', () => {
  const known = new KnownTokens({
    ...noTokens,
    tokens: ['ci:one', 'two', 'mira@example.com:three', 'both'],
    readTokens: ['audit:four', 'both'],
  })
  const find = (token: string) => known.find(contextOf('GET /', { 'kong-admin-token': token }).req)

  it('are found by their secret, with their name and rights', () => {
    expect(find('one')).to.include({ name: 'ci', isReader: false })
    expect(find('two')).to.include({ name: undefined, isReader: false })
    expect(find('four')).to.include({ name: 'audit', isReader: true })
    expect([...new Set(known.names)]).to.have.members(['ci', 'mira@example.com', 'audit'])
  })

  it('are not found by their name, or by a part of their secret', () => {
    for (const text of ['', 'ci', 'ci:one', 'on', 'One']) expect(find(text), text).to.equal(undefined)
    expect([known.includes('one'), known.includes('ci')]).to.deep.equal([true, false])
  })

  it('can have an email address as their name', () => {
    expect(find('three')?.name).to.equal('mira@example.com')
    expect(find('mira@example.com:three')).to.equal(undefined)
  })

  it('are read-only if they are listed both as read tokens and as write tokens', () => {
    expect(find('both')?.isReader).to.equal(true)
  })

  it("are read from a Bearer header, or else from Kong's header", () => {
    const tokenOf = (authorization: string) =>
      presentedToken(contextOf('GET /', { authorization, 'kong-admin-token': 'other' }).req)
    for (const header of ['Bearer abc', 'bearer   abc  ']) expect(tokenOf(header), header).to.equal('abc')
    for (const header of ['Basic abc', 'NoBearer abc', 'Bearer abc d', 'Bearerabc', 'Bearer '])
      expect(tokenOf(header), header).to.equal('other')
    expect(presentedToken(contextOf('GET /').req)).to.equal('')
  })
})
