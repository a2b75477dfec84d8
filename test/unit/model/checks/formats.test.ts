import { expect } from 'chai'
import * as formats from '../../../../src/model/checks/formats.ts'
import { faultMessage } from '../../../../src/model/errors.ts'
import { LuaPattern } from '../../../../src/model/regex/lua-pattern.ts'
import type { Format } from '../../../../src/model/schema.ts'

/** For each format: valid values, then invalid values with their error message. */
type Case = readonly [Format, readonly string[], Readonly<Record<string, string>>]

const characters = 'the only accepted ascii characters are alphanumerics or ., -, _, and ~'
const cases: Readonly<Record<string, Case>> = {
  name: [formats.name, ['a.b-c_d~9', 'é', '猫'], { 'a b': `invalid value 'a b': ${characters}` }],
  tag: [
    formats.tag,
    ['a b', 'é', '~!'],
    { 'a,b': "invalid tag 'a,b': expected printable ascii (except `,` and `/`) or valid utf-8 sequences" },
  ],
  host: [
    formats.host,
    ['a', 'a_b.test.', '-a.test', '10.0.0.1', '::1', '[::1]'],
    {
      'a.test:80': 'must not have a port',
      'a.test:70000': 'must not have a port',
      'http://a.test': 'invalid value: http://a.test',
      '.test': 'invalid value: .test',
      'a-.test': 'invalid value: a-.test',
      '1.2.3.400': 'invalid value: 1.2.3.400',
      '': 'invalid value: ',
    },
  ],
  'host of a route': [
    formats.wildcardHost,
    ['a.test:80', '*.test', 'a.*', '*.test:1', '[::1]:80'],
    { 'a.test:70000': 'invalid port number', 'a/': 'invalid hostname: a/' },
  ],
  'server name': [
    formats.serverName,
    ['a.test', '*.test', 'a.*', '*'],
    {
      '1.2.3.4': 'must not be an IP',
      'a:1': 'must not have a port',
      '*.a.*': 'only one wildcard must be specified',
      'a.*.b': 'wildcard must be leftmost or rightmost character',
    },
  ],
  path: [
    formats.path,
    ['/', '/%7e', "/a;b=c,d'(e)*!$&@:+"],
    {
      '/a?b': "invalid path: '/a?b' (characters outside of the reserved list of RFC 3986 found)",
      '/a%2': "invalid url-encoded value: '%2'",
      '/%zza': "invalid url-encoded value: '%zz'",
    },
  ],
  'path of a route': [
    formats.routePath,
    ['/', '/a%2Fb', '/a/', '/é', '/a b', '~/a(?i)b', '~/(?P<n>a)'],
    {
      '/%7e': "non-normalized path, consider use '/~' instead",
      '/a%2fb': "non-normalized path, consider use '/a%2Fb' instead",
      '/%C3%A9': "non-normalized path, consider use '/é' instead",
      '/a/./b/../c': "non-normalized path, consider use '/a/c' instead",
      '/a/..': "non-normalized path, consider use '/' instead",
      '~/(': "invalid regex: '/(' (PCRE returned: missing closing ))",
    },
  ],
  'IP range': [
    formats.ipRange,
    ['10.0.0.1', '10.0.0.0/8', 'fd00::/8'],
    { '10.0.0.0/33': "invalid ip or cidr range: '10.0.0.0/33'" },
  ],
  'name of an upstream': [
    formats.upstreamName,
    ['a_b.test'],
    {
      '1.2.3.4': "Invalid name ('1.2.3.4'); no ip addresses allowed",
      'a:1': "Invalid name ('a:1'); no port allowed",
      'a b': "Invalid name ('a b'); must be a valid hostname",
    },
  ],
}

describe('formats', () => {
  for (const [name, [format, valid, invalid]] of Object.entries(cases)) {
    it(`distinguish a ${name} from other strings`, () => {
      const told = [...valid, ...Object.keys(invalid)].map((value) => {
        const fault = format(value)
        return [value, fault && faultMessage(fault)]
      })
      expect(told).to.deep.equal([...valid.map((value) => [value, undefined]), ...Object.entries(invalid)])
    })
  }
})

describe('LuaPattern', () => {
  it('finds what Lua finds', () => {
    const patterns: [string, string[], string[]][] = [
      ['^%u+$', ['GET'], ['get', 'GET ', '']],
      ['^[^*]*%*?[^*]*$', ['a', '*.a'], ['*a*']],
      ['%.%*$', ['a.*'], ['a*', '.*b']],
      ['^[0-9]+-?[0-9]+$', ['1-2', '12'], ['1', '-1']],
      ['^a.-b$', ['ab', 'a\nb'], ['a']],
      ['[%w_%-]', ['-', '_', 'a'], ['.', '%']],
      ['^%S$', ['a'], [' ']],
      ['a$b{1}|', ['a$b{1}|'], ['a', 'b', '']],
      ['(a)+', ['a+'], ['aa']],
    ]
    for (const [source, found, missing] of patterns) {
      const pattern = new LuaPattern(source)
      expect(
        [...found, ...missing].filter((text) => pattern.isIn(text)),
        source,
      ).to.deep.equal(found)
    }
  })

  it('rejects patterns that it cannot translate', () => {
    for (const source of ['%b()', '%f[a]', '(a)%1', '[%D]'])
      expect(() => new LuaPattern(source), source).to.throw(SyntaxError)
  })
})
