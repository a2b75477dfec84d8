import { expect } from 'chai'
import { compileAgentPattern } from '../../../src/kong08/plugins/agent-pattern.ts'

describe('compileAgentPattern', () => {
  it('finds what a JavaScript regular expression finds, for the syntax of 0.1.0', () => {
    const sources = [
      '^(a{40}){30}$',
      '^(?:a{40}|b){26,30}?$',
      '^(a{40}){30,}$',
      '^((a{20}){6}){10}$',
      'a\\sb',
      'a\\Sb',
      'a[\\s-]b',
      'a[^\\s]b',
      'a[^\\S]b',
      'a[\\s\\S]b',
      'a\\\\sb',
    ]
    const texts = [
      ...[26, 1199, 1200, 1240].flatMap((length) => ['a'.repeat(length), 'b'.repeat(length)]),
      ...[' ', '\t', '\xa0', '\xe9', '-', '.', 'x', '\\s'].map((middle) => `a${middle}b`),
    ]
    for (const source of sources) {
      const expected = texts.map((text) => new RegExp(source).test(text))
      expect(texts.map(compileAgentPattern(source)), source).deep.equal(expected)
    }
  })

  it('reads a dash after an escape as itself, where RE2 finds no range', () => {
    expect(['-', '.', 'A'].map(compileAgentPattern('[\\_-\\.]'))).deep.equal([true, true, false])
  })

  it('keeps the meaning of syntax that only RE2 has', () => {
    expect(compileAgentPattern('^[[:alpha:]\\s]+\\Q\\s\\E\\x41$')('a\xa0b\\sA')).equal(true)
  })

  it('takes linear time for nested repetitions', () => {
    expect(compileAgentPattern('^((a?){25}a{25}){20}b')('a'.repeat(1000))).equal(false)
    expect(compileAgentPattern('^(a{1,40}){30}b')('a'.repeat(1000))).equal(false)
  })

  it('does not expand a large count of an empty group', () => {
    expect(() => compileAgentPattern('(a){0}{5000}')).throw('error parsing regexp')
  })

  it('rejects malformed patterns, and those that were too large for 0.1.0 as well', () => {
    for (const source of ['((a{100}){100}){100}', '(a{50}){50}', '(a{40}){30})', '(a{40}){30}(?=b)'])
      expect(() => compileAgentPattern(source), source).throw('error parsing regexp')
  })
})
