import { expect } from 'chai'
import { pieceReplacer, replaceSecrets, spellingsOf, withoutSecrets } from '../../../src/base/secret-text.ts'

const without = (text: string, ...secrets: string[]) => replaceSecrets(text, spellingsOf(secrets), '#')

describe('the masking of a secret in a string', () => {
  it('finds it in JSON, form and URL encoding, even in a nested URL', () => {
    const spellings = {
      plain: 'a b/"c"(~)!',
      json: String.raw`a b/\"c\"(~)!`,
      'json of Lua': String.raw`a b\/\"c\"(~)!`,
      form: 'a+b%2F%22c%22%28%7E%29%21',
      url: 'a%20b%2F%22c%22(~)!',
      nginx: 'a%20b%2F%22c%22%28~%29%21',
      nested: 'a%2520b%252F%2522c%2522(~)!',
    }
    for (const [name, text] of Object.entries(spellings))
      expect(without(`="${text}"`, spellings.plain), name).to.equal('="#"')
    expect(without('a%20b~%2A', 'a b~*')).to.equal('#')
  })

  it('replaces all of it if another secret is a part of it', () => {
    expect(without('password-two, password', 'password', 'password-two')).to.equal('#, #')
  })

  it('replaces it inside a word if it has at least 8 characters', () => {
    expect(without('x12345678x x1234567x', '12345678', '1234567')).to.equal('x#x x1234567x')
  })

  it('replaces a short secret only as a whole word, where an encoded character ends a word', () => {
    expect(without('eu, a-eu, a%20eu, a%2Feu%2F, eu', 'eu')).to.equal('#, a-#, a%20#, a%2F#%2F, #')
    const others = 'Feu 1eu eur eu1 a%20xeu'
    expect(without(others, 'eu')).to.equal(others)
  })

  it('changes nothing if the secret is empty, or the request has none', () => {
    expect(without('a, b', '')).to.equal('a, b')
    expect([withoutSecrets('a b', {}), withoutSecrets('a b', { secrets: ['b'] })]).to.deep.equal([
      'a b',
      'a REDACTED',
    ])
  })
})

describe('a piece of a secret', () => {
  const replace = pieceReplacer(['abcdefghijklmnopqrstuvwxyz'], '#')

  it('is replaced wherever it occurs if it has at least 12 characters', () => {
    expect(replace('abcdefghijkl')).to.equal('#')
    expect(replace('got cdefghijklmnopq… and opqrstuvwxyz')).to.equal('got #… and #')
    expect(replace('got abcdefghijk or pqrstuvwxyz')).to.equal('got abcdefghijk or pqrstuvwxyz')
  })

  it('shares one mask with a piece that follows it directly', () => {
    expect(replace('<opqrstuvwxyzabcdefghijkl>')).to.equal('<#>')
  })

  it('is searched only in the start of a very long value', () => {
    const replace = pieceReplacer([`start-of-the-value${'.'.repeat(5000)}something-far-behind`], '#')
    expect(replace('start-of-the-value something-far-behind')).to.equal('# something-far-behind')
  })
})
