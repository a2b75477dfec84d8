import { expect } from 'chai'
import fc from 'fast-check'
import { RE2JS } from 're2js'
import { PathRegex } from '../../../../src/model/regex/path-regex.ts'

/** Returns what matches at the start of `path`. */
function matched(regex: string, path: string): string | undefined {
  const compiled = new PathRegex(`~${regex}`)
  const isMatch = path.startsWith(compiled.beginning) && compiled.matches(path)
  return isMatch ? compiled.match(path).text : undefined
}

describe('PathRegex', () => {
  it('reports the prefix that all matches begin with', () => {
    const beginnings = {
      '/shops?/7': '/shop',
      '/ab+': '/a',
      '/a{0}b': '/',
      '/x|/shop': '',
      '(?i)/a': '',
      '/a\\.b\\d': '/a.b',
      '/a[|]b': '/a',
      '/a(x|y)': '/a',
      '/a[(]|/b': '',
      '/a[b[]|/c': '',
      '/a[]|]': '/a',
      '/a\\|b': '/a|b',
    }
    const found = Object.keys(beginnings).map((regex) => new PathRegex(`~${regex}`).beginning)
    expect(found).deep.equal(Object.values(beginnings))
  })

  it('matches from the start, and is not anchored at the end', () => {
    expect(matched('/shops?/\\d', '/shop/77')).equal('/shop/7')
    expect(matched('/shops?/\\d', '/a/shop/77')).equal(undefined)
    expect(matched('/end$', '/end')).equal('/end')
    expect(matched('/end$', '/end/')).equal(undefined)
  })

  it('lets . match a line end, so that an encoded one cannot bypass the route', () => {
    expect(matched('/admin/.+$', '/admin/a\nb')).equal('/admin/a\nb')
  })

  it("reads Rust's syntax for characters, scripts and repetitions", () => {
    expect(matched('/\\u0061\\u{62}', '/ab')).equal('/ab')
    expect(matched('/\\p{Script=Latin}++', '/äb7')).equal('/äb')
    expect(matched('/\\d{1, 3}x{ 2 }', '/12xxx')).equal('/12xx')
    expect(matched('/a{ }[{ 1}]\\{1, 2}', '/a{ } {1, 2}')).equal('/a{ } {1, 2}')
    expect(matched('/a\\++[*+]+', '/a++*')).equal('/a++*')
  })

  it('anchors both sides of a top-level |', () => {
    expect(matched('/a|/b', '/b/x')).equal('/b')
    expect(matched('/a|/b', '/x/b')).equal(undefined)
  })

  it('evaluates assertions such as word boundaries against the literal prefix before the compiled part', () => {
    expect(matched('/a\\bb', '/ab')).equal(undefined)
    expect(matched('/a\\Bb', '/ab')).equal('/ab')
    expect(matched('/a^b', '/ab')).equal(undefined)
  })

  it('captures groups by number and name, without those that took no part', () => {
    const { captures } = new PathRegex('~/(?<kind>user|shop)/(?:(\\d+)|(?P<name>[a-z]*))').match(
      '/user/john/x',
    )
    expect({ ...captures }).deep.equal({ 0: '/user/john', 1: 'user', 3: 'john', kind: 'user', name: 'john' })
    expect(new PathRegex('~/\\d').match('/7').captures).equal(undefined)
  })

  it('matches letters and digits of all scripts for \\w and \\d', () => {
    expect(matched('/\\w+', '/jürgen-1')).equal('/jürgen')
    expect(matched('/[\\w-]+$', '/jürgen-١')).equal('/jürgen-١')
    expect(matched('/\\d\\W', '/١é')).equal(undefined)
    expect(matched('/\\S\\s\\D', '/é\u2003é')).equal('/é\u2003é')
  })

  it('matches the same as an expression that is compiled as a whole @slow', () => {
    const atoms = [
      '/',
      'a',
      'b',
      '.',
      '\\.',
      '[ab]',
      '[^a]',
      '[]|]',
      '(a|b)',
      '(?i)a',
      '(?:ab)',
      '\\pL',
      '\\x61',
      '\\141',
      '\\w',
      '\\b',
      '\\B',
      '^',
      '$',
      '|',
    ]
    const atom = fc.tuple(fc.constantFrom(...atoms), fc.constantFrom('', '', '', '?', '*', '{1,2}', '{0}'))
    const path = fc.array(fc.constantFrom('a', 'b', 'A', '/', '.', '|')).map((chars) => `/${chars.join('')}`)
    fc.assert(
      fc.property(fc.array(atom, { maxLength: 6 }), fc.array(path), (pieces, paths) => {
        const regex = `/${pieces.flat().join('')}`
        const whole = programOf(`^(?:${regex})`)
        if (!whole) return
        for (const one of paths) expect(matched(regex, one), `${regex} ${one}`).equal(whole.exec(one)?.[0])
      }),
      { numRuns: 300 },
    )
  })

  it('takes linear time', () => {
    expect(matched('/(a+)+$', `/${'a'.repeat(20_000)}!`)).equal(undefined)
  })
})

function programOf(regex: string): RE2JS | undefined {
  try {
    return RE2JS.compile(regex)
  } catch {
    return undefined
  }
}
