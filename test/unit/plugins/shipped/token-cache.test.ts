import { expect } from 'chai'
import { BadToken } from '../../../../src/plugins/kit/auth/token.ts'
import { algorithmNames, type Verify } from '../../../../src/plugins/kit/auth/token-algorithms.ts'
import { TokenCache } from '../../../../src/plugins/kit/auth/token-cache.ts'
import { signedToken } from '../../../support/plugins/token.ts'

describe('TokenCache', () => {
  const text = signedToken({ iss: 'bobs', exp: 5 }, 'secret')
  let tokens: TokenCache
  let verified: string[]

  /** Returns the verifier of one credential row, since each row has its own. */
  const verifier =
    (name: string, isRight = true): Verify =>
    (signed) => {
      verified.push(`${name}: ${signed}`)
      return isRight
    }
  const isSigned = (token: string, verify: Verify) => tokens.isSigned(tokens.read(token), verify)

  beforeEach(() => {
    tokens = new TokenCache({ algorithms: algorithmNames, isAnyType: false })
    verified = []
  })

  it('verifies a token once', () => {
    const verify = verifier('one')
    for (let i = 0; i < 3; i++) expect(isSigned(text, verify)).equal(true)
    expect(verified).deep.equal([`one: ${text.slice(0, text.lastIndexOf('.'))}`])
    expect(tokens.read(text).claims).deep.equal({ iss: 'bobs', exp: 5 })
  })

  it('verifies again with another key, and trusts its result', () => {
    const first = verifier('first')
    expect(isSigned(text, first)).equal(true)
    expect(isSigned(text, verifier('second', false))).equal(false)
    expect(isSigned(text, verifier('third'))).equal(true)
    expect(isSigned(text, first)).equal(true)
    expect(verified.map((line) => line.split(':')[0])).deep.equal(['first', 'second', 'third', 'first'])
  })

  it('verifies a token that other tokens have displaced again only if the key has changed @slow', () => {
    const verify = verifier('one')
    const texts = Array.from({ length: 6000 }, (_, exp) => signedToken({ exp }, 'secret'))
    for (const token of [...texts, ...texts]) isSigned(token, verify)
    expect(verified.length).equal(texts.length)
    const changed = verifier('changed', false)
    expect(texts.filter((token) => isSigned(token, changed))).length(0)
  })

  it('does not cache tokens with a wrong signature', () => {
    const verify = verifier('one', false)
    for (let i = 0; i < 3; i++) expect(isSigned(text, verify)).equal(false)
    expect(verified).length(3)
    expect(() => tokens.read('a.b')).throw(BadToken)
  })

  it('distinguishes tokens that share a signature', () => {
    const [header, , signature] = text.split('.')
    const verify = verifier('one')
    expect(isSigned(text, verify)).equal(true)
    const other = `${header}.e30.${signature}`
    expect(tokens.read(other).claims).deep.equal({})
    expect(isSigned(other, verifier('one', false))).equal(false)
    expect(isSigned(other, verify)).equal(true)
    expect(verified).length(3)
  })
})
