import { expect } from 'chai'
import {
  allTokens,
  parseTokenFile,
  rbacIssues,
  requiresToken,
  tokenWarnings,
} from '../../../src/settings/admin-tokens.ts'
import type { Values } from '../../../src/settings/settings.ts'

const secret = '0123456789abcdef'
const valuesOf = (given: object) =>
  ({ admin_api_tokens: [], admin_api_read_tokens: [], ...given }) as unknown as Values
const list = (text: string) => parseTokenFile('admin_api_tokens', Buffer.from(text))
const single = (text: string) => parseTokenFile('admin_api_token', Buffer.from(text))

describe('the settings with admin tokens', () => {
  it('list the tokens that can write first', () => {
    const values = valuesOf({ admin_api_read_tokens: ['c'], admin_api_tokens: ['b'], admin_api_token: 'a' })
    expect(allTokens(values)).to.deep.equal(['a', 'b', 'c'])
  })

  it('require a token if they have one, or a file that may be empty', () => {
    for (const given of [
      { admin_api_token: 'a' },
      { admin_api_read_tokens: ['a'] },
      { admin_api_tokens_file: 'empty' },
    ])
      expect(requiresToken(valuesOf(given)), JSON.stringify(given)).to.equal(true)
    expect(requiresToken(valuesOf({}))).to.equal(false)
  })

  it('allow enforce_rbac only together with a write token, or a file for one', () => {
    const faultsOf = (given: object) =>
      rbacIssues(valuesOf({ enforce_rbac: true, ...given })).map(({ property }) => property)
    for (const given of [{}, { admin_api_read_tokens: ['a'] }, { admin_api_read_tokens_file: 'a' }])
      expect(faultsOf(given)).to.deep.equal(['enforce_rbac'])
    for (const given of [
      { enforce_rbac: false },
      { admin_api_token: 'a' },
      { admin_api_tokens: ['a'] },
      { admin_api_token_file: 'a' },
    ])
      expect(faultsOf(given)).to.deep.equal([])
  })

  it('warn of a secret below 16 characters and of an invalid name, unless their file has already caused that warning', () => {
    const warned = (given: object) =>
      tokenWarnings(valuesOf(given))
        .map(({ property, reason }) => `${property} ${reason}`)
        .join()
    expect(warned({ admin_api_tokens: [secret, `ci:${secret}:`] })).to.equal('')
    expect(warned({ admin_api_tokens: [secret, `ci:${secret.slice(1)}`] })).to.match(
      /^admin_api_tokens .* fewer than 16/,
    )
    expect(warned({ admin_api_tokens: [secret, `ci/cd:${secret}`] })).to.include(
      'the whole string is the token',
    )
    expect(warned({ admin_api_token: 'short', admin_api_token_file: 'a' })).to.equal('')
  })
})

describe('a file with admin tokens', () => {
  it('has a list on any number of lines, with comments, and with spaces around the colon', () => {
    expect(list(`# team\na  :  ${secret}, b:${secret},# c:${secret}\n\n${secret} # spare`)).to.deep.equal({
      value: [`a:${secret}`, `b:${secret}`, secret],
      warnings: [],
    })
  })

  it('has a single token on one line, in which a comma is not a separator', () => {
    expect(single(`${secret},#1\n`)).to.deep.equal({ value: `${secret},#1`, warnings: [] })
    const { value, warnings } = single(`${secret}\n${secret}`)
    expect([value, warnings.length]).to.deep.equal([undefined, 1])
  })

  it('admits nobody if it has only comments', () => {
    expect(list('# nobody')).to.deep.equal({
      value: [],
      warnings: ['the file grants no access: it contains no token'],
    })
  })

  it('accepts no token from a line with a mistake in any of its tokens', () => {
    for (const [entry, reason] of [
      ['ci:""', 'its token is empty'],
      ['ci:{{token}}', 'a placeholder'],
      ['ci:$CI_TOKEN', 'a placeholder'],
      ['ci/cd : token', 'cannot contain spaces'],
    ]) {
      const { value, warnings } = list(`ann:${secret}\n${secret}, ${entry}`)
      expect(value, entry).to.deep.equal([`ann:${secret}`])
      expect(warnings.join()).to.include('line 2 grants no access').and.include(reason)
    }
  })

  it('keeps a token that only contains the characters of a comment or a heading', () => {
    for (const token of [
      `--${secret}`,
      `${secret}==`,
      `[a]${secret}`,
      `${secret}[a]`,
      `//${secret}`,
      `ci:a;b:${secret}`,
    ])
      expect(list(token)).to.deep.equal({ value: [token], warnings: [] })
  })
})
