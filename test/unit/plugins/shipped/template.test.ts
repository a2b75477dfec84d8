import { expect } from 'chai'
import type { Value } from '../../../../src/plugins/shipped/request-transformer/lua-functions.ts'
import {
  encodeForUri,
  parseTemplate,
  type TemplateInput,
} from '../../../../src/plugins/shipped/request-transformer/template.ts'
import { subsetTemplates } from '../../../support/plugins/lua-fields.ts'

const values: Readonly<Record<string, Value>> = {
  'x-user': 'joe',
  authorization: 'Bearer abc.def',
  id: '12',
  code: 'ab-cd-ef',
  dash: '-',
  flag: true,
  none: undefined,
}
const read = (name: string) => values[name]
/** The subset needs neither a host nor a request. */
const tables = { headers: read, query_params: read, uri_captures: (name) => `<${name}>` } as TemplateInput
const render = (text: string) => parseTemplate(text)(tables)

describe('templates', () => {
  for (const [template, text] of subsetTemplates)
    it(`render ${template} as ${JSON.stringify(text)}`, () => expect(render(template)).equal(text))

  const faults: readonly (readonly [template: string, fault: string])[] = [
    ['$(1 +)', "<expression> expected near ')'"],
    ['$(headers.x', 'a closing bracket is missing'],
    [`$(${'('.repeat(10_000)}1`, 'a closing bracket is missing'],
  ]
  for (const [template, fault] of faults)
    it(`reject ${template.slice(0, 40)}`, () => expect(() => parseTemplate(template)).throw(fault))

  it('fail where Lua does: a missing value has no methods', () => {
    expect(() => render('$(headers.none:sub(1, 2))')).throw('a template requires a string, got nil')
    expect(() => render('$(headers.none .. "a")')).throw(TypeError)
    expect(() => render('$(headers.none.more)')).throw('reads the member more of nil')
    expect(() => render('$(headers.id < 5)')).throw(TypeError)
  })

  it('take time that is linear in the input, whatever the pattern', () => {
    const match = parseTemplate("$(headers.a:match('.-a.-a.-a.-a.-b$'))")
    expect(match({ ...tables, headers: () => 'a'.repeat(30_000) })).equal('')
  })

  it('encode characters that would escape from a path, and reject dot segments', () => {
    const encodeForPath = (value: string) => encodeForUri(value, '/v2/')
    expect(encodeForPath('a/b%20c?d#e%')).equal('a/b%20c%3Fd%23e%25')
    for (const value of [
      '..',
      'a/../b',
      '%2e%2E/b',
      'a%2f..',
      'a\\..\\b',
      './b',
      '..;',
      'a/..;b/c',
      '..%3Bb',
    ])
      expect(() => encodeForPath(value), value).throw('Bad request')
    for (const value of ['...', 'a..b', '.well-known/x', 'a.b']) expect(encodeForPath(value)).equal(value)
  })

  it('keep the value of a parameter in a URI from injecting other parameters', () => {
    const fill = (uri: string, value: string) =>
      parseTemplate(uri, { encode: encodeForUri })({ ...tables, headers: () => value })
    expect(fill('/$(headers.a)?id=$(headers.a)&b=1', 'a+b&admin=1')).equal(
      '/a+b&admin=1?id=a%2Bb%26admin=1&b=1',
    )
    expect(fill('/find?in=$(headers.a)', '../b')).equal('/find?in=../b')
    expect(fill('/find?$(headers.a)', 'a=1&b=2')).equal('/find?a=1&b=2')
  })
})
